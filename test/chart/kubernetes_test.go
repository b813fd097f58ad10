// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/tools"
)

const patience = 2 * time.Minute // for one step, on a busy machine

const kubeconfig = `---
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}], users: [{name: u, user: {token: admin}}]}`

// kubernetes is an API server with the controllers of StatefulSets, Jobs and claims.
type kubernetes struct {
	client core.CoreV1Interface
	env    []string // of a shell with kubectl and Helm
}

func startKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	harness.Long(t)
	needHelm(t)
	programs, err := tools.Kubernetes.Find(t.Context())
	if errors.Is(err, tools.ErrMissing) {
		t.Skip(err)
	}
	check(t, err)
	apiServer := programs[0]
	controllers := programs[1]
	kubectl := programs[3]
	store := harness.Start(t, harness.Keelson, harness.Options{})
	dir := t.TempDir()
	port := harness.FreePort(t)
	authority := harness.NewAuthority(t, "kubernetes")
	url := "https://" + harness.Address(port)
	pair := authority.Issue(harness.Leaf{CN: "kubernetes", Hosts: []string{"127.0.0.1"}})
	harness.WriteFile(t, dir+"/tokens", []byte("admin,admin,admin,system:masters\n"))
	harness.WriteFile(t, dir+"/kubeconfig", fmt.Appendf(nil, kubeconfig, url, authority.File()))
	serve(t, apiServer, "--etcd-servers="+store.URL(), "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--secure-port="+strconv.Itoa(port), "--tls-cert-file="+pair.CertFile, "--tls-private-key-file="+pair.KeyFile,
		"--service-account-key-file="+pair.CertFile, "--service-account-signing-key-file="+pair.KeyFile,
		"--service-account-issuer="+url, "--token-auth-file="+dir+"/tokens", "--service-cluster-ip-range=10.0.0.0/24",
		"--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount")
	client, err := core.NewForConfig(&rest.Config{
		Host: url, BearerToken: "admin", QPS: -1, TLSClientConfig: rest.TLSClientConfig{CAFile: authority.File()},
	})
	check(t, err)
	eventually(t, "kube-apiserver is ready", func() bool {
		return client.RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error() == nil
	})
	serve(t, controllers, "--kubeconfig="+dir+"/kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,job,pvc-protection")
	return &kubernetes{client, append(harness.CleanEnviron(), "HOME="+dir, "KUBECONFIG="+dir+"/kubeconfig",
		"PATH="+filepath.Dir(kubectl)+":"+os.Getenv("PATH"), "CHART="+chart)}
}

// serve runs a program until the end of the test.
func serve(t *testing.T, program string, args ...string) {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() {
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			t.Errorf("%s: %v\n%s", program, err, &log)
		}
	})
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for tick := time.Tick(100 * time.Millisecond); !done(); <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// release is the release keelson in a namespace of its own. It stands in for the scheduler and the kubelets, but only
// while the test waits. Each volume is on a node of its own, which is named after the UID of the claim.
type release struct {
	*kubernetes
	t         *testing.T
	namespace string
	broken    map[types.UID]bool // Pods that run, and are not ready
	dead      map[string]bool    // nodes
	seconds   map[string]bool    // members that were stopped while another one was down
}

// install installs a chart, and waits until all members are ready.
func (k *kubernetes) install(t *testing.T, from string, replicas int) *release {
	t.Helper()
	created, err := k.client.Namespaces().Create(t.Context(),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "n"}}, metav1.CreateOptions{})
	check(t, err)
	r := &release{k, t, created.Name, map[types.UID]bool{}, map[string]bool{}, map[string]bool{}}
	r.run(fmt.Sprintf("helm install keelson %s -n keelson --wait --set tls.source=none,replicas=%d", from, replicas))
	return r
}

// try runs a command line that is written for the namespace keelson.
func (r *release) try(line string) (out string, err error) {
	r.t.Helper()
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+strings.ReplaceAll(line, "-n keelson", "-n "+r.namespace))
	var text strings.Builder
	cmd.Env = r.env
	cmd.Stdout = &text
	cmd.Stderr = &text
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	r.await(line, func() bool { return len(ended) > 0 })
	err = <-ended
	return text.String(), err
}

