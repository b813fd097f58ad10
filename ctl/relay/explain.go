// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	utilexec "k8s.io/client-go/util/exec"
)

// What the user can do about a failure. useNode works whatever has failed.
const (
	useNode       = "run keelsonctl as root on a node that runs keelson"
	checkKubelet  = `check with "kubectl exec" that the Pod is running and that kube-apiserver can reach its kubelet, or ` + useNode
	checkNetwork  = "check your network, and retry"
	getPermission = "you need the permission to create pods/exec in the Pod's namespace. Use an administrator's kubeconfig or --as, or " + useNode
)

// failure says why a Pod has no relay. The advice is separate, because it is often the same for all Pods.
type failure struct{ reason, advice string }

// Error implements error.
func (f *failure) Error() string { return f.reason + ". " + capitalize(f.advice) }

var (
	errSilentKubelet = &failure{fmt.Sprintf("keelsonctl did not start in the Pod within %v", startLimit), checkKubelet}
	errSilentRelay   = &failure{"the Pod has stopped answering", checkNetwork}
	errKilled        = &failure{"keelsonctl was killed in the Pod", "check whether the member has restarted, or has reached its memory limit"}
)

// killedCode is the exit code that a container runtime reports after SIGKILL.
const killedCode = 137

// explainExec returns why a relay has ended, from the result of the exec and the relay's standard error.
func explainExec(err error, stderr string) error {
	if known, ok := errors.AsType[*failure](err); ok {
		return known
	}
	var printed []string
	for line := range strings.Lines(stderr) {
		// A warning may have the cause, such as a certificate that can't be read.
		if level, text, _ := strings.Cut(strings.TrimSpace(line), ": "); level == "error" || level == "warning" {
			printed = append(printed, text)
		}
	}
	// Container runtimes give no code for a missing program. runc and crun use these words, in the error or on stderr.
	text := fmt.Sprint(err, stderr)
	isMissing := strings.Contains(text, "executable file") && strings.Contains(text, "not found")
	// client-go passes on only the text of a response that rejects SPDY.
	isForbidden := err != nil && strings.Contains(err.Error(), " is forbidden: ")
	exit, _ := errors.AsType[utilexec.CodeExitError](err)
	switch {
	case isForbidden:
		return &failure{strings.TrimPrefix(err.Error(), "unable to upgrade connection: "), getPermission}
	case isMissing:
		return &failure{"the Pod has no keelsonctl, so it runs etcd or another program instead of keelson",
			"to undo a mistake on etcd, run keelsonctl on a control plane node (see docs/undo-etcd.md)"}
	case strings.Contains(stderr, shortOfMemory):
		return &failure{strings.Join(printed, "; "), raiseLimit}
	case exit.Code == killedCode:
		return errKilled
	case exit.Code != 0 && len(printed) > 0:
		return &failure{strings.Join(printed, "; "), `check the members with "keelsonctl doctor", on a node or through "kubectl exec"`}
	case err == nil:
		return &failure{"the connection to the Pod was closed", checkNetwork}
	}
	return &failure{"pods/exec has failed (" + err.Error() + ")", checkKubelet}
}

// joinFailures returns one line for each Pod, and then each piece of advice once.
func joinFailures(byPod map[string]error) error {
	var lines, advice []string
	for _, name := range slices.Sorted(maps.Keys(byPod)) {
		f, ok := errors.AsType[*failure](byPod[name])
		if !ok {
			f = &failure{byPod[name].Error(), checkKubelet}
		}
		lines = append(lines, fmt.Sprintf("can't read through the Pod %s: %s", name, f.reason))
		if !slices.Contains(advice, f.advice) {
			advice = append(advice, f.advice)
		}
	}
	return errors.New(strings.Join(append(lines, advice...), "\n"))
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
