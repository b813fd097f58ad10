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
	s.incident()
	url, _ := serve(t, "--endpoints", s.Endpoint())
	p := browse(t)
	colors := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: *scheme}
	p.call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{colors}})
	p.do(chromedp.Navigate(url))
	p.await("#legend", "deployments.apps")
	p.drag(0.595, 0.8)
	p.await("#undo", "keelsonctl revert")
	p.click(`#rows td[title^="deployments"]`)
	p.await("#diff", "image:")
	p.await("#changes", "Helm: ", ".image", "hidden writes of controllers")
	harness.WriteFile(t, *screenshot, p.run(chromedp.CaptureScreenshot()))
}

// incident writes what a small cluster does while a controller gives all Deployments a wrong image. It takes real time,
// because a member gives each write the time of its clock.
func (s *store) incident() {
	const (
		controllers = "kube-controller-manager"
		ticks       = 100
		begin       = 60
	)
	random := rand.New(rand.NewPCG(1, 1))
	apps := []string{"web", "cart", "checkout", "search", "catalog", "payments", "mailer", "api"}
	spaces := []string{"shop", "billing", "staging"}
	deploy := func(i int, manager, tag string) {
		name := apps[i%len(apps)]
		container := fields{"name": name, "image": "registry.example.com/" + name + ":" + tag}
		spec := fields{"replicas": 3, "template": fields{"spec": fields{"containers": []fields{container}}}}
		metadata := fields{"annotations": fields{releaseName: spaces[i%len(spaces)]}}
		s.write(object{"deployments", spaces[i%len(spaces)], name, manager, fields{"metadata": metadata, "spec": spec}}.put())
	}
	some := func(most int, resource, manager string) (last object) {
		for range random.IntN(most + 1) {
			name := fmt.Sprintf("%s-%x", apps[random.IntN(len(apps))], 0x7c9d4+random.IntN(3)*0x1b3f)
			last = object{resource, spaces[random.IntN(len(spaces))], name, manager, owned}
			if resource == "configmaps" {
				last.content = data(fmt.Sprint(random.Int()))
			}
			s.write(last.put())
		}
		return last
	}
	all := len(apps) * len(spaces)
	clock := time.NewTicker(500 * time.Millisecond)
	defer clock.Stop()
	for tick := range ticks {
		<-clock.C
		if tick < all {
			deploy(tick, "helm", "2.14.1")
		}
		if since := tick - begin; since >= 0 && since < all/4 {
			for i := range 4 {
				deploy(4*since+i, "image-updater", "latest")
			}
			some(8, "replicasets", controllers)
		}
		for i := 0; tick > begin && i < min(2*(tick-begin), (88-tick)/2); i++ {
			if pod := some(3, "pods", "kubelet"); pod.name != "" {
				s.write(pod.remove())
			}
			some(1, "endpointslices", controllers)
		}
		some(5, "pods", "kubelet")
		some(2, "endpointslices", controllers)
		if tick < begin-2 || tick > 82 {
			some(1, "configmaps", "kubectl-edit")
		}
		if job := some(1, "jobs", controllers); job.name != "" && tick%3 == 0 {
			s.write(job.remove())
		}
	}
}
