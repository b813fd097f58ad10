// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/harness"
)

const (
	domain   = "k8s.example"
	patience = 2 * time.Minute // for one step, on a busy machine
)

// programs are those of the image that the tests use.
var programs = []harness.Binary{harness.KeelsonServer, harness.Keelsonctl, harness.Etcdctl}

// binary returns the path of a program. A variable hands it to the process in the test's own network, which would
// otherwise build it again.
func binary(t *testing.T, program harness.Binary) string {
	t.Helper()
	variable := "CHART_TEST_" + strings.ToUpper(string(program))
	if os.Getenv(variable) == "" {
		check(t, os.Setenv(variable, harness.Build(t, program)))
	}
	return os.Getenv(variable)
}

// cluster does for one release what Kubernetes and cert-manager would.
type cluster struct {
	t       *testing.T
	network *harness.Network
	hosts   string                       // the file that stands for DNS
	secrets map[string]map[string]string // files by Secret and key
	claims  map[string]string            // folders by PersistentVolumeClaim
	pods    map[string]*pod              // those that run
	hidden  string                       // a Pod that DNS does not know

	objects objects
	set     appsv1.StatefulSet
}

// install starts a release and waits for it. It returns nil outside the test's own network; the test must then return.
func install(t *testing.T, values string) *cluster {
	t.Helper()
	t.Parallel()
	needHelm(t)
	for _, program := range programs {
		binary(t, program)
	}
	if !harness.Isolated(t) {
		return nil
	}
	c := &cluster{
		t: t, network: harness.NewNetwork(t), hosts: filepath.Join(t.TempDir(), "hosts"),
		secrets: map[string]map[string]string{}, claims: map[string]string{}, pods: map[string]*pod{},
	}
	check(t, os.WriteFile(c.hosts, nil, 0o644))
	c.render(values)
	c.issue()
	c.rollOut()
	return c
}

func (c *cluster) render(values string) {
	c.objects = render(c.t, "tenants", "clusterDomain: "+domain+", "+values)
	c.set = decode[appsv1.StatefulSet](c.t, c.objects, "StatefulSet")[0]
}

// issue makes the Secrets of the Certificates.
func (c *cluster) issue() {
	type certificate struct {
		Spec struct {
			SecretName, CommonName string
			DNSNames, IPAddresses  []string
			IssuerRef              struct{ Name string }
		}
	}
	issuers := map[string]*harness.Authority{}
	for _, object := range decode[certificate](c.t, c.objects, "Certificate") {
		spec, issuer := object.Spec, object.Spec.IssuerRef.Name
		if issuers[issuer] == nil {
			issuers[issuer] = harness.NewAuthority(c.t, issuer)
		}
		pair := issuers[issuer].Issue(harness.Leaf{CN: spec.CommonName, Hosts: slices.Concat(spec.DNSNames, spec.IPAddresses)})
		c.secrets[spec.SecretName] = map[string]string{"ca.crt": issuers[issuer].File(), "tls.crt": pair.CertFile, "tls.key": pair.KeyFile}
	}
}

// publish writes the names that the headless Service gives to the Pods. Go reads the file again after five seconds, so
// the members see old addresses for a while, as with DNS.
func (c *cluster) publish() {
	var lines []byte
	for _, service := range decode[corev1.Service](c.t, c.objects, "Service") {
		if service.Name != c.set.Spec.ServiceName || service.Spec.ClusterIP != corev1.ClusterIPNone {
			continue
		}
		for name, p := range c.pods {
			if name != c.hidden && (service.Spec.PublishNotReadyAddresses || p.ready()) {
				lines = fmt.Appendf(lines, "%s %s.%s.%s.svc.%s\n", p.host.Address, name, service.Name, service.Namespace, domain)
			}
		}
	}
	check(c.t, os.WriteFile(c.hosts, lines, 0o644))
}

func (c *cluster) podName(i int) string { return fmt.Sprintf("%s-%d", c.set.Name, i) }

func (c *cluster) pod(i int) *pod { return c.pods[c.podName(i)] }

