// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/version"

	"keelson.io/keelson/test/e2e/binaries"
)

const manifests = "../../../manifests/kubeadm/"

// node keeps kubeadm from looking at this machine.
const node = `kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.1}
nodeRegistration: {name: cp1, criSocket: "unix:///run/containerd/containerd.sock"}
`

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// sortedLines makes the order of a Pod's flags not count, which differs between versions of kubeadm.
func sortedLines(text string) []string {
	return slices.Sorted(strings.Lines(text))
}

func TestNewestKubeadm(t *testing.T) {
	builder, err := binaries.New(t.Context(), func(line string) { t.Log(line) })
	check(t, err)
	program, err := builder.Program(t.Context(), "kubeadm")
	check(t, err)
	dir := t.TempDir()
	run := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = []string{"KUBEADM_INIT_DRYRUN_DIR=" + dir}
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, output)
		}
		return string(output)
	}
	release := run("version", "-o", "short")
	kubeadm := func(configuration string, args ...string) string {
		t.Helper()
		path := filepath.Join(dir, "kubeadm.yaml")
		check(t, os.WriteFile(path, []byte(configuration+"kubernetesVersion: "+release), 0o600))
		return run(append(args, "--config", path)...)
	}
	local := strings.NewReplacer("kind: InitConfiguration\n", node, "/etc/kubernetes/patches", manifests+"patches").
		Replace(read(t, manifests+"local.yaml"))

	kubeadm(local, "config", "validate")
	kubeadm("apiVersion: kubeadm.k8s.io/v1beta4\n"+node+"---\n"+read(t, manifests+"external.yaml"), "config", "validate")

	kubeadm(local, "init", "phase", "etcd", "local", "--dry-run")
	written := read(t, filepath.Join(dir, "etcd.yaml"))
	if !slices.Equal(sortedLines(written), sortedLines(read(t, manifests+"pods/cp1.yaml"))) {
		t.Errorf("kubeadm writes another Pod than manifests/kubeadm/pods/cp1.yaml:\n%s", written)
	}

	// kubeadm upgrade replaces its own etcd by keelson only if that has a higher version.
	tag := func(configuration string) *version.Version {
		images := kubeadm(configuration, "config", "images", "list")
		return version.MustParseSemantic(regexp.MustCompile(`/etcd:(.*)`).FindStringSubmatch(images)[1])
	}
	keelson := tag(local)
	etcd := tag(local[:strings.Index(local, "\netcd:")+1])
	if !keelson.GreaterThan(etcd) {
		t.Errorf("kubeadm installs etcd %s, which is not lower than our tag %s", etcd, keelson)
	}
}
