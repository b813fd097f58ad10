// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/fields"
)

// Comparison is how an object of the cluster differs from the wanted one.
type Comparison struct {
	// Differ has all such fields, and Added those that only the object of the cluster has.
	Differ, Added fields.Set
}

// Compare compares exactly: a null or an empty map is a value. The references to owners have new UIDs, and notes of
// their own. So has the volume of a PVC: see NoteVolume.
func Compare(wanted, live *unstructured.Unstructured) (Comparison, error) {
	shape := &fields.Shape{}
	var both [2]map[string]any
	for k, o := range []*unstructured.Unstructured{wanted, live} {
		shape.Learn(fields.Entries(o))
		same, err := canonical(withoutReferences(content(o, live)))
		if err != nil {
			return Comparison{}, err
		}
		both[k] = same.Object
		delete(both[k], "apiVersion")
		if o.GroupVersionKind() == PVCKind {
			unstructured.RemoveNestedField(both[k], "spec", "volumeName")
		}
		if o.GroupVersionKind() == nodeKind {
			dropConditionTaints(same)
		}
	}
	differ := shape.Changed(both[0], both[1])
	return Comparison{Differ: differ, Added: shape.Removed(both[0], differ)}, nil
}

// dropConditionTaints removes the taints by which Kubernetes shows the conditions of a Node. Each new Node gets one.
func dropConditionTaints(node *unstructured.Unstructured) {
	var taints []any
	for _, taint := range items(node, "spec", "taints") {
		key, _ := taint["key"].(string)
		if !strings.HasPrefix(key, "node.kubernetes.io/") || key == "node.kubernetes.io/out-of-service" {
			taints = append(taints, taint)
		}
	}
	_ = unstructured.SetNestedSlice(node.Object, taints, "spec", "taints") // a typed Node has a spec
}

// canonical prints an object in one way. Releases of Kubernetes print the empty fields of built-in types differently,
// and JSON has several forms for a number.
func canonical(o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	data, err := json.Marshal(o.Object)
	if err != nil {
		return nil, err
	}
	typed, err := manifest.DecodeTyped(data)
	if err != nil {
		return nil, err
	}
	all, err := runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	return &unstructured.Unstructured{Object: all}, err
}

// Declared returns those of some fields that a person or a deployment tool had set in a step's old object, and that no
// controller keeps now.
func (s *Step) Declared(some fields.Set, old, live *unstructured.Unstructured) fields.Set {
	was := fields.Entries(old)
	declares := func(e fields.Entry) bool { return isByPerson(e) || s.objects.isTool(s.KeyHistory, e) }
	return NotKept(some, live).Where(func(path fields.Path) bool { return slices.ContainsFunc(fields.Owners(was, path), declares) })
}

// ByHand returns those of some fields that a person has set in an object with kubectl.
func ByHand(some fields.Set, live *unstructured.Unstructured) fields.Set {
	entries := fields.Entries(live)
	isByHand := func(e fields.Entry) bool { return strings.HasPrefix(e.Manager, "kubectl") }
	return some.Where(func(path fields.Path) bool { return slices.ContainsFunc(fields.Owners(entries, path), isByHand) })
}

// NotKept returns those of some fields that no controller keeps up to date.
func NotKept(some fields.Set, live *unstructured.Unstructured) fields.Set {
	entries := fields.Entries(live)
	return some.Where(func(path fields.Path) bool { return !isKeptByController(entries, path) })
}

// NoteVolume says so if a PVC that was read back is not bound to the volume that has its old data.
func NoteVolume(s *Step, old, live *unstructured.Unstructured) {
	was := Text(old, "spec", "volumeName")
	if is := Text(live, "spec", "volumeName"); was != "" && was != is {
		s.noteVolume(was, is, s.First.Revision-1)
	}
}

// noteVolume marks a PVC whose PV is not the one that it had at a revision. That can't be changed.
func (s *Step) noteVolume(was, is string, revision int64) {
	const field = "spec.volumeName"
	s.Unmet = true
	if !slices.Contains(s.Fields, field) {
		s.Fields = append(s.Fields, field)
	}
	if is == "" {
		s.Note(fmt.Sprintf("it is not bound to its old PV %s", was))
		return
	}
	s.Note(fmt.Sprintf("it is bound to the PV %s, but its old data was in the PV %s. Deleting the PVC could delete a disk. "+
		"If %[2]s still exists, follow docs/reference/undo.md#a-pvc-has-a-new-volume with --since rev:%d", is, was, revision))
}
