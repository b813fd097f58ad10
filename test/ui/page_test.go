// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

const markup = `<img src=x id=made>&amp;"it's`

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// fill writes the revisions 2 to 11.
func (s *store) fill() {
	attic := object{"namespaces", "", "attic", "kubectl", nil}
	old := object{"configmaps", "attic", "old", "kubectl", data("dust")}
	for i, op := range []clientv3.Op{
		attic.put(),
		old.put(),
		object{"configmaps", "shop", markup, "kubectl", data("plain")}.put(),
		object{"secrets", "shop", "password", "kubectl", data(encoded("hunter2"))}.put(),
		object{"configmaps", "shop", markup, "-" + markup, data("<b id=made>bold</b>")}.put(),
		object{"secrets", "shop", "password", "kubectl-edit", data(encoded("hunter3"))}.put(),
		object{"events", "shop", "noise", "kubelet", nil}.put(),
		object{"configmaps", "shop", "red\x1b[31m\xff", "kubectl", data("odd")}.put(),
		old.remove(),
		attic.remove(),
	} {
		if i == 4 { // the creations are incidents of their own
			awaitGap()
		}
		s.write(op)
	}
}

// change opens the change of a row, which counts from 1.
func (p *page) change(row int) {
	p.t.Helper()
	p.click(fmt.Sprintf("#rows tr:nth-child(%d)", row))
}

// TestPage shares one browser, since its start takes longer than the tests.
func TestPage(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.fill()
	url, stop := serve(t, "--endpoints", s.Endpoint())
	tab := browse(t)
	flags := " --endpoints=" + s.Endpoint()
	step := func(name string, test func(p *page)) {
		t.Run(name, func(t *testing.T) {
			p := &page{t, tab.ctx}
			p.do(chromedp.Navigate(url+"icon.svg"), chromedp.Navigate(url))
			p.await("#count", "9 changes")
			test(p)
		})
	}
	step("markup stays text", func(p *page) { testMarkup(p, flags) })
	step("Secrets are masked", func(p *page) { testSecrets(p, s) })
	step("Secrets of the history are masked", testKeptSecrets)
	step("deletions", func(p *page) { testDeletions(p, flags) })
	step("keyboard", func(p *page) { testKeyboard(p, flags) })
	step("filters", testFilters)
	step("gaps", testGaps)
	step("fields and Helm releases", testFields)
	step("controllers, and long names", testCRDs)
	step("the URL has the open change", testOpenChange)
	step("a narrow window", testNarrowWindow)
	step("incidents", func(p *page) { testIncidents(p, flags) })
	step("a slow deletion of a namespace", testNamespaceDeletion)
	step("later changes", testLaterChanges)
	step("kubectl scale", testScale)
	step("a replaced Pod", testReplacedPod)
	step("a crowded history", testCrowded)
	step("one namespace", testOneNamespace)
	step("a snapshot", func(p *page) { testSnapshot(p, s) })
	step("a zoom", testZoom)
	step("a reload", testReload)
	step("newer writes, and the end", func(p *page) {
		s.write(object{"pods", "shop", "late", "kubectl", nil}.put())
		p.click("#load")
		p.await("#rows", "pods/late")
		p.change(1)
		p.await("#plan", "Plan: ")
		s.Stop()
		p.click("#load")
		p.await("#error", "Newer writes could not be read", "Check that the server is running")
		p.await("#count", "10 changes")
		p.change(2)
		p.await("#diff", "the member does not answer")
		p.await("#plan", "There is no plan: the member does not answer")
		if text := p.text("body"); strings.Contains(text, "rpc error") || strings.Contains(text, "desc =") {
			p.t.Errorf("the page shows an error of gRPC:\n%s", text)
		}
		stop()
		p.pick("operation", "delete")
		p.await("#error", `The command "ui" does not answer`)

		url, _ := serve(p.t, "--data-dir", s.DataDir(), "-n", "attic")
		p.do(chromedp.Navigate(url))
		p.await("#count", "4 changes")
		p.change(2)
		p.await("#side", "-  value: dust", "keelsonctl undo 10 -", " --data-dir="+s.DataDir(), "2 created")
		if p.text("#load") != "" {
			p.t.Error("the page offers newer writes of a stopped member")
		}
	})
}

