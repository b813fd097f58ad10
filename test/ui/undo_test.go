// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// These steps of TestPage run the commands that the page shows.

// visit opens the page of a store.
func (p *page) visit(s *store) {
	p.t.Helper()
	url, _ := serve(p.t, "--endpoints", s.Endpoint())
	p.do(chromedp.Navigate(url + "#axis=revision"))
	p.await("#scale", "revision")
}

// shell runs a line as a user would paste it.
func shell(t *testing.T, line string) string {
	t.Helper()
	script := `program=$0; keelsonctl() { "$program" "$@"; }; ` + line
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script, harness.Build(t, harness.Keelsonctl))
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// changeAt opens the row of a revision.
func (p *page) changeAt(revision int64) {
	p.t.Helper()
	p.await("#rows td:nth-child(2)", fmt.Sprint(revision))
	p.change(1 + slices.Index(strings.Fields(p.text("#rows td:nth-child(2)")), fmt.Sprint(revision)))
	p.await("#change-about", fmt.Sprint("· revision ", revision))
}

// period selects the revisions from one to another.
func (p *page) period(from, to int64) {
	p.t.Helper()
	p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`location.hash = "axis=revision&from=%d&to=%d"`, from, to+1)))
	p.await("#period", fmt.Sprintf("revisions %d – %d ", from, to))
}

// check expects a plan with some sums, and runs the offered command, which must print all the parts.
func (p *page) check(sums string, parts ...string) {
	p.t.Helper()
	p.await("#plan h3", "Plan: "+sums)
	line := p.text("#commands code")
	out := shell(p.t, line)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			p.t.Errorf("%s does not print %q:\n%s", line, part, out)
		}
	}
}

func testIncidents(p *page, flags string) {
	p.click(".incident:nth-child(1)")
	p.await("#undo", "Undo: deleted namespaces/attic and configmaps/old", "keelsonctl undo 10 -n attic"+flags)
	p.await("#count", "2 changes")
	p.check("2 created", "namespaces/attic", "configmaps/old")

	p.do(chromedp.KeyEvent(kb.ArrowDown))
	p.await("#undo", "keelsonctl undo 9 -n shop"+flags)
	x, y := p.point(".incident:nth-child(1)", 0.5)
	p.do(chromedp.MouseClickXY(x, y, chromedp.ButtonModifiers(chromedp.ModifierShift)))
	p.await("#undo", "Undo 2 incidents", "keelsonctl undo 9 10 -A"+flags)

	p.pick("namespace", "attic")
	p.await("#count", "2 changes")
	if text := p.text("#incident-rows"); strings.Contains(text, "in shop") {
		p.t.Errorf("the incidents don't follow the namespace:\n%s", text)
	}
}

// testNamespaceDeletion clicks each bar of a deletion that waits for a finalizer for longer than an incident's gap.
func testNamespaceDeletion(p *page) {
	s := newStore(p.t)
	namespace := object{"namespaces", "", "shop", "kubectl-create", nil}
	quick := object{"configmaps", "shop", "quick", "kubectl-create", data("first")}
	slow := object{"configmaps", "shop", "slow", "kubectl-create", data("second")}
	for _, o := range []object{namespace, quick, slow} {
		s.write(o.put())
	}
	awaitGap()
	now := time.Now().UTC().Format(time.RFC3339)
	mark := func(o object, finalizers ...string) clientv3.Op {
		o.content = fields{"data": o.content["data"], "metadata": fields{"deletionTimestamp": now, "finalizers": finalizers}}
		return o.put()
	}
	first := s.write(mark(namespace))
	s.write(quick.remove())
	s.write(mark(slow, "example.com/a", "example.com/b"))
	awaitGap()
	s.write(mark(slow, "example.com/a"))
	s.write(slow.remove())
	s.write(mark(namespace))
	last := s.write(namespace.remove())
	p.visit(s)
	for revision := first; revision <= last; revision++ {
		bar := (float64(revision-2) + 0.5) / float64(last-1) // the first write has the revision 2
		p.drag(bar, bar)
		p.await("#period", fmt.Sprintf("revision %d ", revision))
		p.await("#commands", fmt.Sprintf("keelsonctl undo %d -n shop ", first))
		p.check("3 created", "namespaces/shop", "configmaps/quick", "configmaps/slow")
	}
}

