// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/internal/guide"
)

// TestUndoManual runs the commands of docs/objects.md and docs/serve.md that need Kubernetes, and compares their output
// with the manual's. test/docs runs the other commands.
func TestUndoManual(t *testing.T) {
	needKeelson(t)
	opts := env.options
	opts.Nodes = 1
	// "undelete --since" covers the whole cluster, so the test can't share one.
	cluster := startCluster(t, "manual", opts)
	o := startMemberPods(t, cluster).onNode
	o.kubectl("create namespace shop")
	o.kubectl("create deployment web -n shop --image=nginx:1.27 --replicas=2")
	o.kubectl("expose deployment web -n shop --port=80")
	o.kubectl("create configmap settings -n shop --from-literal=mode=production")
	o.kubectl("create secret generic password -n shop --from-literal=value=old")
	o.kubectl("rollout status deploy/web -n shop")

	objects := guide.Read(t, "docs/objects.md")
	undoByManual(o, objects)
	undoOnATerminal(o)
	undeleteByManual(o, objects)
	undeleteSinceByManual(o, objects)
	revertByManual(o, objects)
	serveByManual(o, guide.Read(t, "docs/serve.md"))
}

func undoByManual(o operator, page *guide.Page) {
	const heading = "Undo an incident"
	steps, outputs := stepsUnder(o, page, heading, 3), page.Files(o.T, heading)
	for _, mistake := range []string{"scale deploy/web -n shop --replicas=1", "delete svc/web cm/settings -n shop"} {
		<-time.After(6 * time.Second) // writes within five seconds would be one incident
		o.kubectl(mistake)
	}

	list := o.runStep(steps[0])
	o.wantOutput(list, outputs[0])
	ids := regexp.MustCompile(`(?m)^\d+`).FindAllString(list, 2)
	o.wantOutput(o.runStep(steps[1], "90412", ids[0], "90375", ids[1]), outputs[1])
	o.has("deploy/web -n shop", "{.spec.replicas}", "1")
	o.runStep(steps[2], "90412", ids[0], "90375", ids[1])
	o.kubectl("rollout status deploy/web -n shop")
	wantShop(o)
}

func undeleteByManual(o operator, page *guide.Page) {
	const heading = "Restore deleted objects"
	steps, outputs := stepsUnder(o, page, heading, 3), page.Files(o.T, heading)
	o.kubectl("delete namespace shop")

	o.wantOutput(o.runStep(steps[0]), outputs[0])
	o.has("ns/shop --ignore-not-found", "{.kind}", "")
	o.wantOutput(o.runStep(steps[1]), outputs[1])
	o.wantOutput(o.runStep(steps[2]), outputs[2])
	wantShop(o)
}

func undeleteSinceByManual(o operator, page *guide.Page) {
	steps := stepsUnder(o, page, "Restore everything that was deleted since a point in time", 1)
	before := o.now()
	o.kubectl("delete deploy/web svc/web cm/settings secret/password -n shop")

	o.runStep(steps[0], exampleTime, before)
	o.kubectl("rollout status deploy/web -n shop")
	wantShop(o)
}

func revertByManual(o operator, page *guide.Page) {
	const heading = "Revert changed objects"
	steps, outputs := stepsUnder(o, page, heading, 4), page.Files(o.T, heading)
	before := o.now()
	o.kubectl("set image deploy/web -n shop nginx=nginx:1.99")
	o.kubectl("rollout status deploy/web -n shop")

	o.wantOutput(o.runStep(steps[0]), outputs[0])
	o.wantOutput(o.runStep(steps[1], exampleTime, before), outputs[1])
	o.has("deploy/web -n shop", "{..image}", "nginx:1.99")
	o.runStep(steps[2], exampleTime, before)
	o.wantOutput(o.runStep(steps[3]), "IMAGES")
	wantShop(o)
}

