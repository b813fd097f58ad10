// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/explain"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// printer prints manifests. It has only the store to ask.
type printer struct {
	*cli.Env
	*gather.Finder
	format      render.Format
	crds        map[string]*unstructured.Unstructured // by resource; nil: there is none
	printedCRDs map[string]bool                       // by resource
	printed     int
	broken      error // of the output
	// limits are what kubectl can't do with these manifests.
	limits map[string]bool
}

func newPrinter(env *cli.Env, p *gather.Input, format render.Format) *printer {
	return &printer{
		Env: env, Finder: gather.NewFinder(p), format: format,
		crds: map[string]*unstructured.Unstructured{}, printedCRDs: map[string]bool{}, limits: map[string]bool{},
	}
}

// print prints the objects that can be created again, and says which can't.
func (p *printer) print(ctx context.Context, steps []*undo.Step) error {
	var errs []error
	var printed []*undo.Step
	left := map[string][]string{} // by reason
	for _, s := range steps {
		if s.IsOpen() {
			if err := p.one(ctx, s); ctx.Err() != nil || p.broken != nil {
				return cmp.Or(ctx.Err(), p.broken)
			} else if err != nil {
				s.Fail(err.Error())
			} else {
				printed = append(printed, s)
			}
		}
		switch {
		case s.Result == undo.Failed, s.Unmet:
			errs = append(errs, fmt.Errorf("%s: %s", s.Where(), s.Reason))
		case s.Group != "":
		case s.Result == undo.LeftOut:
			left[s.Reason] = append(left[s.Reason], s.Where())
		case s.Reason != "":
			p.Warn(s.Where() + ": " + s.Reason)
		}
	}
	p.tellPrinted(printed)
	for _, reason := range slices.Sorted(maps.Keys(left)) {
		p.list(fmt.Sprintf("Left out (%d), because %s", len(left[reason]), reason), left[reason])
	}
	tellGroups(p.Env, steps)
	tellInclude(p.Env, steps)
	tellDifferences(p.Env, printed)
	for _, limit := range slices.Sorted(maps.Keys(p.limits)) {
		p.Warn(limit + ". Use --apply to avoid this")
	}
	return errors.Join(errs...)
}

// tellPrinted names the objects of several manifests, which are too long to read.
func (p *printer) tellPrinted(printed []*undo.Step) {
	if len(printed) < 2 || p.format.Format == render.FormatName {
		return
	}
	var names []string
	for _, s := range explain.InReadingOrder(printed) {
		names = append(names, s.Where())
	}
	p.list(fmt.Sprintf("Printed the manifests of %d objects", len(names)), names)
}

func (p *printer) list(title string, names []string) {
	say(p.Err, "%s:", title)
	for _, name := range names {
		say(p.Err, "  %s", name)
	}
}

func (p *printer) one(ctx context.Context, s *undo.Step) error {
	old, err := s.Wanted()
	if err != nil {
		return err
	}
	if s.Is(undo.CRDs) {
		p.crds[s.Object.Name] = old
		p.printedCRDs[s.Object.Name] = true
	}
	crd, err := p.crdOf(ctx, s)
	if err != nil {
		return err
	}
	if crd != nil && manifest.Served(crd) != "" {
		old.SetAPIVersion(manifest.Served(crd)) // the stored version may not be served any more
	}
	o, err := apply.Renew(ctx, p, old)
	if err != nil {
		return err
	}
	if undo.HasPlainStatus(crd, old) {
		apply.CopyStatus(o, old)
	}
	// An owner that is printed, too, will get a UID that nobody knows yet.
	refs := slices.DeleteFunc(old.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		owner := s.Owners[ref.UID]
		return owner != nil && owner.IsOpen()
	})
	lacksOwner, err := apply.RenewInnerOwners(ctx, p, s, o)
	if err != nil {
		return err
	}
	if lacksOwner || len(refs) < len(old.GetOwnerReferences()) {
		p.limits["the manifests omit owner references to other printed objects, whose new UIDs are not known yet"] = true
	}
	if refs, err = apply.ExistingOwners(ctx, p, s.Object.Namespace, refs, &s.Outcome); err != nil {
		return err
	}
	o.SetOwnerReferences(refs)
	p.noteLimits(s, old)
	return p.write(o)
}

func (p *printer) noteLimits(s *undo.Step, old *unstructured.Unstructured) {
	if slices.ContainsFunc(old.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
	}) {
		p.limits["kubectl does not restore field managers, so the next server-side apply (by Helm 4, "+
			"for example) will fail with conflicts"] = true
	}
	if s.Is(undo.PVCs) && undo.Text(old, "spec", "volumeName") != "" {
		p.limits["kubectl does not bind a restored PVC to its released PV"] = true
	}
	if s.Rolling && s.Is(undo.StatefulSets) {
		p.limits["kubectl does not restore the old revision of a StatefulSet's unfinished rollout"] = true
	}
	if s.Is(undo.HelmReleases) {
		p.limits["kubectl does not restore the status of a HelmRelease, so Flux upgrades the release at once, which may change "+
			"a generated password"] = true
	}
	if p.printedCRDs[s.Resource()] {
		p.limits["kubectl can't create custom resources in the same run as their CRD"] = true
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

// crdOf returns the CRD of a custom resource: the one that was printed, or the existing one.
func (p *printer) crdOf(ctx context.Context, s *undo.Step) (*unstructured.Unstructured, error) {
	crd, known := p.crds[s.Resource()]
	if _, builtin := manifest.Find(s.Resource()); known || builtin {
		return crd, nil
	}
	crd, err := p.CRD(ctx, s.Resource()) // without one, the object is printed as it was stored
	p.crds[s.Resource()] = crd
	return crd, err
}
