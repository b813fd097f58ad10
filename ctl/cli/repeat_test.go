// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/kube"
)

func TestRepeatKubectlFlags(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := syscall.Mkfifo("fifo", 0o600); err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[string]string{
		"--as root --as-group a,b --as-group c":                "--as=root --as-group=a,b --as-group=c",
		"-s https://api --token secret":                        "--server=https://api --token=YOUR_TOKEN",
		"-s https://me:secret@api --proxy-url me:secret@proxy": "--proxy-url=YOUR_PROXY_URL --server=YOUR_SERVER",
		"--kubeconfig /dev/fd/63 --client-key /dev/stdin":      "--client-key=YOUR_CLIENT_KEY --kubeconfig=YOUR_KUBECONFIG",
		"--kubeconfig /proc/self/fd/11 --client-key fifo":      "--client-key=YOUR_CLIENT_KEY --kubeconfig=YOUR_KUBECONFIG",
		"--kubeconfig " + os.DevNull:                           "--kubeconfig=" + os.DevNull,
		"--certificate-authority ca.crt":                       "--certificate-authority=" + filepath.Join(dir, "ca.crt"),
	} {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		new(kube.Flags).AddKubeconfig(flags)
		if err := flags.Parse(strings.Fields(typed)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Repeat(flags, func(string) bool { return true }), " "); got != want {
			t.Errorf("%s is repeated as %s, want %s", typed, got, want)
		}
	}
}
