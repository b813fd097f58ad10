// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/render"
	"keelson.io/keelson/registry/object/manifest"
)

// printer prints manifests. It has only the store to ask.
type printer struct {
	*stored
	format      render.Format
	definitions map[string]*unstructured.Unstructured // by resource; nil: there is none
	defined     map[string]bool                       // whether the definition was printed
	printed     int
	broken      error // of the output
	// limits are what kubectl can't do with these manifests.
	limits map[string]bool
}

func newPrinter(p *pool, format render.Format) *printer {
	return &printer{
		stored: newStored(p), format: format,
		definitions: map[string]*unstructured.Unstructured{}, defined: map[string]bool{}, limits: map[string]bool{},
	}
}

// print prints the objects that can be created again, and says which can't.
func (p *printer) print(ctx context.Context, all []*item) error {
	var errs []error
	left := map[string][]string{} // by reason
	for _, i := range all {
		if i.result == "" {
			if err := p.one(ctx, i); ctx.Err() != nil || p.broken != nil {
				return cmp.Or(ctx.Err(), p.broken)
			} else if err != nil {
				i.settle(failed, err.Error())
			}
		}
		switch {
		case i.result == leftOut && !i.unmet:
			left[i.reason] = append(left[i.reason], i.where())
		case i.result == failed, i.unmet:
			errs = append(errs, fmt.Errorf("%s: %s", i.where(), i.reason))
		case i.reason != "":
			p.Warn(i.where() + ": " + i.reason)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(left)) {
		say(p.Err, "left out, because %s: %d", reason, len(left[reason]))
		for _, name := range left[reason] {
			say(p.Err, "  %s", name)
		}
	}
	if len(left) > 0 {
		say(p.Err, "%s", includeHelp)
	}
	for _, limit := range slices.Sorted(maps.Keys(p.limits)) {
		p.Warn(limit + ": --apply does that")
	}
	return errors.Join(errs...)
}

const includeHelp = "To get what is left out, name it, or give --include TYPE[/NAME]."

// say prints a line for people. A command does not fail because nobody reads it.
func say(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(out, cli.Printable(fmt.Sprintf(format, args...)))
}

func sayIfAny(out io.Writer, line string) {
	if line != "" {
		say(out, "%s", line)
	}
}

// where returns the object as arguments name it.
func (l *life) where() string {
	if l.object.Namespace == "" {
		return l.name()
	}
	return l.name() + " -n " + l.object.Namespace
}

func (p *printer) one(ctx context.Context, i *item) error {
	old, err := p.decode(i.life, i.known)
	if err != nil {
		return err
	}
	if i.is(definitions) {
		p.definitions[i.object.Name], p.defined[i.object.Name] = old, true
	}
	definition, err := p.definitionOf(ctx, i)
	if err != nil {
		return err
	}
	if definition != nil && manifest.Served(definition) != "" {
		old.SetAPIVersion(manifest.Served(definition)) // the stored version may not be served any more
	}
	o, err := renew(ctx, p, old, definition != nil && !hasStatus(definition, old.GroupVersionKind().Version))
	if err != nil {
		return err
	}
	// An owner that is printed, too, will get a UID that nobody knows yet.
	refs := slices.DeleteFunc(old.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		owner := i.after[ref.UID]
		return owner != nil && owner.result == ""
	})
	if len(refs) < len(old.GetOwnerReferences()) {
		p.limits["printed objects can't refer to printed owners"] = true
	}
	if refs, err = livingOwners(ctx, p, i.object.Namespace, refs, &i.verdict); err != nil {
		return err
	}
	o.SetOwnerReferences(refs)
	p.noteLimits(i, old)
	return p.write(o)
}

func (p *printer) noteLimits(i *item, old *unstructured.Unstructured) {
	if slices.ContainsFunc(old.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
	}) {
		p.limits["kubectl does not restore field managers, so the next server-side apply, such as that of Helm 4, will end in conflicts"] = true
	}
	if i.is(claims) && text(old, "spec", "volumeName") != "" {
		p.limits["kubectl does not give a claim its released volume back"] = true
	}
	if i.rolling && i.is(statefulSets) {
		p.limits["kubectl does not tell a StatefulSet the old revision of its rollout"] = true
	}
	if p.defined[i.resource()] {
		p.limits["kubectl can't create custom resources in the same run as their definition"] = true
	}
}

func (p *printer) write(o *unstructured.Unstructured) error {
	var text bytes.Buffer
	if p.printed > 0 && p.format.Format == cli.FormatYAML {
		text.WriteString("---\n")
	}
	if err := p.format.Print(&text, o.Object); err != nil {
		return err
	}
	p.printed++
	_, p.broken = text.WriteTo(p.Out)
	return nil
}

// definitionOf returns the definition of a custom resource: the one that was printed, or the existing one.
func (p *printer) definitionOf(ctx context.Context, i *item) (*unstructured.Unstructured, error) {
	definition, known := p.definitions[i.resource()]
	if _, builtin := manifest.Find(i.resource()); known || builtin {
		return definition, nil
	}
	definition, err := p.current(ctx, manifest.Definitions.Resource, "", i.resource())
	if p.definitions[i.resource()] = definition; errors.Is(err, errUnreadable) {
		return nil, nil
	}
	return definition, err
}

// hasStatus says whether the status is a subresource in a version of a definition.
func hasStatus(definition *unstructured.Unstructured, name string) bool {
	all, _, _ := unstructured.NestedSlice(definition.Object, "spec", "versions")
	return slices.ContainsFunc(all, func(element any) bool {
		v, _ := element.(map[string]any)
		_, has, _ := unstructured.NestedFieldNoCopy(v, "subresources", "status")
		return has && v["name"] == name
	})
}
