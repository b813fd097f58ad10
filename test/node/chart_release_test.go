// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

const helmUpgrade = "helm upgrade keelson $CHART -n keelson --reuse-values "

// helmRelease is the release keelson in a namespace of its own. Its scripts are written for the namespace keelson.
type helmRelease struct {
	*testing.T
	node      *rig.Node
	page      *guide.Page
	namespace string
}

// chartNode returns a Kubernetes of one node, on which the chart can be installed.
func chartNode(t *testing.T) *rig.Node {
	t.Helper()
	n := rig.Kubeadm(t, 1, rig.Keelson).Nodes[0]
	for _, name := range []string{"chart-cluster", "chart-certificates"} {
		text, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		n.Write(t, name, string(text))
	}
	n.Run(t, "bash chart-cluster")
	return n
}

func newHelmRelease(t *testing.T, n *rig.Node, namespace string) *helmRelease {
	t.Helper()
	r := &helmRelease{T: t, node: n, page: guide.Read(t, "docs/helm.md"), namespace: namespace}
	r.run("kubectl create namespace " + namespace)
	r.run("kubectl label namespace " + namespace + " pod-security.kubernetes.io/enforce=restricted")
	return r
}

// install follows the manual, with more values. All members must fit on the node.
func (r *helmRelease) install(values string) {
	r.Helper()
	file := r.namespace + "-values.yaml" // keelson.yaml is the release's manifest for krew
	r.node.Write(r, file, "antiAffinity: preferred\nresources: {requests: {cpu: 10m, memory: 64Mi}}\n"+values)
	step := rig.Replace(r.steps("Run keelson in Kubernetes with Helm")[0], " dist/", " /dist/")
	r.run(step[0] + " --values " + file)
	r.run("bash chart-certificates " + r.namespace)
	r.run(step[1:]...)
}

func (r *helmRelease) steps(heading string) []guide.Step {
	r.Helper()
	return r.page.Steps(r, heading)
}

func (r *helmRelease) script(commands ...string) string {
	return "CHART=/dist/" + rig.Chart + "; " + strings.ReplaceAll(strings.Join(commands, "\n"), "-n keelson", "-n "+r.namespace)
}

func (r *helmRelease) run(commands ...string) string {
	r.Helper()
	return r.node.Run(r, r.script(commands...))
}

func (r *helmRelease) wait(commands ...string) {
	r.Helper()
	r.node.Wait(r, r.script(commands...))
}

// shows wants commands to succeed, and to print a text.
func (r *helmRelease) shows(want string, commands ...string) {
	r.Helper()
	if out := r.run(commands...); !strings.Contains(out, want) {
		r.Fatalf("want %q in\n%s", want, out)
	}
}

// refuses wants a command to fail with a text, and returns what follows that text.
func (r *helmRelease) refuses(want, command string) string {
	r.Helper()
	out, err := r.node.Try(r, r.script(command))
	if err == nil {
		r.Fatalf("want a failure with %q, and got\n%s", want, out)
	}
	_, after, found := strings.Cut(err.Error(), want)
	if !found {
		r.Fatalf("want %q in the failure %v", want, err)
	}
	return after
}

func inMember(number int, command string) string {
	return fmt.Sprintf("kubectl -n keelson exec keelson-%d -- %s", number, command)
}

// awaitMembers waits until all Pods are ready and up to date. Then all must vote, and none may have ended or
// failed its liveness probe. It returns the ids by the names.
func (r *helmRelease) awaitMembers(replicas int) map[string]uint64 {
	r.Helper()
	r.run("kubectl -n keelson rollout status statefulset/keelson")
	pods := "kubectl -n keelson get pods -l app.kubernetes.io/instance=keelson -o json"
	if restarted := r.run(pods + " | jq '.items[].status.containerStatuses[]? | select(.restartCount > 0)'"); restarted != "" {
		r.Errorf("the kubelet has restarted a member: %s", restarted)
	}
	var list struct {
		Members []struct {
			ID        uint64 `json:"ID"`
			Name      string `json:"name"`
			IsLearner bool   `json:"isLearner"`
		} `json:"members"`
	}
	if err := json.Unmarshal([]byte(r.run(inMember(0, "etcdctl member list -w json"))), &list); err != nil {
		r.Fatal(err)
	}
	voters := map[string]uint64{}
	for _, member := range list.Members {
		if !member.IsLearner {
			voters[member.Name] = member.ID
		}
	}
	if len(voters) != replicas {
		r.Fatalf("all %d Pods are ready, and the members are %+v", replicas, list.Members)
	}
	return voters
}

const (
	colorKey = "/registry/configmaps/default/app"
	colorOf  = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"app"},"data":{"color":"%s"}}`
)

// putColor writes a ConfigMap, and returns its revision.
func (r *helmRelease) putColor(color string) string {
	r.Helper()
	return r.run(inMember(0, "etcdctl put -w json "+colorKey+" '"+fmt.Sprintf(colorOf, color)+"' | jq .header.revision"))
}

// awaitArchived waits until the WAL archive ends with a revision.
func (r *helmRelease) awaitArchived(revision string) {
	r.Helper()
	r.wait(inMember(0, "keelsonctl snapshot ls | grep -E ' restorable .* [0-9]+-"+revision+" '"))
}

// wantColor waits for the members, and reads the ConfigMap from each. It returns what awaitMembers does.
func (r *helmRelease) wantColor(replicas int, color string) map[string]uint64 {
	r.Helper()
	voters := r.awaitMembers(replicas)
	for number := range replicas {
		r.shows(fmt.Sprintf(colorOf, color), inMember(number, "etcdctl get "+colorKey))
	}
	return voters
}

// loseVolumes follows the manual for some members at once, and waits until their Pods have new volumes.
func (r *helmRelease) loseVolumes(members ...int) {
	r.Helper()
	var commands, replaced []string
	for _, number := range members {
		name := fmt.Sprint("keelson-", number)
		commands = append(commands, rig.Replace(r.steps("A volume is lost")[0], "keelson-1", name)...)
		volume := "kubectl -n keelson get pvc data-" + name + " -o jsonpath={.spec.volumeName}"
		replaced = append(replaced, "volume=$("+volume+")", `[ -n "$volume" ]`, `[ "$volume" != `+r.run(volume)+" ]",
			"kubectl -n keelson wait pod/"+name+" --for=jsonpath={.status.phase}=Running")
	}
	r.run(commands...)
	r.wait(replaced...)
}

// withFlags returns a step whose first command has more flags.
func withFlags(step guide.Step, flags string) guide.Step {
	return slices.Concat(guide.Step{step[0] + " " + flags}, step[1:])
}
