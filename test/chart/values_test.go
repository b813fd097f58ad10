// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/internal/buildinfo"
)

const monitored = `monitoring: {podMonitor: true, alerts: true, labels: {release: prometheus}}`

// TestValues lints the chart with good values, and looks for their flags.
func TestValues(t *testing.T) {
	t.Parallel()
	for values, flags := range map[string][]string{
		``:                                 {"--auto-join", "--quota-backend-bytes=2147483648", "--client-cert-auth"},
		`replicas: 1, tls: {source: none}`: {"--initial-cluster=keelson-0=http://keelson-0.keelson-members.stores.svc.cluster.local:2380"},
		`replicas: 5, quota: 8GiB, quotaLimits: {events: 512Mi, /tenant-a/: 1GiB}, ` + monitored: {
			"--quota-backend-bytes=8589934592", "--quota-limits=/tenant-a/=1GiB,events=512MiB",
		},
		`tls: {source: secrets, secrets: {server: a, peer: b}}, extraArgs: ["--log-outputs=a: #b"], global: {x: 1},
		podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}`: {"--log-outputs=a: #b"},
		`snapshots: {schedule: "*/5 * * * *", s3: {endpoint: "https://s3.example.com", bucket: b, credentialsSecret: c}}`: {
			"--snapshot-log-interval=5s",
			"--snapshot-schedule=*/5 * * * *", "--snapshot-s3-folder=stores/keelson", "--snapshot-s3-credentials-file=/etc/keelson/s3/credentials",
		},
	} {
		values = strings.ReplaceAll(values, "\n\t\t", " ")
		if _, err := helm(t, values, "lint", "--strict"); err != nil {
			t.Errorf("%s: %v", values, err)
		}
		args := decode[appsv1.StatefulSet](t, render(t, "keelson", values), "StatefulSet")[0].Spec.Template.Spec.Containers[0].Args
		for _, flag := range flags {
			if !slices.Contains(args, flag) {
				t.Errorf("%s: no %s in %q", values, flag, args)
			}
		}
	}
}

// TestRetention wants the chart's retention only if the values have none. A member does not start with flag and
// variable.
func TestRetention(t *testing.T) {
	t.Parallel()
	for values, want := range map[string][]string{
		``:                                   {"--history-retention=24h,1GiB,leases=0"},
		`extraArgs: [--history-retention=0]`: {"--history-retention=0"},
		`env: [{name: ETCD_HISTORY_RETENTION, value: "0"}]`: nil,
	} {
		args := decode[appsv1.StatefulSet](t, render(t, "keelson", values), "StatefulSet")[0].Spec.Template.Spec.Containers[0].Args
		got := slices.DeleteFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "--history-retention") })
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", values, got, want)
		}
	}
}

// TestBackupDirOnNewClaim wants a new cluster to start although its directory on the PVC does not exist yet.
func TestBackupDirOnNewClaim(t *testing.T) {
	t.Parallel()
	values := inFolder + `, replicas: 1, extraArgs: [--snapshot-on-empty-start=restore]`
	env := decode[appsv1.StatefulSet](t, render(t, "keelson", values), "StatefulSet")[0].Spec.Template.Spec.Containers[0].Env
	if !slices.Contains(env, corev1.EnvVar{Name: "ETCD_SNAPSHOT_CREATE_DIR", Value: "true"}) {
		t.Errorf("the member would wait for its backup directory: %v", env)
	}
}

