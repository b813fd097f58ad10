// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/ctl/newcluster"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/repair"
)

// restored is the result of snapshot restore.
type restored struct {
	DataDir string `json:"data_dir"`
	// Revision is the restored store's, and SnapshotRevision that of the restored point in time.
	Revision         int64              `json:"revision"`
	SnapshotRevision int64              `json:"snapshot_revision"`
	Above            int64              `json:"above"`
	Reason           string             `json:"reason"`
	DryRun           bool               `json:"dry_run,omitempty"`
	Resources        []archive.Resource `json:"resources"`
	Snapshot         restoredFrom       `json:"snapshot"`
	Moment           restoredPoint      `json:"moment"`
	Replayed         uint64             `json:"replayed_entries"`
	Hashes           int                `json:"compared_hashes"`
	LeftOut          []catalog.LeftOut  `json:"left_out"`
	// ClusterID and InitialCluster are those of the new cluster.
	ClusterID      archive.ID       `json:"cluster_id"`
	InitialCluster string           `json:"initial_cluster"`
	EtcdWAL        *etcdwal.Result  `json:"etcd_wal,omitempty"`
	Salvaged       *source.Salvaged `json:"salvaged,omitempty"`
	// Unchecked has the keys of the large values that nothing could check, in a bbolt file without a hash.
	Unchecked []string `json:"unchecked_values,omitempty"`
	*restore.Notes

	base    *archive.Manifest
	members []archive.Member // at the restored point in time
	several bool             // the new cluster has more than one member
}

// restoredFrom names the snapshot of a restore. What is not known of a file without a manifest is left out.
type restoredFrom struct {
	Name      string     `json:"name"`
	Time      time.Time  `json:"time,omitzero"`
	ClusterID archive.ID `json:"cluster_id,omitzero"`
	Objects   int64      `json:"objects"`
}

// restoredPoint is the last entry of a restored store.
type restoredPoint struct {
	Timeline archive.ID `json:"timeline,omitzero"`
	Index    uint64     `json:"index"`
	Revision int64      `json:"revision"`
	Time     time.Time  `json:"time"`
	HashKV   uint32     `json:"hash_kv"`
}

// describe returns the result of a restore.
func describe(s *restore.Restored, c *newcluster.Cluster, r *restoration) *restored {
	out := &restored{
		DataDir: r.dataDir, Revision: s.Continues(), SnapshotRevision: s.Revision, Above: s.Floor.Revision, Reason: s.Floor.Reason,
		DryRun: r.dryRun, Resources: s.Moment.Resources,
		Snapshot: restoredFrom{Name: s.Base.Name, Time: s.Base.Time, ClusterID: s.Base.ClusterID, Objects: s.Base.Objects()},
		Moment:   restoredPoint{Timeline: s.Timeline, Index: s.Index, Revision: s.Revision, Time: s.Time.UTC(), HashKV: s.Moment.HashKV},
		Replayed: s.Index - s.Base.RaftIndex, Hashes: s.Hashes, LeftOut: append([]catalog.LeftOut{}, s.LeftOut...),
		ClusterID: archive.ID(s.Founding.ClusterID), InitialCluster: c.Members, Notes: s.Notes, Unchecked: r.unchecked,
		base: s.Base, members: s.Moment.Members, several: len(s.Founding.Founders) > 1,
	}
	if r.replay != nil {
		out.Salvaged = r.salvaged
		out.EtcdWAL = &r.replay.Result
		out.Moment.Time = r.replay.Time.UTC()
	}
	return out
}

// head returns the rows that say what was restored.
func (out *restored) head(r *restoration) cli.Table {
	ago := func(t time.Time) string {
		if t.IsZero() || t.After(time.Now()) {
			return ""
		}
		return ", " + cli.Age(t) + " ago"
	}
	m := out.Moment
	cluster := clusterOf(out.base)
	for _, member := range out.base.Members {
		cluster += ", member " + cmp.Or(member.Name, member.ID.String())
	}
	objects := archive.Content{Resources: out.Resources}
	rows := [][]string{{"Snapshot:", out.base.Name}}
	if out.EtcdWAL == nil || out.DryRun { // after a replay, the snapshot's time is not the restored one
		rows = append(rows, []string{"Time:", timeOf(out.base) + ago(out.base.Time)}, []string{"Cluster:", cluster})
	}
	rows = append(rows, []string{"Objects:", strconv.FormatInt(objects.Objects(), 10)})
	if out.EtcdWAL != nil {
		rows = append(rows, out.etcdWALRows(r)...)
	} else if m.Timeline != 0 {
		replayed := countEntries(out.Replayed)
		if out.Hashes > 0 {
			replayed += fmt.Sprintf("; the store matches %s that the cluster has recorded", english.Plural(out.Hashes, "hash", "hashes"))
		}
		rows = append(rows, []string{"Timeline:", m.Timeline.String()}, []string{"Replayed:", replayed},
			[]string{"Moment:", fmt.Sprintf("entry:%d, rev:%d, %s%s", m.Index, m.Revision, catalog.ShowTime(m.Time), ago(m.Time))})
	}
	return cli.Table{Rows: append(rows, []string{"Restored:", fmt.Sprintf("the new cluster %s, %s", out.ClusterID, out.InitialCluster)}, nil)}
}

func countEntries(n uint64) string { return english.Plural(int(n), "entry", "entries") }

