// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// After all writes, each object is read from the cluster and compared with what was wanted. The response to the write
// tells what kube-apiserver has changed, and the field managers tell who has written later.

// differences returns the fields in which an object of the cluster is not as wanted.
func (a *Applier) differences(wanted, live *unstructured.Unstructured) (fields.Set, error) {
	c, err := undo.Compare(wanted, live)
	return a.differing(c), err
}

func (a *Applier) differing(c undo.Comparison) fields.Set {
	if a.newer { // its defaults for unknown fields are no difference
		return c.Differ.Where(func(p fields.Path) bool { return !c.Added.Touches(p) })
	}
	return c.Differ
}

// alteration has the fields that kube-apiserver has stored differently.
type alteration struct {
	// harmless are the annotations among them, and the fields that admission has added. Such a webhook or default
	// treats each write alike, so no undo could do better.
	all, harmless fields.Set
}

// spoiled returns the fields that make a step fail.
func (a alteration) spoiled() fields.Set {
	return a.all.Where(func(p fields.Path) bool { return !a.harmless.Touches(p) })
}

func isAnnotation(p fields.Path) bool {
	at := slices.Index(p, "f:annotations")
	return at > 0 && p[at-1] == "f:metadata"
}

// noteResponse compares the response to a write with what was wanted. A dry run has nothing else to compare.
func (a *Applier) noteResponse(s *undo.Step, wanted, response *unstructured.Unstructured) error {
	c, err := undo.Compare(wanted, response)
	altered := alteration{all: a.differing(c)}
	if len(altered.all) == 0 {
		return err
	}
	altered.harmless = altered.all.Where(func(p fields.Path) bool { return c.Added.Touches(p) || isAnnotation(p) })
	if len(altered.harmless) > 0 {
		s.Note("admission control sets " + altered.harmless.Names())
	}
	if spoiled := altered.spoiled(); len(spoiled) > 0 && a.DryRun() {
		s.Unmet = true
		s.Note("kube-apiserver would store a different value for " + spoiled.Names())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.altered[s] = altered
	return nil
}

func (a *Applier) alteredIn(s *undo.Step) alteration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.altered[s]
}

// readBacks returns the work of reading the objects back.
func (a *Applier) readBacks(steps []*undo.Step) []task {
	return tasksOf(slices.DeleteFunc(slices.Clone(steps), func(s *undo.Step) bool {
		canCompare := s.Result == undo.Existed && !s.Trouble
		return s.Result != s.Action.Done() && !canCompare
	}), a.readBack)
}

func (a *Applier) readBack(ctx context.Context, s *undo.Step) error {
	wanted, err := s.Wanted()
	if err != nil {
		return err
	}
	kind := s.Last().Kind()
	if wanted != nil {
		kind = wanted.GroupVersionKind()
	}
	live, err := a.Find(ctx, kind, s.Object.Namespace, s.Object.Name)
	if err != nil {
		return fmt.Errorf("can't read the object back to verify it: %w", err)
	}
	switch s.Action {
	case undo.Create:
		err := a.checkCreated(s, wanted, live)
		if s.Is(undo.PVCs) && live != nil {
			err = errors.Join(err, a.checkVolume(ctx, s, wanted, live))
		}
		return err
	case undo.Revert:
		return a.checkReverted(s, wanted, live)
	}
	return checkPruned(s, live)
}

// checkCreated checks an object that was created, or whose name was taken. Controllers may have added to it.
func (a *Applier) checkCreated(s *undo.Step, wanted, live *unstructured.Unstructured) error {
	if live == nil || live.GetDeletionTimestamp() != nil {
		return errors.New("the object was deleted again while the command was running")
	}
	all, err := a.differences(wanted, live)
	if err != nil {
		return err
	}
	declared := s.Declared(all, wanted, live)
	altered := a.alteredIn(s)
	byHand := undo.ByHand(all, live)
	differ := all.Where(func(p fields.Path) bool {
		// An operator makes a new password if it misses the old one, and a record has all outside its metadata.
		isData := p[0] == "f:data" || p[0] == "f:binaryData"
		isSecretData := s.Is(undo.Secrets, undo.ConfigMaps) && isData
		isOfAskedRecord := s.Asked && s.IsCustom() && p[0] != "f:metadata"
		isOther := isSecretData || isOfAskedRecord || byHand.Touches(p)
		isOtherObject := s.Result == undo.Existed && isOther
		return !altered.harmless.Touches(p) && (altered.all.Touches(p) || declared.Touches(p) || isOtherObject)
	})
	if s.Result == undo.Created {
		err = a.mismatch(s, differ, live)
	} else if len(differ) > 0 {
		s.Note(fmt.Sprintf("it differs from the deleted object in %s. %s", differ.Names(), a.adviseOnOldData(s, live)))
		s.Fields = differ.All()
		// A snapshot has objects that were never deleted, and have changed since.
		mayHaveStayed := s.End.Assumed && s.End == s.Last()
		s.Unmet = !mayHaveStayed
	}
	return err
}