func (c *cluster) claimName(i int) string {
	return c.set.Spec.VolumeClaimTemplates[0].Name + "-" + c.podName(i)
}

func (c *cluster) replicas() int { return int(*c.set.Spec.Replicas) }

// create starts the missing Pods, all at once.
func (c *cluster) create() {
	var created []*pod
	for i := range c.replicas() {
		if c.pod(i) != nil {
			continue
		}
		spec := c.set.Spec.Template.Spec.DeepCopy()
		claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c.claimName(i)}
		spec.Volumes = append(spec.Volumes, corev1.Volume{
			Name: c.set.Spec.VolumeClaimTemplates[0].Name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim},
		})
		c.pods[c.podName(i)] = c.newPod(c.podName(i), *spec)
		created = append(created, c.pod(i))
	}
	c.publish()
	for _, p := range created {
		p.start()
	}
}

// rollOut creates the missing Pods and replaces the outdated ones, from the last to the first. It goes on as soon as
// all are ready, and then all must vote.
func (c *cluster) rollOut() {
	c.t.Helper()
	c.settle()
	for i := c.replicas() - 1; i >= 0; i-- {
		if !reflect.DeepEqual(c.pod(i).spec.Containers, c.set.Spec.Template.Spec.Containers) {
			c.pod(i).stop(syscall.SIGTERM)
			c.settle()
		}
	}
}

func (c *cluster) settle() {
	c.t.Helper()
	c.create()
	for i := range c.replicas() {
		c.await(c.podName(i)+" is ready", c.pod(i).ready)
	}
	if ids := c.voters(); len(ids) != c.replicas() {
		c.t.Fatalf("all %d Pods are ready, and the voters are %x", c.replicas(), ids)
	}
}

// await waits for a condition, and probes the Pods meanwhile.
func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(patience)
	for tick := time.Tick(200 * time.Millisecond); !done(); <-tick {
		for _, p := range c.pods {
			p.watch()
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// maintain stops all members and runs the Job.
func (c *cluster) maintain(values string) {
	c.t.Helper()
	job := c.stopFor(values)
	c.run(job.Name, job.Spec)
}

// stopFor stops all members for a task, and returns its Job.
func (c *cluster) stopFor(values string) batchv1.Job {
	c.t.Helper()
	c.render(values)
	if c.replicas() != 0 {
		c.t.Fatal("members run during maintenance")
	}
	for _, p := range c.pods {
		p.stop(syscall.SIGTERM)
	}
	c.publish()
	return decode[batchv1.Job](c.t, c.objects, "Job")[0]
}

// run runs the Pod of a Job to its end.
func (c *cluster) run(name string, job batchv1.JobSpec) {
	c.t.Helper()
	p := c.newPod(name, job.Template.Spec)
	out, err := p.exec(p.commandLine()...)
	check(c.t, err)
	c.t.Log(out)
}

func (c *cluster) etcdctl(i int, args ...string) string {
	c.t.Helper()
	out, err := c.pod(i).exec(append([]string{"etcdctl", "--dial-timeout=30s", "--command-timeout=30s"}, args...)...)
	check(c.t, err)
	return strings.TrimSpace(out)
}

// voters returns the ids of the members that vote, by their names.
func (c *cluster) voters() map[string]uint64 {
	c.t.Helper()
	var list struct {
		Members []struct {
			ID        uint64
			Name      string
			IsLearner bool
		}
	}
	check(c.t, json.Unmarshal([]byte(c.etcdctl(0, "member", "list", "-w=json")), &list))
	ids := map[string]uint64{}
	for _, member := range list.Members {
		if !member.IsLearner {
			ids[member.Name] = member.ID
		}
	}
	return ids
}

// wantEverywhere reads a key from each member.
func (c *cluster) wantEverywhere(key, want string) {
	c.t.Helper()
	for i := range c.replicas() {
		if got := c.etcdctl(i, "get", key, "--print-value-only"); got != want {
			c.t.Errorf("member %d has %s=%q, want %q", i, key, got, want)
		}
	}
}