func testMarkup(p *page, flags string) {
	p.await("#incidents", "configmaps/"+markup, "-"+markup)
	p.await("#rows", "configmaps/"+markup, "-"+markup)
	p.change(3)
	p.await("#change", `"configmaps/red\x1b[31m\xff"`, "+  value: odd")
	p.await("#plan", `"configmaps/red\x1b[31m\xff"`)
	p.change(5)
	p.await("#change", "-  value: plain", "+  value: <b id=made>bold</b>", "by -"+markup)
	p.await("#undo", "keelsonctl undo 6 -n shop"+flags, "the program -"+markup)
	p.await("#plan", "configmaps/"+markup)
	p.click("#plan summary")
	p.await("#plan", "-  value: <b id=made>bold</b>")
	p.await("#side", "until you add --apply")
	p.pick("by", "manager")
	p.await("#legend", "-"+markup)
	p.pick("manager", "-"+markup)
	p.await("#count", "1 change")
	p.pick("axis", "revision")
	p.await("#scale", "1 revision")
	x, y := p.point(".u-over", 0.45)
	p.do(chromedp.MouseEvent("mouseMoved", x, y))
	p.await("#tip", "-"+markup+" 1 write")
	if p.run(chromedp.Evaluate[bool](`document.getElementById("made") !== null`)) {
		p.t.Error("markup has become an element")
	}
}

func testSecrets(p *page, s *store) {
	p.change(4)
	p.await("#diff", "*** (before)", "*** (after)")
	p.await("#plan", "Plan: 1 reverted")
	p.click("#plan summary")
	p.await("#plan", "*** (before)", "*** (after)")
	if text := p.text("#plan .warning"); text != "" {
		p.t.Errorf("the masks have made the plan fail: %s", text)
	}
	if text := p.text("body"); strings.Contains(text, encoded("hunter2")) || strings.Contains(text, encoded("hunter3")) {
		p.t.Errorf("the page shows a Secret:\n%s", text)
	}
	url, _ := serve(p.t, "--endpoints", s.Endpoint(), "--reveal")
	p.do(chromedp.Navigate(url))
	p.await("header", "Secrets are shown")
	p.change(4)
	p.await("#diff", encoded("hunter2"), encoded("hunter3"))
	p.await("#plan", "Plan: 1 reverted")
	p.click("#plan summary")
	p.await("#plan", encoded("hunter2"), encoded("hunter3"))
}

func testDeletions(p *page, flags string) {
	p.change(2)
	line := "keelsonctl undo 10 -n attic" + flags
	p.await("#side", "-  value: dust", line, "Plan: 2 created")
	clipboard := &browser.PermissionDescriptor{Name: "clipboard-read"}
	p.call(browser.SetPermission, browser.SetPermissionParams{Permission: clipboard, Setting: browser.PermissionSettingGranted})
	p.click("#commands button")
	p.await("#commands", "Copied")
	copied := p.run(chromedp.Evaluate[string](`navigator.clipboard.readText()`, chromedp.EvalAwaitPromise))
	if copied != line {
		p.t.Errorf("the clipboard has %q, want %q", copied, line)
	}
	p.click("#begin")
	p.await("#undo", "keelsonctl serve --at rev:")
}

