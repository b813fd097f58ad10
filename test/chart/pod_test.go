// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/harness"
)

// pod is a Pod with one container. Its user can write only to its volumes.
type pod struct {
	*cluster
	name   string
	spec   corev1.PodSpec
	host   *harness.Host
	root   string
	mounts []string // pairs of a file or folder, and its path in the Pod

	process *exec.Cmd
	exited  chan struct{}
	started time.Time // when the startup probe passed
	alive   time.Time // when the liveness probe last passed
}

// newPod gives a Pod a new address and its volumes.
func (c *cluster) newPod(name string, spec corev1.PodSpec) *pod {
	p := &pod{cluster: c, name: name, spec: spec, host: c.network.AddHost(c.t), root: c.t.TempDir()}
	check(c.t, os.Chmod(p.root, 0o755))
	for _, dir := range []string{"/bin", "/lib", "/lib64", "/usr", "/proc"} {
		if _, err := os.Stat(dir); err == nil {
			p.mount(dir, dir)
		}
	}
	p.mount(os.DevNull, os.DevNull)
	p.mount(c.hosts, "/etc/hosts")
	for _, program := range programs {
		p.mount(binary(c.t, program), "/image/"+string(program))
	}
	for _, mount := range spec.Containers[0].VolumeMounts {
		i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		if i < 0 {
			c.t.Fatalf("%s has no volume %s", name, mount.Name)
		}
		p.mount(p.volume(spec.Volumes[i]), mount.MountPath)
	}
	return p
}

// volume returns the folder of a volume, which belongs to root and to the Pod's fsGroup.
func (p *pod) volume(v corev1.Volume) string {
	group := int(*p.spec.SecurityContext.FSGroup)
	dir := p.t.TempDir()
	switch {
	case v.Secret != nil:
		for key, from := range p.secrets[v.Secret.SecretName] {
			content, err := os.ReadFile(from)
			check(p.t, err)
			check(p.t, os.WriteFile(filepath.Join(dir, key), content, os.FileMode(*v.Secret.DefaultMode)))
			check(p.t, os.Chown(filepath.Join(dir, key), 0, group))
		}
		check(p.t, os.Chmod(dir, 0o755))
		return dir
	case v.PersistentVolumeClaim != nil:
		if known, ok := p.claims[v.PersistentVolumeClaim.ClaimName]; ok {
			return known
		}
		p.claims[v.PersistentVolumeClaim.ClaimName] = dir
		check(p.t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	}
	check(p.t, os.Chown(dir, 0, group))
	check(p.t, os.Chmod(dir, 0o775|os.ModeSetgid))
	return dir
}

func (p *pod) mount(from, path string) {
	info, err := os.Stat(from)
	check(p.t, err)
	target := filepath.Join(p.root, path)
	check(p.t, os.MkdirAll(filepath.Dir(target), 0o755))
	if info.IsDir() {
		check(p.t, os.Mkdir(target, 0o755))
	} else {
		check(p.t, os.WriteFile(target, nil, 0o644))
	}
	p.mounts = append(p.mounts, from, target)
}

// enter mounts pairs of its arguments up to "--", and runs the rest.
const enter = `while [ "$1" != -- ]; do mount --rbind "$1" "$2" || exit; shift 2; done; shift; exec "$@"`

// command runs a program of the image in the container, and replaces $(NAME) as the kubelet does.
func (p *pod) command(ctx context.Context, args ...string) *exec.Cmd {
	user := fmt.Sprintf("--userspec=%d:%d", *p.spec.SecurityContext.RunAsUser, *p.spec.SecurityContext.RunAsGroup)
	line := slices.Concat([]string{"sh", "-c", enter, "sh"}, p.mounts, []string{"--", "chroot", user, p.root, "env", "-i", "PATH=/image"})
	var pairs []string
	for _, variable := range p.spec.Containers[0].Env {
		value := strings.NewReplacer(pairs...).Replace(variable.Value)
		if variable.ValueFrom != nil {
			value = map[string]string{"metadata.name": p.name}[variable.ValueFrom.FieldRef.FieldPath]
		}
		pairs, line = append(pairs, "$("+variable.Name+")", value), append(line, variable.Name+"="+value)
	}
	for _, arg := range args {
		line = append(line, strings.NewReplacer(pairs...).Replace(arg))
	}
	return p.host.Command(ctx, line...)
}

// exec is "kubectl exec".
func (p *pod) exec(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	out, err := p.command(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %q: %w\n%s", p.name, args, err, out)
	}
	return string(out), err
}

func (p *pod) commandLine() []string {
	return slices.Concat(p.spec.Containers[0].Command, p.spec.Containers[0].Args)
}

func (p *pod) start() {
	log, err := os.Create(filepath.Join(p.root, "log"))
	check(p.t, err)
	p.process, p.exited = p.command(p.t.Context(), p.commandLine()...), make(chan struct{})
	p.process.Stdout, p.process.Stderr = log, log
	check(p.t, p.process.Start())
	check(p.t, log.Close())
	go func() {
		_ = p.process.Wait() // the log says why
		close(p.exited)
	}()
	p.t.Cleanup(func() {
		<-p.exited
		if p.t.Failed() {
			text := p.log()
			p.t.Logf("%s at %s:\n%s", p.name, p.host.Address, text[max(0, len(text)-4000):])
		}
	})
}

func (p *pod) log() string {
	text, err := os.ReadFile(filepath.Join(p.root, "log"))
	check(p.t, err)
	return string(text)
}

func (p *pod) stop(signal syscall.Signal) {
	_ = p.process.Process.Signal(signal) // a member that was removed has ended already
	select {
	case <-p.exited:
	case <-time.After(time.Duration(*p.spec.TerminationGracePeriodSeconds) * time.Second):
		p.t.Fatalf("%s does not end in its grace period", p.name)
	}
	delete(p.pods, p.name)
}

func (p *pod) passes(probe *corev1.Probe) bool {
	ports := p.spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(port corev1.ContainerPort) bool { return port.Name == probe.HTTPGet.Port.StrVal })
	client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(fmt.Sprintf("http://%s:%d%s", p.host.Address, ports[i].ContainerPort, probe.HTTPGet.Path))
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

func (p *pod) ready() bool { return p.passes(p.spec.Containers[0].ReadinessProbe) }

// watch fails if the member has ended, or has failed its liveness probe for a period. The kubelet allows it more.
func (p *pod) watch() {
	select {
	case <-p.exited:
		p.t.Fatalf("%s has ended", p.name)
	default:
	}
	container := p.spec.Containers[0]
	probe := container.LivenessProbe
	if p.alive.IsZero() {
		probe = container.StartupProbe
	}
	if p.passes(probe) {
		p.alive = time.Now()
		p.started = cmp.Or(p.started, p.alive)
	} else if !p.alive.IsZero() && time.Since(p.alive) > time.Duration(probe.PeriodSeconds)*time.Second {
		p.t.Fatalf("%s fails its liveness probe", p.name)
	}
}

func (p *pod) aliveFor() time.Duration { return p.alive.Sub(p.started) }
