// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/internal/cmdline"
)

// pod has what a manifest says about the member's container, besides its process.
type pod struct {
	container   string
	image       string
	annotations map[string]string
	hostNetwork bool
	user, group int
}

func fromPod(text []byte) (*Member, error) {
	if err := checkAliases(text); err != nil {
		return nil, err
	}
	var manifest corev1.Pod
	if err := yaml.Unmarshal(text, &manifest); err != nil {
		return nil, fmt.Errorf("the Pod manifest is invalid: %w", cmdline.YAMLError(err))
	}
	if manifest.Kind != "Pod" {
		return nil, fmt.Errorf("the manifest has kind %.40q, not Pod. Pass the manifest of the member's Pod", manifest.Kind)
	}
	spec := &manifest.Spec
	c, p, err := findContainer(spec)
	if err != nil {
		return nil, fmt.Errorf("%w. %s", err, otherSource)
	}
	ofPod := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{})
	own := cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
	m := &Member{process: p, pod: &pod{
		container:   c.Name,
		image:       c.Image,
		annotations: manifest.Annotations,
		hostNetwork: spec.HostNetwork,
		user:        int(*cmp.Or(own.RunAsUser, ofPod.RunAsUser, new(int64))),
		group:       int(*cmp.Or(own.RunAsGroup, ofPod.RunAsGroup, new(int64))),
	}}
	return m, m.inspect(m.readConfiguration)
}

// maxContainers is far above the containers of any static Pod. Each may expand its variables up to the limit.
const maxContainers = 32

// findContainer returns the first container that starts the server.
func findContainer(spec *corev1.PodSpec) (*corev1.Container, *process, error) {
	if len(spec.Containers) == 0 || len(spec.Containers) > maxContainers {
		return nil, nil, fmt.Errorf("the Pod has %d containers, but must have between 1 and %d", len(spec.Containers), maxContainers)
	}
	var faults []error
	for i := range spec.Containers {
		c := &spec.Containers[i]
		p, err := startContainer(c, spec.Volumes)
		if err == nil {
			return c, p, nil
		}
		faults = append(faults, fmt.Errorf("in the container %.63q, %w", c.Name, err))
	}
	return nil, nil, errors.Join(faults...)
}

// startContainer returns what the kubelet makes of a container.
func startContainer(c *corev1.Container, volumes []corev1.Volume) (*process, error) {
	p := newProcess()
	p.workingDir = c.WorkingDir
	p.isServer = func(program string) bool { return serverName.MatchString(filepath.Base(program)) }
	p.inherits = func(string) bool { return true } // the image may set any
	for _, v := range c.Env {
		p.variables[v.Name] = p.expandReferences(v.Value)
		if v.ValueFrom != nil {
			p.variables[v.Name] = unknown
		}
	}
	p.mount(c.VolumeMounts, volumes)
	var words []string
	for _, word := range slices.Concat(c.Command, c.Args) {
		words = append(words, p.expandReferences(word))
	}
	// If the manifest leaves the program to the image, the container's name decides. Both images have it as etcd.
	if len(words) == 0 || strings.HasPrefix(words[0], "-") {
		if !p.isServer(c.Name) {
			return nil, errors.New("the manifest does not specify the program, so keelsonctl cannot determine whether the image runs " +
				"etcd or keelson")
		}
		words = slices.Insert(words, 0, "etcd")
	}
	if err := cmp.Or(p.check(), p.start(words)); err != nil {
		return nil, err
	}
	if len(c.EnvFrom) > 0 {
		return nil, errors.New("the container uses envFrom, so keelsonctl cannot determine its environment variables from the manifest")
	}
	return p, nil
}

// mount leaves the process only the directories of this machine that are volumes.
func (p *process) mount(mounts []corev1.VolumeMount, volumes []corev1.Volume) {
	hostPaths := map[string]string{}
	for _, v := range volumes {
		if v.HostPath != nil {
			hostPaths[v.Name] = v.HostPath.Path
		}
	}
	clear(p.mounts)
	for _, mount := range mounts {
		host := p.spend(hostPaths[mount.Name])
		if host != "" {
			host = filepath.Join(host, mount.SubPath, p.expandReferences(mount.SubPathExpr))
		}
		p.mounts[filepath.Join("/", mount.MountPath)] = host
	}
}

var reference = regexp.MustCompile(`\$\$|\$\([^)$]*\)`)

// expandReferences replaces $(NAME) as the kubelet does: $$ is one $, and a name without a variable stays.
func (p *process) expandReferences(text string) string {
	return reference.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if value, ok := p.variables[found[2:len(found)-1]]; ok {
			return p.spend(value)
		}
		return found
	})
}