func TestWrongValues(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		`replicas: 2`:                                          "/replicas",
		`replicas: 5, shrunkTo: 3`:                             "Set shrunkTo to 0",
		`updateStrategy: Recreate`:                             "/updateStrategy",
		`replicaCount: 3`:                                      "replicaCount",
		`tls: {certManager: {issuer: a}}`:                      "issuer",
		`quota: 2147483648`:                                    "/quota",
		`quotaLimits: {events: lots}`:                          "/quotaLimits/events",
		`podSecurityContext: {runAsUser: 0}`:                   "runAsUser",
		`dataFolder: ../tmp`:                                   "/dataFolder",
		`tls: {source: secrets, secrets: {server: a}}`:         "needs tls.secrets.server and tls.secrets.peer",
		`tls: {secrets: {server: a, peer: b}}`:                 "set tls.source=secrets",
		`tls: {source: none}, service: {type: LoadBalancer}`:   "open the store",
		`snapshots: {schedule: "@daily"}`:                      "needs a backup location",
		`snapshots: {existingClaim: a, s3: {bucket: b}}`:       "not both",
		`snapshots: {s3: {bucket: b, endpoint: e}}`:            "set snapshots.schedule",
		`monitoring: {alerts: true}`:                           "needs monitoring.podMonitor",
		`podLabels: {app.kubernetes.io/name: a}`:               "sets the label",
		`extraArgs: [--data-dir=/tmp]`:                         "sets --data-dir",
		`env: [{name: ETCD_FORCE_NEW_CLUSTER, value: "true"}]`: "maintenance.task=recover",
		`maintenance: {task: recover, member: 3}`:              "no maintenance.member 3",
		`maintenance: {args: [--lose-stored-writes]}`:          "only for maintenance.task=recover",
		`maintenance: {task: restore}`:                         "nothing to restore",
	} {
		if _, err := helm(t, values, "template", "keelson"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", values, err, want)
		}
	}
}

// TestNames wants valid names for all releases, and none that two releases share.
func TestNames(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a", 52)
	owners := map[string]string{}
	for _, release := range []string{"keelson", "a", "a-keelson", "a.b", "a-b", "123", long[:36], long + "1", long + "2"} {
		all := render(t, release, monitored+`, maintenance: {task: recover}`)
		for kind := range all {
			for _, object := range decode[metav1.PartialObjectMetadata](t, all, kind) {
				// The label of a Pod's revision is the StatefulSet's name and 11 characters.
				labelTooLong := kind == "StatefulSet" && len(object.Name) > 52
				if faults := validation.IsDNS1035Label(object.Name); len(faults) > 0 || labelTooLong {
					t.Errorf("%s: the %s has the name %s: %q", release, kind, object.Name, faults)
				}
				if other, taken := owners[kind+"/"+object.Name]; taken {
					t.Errorf("%s and %s share the %s %s", release, other, kind, object.Name)
				}
				owners[kind+"/"+object.Name] = release
			}
		}
	}
}

// TestAlerts wants the rules of manifests/monitoring, narrowed to the job that the PodMonitor sets.
func TestAlerts(t *testing.T) {
	t.Parallel()
	type rules struct {
		Groups []struct{ Rules []map[string]any }
	}
	text, err := os.ReadFile("../../manifests/monitoring/rules.yaml")
	check(t, err)
	var want rules
	check(t, yaml.Unmarshal(text, &want))
	for _, group := range want.Groups {
		for _, rule := range group.Rules {
			rule["expr"] = fmt.Sprintf("(\n%s\n) and on (job) up{job=\"etcd/stores/keelson\"}", rule["expr"])
		}
	}
	all := render(t, "keelson", monitored)
	if got := decode[struct{ Spec rules }](t, all, "PrometheusRule")[0].Spec; len(got.Groups) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the rules are\n%v, want\n%v", got, want)
	}
	if monitor := all["PodMonitor"][0]; !strings.Contains(monitor, "targetLabel: job, replacement: etcd/stores/keelson}") {
		t.Errorf("the PodMonitor sets another job:\n%s", monitor)
	}
}

func TestVersion(t *testing.T) {
	text, err := os.ReadFile(chart + "/Chart.yaml")
	check(t, err)
	if !strings.Contains(string(text), "\nversion: "+buildinfo.Version+"\n") {
		t.Errorf("Chart.yaml needs the version %s", buildinfo.Version)
	}
}
