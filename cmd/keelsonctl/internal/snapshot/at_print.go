// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/sqlstore/archive"
)

// restoredAt is the result of snapshot restore --at. Its SnapshotRevision is that of the moment.
type restoredAt struct {
	restored
	Moment   reachedMoment `json:"moment"`
	Replayed uint64        `json:"replayed_entries"`
	Hashes   int           `json:"compared_hashes"`
	// ClusterID and InitialCluster are those of the new cluster.
	ClusterID      archive.ID `json:"cluster_id"`
	InitialCluster string     `json:"initial_cluster"`
	*restore.Notes
	several bool
}

// reachedMoment is the last entry of a restored store.
type reachedMoment struct {
	Timeline archive.ID `json:"timeline,omitzero"`
	Index    uint64     `json:"index"`
	Revision int64      `json:"revision"`
	Time     time.Time  `json:"time"`
	HashKV   uint32     `json:"hash_kv"`
}

func (a *app) printRestoredAt(out *restoredAt, r *restoration) error {
	if a.Output != cli.FormatTable {
		return a.Print(out, cli.Table{})
	}
	m, when := out.Moment, restore.ShowTime(out.Moment.Time)
	if m.Time.Before(time.Now()) {
		when += ", " + cli.Age(m.Time) + " ago"
	}
	err := cli.Table{Rows: [][]string{
		{"Moment:", fmt.Sprintf("entry:%d, rev:%d, %s", m.Index, m.Revision, when)},
		{"Timeline:", m.Timeline.String()},
		{"Snapshot:", out.Snapshot.Name},
		{"Replayed:", fmt.Sprintf("%d entries; %d recorded hashes were compared", out.Replayed, out.Hashes)},
		{"New cluster:", fmt.Sprintf("%s, %s", out.ClusterID, out.InitialCluster)}, {},
	}}.Write(a.Out)
	if err == nil {
		err = a.printStore(&out.restored, "state")
	}
	if err == nil {
		err = printNotes(a.Out, out.Notes)
	}
	if err != nil || out.DryRun {
		return err
	}
	start := "Start this member."
	switch {
	case out.several:
		same := fmt.Sprintf("--at entry:%d", m.Index)
		if m.Timeline != 0 {
			same = fmt.Sprintf("--timeline %s %s", m.Timeline, same)
		}
		start = fmt.Sprintf("Restore each other member with %s, then start all.\n"+
			"    Each must print the cluster %s: members of different moments refuse each other.", same, out.ClusterID)
	case r.cluster.Alone:
		start = "Start this member. Start the others with --auto-join and empty directories: they join it."
	}
	_, err = fmt.Fprintf(a.Out, `
Next:
  - Stop all members of the old cluster that still run.
  - %s
  - Restart each kube-apiserver, kube-controller-manager and kube-scheduler, and then the kubelets.
`, start)
	return err
}

// printNotes lists what may differ between the store and the world outside it.
func printNotes(w io.Writer, n *restore.Notes) error {
	const few = 50
	// A node changes its status all the time, and must not push the rest out of the list.
	changed := slices.Clone(n.Changed)
	routine := func(c restore.Change) int {
		if c.Resource == "nodes" && c.What == "changed" {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(changed, func(a, b restore.Change) int { return routine(a) - routine(b) })
	t := cli.Table{Header: []string{"RESOURCE", "NAME", "AFTER THE MOMENT"}}
	for _, c := range changed[:min(len(changed), few)] {
		t.Rows = append(t.Rows, []string{c.Resource, path.Join(c.Namespace, c.Name), c.What})
	}
	var rest strings.Builder
	if len(changed) > 0 {
		if _, err := fmt.Fprint(w, "\nThese objects went back, but machines, disks and jobs did not. Compare them; a CronJob may run again.\n"); err != nil {
			return err
		}
		if err := t.Write(w); err != nil {
			return err
		}
	} else if n.Incomplete == "" {
		rest.WriteString("\nThe stored log has no later change of a node, a volume or a CronJob.\n")
	}
	if len(changed) > few {
		fmt.Fprintf(&rest, "and %d more, which -o json lists\n", len(changed)-few)
	}
	if n.Incomplete != "" {
		fmt.Fprintf(&rest, "\nNot all later changes of nodes, volumes and CronJobs are known: %s\n", n.Incomplete)
	}
	if n.Unchecked != "" {
		fmt.Fprintf(&rest, "\nLook for namespaces that are Terminating before you start kube-controller-manager. Not all could be read: %s\n", n.Unchecked)
	}
	for _, ns := range n.Terminating {
		keep := "restore an earlier moment: it began before the replayed period"
		if ns.Before != 0 {
			keep = fmt.Sprintf("restore --at rev:%d", ns.Before)
		}
		fmt.Fprintf(&rest, "\nThe deletion of the namespace %q had begun, and Kubernetes will finish it. To keep the namespace, %s.\n", ns.Name, keep)
	}
	_, err := io.WriteString(w, rest.String())
	return err
}