// serveByManual looks at two past states of a Deployment that no longer exists.
func serveByManual(o operator, page *guide.Page) {
	const heading = "Browse the past"
	steps := stepsUnder(o, page, heading, 3)
	first := o.now()
	o.kubectl("set image deploy/web -n shop nginx=nginx:1.99")
	second := o.now()
	o.kubectl("delete deploy/web svc/web -n shop")

	args, ok := strings.CutPrefix(strings.ReplaceAll(steps[0][0], exampleTime, first), "keelsonctl serve ")
	if !ok {
		o.Fatalf("%s does not begin with serve: %s", page.Name, steps[0])
	}
	past := servePast(o.T, append(strings.Fields(args), o.cluster.Store().MemberFlags()...)...)
	o.wantOutput(past.LogTail(10), page.Files(o.T, heading)[0])

	// The last two steps share a shell.
	out := o.runStep(slices.Concat(steps[1:]...), "/tmp/keelson-reader-2770346970/kubeconfig", past.Kubeconfig,
		"https://127.0.0.1:45557", past.URL, "rev:520", second)
	for _, want := range []string{"pod/web-", "service/web", "deployment.apps/web 2/2", "Image: nginx:1.27", "nginx nginx:1.99 app=web"} {
		if !strings.Contains(oneLine(out), want) {
			o.Errorf("kubectl does not show %q:\n%s", want, out)
		}
	}
}

// exampleTime is the manual's point in time before a mistake. The test passes a revision instead, so that it need not
// wait for the next minute.
const exampleTime = "14:05"

// wantShop checks that the objects are as TestUndoManual has created them.
func wantShop(o operator) {
	o.Helper()
	o.has("deploy/web -n shop", "{..image},{.status.readyReplicas}", "nginx:1.27,2")
	o.has("svc/web -n shop", "{.spec.ports[*].port}", "80")
	o.has("cm/settings -n shop", "{.data.mode}", "production")
	o.has("secret/password -n shop", "{.data.value}", "b2xk")
}

// stepsUnder returns the steps under a heading. It checks their number, so that a new step is not skipped.
func stepsUnder(o operator, page *guide.Page, heading string, want int) []guide.Step {
	o.Helper()
	steps := page.Steps(o.T, heading)
	if len(steps) != want {
		o.Fatalf("%s has %d steps under %q, want %d", page.Name, len(steps), heading, want)
	}
	return steps
}

// runStep runs the commands of a step in one shell, which is set up as docs/keelsonctl.md says. The pairs replace the
// manual's example values.
func (o operator) runStep(step guide.Step, pairs ...string) string {
	o.Helper()
	path := []string{filepath.Dir(o.ctl), filepath.Dir(env.options.Kubernetes.Kubectl), os.Getenv("PATH")}
	args := []string{"PATH=" + strings.Join(path, ":")}
	for _, flag := range o.cluster.Store().MemberFlags() {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		args = append(args, "ETCDCTL_"+strings.ToUpper(name)+"="+value)
	}
	script := strings.NewReplacer(pairs...).Replace(strings.Join(step, "\n"))
	// timeout also ends the shell's children, which would keep the output open.
	out := o.must("", "env", append(args, "timeout", "100", "sh", "-euc", script)...)
	o.Logf("%s\n%s", script, out)
	return out
}

var numbers = regexp.MustCompile(`\d+`)

// wantOutput checks that an output has the lines of the manual's example, in their order. Numbers and the widths of
// columns may differ, and "..." stands for any text.
func (o operator) wantOutput(out, example string) {
	o.Helper()
	rest := numbers.ReplaceAllString(oneLine(out), "0")
	for line := range strings.Lines(example) {
		for part := range strings.SplitSeq(numbers.ReplaceAllString(line, "0"), "...") {
			var found bool
			if _, rest, found = strings.Cut(rest, oneLine(part)); !found {
				o.Fatalf("the manual shows %q, but the output is:\n%s", strings.TrimSpace(line), out)
			}
		}
	}
}

// oneLine replaces each run of white space with one blank.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
