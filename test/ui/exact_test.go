// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// These steps of TestPage run the commands that the page shows.

// visit opens the page of a store.
func (p *page) visit(s *store) {
	p.t.Helper()
	url, _ := serve(p.t, "--endpoints", s.Endpoint())
	p.do(chromedp.Navigate(url + "#axis=revision"))
	p.await("#scale", "revision")
}

// changeAt opens the row of a revision, and returns its commands.
func (p *page) changeAt(revision int64) []string {
	p.t.Helper()
	p.await("#rows td:nth-child(2)", fmt.Sprint(revision))
	for i, text := range strings.Fields(p.text("#rows td:nth-child(2)")) {
		if text == fmt.Sprint(revision) {
			p.change(i + 1)
			break
		}
	}
	p.await("#change-about", fmt.Sprint("· revision ", revision))
	return p.lines("#change")
}

// period chooses the revisions from one to another, and returns the commands that undo them.
func (p *page) period(from, to int64) []string {
	p.t.Helper()
	p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`location.hash = "axis=revision&from=%d&to=%d"`, from, to+1)))
	p.await("#period", fmt.Sprintf("revisions %d – %d ", from, to))
	lines := p.lines("#undo")
	return lines[:len(lines)-1] // the last one is serve
}

func (p *page) lines(card string) []string {
	p.t.Helper()
	return strings.FieldsFunc(p.text(card+" code"), func(r rune) bool { return r == '\n' })
}

// result is what a command must print, and what it must not.
type result struct{ has, lacks string }

// check runs commands. Each must succeed, and have its result.
func (p *page) check(lines []string, results ...result) {
	p.t.Helper()
	if len(lines) != len(results) {
		p.t.Fatalf("the page offers %q, want %d commands:\n%s", lines, len(results), p.text("#side"))
	}
	for i, want := range results {
		out := shell(p.t, lines[i])
		hasUnwanted := want.lacks != "" && strings.Contains(out, want.lacks)
		if !strings.Contains(out, want.has) || hasUnwanted {
			p.t.Errorf("%s must print %q, and not %q:\n%s", lines[i], want.has, want.lacks, out)
		}
	}
}

func testTwoDeletions(p *page) {
	s := newStore(p.t)
	settings := func(value string) object {
		return object{"configmaps", "shop", "settings", "kubectl-create", data(value)}
	}
	created := s.write(settings("good").put())
	first := s.write(settings("").remove())
	s.write(settings("other").put())
	second := s.write(settings("").remove())
	p.visit(s)
	p.check(p.changeAt(first), result{"value: good", "other"})
	p.check(p.changeAt(second), result{"value: other", "good"})
	p.check(p.changeAt(created))
	p.await("#change", "already been deleted")

	third := s.write(settings("third").put())
	p.click("#load")
	p.check(p.changeAt(third), result{"-  value: third", "+  value"})
	p.check(p.changeAt(first), result{"-  value: third\n+  value: good", ""})
	p.await("#change", "overwrites the new one")
}

// testNamespaceDeletion deletes a namespace twice. Its objects go between its mark and its removal.
func testNamespaceDeletion(p *page) {
	s := newStore(p.t)
	var steps []int64
	var replacement int64
	for _, value := range []string{"good", "other"} {
		namespace := object{"namespaces", "", "shop", "kubectl-create", nil}
		settings := object{"configmaps", "shop", value, "kubectl-create", data(value)}
		s.write(namespace.put())
		s.write(settings.put())
		record := object{"configmaps", "shop", "record", "operator", data("replaced")}
		s.write(record.put())
		replacement = s.write(record.remove())
		record.content = data("last")
		s.write(record.put())
		namespace.content = fields{"metadata": fields{"deletionTimestamp": time.Now().UTC().Format(time.RFC3339)}}
		steps = append(steps, s.write(namespace.put()), s.write(settings.remove(), record.remove()), s.write(namespace.remove()))
	}
	p.visit(s)
	good := result{"value: good", "value: other"}
	p.check(p.changeAt(steps[0]), good)
	p.check(p.changeAt(steps[1]), result{"value: last", ""}, good)
	p.check(p.changeAt(steps[2]), good)
	p.check(p.changeAt(steps[5]), result{"value: other", "value: good"})
	p.check(p.changeAt(replacement), result{"value: replaced", "value: last"})
}

func testLaterChanges(p *page) {
	s := newStore(p.t)
	put := func(name, manager, a, b string) int64 {
		return s.write(object{"configmaps", "shop", name, manager, fields{"data": fields{"a": a, "b": b}}}.put())
	}
	put("first", "helm", "good", "old")
	put("second", "helm", "good", "old")
	mistake := put("first", "kubectl-edit", "bad", "old")
	end := put("second", "kubectl-edit", "bad", "old")
	put("first", "kubectl-patch", "bad", "new")
	p.visit(s)
	p.check(p.changeAt(mistake), result{"+  a: good", "+  b: old"}, result{"+  a: good\n+  b: old", ""})
	p.check(p.changeAt(end), result{"+  a: good", "first"})
	p.check(p.period(mistake, end), result{"configmaps/second", "configmaps/first"}, result{"+  b: old", "conflict"})
	p.await("#undo", "It leaves out what has changed again: configmaps/first", "It overwrites what was written after the period")
}

