// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

// thirdPartyCRD defines a kind of another project, with any content.
const thirdPartyCRD = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[2]ss.%[3]s},
  spec: {group: %[3]s, scope: Namespaced, names: {kind: %[1]s, plural: %[2]ss}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

// TestChart installs the Helm chart under the restricted Pod Security Standard, and covers the checks that ask the
// cluster. No Pod runs here: test/node runs them.
func TestChart(t *testing.T) {
	t.Parallel()
	o := operator{T: t, cluster: env.cluster}
	o.helm("version")
	for kind, group := range map[string]string{
		"Issuer": "cert-manager.io", "Certificate": "cert-manager.io",
		"PodMonitor": "monitoring.coreos.com", "PrometheusRule": "monitoring.coreos.com",
	} {
		o.create("default", fmt.Sprintf(thirdPartyCRD, kind, strings.ToLower(kind), group))
		awaitCRD(t, o.cluster, strings.ToLower(kind)+"s."+group)
	}
	o.kubectl("create namespace chart")
	o.kubectl("label namespace chart pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted")
	t.Cleanup(func() {
		if out, err := kubectlCommand(context.Background(), "delete", "namespace", "chart", "--wait=false").CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	const (
		chart = " ../../manifests/helm/keelson -n chart "
		all   = "--set monitoring.podMonitor=true,monitoring.alerts=true,monitoring.labels.release=a,podLabels.a=b,podAnnotations.a=b" +
			",snapshots.schedule=@daily,snapshots.s3.endpoint=https://s3.example.com,snapshots.s3.bucket=b" +
			",snapshots.s3.credentialsSecret=c,snapshots.s3.caSecret=d,antiAffinity=preferred,image.pullSecrets={e}" +
			",nodeSelector.a=b,tolerations[0].operator=Exists,persistence.storageClass=f,replicas=5 "
	)
	refused := func(line, want string) {
		t.Helper()
		if out, code := o.run("", "helm", strings.Fields(line)...); code == 0 || !strings.Contains(out, want) {
			t.Errorf("helm %s: exit code %d, want %q in\n%s", line, code, want, out)
		}
	}
	hasPods := func(release string, want int) {
		t.Helper()
		eventually(t, "the Pods of "+release+" are admitted", func() error {
			pods := o.kubectl("get pods -n chart -o name -l app.kubernetes.io/instance=" + release)
			if strings.Count(pods, "pod/") != want {
				return fmt.Errorf("there are %q", pods)
			}
			return nil
		})
	}

	notes := o.helm("install keelson" + chart)
	if !strings.Contains(notes, "--etcd-servers=https://keelson-0.keelson-members.chart.svc.cluster.local:2379,https://keelson-1.") {
		t.Errorf("the notes don't say how to connect:\n%s", notes)
	}
	long := "1." + strings.Repeat("a", 51)
	o.helm("install " + long + chart + all)
	hasPods("keelson", 3)
	hasPods(long, 5)
	for _, task := range []string{"recover", "restore"} {
		rendered := o.helm("template other" + chart + all + "--set maintenance.task=" + task)
		_, objects, _ := strings.Cut(rendered, "---\n") // after Helm's log
		o.must(objects, env.options.Kubernetes.Kubectl, "create", "--dry-run=server", "--warnings-as-errors", "-f", "-")
	}

	refused("upgrade keelson"+chart+"--set replicas=1", "Fewer members")
	refused("upgrade keelson"+chart+"--set dataFolder=other", "set dataFolder=data")
	refused("upgrade keelson"+chart+"--set replicas=5,maintenance.task=recover,maintenance.member=4", "no volume data-keelson-4")
	o.helm("upgrade keelson" + chart + "--set replicas=5")
	hasPods("keelson", 5)

	// The steps for fewer members.
	o.helm("upgrade keelson" + chart + "--reuse-values --set replicas=3,shrunkTo=3")
	hasPods("keelson", 3)
	o.kubectl("delete pvc -n chart data-keelson-3 data-keelson-4 --wait=false")

	// Into maintenance and out of it.
	o.helm("upgrade keelson" + chart + "--reuse-values --no-hooks --set maintenance.task=restore,maintenance.snapshot=/a,dataFolder=b")
	hasPods("keelson", 0)
	o.helm("upgrade keelson" + chart + "--reuse-values --set maintenance.task=")
	hasPods("keelson", 3)

	o.helm("uninstall keelson -n chart")
	refused("install keelson"+chart+"--set replicas=1", "data-keelson-1")
	refused("install keelson"+chart+"--set clusterDomain=k8s.example", "Set clusterDomain and tls.source as they were")
	o.helm("install keelson" + chart + "--dry-run=server")
}
