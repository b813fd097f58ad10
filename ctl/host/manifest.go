// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	yamlnode "go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/yaml"
)

// editedManifest is a manifest whose member has another program.
type editedManifest struct {
	text      string
	container *corev1.Container
	removed   []string // the names of flags
}

// editManifest gives a container another image, and for etcd removes keelson's flags. Comments and the order of the
// fields stay. A manifest that needs no change stays byte for byte.
func editManifest(text, container string, p Program) (*editedManifest, error) {
	var before corev1.Pod
	if err := yaml.Unmarshal([]byte(text), &before); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(before.Spec.Containers, func(c corev1.Container) bool { return c.Name == container })
	if i < 0 {
		return nil, fmt.Errorf("the manifest has no container named %q", container)
	}
	want := before.DeepCopy()
	c := &want.Spec.Containers[i]
	words := slices.Concat(c.Command, c.Args)
	if len(words) == 0 || filepath.Base(words[0]) != "etcd" {
		return nil, errors.New("the member's container does not run etcd directly. Change the container's command to etcd followed by " +
			"its flags, without a shell. The images of etcd and keelson both contain a program named etcd, but no shell")
	}
	dropped, removed := p.drops(words)
	ofCommand := dropped[:len(c.Command)]
	ofArgs := dropped[len(c.Command):]
	c.Image = p.Image
	c.Command = without(c.Command, ofCommand)
	c.Args = without(c.Args, ofArgs)
	edited := &editedManifest{text: text, container: c, removed: removed}
	if equality.Semantic.DeepEqual(want, &before) {
		return edited, nil
	}
	var err error
	edited.text, err = rewrite(text, i, func(container *yamlnode.Node) {
		field(container, "image").Value = p.Image
		for name, dropped := range map[string][]bool{"command": ofCommand, "args": ofArgs} {
			if list := field(container, name); len(list.Content) == len(dropped) {
				list.Content = without(list.Content, dropped)
			}
		}
	})
	var got corev1.Pod
	if err != nil || yaml.Unmarshal([]byte(edited.text), &got) != nil || !equality.Semantic.DeepEqual(want, &got) {
		return nil, errors.New("the member's image and command cannot be edited automatically. " +
			"Remove any YAML anchors and aliases from these fields")
	}
	return edited, nil
}

// rewrite returns a manifest after a change of one container.
func rewrite(text string, container int, change func(container *yamlnode.Node)) (string, error) {
	var document yamlnode.Node
	if err := yamlnode.Unmarshal([]byte(text), &document); err != nil {
		return "", err
	}
	containers := field(field(document.Content[0], "spec"), "containers").Content
	if container >= len(containers) {
		return "", errors.New("the manifest cannot be edited automatically, because the member's container is defined by a YAML alias")
	}
	change(containers[container])
	var out strings.Builder
	encoder := yamlnode.NewEncoder(&out)
	encoder.SetIndent(2) // as kubeadm writes it
	encoder.CompactSeqIndent()
	err := errors.Join(encoder.Encode(&document), encoder.Close())
	return out.String(), err
}

// field returns the value of a key in a mapping, or an empty node that is no part of the document.
func field(mapping *yamlnode.Node, key string) *yamlnode.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return new(yamlnode.Node)
}

func without[T any](all []T, dropped []bool) (left []T) {
	for i, item := range all {
		if !dropped[i] {
			left = append(left, item)
		}
	}
	return left
}
