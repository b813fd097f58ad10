// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os/exec"
	"strings"
	"time"

	"keelson.io/keelson/test/harness"
)

// undoOnATerminal answers the questions of undo. Nothing may be written that the user has not seen and approved.
func undoOnATerminal(o operator) {
	o.kubectl("create namespace dialog")
	<-time.After(6 * time.Second) // writes within five seconds would be one incident
	o.create("dialog", `
{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {a: b}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: edited}, data: {a: b}}`)
	<-time.After(6 * time.Second)
	o.kubectl("label cm/edited -n dialog later=yes")
	const objects = "secret/key cm/edited -n dialog --ignore-not-found"

	screen, cmd := o.answerAboutSecret()
	screen.Answer("Apply? [y/N]", "")
	if output := screen.Rest(); cmd.Wait() == nil || !strings.Contains(output, "nothing is undone") {
		o.Errorf("the command goes on without an approval:\n%s", output)
	}
	o.has(objects, "{..metadata.name}", "key edited")

	// While the user reads the plan, the ConfigMap loses the change for which it was kept.
	screen, cmd = o.answerAboutSecret()
	screen.Await("Apply? [y/N]")
	o.kubectl("label cm/edited -n dialog later-")
	screen.Answer("Apply? [y/N]", "y")
	screen.Await("Apply? [y/N]")
	o.has(objects, "{..metadata.name}", "key edited")
	screen.Answer("Apply? [y/N]", "yes")
	if output := screen.Rest(); cmd.Wait() != nil || !strings.Contains(output, "The plan has changed meanwhile") {
		o.Errorf("the command has failed, or has not said that the plan has changed:\n%s", output)
	}
	o.has(objects, "{..metadata.name}", "")
	o.kubectl("delete namespace dialog")
}

// answerAboutSecret starts undo, chooses the creation of the two objects, and agrees to delete only the Secret.
func (o operator) answerAboutSecret() (*harness.Terminal, *exec.Cmd) {
	cmd := exec.CommandContext(o.Context(), o.ctl, append([]string{"undo", "-n", "dialog", "--kubeconfig", o.cluster.Kubeconfig()}, o.flags...)...)
	screen := harness.StartOnTerminal(o.T, cmd, 200)
	screen.Answer("Undo which? [1]", "7")
	screen.Answer("Undo which? [1]", "2")
	screen.Answer("Delete it? [y/N]", "n")
	screen.Answer("Delete it? [y/N]", "y")
	return screen, cmd
}