// adviseOnOldData says how to get the data of a deleted object whose name is taken.
func (a *Applier) adviseOnOldData(s *undo.Step, live *unstructured.Unstructured) string {
	until, err := strconv.ParseInt(live.GetResourceVersion(), 10, 64)
	if err != nil || !a.readsOwnStore { // revert needs the present
		return fmt.Sprintf(`To see the old values, run "%s -o yaml"`, a.scope.Commands.Get(s.Name(), s.Object.Namespace, s.LastOfBase()))
	}
	revert := undo.Scope{Reverts: true, Targets: []undo.Target{{Resource: s.Resource(), Name: s.Object.Name}}, Namespace: s.Object.Namespace}
	return fmt.Sprintf(`To preview restoring the old values, run "%s"`, a.scope.Commands.Preview(revert, s.LastOfBase(), until))
}

// checkVolume checks that a PVC has its old volume. One that a StatefulSet has made gets it a moment later, if it is
// reserved.
func (a *Applier) checkVolume(ctx context.Context, s *undo.Step, wanted, live *unstructured.Unstructured) error {
	if name := undo.Text(wanted, "spec", "volumeName"); name != "" && undo.Text(live, "spec", "volumeName") == "" {
		volume, err := a.findFacts(ctx, undo.PVKind, name)
		if err != nil {
			return fmt.Errorf("can't read the PVC's PV to verify the binding: %w", err)
		}
		ref := func(field string) string { return undo.Text(volume, "spec", "claimRef", field) }
		isFree := ref("uid") == "" || ref("uid") == string(live.GetUID())
		if isFree && ref("namespace") == s.Object.Namespace && ref("name") == s.Object.Name {
			s.Note("its PV " + name + " is reserved for it")
			return nil
		}
	}
	undo.NoteVolume(s, wanted, live)
	return nil
}

func (a *Applier) checkReverted(s *undo.Step, wanted, live *unstructured.Unstructured) error {
	if live == nil {
		return errors.New("the object was deleted while the command was running")
	}
	before, err := s.Now()
	if err != nil {
		return err
	}
	changed, errChanged := a.differences(wanted, before)
	all, errAll := a.differences(wanted, live)
	if err := errors.Join(errChanged, errAll); err != nil {
		return err
	}
	lost := undo.NotKept(all.Where(changed.Touches), live)
	altered := a.alteredIn(s)
	isWrong := func(p fields.Path) bool {
		return !altered.harmless.Touches(p) && (altered.all.Touches(p) || lost.Touches(p))
	}
	return a.mismatch(s, all.Where(isWrong), live)
}

func checkPruned(s *undo.Step, live *unstructured.Unstructured) error {
	switch {
	case live == nil:
	case live.GetUID() != s.Last().UID():
		return errors.New("the object was deleted, but another client has recreated it")
	default:
		s.Note("its deletion has not finished yet")
	}
	return nil
}

// mismatch returns the error for the fields of an object that are not as wanted, or nil.
func (a *Applier) mismatch(s *undo.Step, differ fields.Set, live *unstructured.Unstructured) error {
	if len(differ) == 0 {
		return nil
	}
	s.Fields = differ.All()
	altered := a.alteredIn(s).all
	var causes []string
	if stored := differ.Where(altered.Touches); len(stored) > 0 {
		causes = append(causes, "kube-apiserver stored a different value for "+stored.Names())
	}
	if later := differ.Where(func(p fields.Path) bool { return !altered.Touches(p) }); len(later) > 0 {
		causes = append(causes, fmt.Sprintf("%s changed %s afterwards", writerOf(live, later), later.Names()))
	}
	return errors.New("the object was written, but differs from its old version because " + strings.Join(causes, ", and "))
}

// writerOf names the manager of some fields.
func writerOf(live *unstructured.Unstructured, some fields.Set) string {
	for p := range some.Paths() {
		if owners := fields.Owners(fields.Entries(live), p); len(owners) == 1 {
			return owners[0].Manager
		}
	}
	return "another client"
}
