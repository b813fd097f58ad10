// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Incident is one action of a person or a deployment tool, with what has followed from it.
type Incident struct {
	// IsGoingOn says that a deletion, an operation of Helm or the run of a deployer has not ended.
	IsGoingOn bool

	writes []placement
	// namespace is that of its first write that has one.
	namespace string
	// commit is set if the incident is a new revision of a source, and undo has the name of an undo.
	commit commit
	undo   string
	// mayResume says that a deployer may still take the incident up.
	mayResume bool
	// since is the revision after which an undo was searched for.
	since int64
}

func (i *Incident) add(p placement) {
	i.writes = append(i.writes, p)
	i.namespace = cmp.Or(i.namespace, p.place())
}

func (i *Incident) isNewerThan(other *Incident) bool {
	return i.writes[0].Revision > other.writes[0].Revision
}

// counts says whether a write has done something that an undo may put back.
func (p placement) counts() bool { return !p.isRoutine || p.effect == continuesDeletion }

// isOwn says whether a person or a tool has made the write, and not Kubernetes after them.
func (p placement) isOwn() bool { return !p.isRoutine && !p.isConsequence }

func (i *Incident) isWorthARow() bool {
	hasOwn := slices.ContainsFunc(i.writes, func(p placement) bool { return !p.isRoutine })
	return hasOwn && slices.ContainsFunc(i.writes, func(p placement) bool { return !p.IsEarlier })
}

// first returns the first write in the period.
func (i *Incident) first() placement {
	return i.writes[slices.IndexFunc(i.writes, func(p placement) bool { return !p.IsEarlier })]
}

// ID returns the first known revision. Any other revision of the incident names it, too.
func (i *Incident) ID() int64 { return i.first().Revision }

// LastRevision returns that of the last write.
func (i *Incident) LastRevision() int64 { return i.writes[len(i.writes)-1].Revision }

// Began returns the time of the first write, or zero if that time is unknown.
func (i *Incident) Began() time.Time { return cmp.Or(i.first().earliest, i.first().latest) }

// Ended returns the time of the last write, or zero if that time is unknown.
func (i *Incident) Ended() time.Time { return i.writes[len(i.writes)-1].latest }

// IsCut says whether the incident is known to have begun before the period.
func (i *Incident) IsCut() bool {
	_, began, _ := strings.Cut(i.undo, "@")
	revision, _ := strconv.ParseInt(began, 10, 64) // only an undo has one
	return i.writes[0].IsEarlier || (i.undo != "" && revision < i.since)
}

// MayContinue says whether the incident may have further writes, however long it has been silent. An undo may wait
// between two of its writes.
func (i *Incident) MayContinue() bool { return i.IsGoingOn || i.mayResume || i.undo != "" }

// Has says whether a revision is one of the incident's.
func (i *Incident) Has(revision int64) bool {
	_, has := slices.BinarySearchFunc(i.writes, revision, func(p placement, r int64) int { return cmp.Compare(p.Revision, r) })
	return has
}

// RevisionsIn returns the revisions of the writes in a namespace, or of all writes if its name is empty.
func (i *Incident) RevisionsIn(namespace string) (all []int64) {
	for _, p := range i.writes {
		if !p.IsEarlier && (namespace == "" || p.place() == namespace) {
			all = append(all, p.Revision)
		}
	}
	return all
}

// Touches says whether the incident has done something in a namespace. An empty name stands for all.
func (i *Incident) Touches(namespace string) bool {
	return namespace == "" || slices.ContainsFunc(i.writes, func(p placement) bool { return p.counts() && p.place() == namespace })
}

// Namespaces returns those in which the incident has done something, in order.
func (i *Incident) Namespaces() (all []string) {
	for _, p := range i.writes {
		if p.counts() && p.place() != "" {
			all = append(all, p.place())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// MayReachFurther says whether an incident that was found among the writes of one namespace may have writes in others.
func (i *Incident) MayReachFurther(namespace string) bool {
	return i.undo != "" || slices.ContainsFunc(i.writes, func(p placement) bool {
		return p.record != nil || p.by.Name != "" || isDeployer(p.ID) || (p.place() != namespace && p.Resource != PVs)
	})
}

// IsUndo says whether the incident is the undo of others.
func (i *Incident) IsUndo() bool { return i.undo != "" }

// IsCommit says whether the incident is a revision of a source, which several deployers may share.
func (i *Incident) IsCommit() bool { return i.commit.revision != "" }

// Program returns the unknown program that has made all of the incident's own writes, or "".
func (i *Incident) Program() (program string) {
	for _, p := range i.writes {
		if p.isOwn() && p.program() == "" {
			return ""
		} else if p.isOwn() {
			program = cmp.Or(program, p.program())
		}
	}
	return program
}

// Context is what may have caused an incident without a write of its own in the searched period, or outside of the
// searched namespace.
type Context struct {
	// Objects are namespaces, CRDs and deployers. One without a name stands for all objects of its resource.
	Objects  []ID
	Owners   []Reference
	Releases []ID
}

// AddContext adds what may have caused an incident.
func (c *Context) AddContext(i *Incident) {
	for _, p := range i.writes {
		if !p.isOwn() {
			continue
		}
		if p.deletes() && p.Namespace != "" {
			c.Objects = append(c.Objects, ID{Resource: Namespaces, Name: p.Namespace})
		}
		if p.deletes() && p.absent().IsCustom() {
			c.Objects = append(c.Objects, ID{Resource: CRDs, Name: p.Resource})
		}
		c.Owners = append(c.Owners, p.owners...)
		m := p.marks.Value()
		m.release.Namespace = cmp.Or(m.helmRelease.Namespace, m.release.Namespace)
		for _, id := range m.list() {
			switch {
			case id.Resource == Releases:
				c.Releases = append(c.Releases, id)
			case id.Namespace == "": // see applicationOf
				c.Objects = append(c.Objects, ID{Resource: id.Resource})
			default:
				c.Objects = append(c.Objects, id)
			}
		}
	}
	if i.IsCommit() { // other deployers may have had the revision first
		c.Objects = append(c.Objects, ID{Resource: i.writes[0].Resource})
	}
}

// Row is an incident in a list.
type Row struct {
	*Incident
	// Older counts the older incidents of the same unknown program, which the list leaves out.
	Older int
}

// Rows returns the incidents from the newest, with only one of each unknown program in each namespace.
func Rows(incidents []*Incident) (rows []Row) {
	index := map[[2]string]int{}
	for _, i := range slices.Backward(incidents) {
		program := [2]string{i.namespace, i.Program()}
		if k, has := index[program]; has && program[1] != "" {
			rows[k].Older++
			continue
		}
		index[program] = len(rows)
		rows = append(rows, Row{Incident: i})
	}
	return rows
}
