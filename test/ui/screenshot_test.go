// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"keelson.io/keelson/test/harness"
)

var (
	screenshot = flag.String("screenshot", "", "write a picture of the page to this PNG file, which takes a minute")
	scheme     = flag.String("scheme", "light", "colours of the picture: light or dark")
)

func TestScreenshot(t *testing.T) {
	if *screenshot == "" {
		t.Skip("there is no -screenshot")
	}
	s := newStore(t)
	s.day()
	url, _ := serve(t, "--endpoints", s.Endpoint())
	p := browse(t)
	colors := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: *scheme}
	p.call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{colors}})
	p.do(chromedp.Navigate(url))
	p.await("#legend", "deployments.apps")
	p.click(".incident:nth-child(2)")
	p.await("#undo", "uninstalled the release cart", "Plan: ")
	harness.WriteFile(t, *screenshot, p.run(chromedp.CaptureScreenshot()))
}

// day writes a few mistakes among the routine writes of a small cluster. It takes real time, because a member gives
// each write the time of its clock.
func (s *store) day() {
	random := rand.New(rand.NewPCG(1, 1))
	pod := func() object {
		return object{"pods", "shop", fmt.Sprintf("web-%x", 0x7c9d4+random.IntN(9)*0x1b3f), "kubelet", owned}
	}
	install := func(name string) func() {
		return func() {
			s.write(record(name, "pending-install").put())
			for _, o := range release(name, "helm", "2.14.1", 3) {
				s.write(o.put())
			}
			s.write(record(name, "deployed").put())
		}
	}
	actions := map[int]func(){
		0: install("cart"), 5: install("web"), 9: install("search"), 17: install("checkout"),
		32: func() { s.write(release("web", "kubectl-set", "latest", 3)[0].put()) },
		52: func() { s.write(release("search", "kubectl", "2.14.1", 1)[0].put()) },
		70: func() {
			s.write(record("cart", "uninstalling").put())
			for _, o := range release("cart", "helm", "2.14.1", 3) {
				s.write(o.remove())
			}
			s.write(record("cart", "uninstalling").remove())
		},
		90: func() {
			settings := release("checkout", "kubectl-edit", "2.14.1", 3)[2]
			settings.content["data"] = fields{"value": "debug"}
			s.write(settings.put())
		},
	}
	clock := time.NewTicker(500 * time.Millisecond)
	defer clock.Stop()
	for tick := range 100 {
		<-clock.C
		if action := actions[tick]; action != nil {
			action()
		}
		if tick%13 == 2 && tick < 70 {
			s.write(object{"secrets", "shop", "token", "rotator", data(encoded(fmt.Sprint(tick)))}.put())
		}
		for range random.IntN(4) {
			s.write(pod().put())
		}
	}
}

// release returns the objects of an application. The first one is its Deployment.
func release(name, manager, tag string, replicas int) []object {
	metadata := fields{"annotations": fields{releaseName: name, "meta.helm.sh/release-namespace": "shop"}}
	container := fields{"name": name, "image": name + ":" + tag}
	spec := fields{"replicas": replicas, "template": fields{"spec": fields{"containers": []fields{container}}}}
	return []object{
		{"deployments", "shop", name, manager, fields{"metadata": metadata, "spec": spec}},
		{"services", "shop", name, manager, fields{"metadata": metadata}},
		{"configmaps", "shop", name, manager, fields{"metadata": metadata, "data": fields{"value": "info"}}},
		{"configmaps", "shop", name + "-prices", manager, fields{"metadata": metadata}},
		{"secrets", "shop", name + "-db", manager, fields{"metadata": metadata, "data": fields{"password": encoded("hunter2")}}},
	}
}

// record returns the Secret in which Helm records a release.
func record(name, status string) object {
	labels := fields{"owner": "helm", "name": name, "status": status, "version": "1"}
	content := fields{"type": "helm.sh/release.v1", "metadata": fields{"labels": labels}}
	return object{"secrets", "shop", "sh.helm.release.v1." + name + ".v1", "helm", content}
}
