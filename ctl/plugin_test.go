// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/test/harness"
)

// runAs executes a command line under another name of the program, and returns both outputs.
func runAs(t *testing.T, line string) (code int, out string) {
	t.Helper()
	var both bytes.Buffer
	code = execute(t.Context(), strings.Fields(line), cli.Streams{In: strings.NewReader(""), Out: &both, Err: &both})
	return code, both.String()
}

func TestPluginCommandLine(t *testing.T) {
	kubeconfig := filepath.Join(t.TempDir(), "config")
	closed := harness.Address(harness.FreePort(t))
	harness.WriteFile(t, kubeconfig, []byte(`{apiVersion: v1, kind: Config, current-context: c,
  clusters: [{name: c, cluster: {server: "https://`+closed+`"}}], contexts: [{name: c, context: {cluster: c}}]}`))
	t.Setenv("KUBECONFIG", kubeconfig)
	dir := filepath.Join(t.TempDir(), "data")
	for line, want := range map[string]string{
		"/usr/bin/kubectl-keelson get cm":                      "If kube-apiserver is down, run keelsonctl as root on a node",
		"kubectl-keelson snapshot restore x --data-dir " + dir: `nothing was changed. Run "keelsonctl snapshot restore" as root on a node`,
		"kubectl-keelson node stop":                            `Run "keelsonctl node stop"`,
		"kubectl-keelson get cm --endpoints 127.0.0.1:1":       "--endpoints does not apply",
		"kubectl-keelson get cm --settings /etc/etcd.yaml":     "--settings does not apply",
		"kubectl-keelson get cm --pod=":                        "--pod is empty",
		"kubectl-keelson get cm --pod a/b/c":                   "Pass NAMESPACE/NAME",
		"kubectl-keelson get cm --pod-context c":               "--pod-context only applies with --pod",
		"kubectl-keelson get cm --user admin":                  "--user names a user of the datastore",
		"kubectl-keelson get cm --insecure-skip-tls-verify":    "pass --certificate-authority",
		"kubectl-keelson get cm --pod a --pod-context typo":    "Pass one of its contexts with --pod-context: c",
		"keelsonctl get cm --as root":                          "--as only applies with --pod",
		"kubectl-keelson undelte":                              "Did you mean 'kubectl keelson undelete'",
		"kubectl-keelson get cm --wide":                        "See 'kubectl keelson get --help'",
		"keelsonctl get cm --pod a --cacert ca.crt":            "--cacert does not apply",
		"keelsonctl get cm --context c":                        "--context only applies with --pod",
		"keelsonctl undelete cm/a --pod-context c":             "--pod-context only applies with --pod",
		"keelsonctl get cm --endpoints " + closed:              "through kube-apiserver with --pod NAMESPACE/NAME",
	} {
		if code, out := runAs(t, line); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, want %q in\n%s", line, code, want, out)
		}
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the plugin has restored a data directory")
	}
	// Exit code 1 would mean that the objects differ.
	for _, line := range []string{"kubectl-keelson diff cm --from -1h", "kubectl-keelson diff cm --from -1h --context typo"} {
		if code, out := runAs(t, line); code != 2 {
			t.Errorf("%s: exit code %d\n%s", line, code, out)
		}
	}
	if code, out := runAs(t, "/usr/bin/kubectl_complete-keelson und"); code != 0 || !strings.HasPrefix(out, "undelete\t") {
		t.Errorf("the completion has exit code %d:\n%s", code, out)
	}
}

// TestPodsIgnoreLocalSettings runs on the node of another cluster, whose keys and addresses must not be used.
func TestPodsIgnoreLocalSettings(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "missing"))
	for _, name := range []string{"AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"} {
		t.Setenv(name, "")
	}
	machine := t.TempDir()
	writeBelow(t, machine, "/etc/default/keelson", memberSettings)
	const line = "get cm --snapshot s3://backups/x"
	if _, said := filled(t, machine, line); !strings.Contains(said, "using the settings") {
		t.Fatalf("without --pod, the command ignores the settings: %q", said)
	}
	if got, said := filled(t, machine, line+" --pod a/b"); got != "cm" || said != "" {
		t.Errorf("with --pod, the command runs with %q, and prints %q", got, said)
	}
}

// TestPluginHelp checks that the plugin's help offers only what works in the plugin.
func TestPluginHelp(t *testing.T) {
	var commands []string
	everyCommand(newRoot(cli.Streams{}, true), func(cmd *cobra.Command) {
		name := cli.Subcommand(cmd)
		commands = append(commands, name)
		_, help := runAs(t, "kubectl-keelson "+name+" --help")
		if strings.Contains(cmd.Example, "keelsonctl") || strings.Contains(help, "--cacert string") {
			t.Errorf("the help of %q is that of keelsonctl:\n%s", name, help)
		}
	})
	const want = ",changes,check,diff,get,history,revert,serve,snapshot,snapshot save,sql,top,ui,undelete,undo,version,who"
	if got := strings.Join(commands, ","); got != want {
		t.Errorf("the plugin offers %s", got)
	}
}