func (r *release) run(lines ...string) {
	r.t.Helper()
	for _, line := range lines {
		if out, err := r.try(line); err != nil {
			r.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// refused wants a command to fail with a text, and returns what follows that text.
func (r *release) refused(line, want string) string {
	r.t.Helper()
	out, err := r.try(line)
	_, after, found := strings.Cut(out, want)
	if err == nil || !found {
		r.t.Fatalf("%s: %v, want %q in\n%s", line, err, want, out)
	}
	return after
}

func (r *release) await(what string, done func() bool) {
	r.t.Helper()
	eventually(r.t, what, func() bool {
		pods := r.pods()
		for _, p := range pods {
			if !r.dead[r.nodeOf(p)] {
				r.tend(p, pods)
			}
		}
		return done()
	})
}

func (r *release) pods() map[string]*corev1.Pod {
	list, err := r.client.Pods(r.namespace).List(r.t.Context(), metav1.ListOptions{})
	check(r.t, err)
	pods := map[string]*corev1.Pod{}
	for _, p := range list.Items {
		pods[p.Name] = &p
	}
	return pods
}

func (r *release) member(i int) *corev1.Pod { return r.pods()[fmt.Sprint("keelson-", i)] }

// nodeOf returns the node on which a Pod runs or must run. It is empty if the Pod has no volume.
func (r *release) nodeOf(p *corev1.Pod) string {
	for _, volume := range p.Spec.Volumes {
		if volume.Name != "data" || p.Spec.NodeName != "" {
			continue
		}
		name := volume.PersistentVolumeClaim.ClaimName
		claim, err := r.client.PersistentVolumeClaims(r.namespace).Get(r.t.Context(), name, metav1.GetOptions{})
		if err == nil && claim.DeletionTimestamp == nil {
			return string(claim.UID)
		}
	}
	return p.Spec.NodeName
}

func isReady(p *corev1.Pod) bool {
	for _, condition := range p.Status.Conditions {
		if condition.Type == corev1.PodReady {
			return condition.Status == corev1.ConditionTrue
		}
	}
	return false
}

// tend takes the next step in the life of a Pod. One that fails, because the Pod has changed, is taken again.
func (r *release) tend(p *corev1.Pod, all map[string]*corev1.Pod) {
	ctx := r.t.Context()
	pods := r.client.Pods(r.namespace)
	switch {
	case p.DeletionTimestamp != nil:
		for _, other := range all {
			if isReady(p) && !isReady(other) {
				r.seconds[p.Name] = true
			}
		}
		options := metav1.NewPreconditionDeleteOptions(string(p.UID))
		options.GracePeriodSeconds = new(int64)
		_ = pods.Delete(ctx, p.Name, *options)
	case p.Spec.NodeName == "":
		binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: p.Name, UID: p.UID}}
		binding.Target.Name = r.nodeOf(p)
		_ = pods.Bind(ctx, binding, metav1.CreateOptions{})
	case p.Spec.RestartPolicy == corev1.RestartPolicyNever:
		p.Status.Phase = corev1.PodSucceeded
		_, _ = pods.UpdateStatus(ctx, p, metav1.UpdateOptions{})
	case isReady(p) == r.broken[p.UID]:
		_ = r.report(p, !r.broken[p.UID])
	}
}

// report sets the status of a member. Its time is long ago, so that no test waits for minReadySeconds.
func (r *release) report(p *corev1.Pod, ready bool) error {
	condition := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Unix(1, 0)}
	if ready {
		condition.Status = corev1.ConditionTrue
	}
	p.Status.Phase = corev1.PodRunning
	p.Status.Conditions = []corev1.PodCondition{condition}
	_, err := r.client.Pods(r.namespace).UpdateStatus(r.t.Context(), p, metav1.UpdateOptions{})
	return err
}

// fail makes members fail until their Pods are replaced.
func (r *release) fail(members ...int) {
	for _, i := range members {
		r.broken[r.member(i).UID] = true
		check(r.t, r.report(r.member(i), false))
	}
}

// loseNodes ends the nodes of members, with their volumes.
func (r *release) loseNodes(members ...int) {
	for _, i := range members {
		r.dead[r.member(i).Spec.NodeName] = true
	}
	r.fail(members...)
}

// manual returns the commands under a heading of docs/helm.md.
func manual(t *testing.T, heading string) (commands []string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/helm.md")
	check(t, err)
	_, section, _ := strings.Cut(strings.ReplaceAll(string(text), "\\\n", ""), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") && !strings.Contains(line, " logs ") { // only a kubelet has logs
			commands = append(commands, strings.TrimSpace(line))
		}
	}
	if len(commands) == 0 {
		t.Fatalf("docs/helm.md has no commands under %q", heading)
	}
	return commands
}
