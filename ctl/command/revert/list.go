// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/undo"
)

// This file prints the list of incidents.

// listed is an incident in JSON.
type listed struct {
	ID            int64     `json:"id"`
	LastRevision  int64     `json:"lastRevision"`
	Time          time.Time `json:"time,omitzero"`
	By            string    `json:"by"`
	Summary       string    `json:"summary"`
	Namespaces    []string  `json:"namespaces,omitempty"`
	Objects       int       `json:"objects"`
	GoingOn       bool      `json:"goingOn,omitempty"`
	BeginningLost bool      `json:"beginningLost,omitempty"`
	Older         int       `json:"older,omitempty"`
}

// list prints the incidents, and returns them.
func (u *undoer) list(ctx context.Context) ([]gather.ListRow, error) {
	list, err := u.findIncidents(ctx)
	if err != nil {
		return nil, err
	}
	u.WarnOfClosed(u.Namespace)
	u.WarnOfClosedSecrets()
	all := []listed{}
	table := cli.Table{Header: u.shown([]string{"", "ID", "WHEN", "NAMESPACE", "BY", "WHAT"})}
	for k, row := range list.Rows {
		all = append(all, listed{
			ID: row.ID(), LastRevision: row.LastRevision(), Time: row.Began(), By: row.By(), Summary: row.Summary(), Namespaces: row.Namespaces(),
			Objects: row.Objects(), GoingOn: row.IsGoingOn, BeginningLost: row.IsLost, Older: row.Older,
		})
		cells := []string{fmt.Sprint(k + 1), fmt.Sprint(row.ID()), ago(row.Began()), namespacesOf(row.Incident), cmp.Or(row.By(), "-"), explain.What(row)}
		table.Rows = append(table.Rows, u.shown(cells))
	}
	if len(all) > 0 || u.Output != cli.FormatTable {
		if err := u.PrintWithin(all, table); err != nil {
			return nil, err
		}
	}
	u.tellExtent(list)
	return list.Rows, nil
}

func (u *undoer) findIncidents(ctx context.Context) (_ *gather.List, err error) {
	if err := u.From.CopyEtcd(ctx, u.Prefix); err != nil {
		return nil, err
	}
	options := gather.ListOptions{All: u.all}
	if options.Since, err = versions.ParseMoment("since", u.since, versions.Moment{}); err != nil {
		return nil, err
	}
	if options.Until, err = versions.ParseMoment("until", u.until, versions.Moment{}); err != nil {
		return nil, err
	}
	defer u.NewStatus("searching the history", "").Show()()
	return gather.ListIncidents(ctx, u.Reader, options)
}

// shown removes the cells that a list does not need. Only a dialog needs the number of a row, and only a list of all
// namespaces needs their names.
func (u *undoer) shown(cells []string) []string {
	const number, namespaces = 0, 3
	if u.Namespace != "" {
		cells = slices.Delete(cells, namespaces, namespaces+1)
	}
	if u.dialog == nil {
		cells = slices.Delete(cells, number, number+1)
	}
	return cells
}

func ago(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return cli.Age(t) + " ago"
}

func namespacesOf(i *undo.Incident) string {
	switch all := i.Namespaces(); len(all) {
	case 0:
		return "-"
	case 1:
		return all[0]
	default:
		return fmt.Sprintf("%s+%d", all[0], len(all)-1)
	}
}

// describe returns an incident in one line.
func describe(i *undo.Incident) string {
	text := fmt.Sprint(i.ID())
	if !i.Began().IsZero() {
		text += " at " + (&history.Edit{Time: i.Began()}).Clock()
	}
	if namespaces := i.Namespaces(); len(namespaces) > 0 {
		text += " in " + undo.Few(namespaces)
	}
	if i.By() != "" {
		text += ", by " + i.By()
	}
	text += ": " + i.Summary()
	if i.IsGoingOn {
		text += " (still going on)"
	}
	return text
}

// tellExtent says how far back the list reaches, and what to do next.
func (u *undoer) tellExtent(list *gather.List) {
	switch {
	case len(list.Rows) > 0:
	case u.Namespace == "":
		say(u.Err, "No incidents were found.")
	default:
		say(u.Err, "No incidents were found in the namespace %q. To list another namespace, pass -n, or -A for all.", u.Namespace)
	}
	if list.SearchedSince > 0 {
		say(u.Err, "Only the writes after revision %d were searched. To look further back, pass --since, such as --since 24h.", list.SearchedSince)
	}
	if list.Oldest.Oldest > 0 {
		say(u.Err, "The history begins at %s. For an earlier mistake, %s.", history.Beginning(list.Oldest),
			cmp.Or(u.From.EtcdAdvice(), "use undelete or revert with your backups (see docs/objects.md#read-backups)"))
	}
	if len(list.Rows) > 0 && u.dialog == nil && u.Output == cli.FormatTable {
		say(u.Err, "To see the plan that undoes an incident, add its ID to the command. To undo the incident, also add --apply.")
	}
}