func testKeyboard(p *page, flags string) {
	p.pick("axis", "revision")
	p.await("#scale", "1 revision")
	p.do(chromedp.Focus("#chart"), chromedp.KeyEvent(kb.Home+kb.ArrowRight+kb.ArrowRight),
		chromedp.KeyEvent(kb.ArrowRight+kb.ArrowRight, chromedp.KeyModifiers(chromedp.ModifierShift)))
	p.await("#changes", "revisions 4 – 6", "3 changes")
	p.await("#undo", "keelsonctl undo 4 -n shop"+flags, "Not undone: 1 incident of -"+markup, "keelsonctl serve --at rev:3"+flags)
	// Three entries of the legend, an incident and one button come before the list.
	p.do(chromedp.KeyEvent(strings.Repeat(kb.Tab, 6) + kb.ArrowDown))
	p.await("#change", "secrets/password", "revision 5")
	p.do(chromedp.KeyEvent(kb.Escape))
	p.await("#undo", "serve --at rev:3")
	p.do(chromedp.Focus("#chart"), chromedp.KeyEvent(kb.Escape))
	p.await("#count", "9 changes")
}

func testFilters(p *page) {
	p.click("#routine")
	p.await("#rows", "events/noise")
	p.pick("namespace", "attic")
	p.await("#changes", "4 changes", "with 2 deletions", "namespaces/attic")
	p.do(chromedp.SendKeys("#search", "L")) // one key makes one entry in the browser's history
	p.await("#count", "2 changes")
	p.pick("operation", "update")
	p.await("#empty", "No change matches")
	p.do(chromedp.Evaluate[chromedp.Void]("history.back()"))
	p.await("#count", "2 changes")
	// The box still has the focus.
	p.do(chromedp.Evaluate[chromedp.Void]("history.back()"))
	p.await("#count", "4 changes")
	if name := p.run(chromedp.Evaluate[string](`document.getElementById("search").value`)); name != "" {
		p.t.Errorf("after Back, the list is not filtered, but the box has the name %q", name)
	}
	p.click("#reset")
	p.await("#count", "9 changes")
}

// testKeptSecrets is testSecrets for versions that only the history has.
func testKeptSecrets(p *page) {
	s := newStore(p.t)
	s.fill()
	s.compact()
	url, _ := serve(p.t, "--endpoints", s.Endpoint())
	p.do(chromedp.Navigate(url))
	p.await("#count", "9 changes")
	testSecrets(p, s)
}

// testGaps compacts a Secret, of which the member keeps only the name.
func testGaps(p *page) {
	s := newStore(p.t, harness.KeepNoSecrets)
	secret := object{"secrets", "shop", "gone", "kubectl", data(encoded("hunter2"))}
	s.write(secret.put())
	s.write(secret.remove())
	s.write(object{"events", "shop", "noise", "kubelet", nil}.put())
	last := s.write(object{"events", "shop", "noise", "kubelet", nil}.remove())
	if _, err := s.client.Compact(p.t.Context(), last, clientv3.WithCompactPhysical()); err != nil {
		p.t.Fatal(err)
	}
	url, _ := serve(p.t, "--endpoints", s.Endpoint(), "--since", "rev:1")
	p.do(chromedp.Navigate(url))
	p.await("#warnings", "do not keep older versions of")
	p.change(1)
	p.await("#change", "There is no diff", "not the content")
	p.await("#undo", "keelsonctl undo ")
	s.write(object{"pods", "shop", "late", "kubectl", nil}.put())
	p.click("#load")
	p.await("#rows", "pods/late")
	p.await("#warnings", "do not keep older versions of")
}

// testFields changes an object with "kubectl apply", and then uninstalls its release.
func testFields(p *page) {
	s := newStore(p.t)
	settings := object{"configmaps", "shop", "settings", "kubectl-client-side-apply", nil}
	for _, value := range []string{"good", "bad"} {
		annotations := fields{releaseName: markup, "kubectl.kubernetes.io/last-applied-configuration": value}
		settings.content = fields{"metadata": fields{"annotations": annotations}, "data": fields{markup: value}}
		s.write(settings.put())
	}
	s.write(settings.remove())
	url, _ := serve(p.t, "--endpoints", s.Endpoint())
	p.do(chromedp.Navigate(url))
	p.await("#rows tr:nth-child(1)", "delete", "Helm: "+markup)
	p.await("#rows tr:nth-child(2)", "update", "Helm: "+markup, "data."+markup)
	p.change(2)
	p.await("#diff", ": good", ": bad")
	if text := p.text("main"); strings.Contains(text, "last-applied") {
		p.t.Errorf("the page shows the annotation of kubectl:\n%s", text)
	}
}