func testLaterChanges(p *page) {
	s := newStore(p.t)
	put := func(manager, a, b string) int64 {
		return s.write(object{"configmaps", "shop", "settings", manager, fields{"data": fields{"a": a, "b": b}}}.put())
	}
	put("helm", "good", "old")
	awaitGap()
	mistake := put("kubectl-edit", "bad", "old")
	put("operator", "bad", "old")
	awaitGap()
	put("kubectl-patch", "bad", "new")
	p.visit(s)
	p.changeAt(mistake)
	p.check("1 reverted", "+  a: good\n   b: new")

	// A plan compares with the present, even if the page has not loaded the newest writes.
	p.changeAt(2)
	p.await("#plan", "the incident has created it")
	put("kubectl-patch", "worse", "new")
	p.changeAt(mistake)
	p.await("#plan", "does not restore everything", "conflict: ", "--include configmaps/settings")
}

// testScale runs kubectl scale three times. The pauses make an incident of each run.
func testScale(p *page) {
	s := newStore(p.t)
	runs := []int{1, 5, 9}
	revisions := s.replay("scale", object{resource: "deployments", namespace: "shop", name: "web"}, func(version int) {
		if slices.Contains(runs, version) {
			awaitGap()
		}
	})
	p.visit(s)
	p.await("#incidents", "replicas 1 -> 2", "replicas 2 -> 3", "replicas 3 -> 4")
	p.period(revisions[1], revisions[9])
	p.await("#commands", "Undo 3 incidents")
	p.check("1 reverted", "-  replicas: 4\n+  replicas: 1")
}

func testReplacedPod(p *page) {
	s := newStore(p.t)
	pod := object{resource: "pods", namespace: "shop", name: "api-1"}
	revisions := append(s.replay("replaced", pod, func(int) {}), s.write(pod.remove()))
	p.visit(s)
	p.click("#controllers")
	for _, revision := range revisions[2:] { // the steps of the deletion
		p.changeAt(revision)
		p.await("#undo", "belong to no incident")
	}
}

// testOneNamespace has a page that can't know the whole incident.
func testOneNamespace(p *page) {
	s := newStore(p.t)
	service := object{"services", "shop", "web", "kubectl-create", nil}
	role := object{"clusterroles", "", "web", "kubectl-create", nil}
	s.write(service.put(), role.put())
	awaitGap()
	first := s.write(service.remove())
	s.write(role.remove())
	p.visit(s)
	p.click(".incident")
	p.await("#commands", fmt.Sprintf("keelsonctl undo %d -A ", first))

	url, _ := serve(p.t, "--endpoints", s.Endpoint(), "-n", "shop")
	p.do(chromedp.Navigate(fmt.Sprint(url, "#incident=", first)))
	p.await("#plan", "has also written clusterroles.rbac.authorization.k8s.io/web", fmt.Sprintf("keelsonctl undo %d -A ", first))
}

func testSnapshot(p *page, s *store) {
	backups := p.t.TempDir()
	shell(p.t, "keelsonctl snapshot save "+backups+" --endpoints "+s.Endpoint())
	url, _ := serve(p.t, "--snapshot", backups)
	p.do(chromedp.Navigate(url + "#incident=10"))
	p.await("#undo", "keelsonctl undo ", "can't show the plan", "keelsonctl serve --at ", " --snapshot="+backups)
}

