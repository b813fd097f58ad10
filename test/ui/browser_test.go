// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"keelson.io/keelson/test/harness"
)

// patience is how long a test waits for the page.
const patience = 2 * time.Minute

// commandZone is the time zone of the command, which is seldom that of the browser.
const commandZone = "Asia/Kathmandu"

// chromium returns the path of the browser, or skips the test.
func chromium(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("there is no chromium in PATH")
	return ""
}

// serve starts keelsonctl ui, and returns its URL. stop ends it as Ctrl-C does.
func serve(t *testing.T, args ...string) (url string, stop func()) {
	t.Helper()
	cmd := exec.Command(harness.Build(t, harness.Keelsonctl), append([]string{"ui"}, args...)...)
	var errs strings.Builder
	cmd.Env = append(harness.CleanEnviron(), "TZ="+commandZone)
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // Wait tells if it has ended before
		if err := cmd.Wait(); err != nil || !strings.Contains(errs.String(), "ssh -N -L ") {
			t.Errorf("keelsonctl ui: %v\n%s", err, &errs)
		}
	})
	t.Cleanup(stop)
	if url, err = bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("keelsonctl ui prints no URL: %v", err)
	}
	return strings.TrimSpace(url), stop
}

// page is a tab of a browser.
type page struct {
	t   *testing.T
	ctx context.Context
}

// browse starts a browser. The test fails if a script throws, breaks the page's policy, or asks another machine.
func browse(t *testing.T) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium(t)), chromedp.DisableGPU,
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.StartTimeout(patience),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		// The browser's own services must not reach the network.
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("no-proxy-server", true))
	ctx, stopBrowser := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeTab := chromedp.NewContext(ctx, chromedp.WithErrorf(func(string, ...any) {})) // events of a newer browser
	t.Cleanup(func() { closeTab(); stopBrowser() })
	err := chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			t.Errorf("a script has thrown: %v", e.ExceptionDetails)
		case *log.EventEntryAdded:
			if e.Entry.Source == log.EntrySourceSecurity {
				t.Errorf("the browser says: %s", e.Entry.Text)
			}
		case *network.EventRequestWillBeSent:
			if !strings.HasPrefix(e.Request.URL, "http://127.0.0.1:") {
				t.Errorf("the page asks for %s", e.Request.URL)
			}
		}
	})
	if err == nil {
		err = chromedp.Do(ctx, chromedp.EmulateViewport(1360, 800))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &page{t, ctx}
}

// run returns the result of an action.
func (p *page) run[T any](action chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	if err != nil {
		p.t.Fatal(err)
	}
	return result
}

func (p *page) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	p.run(chromedp.Steps(actions...))
}

// call sends a command of the browser's protocol.
func (p *page) call[P, R any](command cdp.Command[P, R], params P) {
	p.t.Helper()
	p.run(func(ctx context.Context, tab *chromedp.Target) (R, error) { return cdp.Call(ctx, tab, command, params) })
}

// text returns the text of all elements that a selector finds and that can be seen.
func (p *page) text(selector string) string {
	p.t.Helper()
	const script = `[...document.querySelectorAll(%q)].filter(e => e.checkVisibility()).map(e => e.innerText).join("\n")`
	return p.run(chromedp.Evaluate[string](fmt.Sprintf(script, selector)))
}

// await waits until elements show all the parts.
func (p *page) await(selector string, parts ...string) {
	p.t.Helper()
	deadline := time.Now().Add(patience)
	for _, part := range parts {
		for !strings.Contains(p.text(selector), part) {
			if time.Now().After(deadline) {
				p.t.Fatalf("%s lacks %q. The page says:\n%.5000s", selector, part, p.text("body"))
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func (p *page) click(selector string) {
	p.t.Helper()
	p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`document.querySelector(%q).scrollIntoView({block: "nearest"})`, selector)))
	p.do(chromedp.MouseClickXY(p.point(selector, 0.5)))
}

// point returns the position at a fraction of an element's width.
func (p *page) point(selector string, share float64) (x, y float64) {
	p.t.Helper()
	type rectangle struct{ Left, Top, Width, Height float64 }
	box := p.run(chromedp.Evaluate[rectangle](fmt.Sprintf(`document.querySelector(%q).getBoundingClientRect().toJSON()`, selector)))
	return box.Left + share*box.Width, box.Top + box.Height/2
}

// drag moves the pressed mouse over the timeline, from one share of its width to another.
func (p *page) drag(from, to float64) {
	p.t.Helper()
	left, y := p.point(".u-over", from)
	right, _ := p.point(".u-over", to)
	button := []chromedp.MouseOption{chromedp.ButtonLeft, chromedp.ClickCount(1)}
	p.do(chromedp.MouseEvent("mouseMoved", left, y), chromedp.MouseEvent("mousePressed", left, y, button...),
		chromedp.MouseEvent("mouseMoved", right, y, chromedp.ButtonLeft), chromedp.MouseEvent("mouseReleased", right, y, button...))
}

// pick chooses an option of a select.
func (p *page) pick(id, value string) {
	p.t.Helper()
	const script = `{const s = document.getElementById(%q); s.value = %q; s.dispatchEvent(new Event("change"))}`
	p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(script, id, value)))
}
