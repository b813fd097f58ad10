// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"slices"

	"keelson.io/keelson/undo"
)

// This file says which incidents a selection stands for, and offers the command for them.

// maxIDs is the most incidents that a command names. Nobody checks a longer line before running it.
const maxIDs = 100

// forPeriod returns the incidents that the command for some writes undoes, and that command with its notices.
//
// An unknown program, such as a rotator of Secrets, has writes in most periods. So its incidents are left out, unless
// the selection has nothing else.
func (b commandBuilder) forPeriod(all *writes, listed []*write) (undone []*undo.Incident, commands []command) {
	incidents := incidentsOf(listed)
	var programs []string
	for _, i := range incidents {
		if program := i.Program(); program == "" {
			undone = append(undone, i)
		} else if !slices.Contains(programs, visible(program)) {
			programs = append(programs, visible(program))
		}
	}
	if len(undone) == 0 && len(programs) == 1 {
		undone = incidents
	}
	switch {
	case len(incidents) == 0:
		return nil, []command{noIncident(all, listed)}
	case len(undone) > maxIDs:
		return nil, []command{notice(fmt.Sprintf("The period has %d incidents", len(undone)),
			"That is too many for one command. Select a shorter period, or set a filter.")}
	case len(undone) > 0:
		commands = append(commands, b.forIncidents(all, undone))
	}
	if left := len(incidents) - len(undone); left > 0 {
		commands = append(commands, notice(fmt.Sprintf("Not undone: %s of %s", countIncidents(left), undo.Few(programs)),
			"A program's writes may be its routine work. To undo them anyway, select such an incident, or filter by the program's manager."))
	}
	return undone, commands
}

// noIncident says why there is no command for some writes.
func noIncident(all *writes, listed []*write) command {
	const title = "No incident is selected"
	switch {
	case len(listed) == 0:
		return notice(title, "No write matches the selection. Select a longer period, or remove a filter.")
	case listed[0].Revision <= all.about.Oldest:
		return notice(title, fmt.Sprintf("The history only begins at revision %d. "+
			"To undo an earlier write, use undelete or revert, and pass your backup location with --fallback.", all.about.Oldest))
	}
	return notice(title, "The routine writes of Kubernetes and its controllers belong to no incident, and an undo leaves them alone. "+
		"Select the change that has caused them instead.")
}

// forIncidents returns the command that undoes some incidents whole.
func (b commandBuilder) forIncidents(all *writes, incidents []*undo.Incident) command {
	r := planRequest{namespace: b.namespaceFor(all, incidents)}
	for _, i := range incidents {
		r.ids = append(r.ids, i.ID())
	}
	r.ids = slices.Compact(r.ids)
	title := "Undo " + countIncidents(len(incidents))
	if len(incidents) == 1 {
		title = "Undo: " + visible(incidents[0].Summary())
	}
	if slices.ContainsFunc(incidents, func(i *undo.Incident) bool { return i.Program() == "" }) {
		return b.forUndo(title, r)
	}
	return b.forUndo(title, r, fmt.Sprintf("These are writes of the program %s, and may be its routine work.", visible(incidents[0].Program())))
}

// namespaceFor returns the namespace that has all writes of some incidents, or "" if a command needs -A for them.
func (b commandBuilder) namespaceFor(all *writes, incidents []*undo.Incident) string {
	read := original(all.about.Namespace)
	if b.from.Access.IsConfined && read != "" {
		return read
	}
	namespaces := incidents[0].Namespaces()
	if len(namespaces) == 0 {
		return ""
	}
	for _, i := range incidents {
		isElsewhere := len(i.RevisionsIn(namespaces[0])) < len(i.RevisionsIn(""))
		// A page that has read one namespace does not know of the ClusterRoles of a release, for example.
		mayBeElsewhere := read != "" && i.MayReachFurther(read)
		if isElsewhere || mayBeElsewhere {
			return ""
		}
	}
	return namespaces[0]
}

func countIncidents(n int) string {
	if n == 1 {
		return "1 incident"
	}
	return fmt.Sprintf("%d incidents", n)
}
