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
	"keelson.io/keelson/registry/object/manifest"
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

	throughStatus bool // the manager is known to have written the subresource status
}

// Details are what people are told about a write, beyond its JSON. They cost time, so they are set only on request.
type Details struct {
	Summary      string // the changed fields
	Release      string // of Helm
	ByController bool   // a status, an Event, a Lease, or the routine work of the control plane
	Terminating  bool   // the object still exists after the write, but its deletion has begun
}

// either separates the names of managers if any one of them may have written.
const either = " or "

// editOf returns what a version tells about its write, without the manager.
func editOf(v versions.Version) Edit {
	w := Edit{
		Time: v.Time, Approximate: v.Approximate, Revision: v.Revision, Operation: "update",
		Object: cli.ResourceName(v.Object.Group, v.Object.Resource) + "/" + v.Object.Name, Namespace: v.Object.Namespace,
		Size: v.Size(),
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
	w := editOf(v)
	w.attribute(newState(v.Before), newState(v.Value))
	return w
}

// attribute sets Manager.
func (w *Edit) attribute(before, after *state) {
	switch {
	case w.Operation == "delete":
		w.Manager = deletions
	case errors.Is(after.err, metadata.ErrEncrypted):
		w.Manager = encrypted
	case after.entries == nil:
		w.Manager = UnknownWriter
	default:
		writers := w.writers(before, after)
		if w.Time.IsZero() && len(writers) > 0 && writers[0].Seconds != 0 {
			w.Time = time.Unix(writers[0].Seconds, 0)
		}
		w.Manager = WriterNames(writers)
		w.throughStatus = len(writers) > 0 && !slices.ContainsFunc(writers, isNotForStatus)
	}
}

// writers returns the entries of the managers that may have written. The times in the managed fields tell most writers,
// and are cheap to read. Otherwise the changed fields decide, because whoever sets a field takes it from all others.
func (w *Edit) writers(before, after *state) []metadata.Entry {
	old := before.entries
	if w.Operation == "create" {
		old = []metadata.Entry{}
	}
	if old != nil && slices.Equal(old, after.entries) {
		return confirmed(metadata.Suspects(after.entries, w.Time), before, after)
	}
	at := w.Time
	if w.Approximate {
		at = time.Time{}
	}
	writers := metadata.Writers(old, after.entries, at)
	if len(writers) > 1 {
		if found := owners(writers, after, before.changesTo(after, manifest.Changes)); len(found) > 0 {
			return found
		}
	}
	return writers
}

// confirmed returns those of the suspects of a write that the changed fields name.
func confirmed(suspects []metadata.Entry, before, after *state) []metadata.Entry {
	if !slices.ContainsFunc(suspects, metadata.Entry.HasFields) {
		return suspects
	}
	// Controllers often write a status twice within a second, so that case must not need the whole objects.
	reporters := slices.DeleteFunc(slices.Clone(suspects), isNotForStatus)
	if len(reporters) == 1 && metadata.SameButStatus(before.value, after.value) {
		return reporters
	}
	changed := before.changesTo(after, manifest.Changes)
	if len(changed) == 0 { // the values may be masked
		return suspects
	}
	return owners(suspects, after, changed)
}

// owners returns the entries of the one candidate that owns most of the changed fields, or nothing.
func owners(candidates []metadata.Entry, after *state, changed []string) []metadata.Entry {
	if len(changed) == 0 {
		return nil
	}
	object, err := manifest.Decode(after.value)
	if err != nil {
		return nil
	}
	var managers []string
	for _, e := range candidates {
		managers = append(managers, e.Manager)
	}
	owner := manifest.Owner(object, managers, changed)
	if owner == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(e metadata.Entry) bool { return e.Manager != owner })
}

func isNotForStatus(e metadata.Entry) bool { return e.Subresource != status }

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
