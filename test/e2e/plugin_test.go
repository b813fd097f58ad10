// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/e2e/internal/memberpods"
	"keelson.io/keelson/test/e2e/proc"
)

// laptop is an operator who only has a kubeconfig. Its method keelsonctl runs the plugin.
type laptop struct {
	operator
	// onNode is the operator who reaches the members directly.
	onNode  operator
	kubelet *memberpods.Kubelet
}

// startMemberPods gives the members of a cluster their Pods, and installs the plugin.
func startMemberPods(t *testing.T, cluster *controlplane.Cluster) laptop {
	t.Helper()
	ctl := build(t, env.builder.Keelsonctl)
	kubelet, err := memberpods.Start(t.Context(), cluster, ctl)
	check(t, err)
	t.Cleanup(func() { check(t, kubelet.Stop()) })
	return laptop{
		operator: operator{T: t, cluster: cluster, ctl: filepath.Join(filepath.Dir(ctl), "kubectl-keelson")},
		onNode:   operator{T: t, cluster: cluster, ctl: ctl, flags: cluster.Store().MemberFlags()},
		kubelet:  kubelet,
	}
}

// TestPlugin uses "kubectl keelson" on three members. The later steps break the cluster more and more.
func TestPlugin(t *testing.T) {
	needKeelson(t)
	opts := env.options
	opts.Members = 3
	opts.Nodes = 1
	opts.StoreArgs = []string{"--snapshot-schedule=@every 24h", "--snapshot-dir=" + t.TempDir()}
	opts.CompactionEvery = time.Hour
	opts.EncryptionFile = filepath.Join(env.builder.RepoDir(), "test/e2e/testdata/encryption.yaml")
	cluster := startCluster(t, "plugin", opts)
	base := startMemberPods(t, cluster)
	for _, step := range []struct {
		name string
		run  func(laptop)
	}{
		{"commands", pluginCommands},
		{"context", pluginTakesContext},
		{"keys", func(l laptop) { pluginLacksKeys(l, opts.EncryptionFile) }},
		{"reads", pluginReadsInBulk},
		{"permissions", pluginNeedsExec},
		{"identity", pluginImpersonates},
		{"reconnection", pluginReconnects},
		{"member down", pluginPassesOverMember},
		{"no kubelet, no Pods", pluginLacksPods},
	} {
		t.Run(step.name, func(t *testing.T) {
			l := base
			l.T, l.onNode.T = t, t
			step.run(l)
			l.awaitNoRelay()
		})
	}
}

func (l laptop) awaitNoRelay() {
	l.Helper()
	eventually(l.T, "the end of the relays", func() error {
		if _, running := l.kubelet.Processes(); running > 0 {
			return fmt.Errorf("%d relays are running", running)
		}
		return nil
	})
}

// copyKubeconfig returns the path of a kubeconfig that the test may change.
func (l laptop) copyKubeconfig() string {
	l.Helper()
	path := filepath.Join(l.TempDir(), "config")
	check(l.T, os.WriteFile(path, []byte(l.kubectl("config view --raw")), 0o600))
	return path
}

func pluginCommands(l laptop) {
	l.kubectl("create ns shop")
	l.kubectl("create configmap settings -n shop --from-literal=mode=good")
	then := l.now()
	l.kubectl(`patch configmap/settings -n shop -p {"data":{"mode":"bad"}}`)

	l.keelsonctl("get cm -n shop", 0, "settings")
	l.keelsonctl("history cm/settings -n shop", 0, "kubectl-patch data.mode")
	l.keelsonctl("diff cm/settings -n shop --from "+then, 1, "+ mode: bad")
	l.keelsonctl("changes -n shop --since "+then, 0, "configmaps/settings")
	l.keelsonctl("who -n shop", 0, "kubectl-patch")
	l.keelsonctl("check", 0)
	l.keelsonctl("top --once --interval 200ms", 0, "configmaps")
	l.keelsonctl("snapshot save "+l.TempDir(), 0, "configmaps")
	l.keelsonctl("revert cm/settings -n shop --apply --to "+then, 0, "configmaps/settings reverted")
	l.has("cm/settings -n shop", "{.data.mode}", "good")

	l.kubectl("delete cm/settings -n shop")
	l.awaitNoRelay()
	before, _ := l.kubelet.Processes()
	direct := operator{T: l.T, cluster: l.cluster, ctl: l.onNode.ctl}
	direct.keelsonctl("undelete cm/settings -n shop --apply --pod etcd-store2", 0, "configmaps/settings created")
	if after, _ := l.kubelet.Processes(); after != before+1 {
		l.Errorf("the command has used pods/exec %d times, want once", after-before)
	}
}