// testCRDs deletes CRDs while controllers work.
func testCRDs(p *page) {
	s := newStore(p.t)
	var deletions []clientv3.Op
	for _, name := range []string{"alertmanagerconfigs", "alertmanagers", "podmonitors", "probes", "prometheuses"} {
		definition := object{"customresourcedefinitions", "", name + ".monitoring.coreos.com", "helm", nil}
		s.write(definition.put())
		deletions = append(deletions, definition.remove())
	}
	s.write(object{"masterleases", "", "10.0.0.1", "kube-apiserver", nil}.put())
	// Revision 8.
	s.write(object{"pods", "cattle-monitoring-system-of-team-blue", "prometheus-operator-7c9d4b5f6-x2x9k", "kubelet", owned}.put())
	s.write(deletions...)
	url, _ := serve(p.t, "--endpoints", s.Endpoint())
	p.do(chromedp.Navigate(url + "#axis=revision&from=7&to=9"))
	p.await("#undo", "belong to no incident")
	p.await("#empty", "Only writes of controllers match")
	p.do(chromedp.Navigate(url + "#axis=revision&from=7&to=10"))
	p.await("#changes", "5 changes", "Show 1 hidden write of controllers")
	p.click("#unhide")
	p.await("#count", "6 changes")
	p.await("#undo", "keelsonctl undo ")
	for _, width := range []int64{400, 1024, 1360} {
		const hidden = `[...document.querySelectorAll("#rows .object .name")].filter(e =>
			e.getBoundingClientRect().right > Math.min(e.parentElement.getBoundingClientRect().right + 1, innerWidth)).map(e => e.innerText)`
		p.do(chromedp.EmulateViewport(width, 800))
		names := p.run(chromedp.Evaluate[[]string](hidden))
		if len(names) > 0 {
			p.t.Errorf("at a width of %d, the list cuts %q", width, names)
		}
		const cut = `[...document.querySelectorAll("#rows td:nth-child(4)")].filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText)`
		names = p.run(chromedp.Evaluate[[]string](cut))
		if len(names) > 0 {
			p.t.Errorf("at a width of %d, the list cuts the namespaces %q", width, names)
		}
	}
	p.click("#controllers")
	p.await("#count", "5 changes")
	p.click("#controllers")
	p.await("#count", "6 changes")
	p.click("#routine")
	p.await("#rows", "masterleases/10.0.0.1")
}

func TestManyChanges(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	url, _ := serve(t, "--endpoints", s.Endpoint())
	p := browse(t)
	p.do(chromedp.Navigate(url + "#axis=revision"))
	p.await("#empty", "No writes were found in the history")
	for round := range 100 { // the revisions 2 to 101
		var ops []clientv3.Op
		for i := range 1000 {
			o := object{"services", fmt.Sprint("team-", i%10), fmt.Sprint("c-", i), fmt.Sprint("manager-", round%20), data(fmt.Sprint("round ", round))}
			ops = append(ops, o.put())
		}
		s.write(ops...)
	}
	p.click("#load")
	p.await("#changes", "100,000 changes", "Page 1 of 1,000")
	p.pick("by", "manager")
	p.await("#legend", "manager-0 5,000", "others 65,000")
	p.drag(0.755, 0.505)
	p.await("#changes", "26,000 changes", "revisions 52 – 77")
	p.await("#undo", "Not undone: ")
	p.click("#last")
	p.await("#position", "Page 260 of 260")
	p.change(100)
	p.await("#change", "services/c-999", "-  value: round 74", "+  value: round 75")
	p.click("#zoom")
	p.await("#legend", "manager-10 2,000")
	p.drag(0.01, 0.01)
	p.await("#changes", "1,000 changes", "revision 52 ")
}