func testScale(p *page) {
	s := newStore(p.t)
	revisions := s.replay("scale", object{resource: "deployments", namespace: "shop", name: "web"})
	unowned := s.replay("unowned-scale", object{resource: "deployments", namespace: "shop", name: "api"})
	p.visit(s)
	for _, scaling := range []int64{revisions[1], revisions[5], revisions[9]} {
		p.changeAt(scaling)
		p.await("#change-about", "by kubectl ·")
	}
	p.check(p.period(revisions[4], revisions[9]), result{"-  replicas: 4\n+  replicas: 2", ""})

	// Kubernetes records no manager for the replicas of an object that was applied without them.
	last := s.write(object{"events", "shop", "noise", "kubelet", nil}.put())
	p.click("#load")
	p.await("#about", fmt.Sprint("up to revision ", last))
	p.check(p.period(unowned[1], last), result{"-  replicas: 2\n+  replicas: 1", ""})
	p.await("#rows", "spec.replicas", "(unknown)")
}

func testRevisionAnnotation(p *page) {
	s := newStore(p.t)
	revisions := s.replay("apply", object{resource: "deployments", namespace: "shop", name: "cart"})
	p.visit(s)
	p.period(revisions[1], revisions[6])
	p.await("#changes", "1 change", "Show 5 hidden writes")
	p.check(p.changeAt(revisions[1]), result{"+      - image: cart:1", ""})
	p.click("#unhide")
	p.check(p.changeAt(revisions[4]))
	p.await("#change", "deployment.kubernetes.io/revision", "There is no command", "routine work of a controller")
}

func testReplacedPod(p *page) {
	s := newStore(p.t)
	pod := object{resource: "pods", namespace: "shop", name: "api-1"}
	revisions := append(s.replay("replaced", pod), s.write(pod.remove()))
	p.visit(s)
	p.click("#controllers")
	for _, revision := range revisions {
		p.check(p.changeAt(revision))
		p.await("#change", "There is no command", "its owner")
	}
	p.check(p.period(revisions[0], revisions[3]))
	p.pick("resource", "pods")
	p.await("#legend [title^='Show all']", "pods")
	p.await("#undo", "Not undone: pods/api-1")
}

func testCrowded(p *page) {
	s := newStore(p.t, "--history-retention=24h,256KiB")
	service := object{"services", "shop", "web", "kubectl-create", fields{"metadata": fields{"uid": "1", "labels": fields{"state": "good"}}}}
	s.write(service.put())
	lasting := s.write(object{"configmaps", "shop", "lasting", "kubectl-create", data("old")}.put())
	deletion := s.write(service.remove())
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

	p.check(p.changeAt(lasting))
	p.await("#change", "The history only begins at revision")
	p.check(p.changeAt(deletion), result{"state: good", ""})
	p.check(p.period(lasting, mistake), result{"state: good", "value: old"}, result{"+  value: old", "services"})
	p.await("#undo", "It leaves out configmaps", "Too old to undo: configmaps/lasting")
}

// testRevokedAccess deletes a binding during an incident whose command has no types.
func testRevokedAccess(p *page) {
	s := newStore(p.t)
	binding := object{"rolebindings", "shop", "contractor", "kubectl-create", fields{"subjects": []fields{{"kind": "User", "name": "eve"}}}}
	var creations, deletions []clientv3.Op
	for _, o := range lots("shop", "configmaps", "deployments", "jobs", "pods", "replicasets", "services") {
		creations = append(creations, o.put())
		deletions = append(deletions, o.remove())
	}
	s.write(append(creations, binding.put())...)
	mistake := s.write(deletions...)
	revocation := s.write(binding.remove())
	p.visit(s)
	p.check(p.period(mistake, revocation), result{"kind: Service", "name: eve"}, result{"name: eve", "kind: Service"})
	p.await("#undo", "It leaves out changes of access", "It may give back access that was revoked on purpose")
}

func testOpenChange(p *page) {
	p.change(5)
	p.await("#diff", "-  value: plain")
	url := p.run(chromedp.Location())
	p.do(chromedp.Navigate(strings.Split(url, "#")[0]+"icon.svg"), chromedp.Navigate(url))
	p.await("#change", "configmaps/"+markup, "-  value: plain", "keelsonctl revert")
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

func testNarrowWindow(p *page) {
	defer p.do(chromedp.EmulateViewport(1360, 800))
	for _, width := range []int64{400, 900} {
		p.do(chromedp.EmulateViewport(width, 800))
		p.change(5)
		p.await("#diff", "-  value: plain")
		const covered = `["#rows [aria-current]", "#diff .line", "#change-commands code"].filter(selector => {
			const e = document.querySelector(selector), box = e.getBoundingClientRect();
			return !e.contains(document.elementFromPoint(box.left + 5, box.top + 5));
		})`
		if parts := p.run(chromedp.Evaluate[[]string](covered)); len(parts) > 0 {
			p.t.Errorf("at a width of %d, %q are out of sight", width, parts)
		}
		p.click("#close")
	}
}