// pluginTakesContext also checks that a printed command works as it is.
func pluginTakesContext(l laptop) {
	kubeconfig := l.copyKubeconfig()
	current := l.kubectl("config current-context")
	l.kubectl("config set-context " + current + " --namespace shop --kubeconfig " + kubeconfig)
	l.kubectl("config rename-context " + current + " shop --kubeconfig " + kubeconfig)
	l.kubectl("config unset current-context --kubeconfig " + kubeconfig)
	flags := " --kubeconfig " + kubeconfig + " --context shop"
	l.keelsonctl("get cm"+flags, 0, "settings")
	l.keelsonctl("get cm --pod etcd-store1 --pod-context typo"+flags, 1, `context "typo" does not exist`)
	l.keelsonctl("get cm --pod etcd-store1 --pod-kubeconfig "+l.cluster.Kubeconfig()+flags, 0, "settings")

	l.kubectl("delete cm/settings -n shop")
	l.kubectl("create configmap settings -n shop --from-literal=mode=other")
	out := l.keelsonctl("undelete cm/settings --apply --pod etcd-store1"+flags, 1)
	printed := regexp.MustCompile(`"kubectl keelson (revert [^"]*--context=shop[^"]*--pod=etcd-store1[^"]*)"`).FindStringSubmatch(out)
	if printed == nil {
		l.Fatalf("the report has no revert with the flags of the connection:\n%s", out)
	}
	l.keelsonctl(printed[1], 0, "configmaps/settings reverted")
}

// pluginLacksKeys runs the command that the plugin prints for the node.
func pluginLacksKeys(l laptop, encryptionFile string) {
	l.kubectl("create ns vault")
	l.kubectl("create secret generic password -n vault --from-literal=value=old")
	l.kubectl("create configmap settings -n vault")
	then := time.Now().In(time.FixedZone("", 5*3600)).Format(time.RFC3339Nano)
	l.kubectl("delete secret/password cm/settings -n vault")

	out := l.keelsonctl("undelete -n vault --apply --since "+then, 1, "The plan needs encryption keys", "nothing is written")
	l.has("cm/settings -n vault --ignore-not-found", "{.kind}", "")
	printed := regexp.MustCompile(`(?m)^  keelsonctl (undelete --since \S+Z -n vault --dry-run --encryption-config) ENCRYPTION_CONFIG$`).FindStringSubmatch(out)
	if printed == nil {
		l.Fatalf("the output has no command for the node:\n%s", out)
	}
	l.onNode.keelsonctl(printed[1]+" "+encryptionFile, 0, "secrets/password created")
	l.keelsonctl("undelete -n vault --apply --since "+then+" --fallback "+filepath.Join(l.TempDir(), "missing"), 1,
		"The plan needs backups", "keelsonctl undelete --since")
	l.keelsonctl("undelete secret/password -n vault --apply --pod etcd-store1", 1, "ENCRYPTION_CONFIG --kubeconfig KUBECONFIG")

	out = l.keelsonctl("undelete -n vault --apply --since "+then+" --encryption-config "+encryptionFile, 0)
	l.has("secret/password -n vault", "{.data.value}", "b2xk")
	if strings.Contains(out, "keelsonctl") {
		l.Errorf("the report of a complete undo mentions the node:\n%s", out)
	}
}

