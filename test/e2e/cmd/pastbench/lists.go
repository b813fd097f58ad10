// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/test/e2e/controlplane"
)

// forms are what kubectl accepts for its two kinds of output.
var forms = []struct{ name, accept string }{
	{"`kubectl get pods`", "application/json;as=Table;v=v1;g=meta.k8s.io"},
	{"`kubectl get pods -o json`", "application/json"},
}

// lister lists the Pods of a server.
type lister struct {
	name, url string
	client    *http.Client
	body      bytes.Buffer
}

func newLister(name, kubeconfig string) (*lister, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.DisableCompression = true
	client, err := rest.HTTPClientFor(config)
	return &lister{name: name, url: config.Host + "/api/v1/pods", client: client}, err
}

// get returns the time until the last byte of an answer.
func (l *lister) get(ctx context.Context, query, accept string, body io.Writer) (time.Duration, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, l.url+query, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Accept", accept)
	began := time.Now()
	response, err := l.client.Do(request)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(body, response.Body)
	took := time.Since(began)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s", l.name, response.Status)
	}
	return took, errors.Join(err, response.Body.Close())
}

// pages returns the time of each page of a list, which must have so many Pods.
func (l *lister) pages(ctx context.Context, accept string, pods int) (times []time.Duration, _ error) {
	var page struct {
		Metadata    metav1.ListMeta
		Items, Rows []struct{}
	}
	for first := true; first || page.Metadata.Continue != ""; first = false {
		l.body.Reset()
		took, err := l.get(ctx, "?limit=500&continue="+url.QueryEscape(page.Metadata.Continue), accept, &l.body)
		page.Metadata.Continue = ""
		if err := errors.Join(err, json.Unmarshal(l.body.Bytes(), &page)); err != nil {
			return nil, err
		}
		times = append(times, took)
		pods = pods - len(page.Items) - len(page.Rows)
	}
	if pods != 0 {
		return nil, fmt.Errorf("the list of %s lacks %d Pods", l.name, pods)
	}
	return times, nil
}

func (b *bench) measureLists(ctx context.Context, pointInTime int64) (err error) {
	past, err := controlplane.ServePast(ctx, b.keelsonctl, b.dir, append(b.cluster.Store().MemberFlags(), fmt.Sprint("--at=rev:", pointInTime))...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, past.Stop(context.WithoutCancel(ctx))) }()
	present, err := newLister("kube-apiserver, the present", b.cluster.Kubeconfig())
	if err != nil {
		return err
	}
	then, err := newLister("keelsonctl serve, the past", past.Kubeconfig)
	if err != nil {
		return err
	}
	say("listing")
	fmt.Println("| a page of 500 Pods for | server | first page ms | median page ms | last page ms | median against kube-apiserver |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for _, form := range forms {
		if err := b.compare(ctx, form.name, form.accept, present, then); err != nil {
			return err
		}
	}
	took, err := then.get(ctx, "", "application/json", io.Discard)
	if err != nil {
		return err
	}
	peak, err := peakBytes(past.PID())
	fmt.Printf("\nThe whole list in one answer takes keelsonctl serve %.1f s. Its resident memory was never above %d MB.\n", took.Seconds(), peak/1e6)
	return err
}

// compare prints the rows of one form. The servers take turns.
func (b *bench) compare(ctx context.Context, name, accept string, listers ...*lister) error {
	type samples struct{ first, all, last []time.Duration }
	measured := make([]samples, len(listers))
	for range b.rounds {
		for i, l := range listers {
			times, err := l.pages(ctx, accept, b.pods)
			if err != nil {
				return err
			}
			m := &measured[i]
			m.first = append(m.first, times[0])
			m.all = append(m.all, times...)
			m.last = append(m.last, times[len(times)-1])
		}
	}
	for i, m := range measured {
		fmt.Printf("| %s | %s | %.0f | %.0f | %.0f | %.2fx |\n", name, listers[i].name, median(m.first), median(m.all), median(m.last),
			median(m.all)/median(measured[0].all))
		name = ""
	}
	return nil
}

// median is in milliseconds.
func median(times []time.Duration) float64 {
	return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1000
}

var highWater = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// peakBytes is the most resident memory that a process has had, with the pages of its program.
func peakBytes(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	found := highWater.FindSubmatch(status)
	if found == nil {
		return 0, errors.Join(err, errors.New("the kernel does not tell the peak of the memory"))
	}
	kibibytes, err := strconv.ParseInt(string(found[1]), 10, 64)
	return kibibytes << 10, err
}
