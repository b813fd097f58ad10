// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	metadata "keelson.io/keelson/registry/object"
)

// Edit is a write of an object.
type Edit struct {
	// Time is missing if it is unknown, and approximate if an etcd has proposed the write.
	Time        time.Time `json:"time,omitzero"`
	Approximate bool      `json:"approximate,omitempty"`
	Revision    int64     `json:"revision"`
	Operation   string    `json:"operation"`
	Object      string    `json:"object"`
	Namespace   string    `json:"namespace,omitempty"`
	Manager     string    `json:"manager"` // several are joined by either
	Fields      []string  `json:"fields,omitempty"`
	Size        int       `json:"size"`
	Details     `json:"-"`
}

// Details are what people are told about a write, beyond its JSON. They cost time, so they are set only on request.
type Details struct {
	Summary      string // the changed fields
	Release      string // of Helm
	StatusOnly   bool
	ByController bool // a status, an Event, a Lease, or the routine work of the control plane
}

// either separates the names of managers if any one of them may have written.
const either = " or "

// editOf returns what a version tells about its write, without the manager.
func editOf(v versions.Version) Edit {
	w := Edit{
		Time: v.Time, Approximate: v.Approximate, Revision: v.Revision, Operation: "update",
		Object: cli.ResourceName(v.Object.Group, v.Object.Resource) + "/" + v.Object.Name, Namespace: v.Object.Namespace,
		Size: len(v.Value),
	}
	switch {
	case v.Deleted:
		w.Operation = "delete"
	case v.Created:
		w.Operation = "create"
	}
	return w
}

// What stands for a manager in writes without one.
const (
	deletions     = "(deletion)" // the store does not know who deletes
	encrypted     = "(encrypted)"
	UnknownWriter = "(unknown)"
)

// WriteOf returns what a version and its Before tell about the write.
func WriteOf(v versions.Version) Edit {
	w, after := WithEntries(v)
	w.Attribute(entriesOf(v.Before), after)
	return w
}

// WithEntries returns a write, and the managed fields after it. If there is no readable object, they are nil, and the
// manager is final.
func WithEntries(v versions.Version) (Edit, []metadata.Entry) {
	w := editOf(v)
	after, err := metadata.Entries(v.Value)
	switch {
	case v.Deleted:
		w.Manager = deletions
	case errors.Is(err, metadata.ErrEncrypted):
		w.Manager = encrypted
	case err != nil:
		w.Manager = UnknownWriter
	}
	return w, after
}

// Attribute sets Manager. It compares the managed fields before and after the write. before is nil if they are not
// known.
func (w *Edit) Attribute(before, after []metadata.Entry) {
	if after == nil {
		return
	}
	if w.Operation == "create" {
		before = []metadata.Entry{}
	}
	at := w.Time
	if w.Approximate {
		at = time.Time{}
	}
	writers := metadata.Writers(before, after, at)
	if w.Time.IsZero() && len(writers) > 0 && writers[0].Seconds != 0 {
		w.Time = time.Unix(writers[0].Seconds, 0)
	}
	w.Manager = WriterNames(writers)
}

// WriterNames returns the managers of which one has written. An object may have no managed fields.
func WriterNames(writers []metadata.Entry) string {
	var names []string
	for _, e := range writers {
		if name := cmp.Or(e.Manager, UnknownWriter); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return cmp.Or(strings.Join(names, either), UnknownWriter)
}

// Managers returns those that Manager names.
func (w *Edit) Managers() []string { return strings.Split(w.Manager, either) }

// NamedManagers returns those of the Managers that are known by name, and whether another one may have written.
func (w *Edit) NamedManagers() (named []string, unnamed bool) {
	all := w.Managers()
	named = slices.DeleteFunc(all, func(name string) bool { return name == deletions || name == encrypted || name == UnknownWriter })
	return named, len(named) < len(all)
}

// MayBeBy says whether a manager has written, or may have.
func (w *Edit) MayBeBy(manager string) bool {
	return slices.Contains(w.Managers(), manager)
}

// entriesOf returns the managed fields in a value, or nil if there is no readable object.
func entriesOf(value []byte) []metadata.Entry {
	entries, err := metadata.Entries(value)
	if err != nil {
		return nil
	}
	return entries
}

// Clock returns the time in the local zone, with a date unless it is today's. An approximate time begins with a tilde.
func (w *Edit) Clock() string {
	t := w.Time.Local()
	tilde := ""
	if w.Approximate {
		tilde = "~"
	}
	switch {
	case t.IsZero():
		return "-"
	case t.Format(time.DateOnly) == time.Now().Format(time.DateOnly):
		return tilde + t.Format(time.TimeOnly)
	}
	return tilde + t.Format("Jan 02 15:04")
}