const ownedPVC = `---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s, ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: %[1]s, uid: %[2]q}]}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

// pluginReadsInBulk counts the requests to the members, because each one costs a round trip. Before a revert changes
// anything, it looks up the owners of all PVCs.
func pluginReadsInBulk(l laptop) {
	requests := func() (sum float64) {
		for _, m := range l.cluster.Store().Members() {
			samples, err := m.Metrics(l.Context())
			check(l.T, err)
			sum += samples.Sum("grpc_server_started_total", map[string]string{"grpc_method": "Versions"})
		}
		return sum
	}
	l.kubectl("create ns bulk")
	var counts []float64
	for _, numbers := range [][2]int{{0, 30}, {30, 120}} {
		var objects strings.Builder
		for i := numbers[0]; i < numbers[1]; i++ {
			fmt.Fprintf(&objects, "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: owner%d}}\n", i)
			fmt.Fprintf(&objects, "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: c%d, labels: {role: victim}}}\n", i)
		}
		l.create("bulk", objects.String())
		objects.Reset()
		for i := numbers[0]; i < numbers[1]; i++ {
			owner, err := l.cluster.Client().CoreV1().ConfigMaps("bulk").Get(l.Context(), fmt.Sprint("owner", i), metav1.GetOptions{})
			check(l.T, err)
			fmt.Fprintf(&objects, ownedPVC, owner.Name, owner.UID)
		}
		l.create("bulk", objects.String())
		then := l.now()
		l.kubectl("delete cm -n bulk -l role=victim --wait=false")
		l.kubectl("label cm/owner0 -n bulk --overwrite changed=" + fmt.Sprint(numbers[1]))
		before := requests()
		l.keelsonctl("revert -n bulk --apply --to "+then, 0, "configmaps/owner0 reverted")
		counts = append(counts, requests()-before)
	}
	if counts[0] == 0 || counts[1] > counts[0] {
		l.Errorf("with four times as many objects, the requests went from %v to %v", counts[0], counts[1])
	}
}

func pluginNeedsExec(l laptop) {
	l.kubectl("create serviceaccount viewer -n shop")
	kubeconfig := filepath.Join(l.TempDir(), "config")
	check(l.T, memberpods.WriteKubeconfig(l.Context(), l.cluster, kubeconfig, "shop", "viewer"))
	get := "get cm -n shop --kubeconfig " + kubeconfig
	awaitPermission := func(request string) {
		eventually(l.T, "the permission to "+request, func() error {
			args := strings.Fields("auth can-i " + request + " -n kube-system --kubeconfig " + kubeconfig)
			if out, code := l.run("", env.options.Kubernetes.Kubectl, args...); code != 0 {
				return fmt.Errorf("kubectl says %q", out)
			}
			return nil
		})
	}

	started, _ := l.kubelet.Processes()
	l.keelsonctl(get, 1, "permissions to list pods and to create pods/exec")
	l.kubectl("create rolebinding viewer -n kube-system --clusterrole view --serviceaccount shop:viewer")
	awaitPermission("list pods")
	out := l.keelsonctl(get, 1, `User "system:serviceaccount:shop:viewer" cannot create resource "pods/exec"`, "you need the permission")
	if now, _ := l.kubelet.Processes(); now != started || strings.Contains(out, "settings") {
		l.Errorf("%d relays have started for a user without pods/exec:\n%s", now-started, out)
	}

	// With pods/exec, the user reads everything, but still writes only what RBAC allows.
	l.kubectl("create role exec -n kube-system --verb create --resource pods/exec")
	l.kubectl("create rolebinding exec -n kube-system --role exec --serviceaccount shop:viewer")
	awaitPermission("create pods --subresource exec")
	l.keelsonctl(get, 0, "settings")
	l.kubectl("delete cm/settings -n shop")
	l.keelsonctl("undelete cm/settings -n shop --apply --other-cluster --kubeconfig "+kubeconfig, 1, "is forbidden")
	l.keelsonctl("undelete cm/settings -n shop --apply", 0, "created")
}

// pluginImpersonates reads and writes as the user in --as, with a kubeconfig from a pipe and a token of its own.
func pluginImpersonates(l laptop) {
	l.kubectl("create serviceaccount sudoer -n shop")
	l.kubectl("create clusterrole sudo --verb impersonate --resource users,groups")
	l.kubectl("create clusterrolebinding sudo --clusterrole sudo --serviceaccount shop:sudoer")
	token := l.kubectl("create token sudoer -n shop")
	path := l.copyKubeconfig()
	l.kubectl("config unset users --kubeconfig " + path)
	kubeconfig := l.kubectl("config view --raw --kubeconfig " + path)
	try := func(command string, code int, parts ...string) error {
		args := append(strings.Fields(command), "--kubeconfig=/dev/stdin", "--token="+token)
		out, got := l.run(kubeconfig, l.ctl, args...)
		if got != code || strings.Contains(out, token) {
			return fmt.Errorf("%s has the exit code %d, or prints the token:\n%s", command, got, out)
		}
		return containsAll(out, parts...)
	}
	const asRoot = " --as root --as-group system:masters"
	eventually(l.T, "the permission to impersonate", func() error { return try("get ns"+asRoot, 0, "shop") })
	check(l.T, try("get ns", 1, `User "system:serviceaccount:shop:sudoer" cannot list`))

	l.kubectl("create configmap sudo -n shop")
	l.kubectl("delete cm/sudo -n shop")
	check(l.T, try("undelete cm/sudo -n shop --apply"+asRoot, 0))
	l.kubectl("delete cm/sudo -n shop")
	l.kubectl("create configmap sudo -n shop --from-literal=mode=other")
	check(l.T, try("undelete cm/sudo -n shop --apply"+asRoot, 1,
		"--as=root --as-group=system:masters --kubeconfig=YOUR_KUBECONFIG --token=YOUR_TOKEN"))
}

func pluginReconnects(l laptop) {
	past, err := controlplane.ServePast(l.Context(), l.ctl, l.TempDir(), "--kubeconfig", l.cluster.Kubeconfig())
	check(l.T, err)
	defer func() { check(l.T, past.Stop(context.Background())) }()
	kubeconfig := l.copyKubeconfig()
	log := filepath.Join(l.TempDir(), "ui.log")
	args := []string{"ui", "--as=root", "--as-group=system:masters"}
	ui, err := proc.Start(proc.Spec{Name: "ui", Binary: l.ctl, Args: args, Env: []string{"KUBECONFIG=" + kubeconfig}, LogPath: log})
	check(l.T, err)
	defer func() { check(l.T, ui.Kill()) }() // its relays must end without a word from it
	url := awaitOutput(l.T, ui, `http://\S+`)
	check(l.T, os.WriteFile(kubeconfig, nil, 0o600)) // the UI stays with the cluster that it was started on

	// A relay is restarted after a pause, so each step gets further attempts.
	l.kubelet.KillProcesses()
	l.kubectl(`patch configmap/settings -n shop -p {"data":{"mode":"second"}}`)
	revision := l.kubectl("get cm/settings -n shop -o jsonpath={.metadata.resourceVersion}")
	eventually(l.T, "an answer of serve", func() error {
		out, _ := l.run("", env.options.Kubernetes.Kubectl, "get", "cm/settings", "-n", "shop", "-o", "yaml", "--kubeconfig", past.Kubeconfig)
		return containsAll(out, "mode: second")
	})
	eventually(l.T, "a reload of the UI", func() error { return containsAll(l.get(url+"api/load"), `"newest"`) })
	l.kubelet.KillProcesses()
	eventually(l.T, "a diff in the UI", func() error {
		change := l.get(url + "api/change?namespace=shop&object=configmaps/settings&revision=" + revision)
		return containsAll(change, "mode: second", "kubectl keelson undo ", "--as=root", "--context=", "--kubeconfig=")
	})
}

