// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
)

// The limits end a test that hangs. "make demo" may have to compile Kubernetes.
const (
	demoLimit    = 50 * time.Minute
	commandLimit = 3 * time.Minute
)

// TestTour runs the commands that "make demo" prints. It does so twice, because the second start has the old data.
func TestTour(t *testing.T) {
	dir := t.TempDir()
	example := guide.Read(t, "README.md").Files(t, "keelson")[0]

	t.Run("first start", func(t *testing.T) {
		tour := startDemo(t, dir)
		checkExample(t, example, follow(t, tour))
		// The next start must wait for the end of this deletion, and then deploy the application again.
		runInTerminal(t, tour[0], "kubectl delete namespace demo-shop --wait=false")
	})
	t.Run("second start", func(t *testing.T) { follow(t, startDemo(t, dir)) })
}

// startDemo runs "make demo" until the test ends, and returns the commands that it has printed.
func startDemo(t *testing.T, dir string) (tour []string) {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(limited(t, demoLimit), "make", "-C", root, "demo", "DEMO_FLAGS=--every=1h --dir="+dir)
	output, interrupt := startInTerminal(t, cmd)
	t.Cleanup(interrupt)
	for output.Scan() {
		line := output.Text()
		t.Log(line)
		if command, ok := strings.CutPrefix(line, "    "); ok {
			tour = append(tour, command)
		}
		if line == strings.TrimSpace(farewell) {
			return tour
		}
	}
	t.Fatal("the demo has ended before its tour")
	return nil
}

// follow runs a tour, whose first command sets up the terminal. It returns the output of each other command.
func follow(t *testing.T, tour []string) map[string]string {
	t.Helper()
	setup := tour[0]
	const secretData = "kubectl get secret database -n demo-shop -o jsonpath={.data.password}"
	before := runInTerminal(t, setup, secretData)

	<-time.After(6 * time.Second) // a person reads the tour. A deletion within five seconds would join the deployment

	outputs := map[string]string{}
	for _, command := range tour[1:] {
		switch {
		case command == "kubectl keelson ui":
			checkUI(t, setup, command)
			outputs[command] = ""
		case strings.HasPrefix(command, "kubectl keelson undo"):
			outputs[command] = undoNewest(t, setup, command)
		default:
			outputs[command] = runInTerminal(t, setup, command)
		}
	}
	if _, ok := outputs["kubectl keelson ui"]; !ok {
		t.Errorf("the tour does not show the web UI: %q", tour)
	}
	if after := runInTerminal(t, setup, secretData); before == "" || after != before {
		t.Errorf("the Secret had %q before the tour, and has %q after it", before, after)
	}
	return outputs
}

// undoNewest answers the questions of undo as the tour says.
func undoNewest(t *testing.T, setup, command string) string {
	t.Helper()
	cmd := terminal(limited(t, commandLimit), setup, command)
	screen := harness.StartOnTerminal(t, cmd, 120)
	screen.Answer("Undo which? [1]", "")
	screen.Answer("Apply? [y/N]", "y")
	output := screen.Rest()
	t.Logf("$ %s\n%s", command, output)
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return output
}

// checkUI expects the web UI to list the deleted Deployment.
func checkUI(t *testing.T, setup, command string) {
	t.Helper()
	ctx := limited(t, commandLimit)
	output, interrupt := startInTerminal(t, terminal(ctx, setup, command))
	defer interrupt()
	if !output.Scan() {
		t.Fatalf("%s has printed no URL", command)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, output.Text()+"api/view?operation=delete", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read

	type row struct{ Namespace, Object string }
	var view struct{ Rows []row }
	if err := json.NewDecoder(response.Body).Decode(&view); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(view.Rows, row{shopNamespace, "deployments.apps/web"}) {
		t.Errorf("the web UI lists only these deletions: %v", view.Rows)
	}
}

// checkExample expects each command of the README's example in the tour, and each line below a command in that
// command's output. Numbers and the widths of a table's columns do not count.
func checkExample(t *testing.T, example string, outputs map[string]string) {
	t.Helper()
	numbers := regexp.MustCompile(`\d+`)
	words := func(text string) string {
		return strings.Join(strings.Fields(numbers.ReplaceAllString(text, "0")), " ")
	}
	var command string
	for line := range strings.Lines(example) {
		line = words(line)
		if typed, ok := strings.CutPrefix(line, "$ "); ok {
			command = typed
			continue
		}
		if line != "..." && !strings.Contains(words(outputs[command]), line) {
			t.Errorf("README.md says that %q prints %q. In the tour, it has printed:\n%s", command, line, outputs[command])
		}
	}
}

// limited returns a context that outlasts the test's own, so that a cleanup can still stop the demo in good order.
func limited(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), limit)
	t.Cleanup(cancel)
	return ctx
}

// terminal returns a shell that runs a command after the setup. Before that, the shell points to another cluster.
func terminal(ctx context.Context, setup, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-ec", setup+"\nexec "+command)
	cmd.Env = append(os.Environ(), "KUBECONFIG=/missing/admin.conf", "ETCDCTL_CACERT=/missing/ca.crt")
	return cmd
}

func runInTerminal(t *testing.T, setup, command string) string {
	t.Helper()
	output, err := terminal(limited(t, commandLimit), setup, command).CombinedOutput()
	t.Logf("$ %s\n%s", command, output)
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return string(output)
}

// startInTerminal starts a command that runs until Ctrl-C. interrupt presses Ctrl-C, and waits for the command's end.
func startInTerminal(t *testing.T, cmd *exec.Cmd) (output *bufio.Scanner, interrupt func()) {
	t.Helper()
	cmd.Stderr = t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return bufio.NewScanner(pipe), func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) // the command may have ended
		_, _ = io.Copy(t.Output(), pipe)                   // Wait would close the pipe too early
		_ = cmd.Wait()                                     // make reports the signal as an error
	}
}
