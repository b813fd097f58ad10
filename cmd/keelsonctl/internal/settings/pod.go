// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/cmd/internal/setting"
)

// pod is what the kubelet makes of a manifest for the member's container.
type pod struct {
	args        []string // without the program
	variables   map[string]string
	workingDir  string
	hostNetwork bool
	user, group int
	// mounts has the path on this machine for each path in the container. It is empty for a volume that is no hostPath.
	mounts map[string]string
}

func parsePod(text []byte) (*pod, error) {
	var manifest corev1.Pod
	if err := yaml.Unmarshal(text, &manifest); err != nil {
		return nil, fmt.Errorf("correct the manifest: %w", setting.YAMLError(err))
	}
	if manifest.Kind != "Pod" {
		return nil, fmt.Errorf("name the manifest of the member's Pod: this is a %.40q", manifest.Kind)
	}
	spec := &manifest.Spec
	i := slices.IndexFunc(spec.Containers, runsMember)
	if i < 0 {
		return nil, errors.New("name the manifest of the member: no container here has etcd or keelson as its command")
	}
	c := &spec.Containers[i]
	p := &pod{variables: map[string]string{}, workingDir: c.WorkingDir, hostNetwork: spec.HostNetwork, mounts: map[string]string{}}
	if err := p.readCommand(c); err != nil {
		return nil, err
	}
	for _, mount := range c.VolumeMounts {
		host := ""
		i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		if i >= 0 && spec.Volumes[i].HostPath != nil {
			host = filepath.Join(spec.Volumes[i].HostPath.Path, mount.SubPath, p.expand(mount.SubPathExpr))
		}
		p.mounts[filepath.Join("/", mount.MountPath)] = host
	}
	ofPod, own := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{}), cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
	p.user = int(*cmp.Or(own.RunAsUser, ofPod.RunAsUser, new(int64)))
	p.group = int(*cmp.Or(own.RunAsGroup, ofPod.RunAsGroup, new(int64)))
	return p, nil
}

// runsMember says whether a container's program is the server. If the manifest leaves the program to the image, the
// container's name decides.
func runsMember(c corev1.Container) bool {
	program := c.Name
	if words := slices.Concat(c.Command, c.Args); len(words) > 0 && !strings.HasPrefix(words[0], "-") {
		program = filepath.Base(words[0])
	}
	return program == "etcd" || program == "keelson"
}

// unknown stands for a value that only the kubelet has. No real value has a zero byte.
const unknown = "\x00"

// readCommand sets the arguments and the variables. It refuses those whose values are not in the manifest.
func (p *pod) readCommand(c *corev1.Container) error {
	const do = "give keelsonctl flags in place of the settings, or write the value into the manifest"
	if len(c.EnvFrom) > 0 {
		return errors.New(do + ": envFrom has variables that only the kubelet knows")
	}
	for _, v := range c.Env {
		value := p.expand(v.Value)
		if v.ValueFrom != nil {
			value = unknown
		}
		if strings.Contains(value, unknown) && strings.HasPrefix(v.Name, "ETCD_") {
			return fmt.Errorf("%s: only the kubelet knows %s", do, setting.Name(v.Name))
		}
		if len(value) > maxBytes { // each variable can double the one before it
			return fmt.Errorf("shorten the variable %s", setting.Name(v.Name))
		}
		p.variables[v.Name] = value
	}
	for i, word := range slices.Concat(c.Command, c.Args) {
		arg := p.expand(word)
		if strings.Contains(arg, unknown) {
			return fmt.Errorf("%s: only the kubelet knows the variable in %s", do, setting.Name(word))
		}
		if i > 0 || strings.HasPrefix(arg, "-") {
			p.args = append(p.args, arg)
		}
	}
	maps.DeleteFunc(p.variables, func(name, value string) bool {
		return strings.HasPrefix(name, "AWS_") && strings.Contains(value, unknown)
	})
	return nil
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// expand replaces $(NAME) as the kubelet does: $$ is one $, and a name without a variable stays.
func (p *pod) expand(text string) string {
	return reference.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if value, ok := p.variables[found[2:len(found)-1]]; ok {
			return value
		}
		return found
	})
}

// hostPath returns where this machine has a path of the container. The innermost mount counts.
func (p *pod) hostPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		if !filepath.IsAbs(p.workingDir) {
			return "", errRelative(path)
		}
		path = filepath.Join(p.workingDir, path)
	}
	path = filepath.Clean(path)
	for dir := path; ; dir = filepath.Dir(dir) {
		host, mounted := p.mounts[dir]
		if filepath.IsAbs(host) && !strings.Contains(host, unknown) {
			return filepath.Join(host, strings.TrimPrefix(path, dir)), nil
		}
		if mounted || dir == "/" {
			return "", fmt.Errorf("%s is on no hostPath volume of the Pod", setting.Hide(path))
		}
	}
}