// awaitOutput returns the first match of a pattern in the last lines that a process has printed.
func awaitOutput(t *testing.T, process *proc.Process, pattern string) (found string) {
	t.Helper()
	eventually(t, pattern+" from "+process.Name(), func() error {
		if found = regexp.MustCompile(pattern).FindString(process.LogTail(10)); found == "" {
			return fmt.Errorf("it has printed %q", process.LogTail(10))
		}
		return nil
	})
	return found
}

func containsAll(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is missing in %s", part, text)
		}
	}
	return nil
}

// get returns the body of an answer.
func (l laptop) get(url string) string {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), stepTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	check(l.T, err)
	response, err := http.DefaultClient.Do(request)
	check(l.T, err)
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	check(l.T, err)
	return string(body)
}

// removeHistory restarts a member without its history.
func (l laptop) removeHistory(member *controlplane.Member) {
	l.Helper()
	check(l.T, member.Stop(l.Context()))
	histories, err := filepath.Glob(filepath.Join(member.DataDir(), "member", "*", "keelson.db-history*"))
	if err != nil || len(histories) == 0 {
		l.Fatalf("the history is in %q: %v", histories, err)
	}
	for _, path := range histories {
		check(l.T, os.RemoveAll(path))
	}
	check(l.T, member.Start(l.Context()))
}