func testCrowded(p *page) {
	s := newStore(p.t, "--history-retention=24h,256KiB")
	service := object{"services", "shop", "web", "kubectl-create", fields{"metadata": fields{"uid": "1", "labels": fields{"state": "good"}}}}
	s.write(service.put())
	lasting := s.write(object{"configmaps", "shop", "lasting", "kubectl-create", data("old")}.put())
	s.write(service.remove())
	random := rand.NewChaCha8([32]byte{})
	content := make([]byte, 100_000)
	noisy := object{"configmaps", "attic", "noisy", "operator", nil}
	for range 4 {
		_, _ = random.Read(content) // it never fails
		noisy.content = data(base64.StdEncoding.EncodeToString(content))
		s.write(noisy.put())
	}
	s.write(noisy.remove())
	s.compact()
	mistake := s.write(object{"configmaps", "shop", "lasting", "kubectl-edit", data("bad")}.put())

	p.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "America/Lima"})
	defer p.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{})
	p.visit(s)
	p.await("#warnings", "the history of configmaps only begins at revision")
	// The two zones differ by 45 minutes, apart from whole hours.
	clock := regexp.MustCompile(`\d\d:\d\d:\d\d`)
	banner, errBanner := time.Parse(time.TimeOnly, clock.FindString(p.text("#warnings")))
	row, errRow := time.Parse(time.TimeOnly, clock.FindString(p.text("#rows")))
	if apart := (row.Sub(banner) + 24*time.Hour) % (24 * time.Hour); errBanner != nil || errRow != nil || apart > patience {
		p.t.Errorf("the banner and the list have other time zones:\n%s", p.text("body"))
	}

	p.changeAt(lasting)
	p.await("#undo", "No incident is selected")
	p.changeAt(mistake)
	p.await("#undo", fmt.Sprint("keelsonctl undo ", mistake))
}

func testOpenChange(p *page) {
	p.change(5)
	p.await("#diff", "-  value: plain")
	url := p.run(chromedp.Location())
	p.do(chromedp.Navigate(strings.Split(url, "#")[0]+"icon.svg"), chromedp.Navigate(url))
	p.await("#side", "configmaps/"+markup, "-  value: plain", "keelsonctl undo 6")
	p.await("#rows [aria-current]", markup)
	p.click("#close")
	if url := p.run(chromedp.Location()); strings.Contains(url, "change=") {
		p.t.Errorf("the change is closed, but the URL is %s", url)
	}
}

func testReload(p *page) {
	s := newStore(p.t)
	created := s.write(object{"configmaps", "shop", "early", "kubectl", data("first")}.put())
	p.visit(s)
	p.changeAt(created)
	for i := range 100 { // they push the open change to the second page
		s.write(object{"configmaps", "shop", fmt.Sprint("late-", i), "kubectl", nil}.put())
	}
	p.do(chromedp.Reload())
	p.await("#rows", "configmaps/late-99")
	p.await("#change", "configmaps/early", "by kubectl", "+  value: first")
}

func testZoom(p *page) {
	s := newStore(p.t)
	var last int64
	for _, name := range []string{"a", "b", "c"} {
		last = s.write(object{"configmaps", "shop", name, "kubectl", data(name)}.put())
	}
	p.visit(s)
	p.period(last-1, last)
	p.changeAt(last)
	p.click("#zoom")
	p.await("#legend", "configmaps 2")
	p.await("#change", "+  value: c")

	s.write(object{"configmaps", "shop", "late", "kubectl", nil}.put())
	p.do(chromedp.Reload())
	p.await("#newer", "Show 1 newer change")
	p.click("#newer")
	p.await("#legend", "configmaps 4")
	p.await("#change", "+  value: c")
}

func testNarrowWindow(p *page) {
	defer p.do(chromedp.EmulateViewport(1360, 800))
	for _, width := range []int64{400, 900} {
		p.do(chromedp.EmulateViewport(width, 800))
		p.change(5)
		p.await("#side", "-  value: plain", "keelsonctl undo 6")
		const covered = `["#rows [aria-current]", "#diff .line", "#commands code"].filter(selector => {
			const e = document.querySelector(selector), box = e.getBoundingClientRect();
			return !e.contains(document.elementFromPoint(box.left + 5, box.top + 5));
		})`
		if parts := p.run(chromedp.Evaluate[[]string](covered)); len(parts) > 0 {
			p.t.Errorf("at a width of %d, %q are out of sight", width, parts)
		}
		p.click("#close")
	}
}
