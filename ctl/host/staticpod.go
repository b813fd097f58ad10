// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/fsutil"
)

// staticPod is a Pod that the kubelet runs while its manifest is in the kubelet's directory.
type staticPod struct {
	kubelet *kubelet
	pod     *corev1.Pod
	path    string // where the manifest is at the moment
	// ranIn is the kubelet's directory for the Pod that this process has stopped, and stopped is when it did.
	ranIn   string
	stopped time.Time
}

// staticPods returns the Pods that are on, and those that keelsonctl has stopped. Like the kubelet, it takes each file
// whose name does not begin with a dot, and skips those that it can't read.
func (k *kubelet) staticPods() (pods []*staticPod, err error) {
	if k.StaticPodPath == "" {
		return nil, nil
	}
	for _, dir := range []string{k.StaticPodPath, k.stoppedDir()} {
		files, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, f := range files {
			// kubeadm may have written the manifest anew while the old one was stopped.
			replaced := slices.ContainsFunc(pods, func(p *staticPod) bool { return filepath.Base(p.path) == f.Name() })
			unfinished := dir == k.stoppedDir() && strings.HasSuffix(f.Name(), ".new") // of fsutil.Replace
			if replaced || unfinished || strings.HasPrefix(f.Name(), ".") {
				continue
			}
			if p, err := k.readPod(filepath.Join(dir, f.Name())); err == nil {
				pods = append(pods, p)
			}
		}
	}
	return pods, nil
}

func (k *kubelet) stoppedDir() string { return k.StaticPodPath + settings.StoppedSuffix }

func (k *kubelet) readPod(path string) (*staticPod, error) {
	text, err := settings.ReadFile(path)
	if err != nil {
		return nil, err
	}
	p := &staticPod{kubelet: k, pod: new(corev1.Pod), path: path}
	if err := yaml.Unmarshal(text, p.pod); err != nil {
		return nil, err
	}
	if len(p.pod.Spec.Containers) == 0 {
		return nil, fmt.Errorf("the manifest %s defines no container", path)
	}
	return p, nil
}

// withComponent returns the Pods of some programs of the control plane.
func withComponent(pods []*staticPod, components ...string) (found []*staticPod) {
	for _, p := range pods {
		if slices.Contains(components, cmp.Or(p.pod.Labels["component"], p.pod.Name)) {
			found = append(found, p)
		}
	}
	return found
}

// String implements fmt.Stringer.
func (p *staticPod) String() string { return "the static Pod " + p.pod.Name }

// labels select the Pod in the container runtime.
func (p *staticPod) labels() map[string]string {
	return map[string]string{
		"io.kubernetes.pod.name":      p.pod.Name + "-" + p.kubelet.nodeName,
		"io.kubernetes.pod.namespace": cmp.Or(p.pod.Namespace, corev1.NamespaceDefault),
	}
}

func (p *staticPod) isInPlace() bool { return filepath.Dir(p.path) == p.kubelet.StaticPodPath }

func (p *staticPod) isOn(context.Context) bool { return p.isInPlace() }

func (p *staticPod) isHeld() bool { return !p.isInPlace() }