// printResources is for a dry run, whose reader still has to choose what to restore.
func (out *restored) printResources(w io.Writer) error {
	objects := cli.Table{Header: []string{"RESOURCE", "OBJECTS"}}
	for _, resource := range out.Resources {
		objects.Rows = append(objects.Rows, []string{cli.ResourceName(resource.Group, resource.Resource), strconv.FormatInt(resource.Objects, 10)})
	}
	if err := objects.Write(w); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w)
	return err
}

func (a *app) printRestored(out *restored, r *restoration) error {
	if a.Output != cli.FormatTable {
		return a.Print(out, cli.Table{})
	}
	if err := out.head(r).Write(a.Out); err != nil {
		return err
	}
	if out.DryRun {
		if err := out.printResources(a.Out); err != nil {
			return err
		}
	}
	what := "snapshot"
	if out.isPointInTime(r) {
		what = "state"
	}
	verb := "was"
	if out.DryRun {
		verb = "would be"
	}
	why := fmt.Sprintf("which is above %d (%s)", out.Above, out.Reason)
	if out.Reason == restore.DefaultReason {
		why = "because clients may have seen later revisions than the restored one"
	}
	text := fmt.Sprintf("The %s of revision %d %s restored to %s.\nThe store continues at revision %d, %s.\n",
		what, out.SnapshotRevision, verb, out.DataDir, out.Revision, why)
	for _, left := range out.LeftOut {
		if r.flags.Changed("at") { // else it was a warning
			text += describeLeftOut(left) + "\n"
		}
	}
	if out.EtcdWAL != nil {
		text += out.etcdWALLacks() + out.salvageLacks() + out.otherWALs()
	}
	text += describeUnchecked(out.Unchecked)
	if _, err := io.WriteString(a.Out, text); err != nil || r.clone {
		return err
	}
	notes := *out.Notes
	if out.Moment.Timeline == 0 { // only a WAL archive shows later changes
		notes.Changed = nil
		notes.Incomplete = ""
	}
	if out.EtcdWAL != nil && len(notes.Changed) == 0 { // nothing to say
		notes.Changed = nil
	}
	if err := printNotes(a.Out, &notes); err != nil || out.DryRun || r.restart {
		return err
	}
	if out.EtcdWAL != nil {
		return out.printNextAfterWAL(a.Out, r)
	}
	title := "Next:"
	if r.readsMemberFile(out.base) {
		title = "Next (after a power cut, follow " + repair.Runbook + " instead):"
	}
	_, err := fmt.Fprintf(a.Out, `
%s
  - The old cluster must be stopped. If it has accepted writes since this restore, the member waits and reports both clusters.
    To make a copy for tests, restore with --clone. To add a node to a running cluster, start it with an empty directory.
  - %s
  - %s
`, title, out.howToStart(r), restartClients)
	return err
}

const restartClients = "Restart each kube-apiserver, kube-controller-manager and kube-scheduler, and then the kubelets."

// isPointInTime says whether a point in time was restored, and not just a snapshot that the user has named.
func (out *restored) isPointInTime(r *restoration) bool {
	return r.flags.Changed("at") || out.Replayed > 0
}

// howToStart says what the other members need.
func (out *restored) howToStart(r *restoration) string {
	const same = "    Each restore must print the cluster %s, because members from different points in time reject each other."
	m := out.Moment
	switch {
	case out.several && m.Timeline != 0 && out.isPointInTime(r):
		return fmt.Sprintf("Restore each other member with --timeline %s --at entry:%d, then start all members.\n"+same,
			m.Timeline, m.Index, out.ClusterID)
	case out.several:
		return fmt.Sprintf("Restore each other member from the snapshot %s, then start all members.\n"+same, out.base.Name, out.ClusterID)
	case r.cluster.Alone:
		return "Start this member. Then start any other members with --auto-join and empty directories, so that they join it."
	}
	return "Start this member."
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
	t := cli.Table{Header: []string{"RESOURCE", "NAME", "AFTER THAT TIME"}}
	for _, c := range changed[:min(len(changed), few)] {
		t.Rows = append(t.Rows, []string{c.Resource, path.Join(c.Namespace, c.Name), c.What})
	}
	var rest strings.Builder
	if len(changed) > 0 {
		if _, err := fmt.Fprint(w, "\nThese objects were rolled back, but the machines, disks and jobs behind them were not.\n"+
			"Compare each object with its real state. A CronJob may run again.\n"); err != nil {
			return err
		}
		if err := t.Write(w); err != nil {
			return err
		}
	} else if n.Incomplete == "" && n.Changed != nil {
		rest.WriteString("\nThe WAL archive has no later change to a node, a volume or a CronJob.\n")
	}
	if len(changed) > few {
		fmt.Fprintf(&rest, "and %d more, which -o json lists\n", len(changed)-few)
	}
	if n.Incomplete != "" {
		fmt.Fprintf(&rest, "\nNot all later changes of nodes, volumes and CronJobs are known: %s\n", n.Incomplete)
	}
	if n.Unchecked != "" {
		fmt.Fprintf(&rest, "\nNot all namespaces could be read: %s\n"+
			"Look for namespaces that are Terminating before you start kube-controller-manager.\n", n.Unchecked)
	}
	for _, ns := range n.Terminating {
		keep := "restore an earlier point in time, because the deletion began before the replayed period"
		if ns.Before != 0 {
			keep = fmt.Sprintf("restore --at rev:%d", ns.Before)
		}
		fmt.Fprintf(&rest, "\nThe deletion of the namespace %q had begun, and Kubernetes will finish it. To keep the namespace, %s.\n", ns.Name, keep)
	}
	_, err := io.WriteString(w, rest.String())
	return err
}