// pluginPassesOverMember leaves the deleted object only in the history of one member, and stops another member.
func pluginPassesOverMember(l laptop) {
	l.kubectl("delete cm/settings -n shop")
	l.compact()
	members := l.cluster.Store().Members()
	l.removeHistory(members[0])
	check(l.T, members[1].Kill())
	eventually(l.T, "a leader", func() error {
		_, err := l.cluster.Store().Leader(l.Context())
		return err
	})

	l.keelsonctl("undelete cm/settings -n shop --pod etcd-store2", 1, "the member does not answer", "keelsonctl doctor")
	// Whichever relay greets first, the answer is complete. The first runs also outlast the election.
	eventually(l.T, "an answer", func() error {
		if out, code := l.run("", l.ctl, "undelete", "cm/settings", "-n", "shop", "--pod", "etcd-store3"); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, out)
		}
		return nil
	})
	l.keelsonctl("undelete cm/settings -n shop --pod etcd-store1 --dry-run", 1,
		"The plan needs backups", "keelsonctl undelete cm/settings -n shop --dry-run")
	l.keelsonctl("undelete cm/settings -n shop --pod etcd-store1,etcd-store2", 1, "etcd-store2 may have more of the history")
	for range 6 {
		l.keelsonctl("undelete cm/settings -n shop", 0, "mode: second")
	}
	check(l.T, members[1].Start(l.Context()))
}

func pluginLacksPods(l laptop) {
	l.create("shop", `{apiVersion: v1, kind: Pod, metadata: {name: small}, spec: {nodeName: fake-node-0,
  containers: [{name: proxy, image: proxy}, {name: keelson, image: keelson, resources: {limits: {memory: 128Mi}}}]}}`)
	l.keelsonctl("get cm --pod shop/small", 1, "the member's memory limit is 128 MiB", "raise the member's memory limit")
	l.keelsonctl("get cm --pod keelson/keelson-0", 1, "there is no Pod keelson/keelson-0", "--pod-context")
	l.keelsonctl("get cm -n shop --pod keelson/keelson-0,etcd-store1", 0, "kube-root-ca.crt", "skipping the Pod keelson/keelson-0")
	check(l.T, l.kubelet.Stop())
	l.keelsonctl("get cm", 1, "can't read through the Pod kube-system/etcd-store3", "connection refused", "can reach its kubelet")
	l.kubectl("delete pods -n kube-system -l component=etcd")
	l.keelsonctl("get cm", 1, "has no Pod with the labels", "--pod NAMESPACE/NAME", "managed cluster")
}