// moveTo moves the manifest durably to a directory.
func (p *staticPod) moveTo(dir string) error {
	to := filepath.Join(dir, filepath.Base(p.path))
	if to == p.path {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.Rename(p.path, to); err != nil {
		return err
	}
	from := filepath.Dir(p.path)
	p.path = to
	return errors.Join(fsutil.Sync(dir), fsutil.Sync(from), fsutil.Sync(filepath.Dir(dir)))
}

// cleanupLimit is how long a kubelet puts a static Pod off if it has not cleaned up after the last one of that name.
const cleanupLimit = 10 * time.Second

// start waits for that cleanup, which takes about two seconds. It also removes the old containers: if they have
// crashed often, the kubelet would wait for up to five minutes. Their logs stay.
func (p *staticPod) start(ctx context.Context) error {
	if p.isInPlace() {
		return nil
	}
	within(ctx, time.Until(p.stopped.Add(cleanupLimit)), func() bool {
		_, err := os.Stat(p.ranIn)
		return err != nil
	})
	p.kubelet.runtime.removeEnded(ctx, p.labels())
	return p.moveTo(p.kubelet.StaticPodPath)
}

// stopWithin ends the Pod's containers, by SIGKILL after a grace period. It does not leave that to the kubelet, which
// stops no Pod unless it has reached an API server since its own start.
func (p *staticPod) stopWithin(ctx context.Context, grace time.Duration) error {
	sandboxes, err := p.kubelet.runtime.sandboxes(ctx, p.labels())
	if err != nil {
		return err
	}
	for _, s := range sandboxes {
		p.ranIn = filepath.Join(p.kubelet.rootDir, "pods", s.GetMetadata().GetUid())
	}
	if err := p.moveTo(p.kubelet.stoppedDir()); err != nil {
		return err
	}
	defer func() { p.stopped = time.Now() }()
	return await(ctx, kubeletLimit, func(ctx context.Context) error {
		containers, err := p.kubelet.runtime.containers(ctx, p.labels())
		if i := slices.IndexFunc(containers, isRunning); i >= 0 {
			return errors.Join(fmt.Errorf("%s is still running", p), p.kubelet.runtime.stopContainer(ctx, containers[i].Id, grace))
		}
		return err
	})
}

// clientGrace lets an API server finish its requests. It would then wait for its watches, which never end, until the
// kubelet kills it after 30 seconds.
const clientGrace = 2 * time.Second

// stop stops a Pod that has no state.
func (p *staticPod) stop(ctx context.Context) error {
	c := &p.pod.Spec.Containers[0]
	// An API server may have a delay, in which a load balancer takes it out.
	delay, _ := time.ParseDuration(flagValue(slices.Concat(c.Command, c.Args), "shutdown-delay-duration"))
	return p.stopWithin(ctx, delay+clientGrace)
}

// isSetUp says whether the Pod has a sandbox.
func (p *staticPod) isSetUp(ctx context.Context) bool {
	sandboxes, _ := p.kubelet.runtime.sandboxes(ctx, p.labels()) // the other questions report a failure
	return len(sandboxes) > 0
}

func (p *staticPod) failure(ctx context.Context, since time.Time) error {
	return p.failureOf(ctx, p.pod.Spec.Containers[0].Name, since)
}

// failureOf is failure for one container. If the runtime does not answer, nothing is known of a failure.
func (p *staticPod) failureOf(ctx context.Context, container string, since time.Time) error {
	containers, err := p.kubelet.runtime.containers(ctx, p.labels())
	if err != nil {
		return nil
	}
	for _, c := range containers {
		isNew := c.CreatedAt > since.UnixNano()
		if isNew && hasEnded(c) && c.GetMetadata().GetName() == container {
			code, output, _ := p.kubelet.runtime.ending(ctx, c.Id) // the kubelet may have removed it
			return fmt.Errorf("%s has ended with exit code %d. Its last output was:\n%s", p, code, excerpt(output))
		}
	}
	if time.Since(since) > kubeletLimit && !slices.ContainsFunc(containers, isRunning) {
		return fmt.Errorf("the kubelet has not started %s. Check the kubelet's log", p)
	}
	return nil
}

// ready asks the Pod's readiness probe. The kubelet would tell its result only to the API server, and seconds later.
func (p *staticPod) ready(ctx context.Context) error {
	containers, err := p.kubelet.runtime.containers(ctx, p.labels())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(containers, isRunning) {
		return errors.New("none of the Pod's containers is running")
	}
	url := readinessURL(&p.pod.Spec.Containers[0])
	if url == "" || !p.pod.Spec.HostNetwork {
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	// Like the kubelet's probes, it sends nothing secret, and so verifies no certificate.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	answer, err := (&http.Client{Transport: transport, Timeout: askPeerLimit}).Do(request)
	if err != nil {
		return err
	}
	_ = answer.Body.Close() // only the status counts
	if answer.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the readiness probe %s returned %s", url, answer.Status)
	}
	return nil
}

// readinessURL returns the URL of a container's readiness probe, or "" if it has none over HTTP.
func readinessURL(c *corev1.Container) string {
	if c.ReadinessProbe == nil || c.ReadinessProbe.HTTPGet == nil {
		return ""
	}
	get := c.ReadinessProbe.HTTPGet
	port := get.Port.IntValue()
	for _, named := range c.Ports {
		if named.Name == get.Port.String() {
			port = int(named.ContainerPort)
		}
	}
	scheme := strings.ToLower(string(cmp.Or(get.Scheme, corev1.URISchemeHTTP)))
	return scheme + "://" + net.JoinHostPort(cmp.Or(get.Host, "127.0.0.1"), strconv.Itoa(port)) + get.Path
}
