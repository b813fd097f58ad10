// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
)

// listLocation prints the snapshots of a backup location, and the periods of its WAL archive.
func (a *app) listLocation(ctx context.Context, place archive.Place, onlyLog bool) error {
	all, err := archive.List(ctx, place)
	if err != nil {
		return err
	}
	c, err := catalog.Read(ctx, place, time.Now())
	if err != nil && onlyLog {
		return err
	} else if err != nil {
		a.Warn(fmt.Sprint("the timelines of the backup location can't be listed: ", err))
		c = new(catalog.Catalog)
	}
	for _, err := range c.Unusable {
		a.Warn(err.Error())
	}
	for _, t := range c.Heads() {
		if err := c.CheckShared(t); err != nil {
			a.Warn(err.Error())
		}
	}
	spans := append([]walarchive.Span{}, c.Spans()...)
	table := a.Output == cli.FormatTable
	defer a.warnOfSpans(spans)
	if onlyLog && table && len(spans) == 0 {
		_, err := fmt.Fprintln(a.Err, "this backup location has no WAL archive")
		return err
	} else if onlyLog {
		return a.Print(describeSpans(c, spans), spanTable(spans))
	}
	defer a.reportOthers(ctx, place, "These files have no manifest of their own. If one of them is a snapshot, pass it as LOCATION/FILE:")
	if err := a.printSnapshots(all, c.Snapshots, spans, "NAME", "no snapshots with a manifest"); err != nil || !table {
		return err
	}
	defer a.printReceipt(ctx, place)
	if len(spans) == 0 {
		return nil
	}
	_, _ = fmt.Fprintln(a.Out)
	if err := treeTable(c).Write(a.Out); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(a.Out)
	return spanTable(spans).Write(a.Out)
}

// restorableTo returns the last point in time to which the WAL archive leads from a snapshot, or the zero value.
func restorableTo(m *archive.Manifest, spans []walarchive.Span) walarchive.Edge {
	for _, s := range spans {
		if s.State == walarchive.Restorable && s.Timeline == m.Timeline && s.From.Index <= m.RaftIndex && m.RaftIndex <= s.To.Index {
			return s.To
		}
	}
	return walarchive.Edge{}
}

func spanTable(spans []walarchive.Span) cli.Table {
	t := cli.Table{Header: []string{"TIMELINE", "STATE", "FROM", "TO", "REVISIONS", "ENDED"}}
	for _, s := range spans {
		t.Rows = append(t.Rows, []string{
			s.Timeline.String(), string(s.State), s.From.Time.Format(time.RFC3339), s.To.Time.Format(time.RFC3339),
			fmt.Sprintf("%d-%d", s.From.Revision, s.To.Revision), cli.Age(s.To.Time) + " ago",
		})
	}
	return t
}

func describeSpan(s walarchive.Span) string {
	what := map[walarchive.State]string{walarchive.Gap: "has a gap", walarchive.Forked: "is forked", walarchive.Late: "is late"}[s.State]
	return fmt.Sprintf("the WAL archive of the timeline %s %s from %s to %s: %s",
		s.Timeline, what, s.From.Time.Format(time.RFC3339), s.To.Time.Format(time.RFC3339), s.Why)
}

func (a *app) warnOfSpans(spans []walarchive.Span) {
	for _, s := range spans {
		if s.State != walarchive.Restorable {
			a.Warn(describeSpan(s))
		}
	}
}

// usualLag is the time for which a snapshot may be ahead of the WAL archive without a fault.
const usualLag = time.Minute

// verifiedLog is the result of snapshot verify --log.
type verifiedLog struct {
	Periods []walarchive.Span `json:"periods"`
	Files   int               `json:"files"`
	Size    int64             `json:"size"`
	Entries uint64            `json:"entries"`
	// BytesOnly says that encrypted files were not opened.
	BytesOnly bool     `json:"bytes_only"`
	Problems  []string `json:"problems"`
}

// verifyLog checks the WAL archive of a backup location, and says no more than the checks have shown.
func (a *app) verifyLog(ctx context.Context, place archive.Place, hasKey bool) error {
	audit, err := walarchive.Examine(ctx, place)
	if err != nil {
		return err
	}
	c := &audit.Contents
	if len(c.Files) == 0 {
		return fmt.Errorf("the backup location %s has no WAL archive. "+
			"To turn on WAL archiving, start the members with --snapshot-log-interval", place)
	}
	v := verifiedLog{Periods: c.Spans(), Files: len(c.Files), Entries: audit.Entries, BytesOnly: audit.NoKey != nil, Problems: []string{}}
	for _, f := range c.Files {
		v.Size += f.Size
	}
	problems := slices.Clone(audit.Problems)
	if hasKey && audit.NoKey != nil {
		problems = append(problems, audit.NoKey)
	}
	for _, s := range v.Periods {
		if s.State == walarchive.Late && time.Since(s.From.Time) < usualLag {
			a.Warn(describeSpan(s))
		} else if s.State != walarchive.Restorable {
			problems = append(problems, errors.New(describeSpan(s)))
		}
	}
	for _, err := range problems {
		v.Problems = append(v.Problems, err.Error())
	}
	if a.Output != cli.FormatTable {
		return errors.Join(append(problems, a.Print(v, cli.Table{}))...)
	} else if len(problems) > 0 { // the table would call a corrupt period restorable
		return errors.Join(problems...)
	}
	files := fmt.Sprintf("%s (%s)", english.Plural(v.Files, "file", ""), humanize.IBytes(uint64(v.Size)))
	result := fmt.Sprintf("The WAL archive is intact. It has %s, with %s after the snapshots.", files, countEntries(v.Entries))
	if v.BytesOnly {
		result = "The stored bytes of " + files + " are intact. The WAL archive is encrypted, so pass --identity to check its entries too."
	}
	_, err = fmt.Fprintf(a.Out, "%s\n\n", result)
	return errors.Join(err, spanTable(v.Periods).Write(a.Out))
}
