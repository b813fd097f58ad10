// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

const (
	chart     = "../../manifests/helm/keelson"
	namespace = "stores"
)

func needHelm(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not in PATH")
	}
}

// helm runs a command on the chart, with values in YAML. It asks no cluster.
func helm(t *testing.T, values string, command ...string) (string, error) {
	t.Helper()
	needHelm(t)
	cmd := exec.CommandContext(t.Context(), "helm", append(command, chart, "--namespace="+namespace, "--values=-")...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	var stderr bytes.Buffer
	cmd.Stdin = strings.NewReader("{" + values + "}")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, out, &stderr)
	}
	return string(out), err
}

// objects are the rendered documents, by their kind.
type objects map[string][]string

func render(t *testing.T, release, values string) objects {
	t.Helper()
	out, err := helm(t, values, "template", release)
	check(t, err)
	all := objects{}
	for document := range strings.SplitSeq(out, "\n---\n") {
		var meta metav1.TypeMeta
		check(t, yaml.Unmarshal([]byte(document), &meta))
		all[meta.Kind] = append(all[meta.Kind], document)
	}
	return all
}

// decode returns the objects of a kind.
func decode[T any](t *testing.T, all objects, kind string) []T {
	t.Helper()
	list := make([]T, len(all[kind]))
	for i, document := range all[kind] {
		check(t, yaml.Unmarshal([]byte(document), &list[i]))
	}
	return list
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
