// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry/object/manifest"
)

// This file deals with an upgrade that has changed the API version in which objects are stored. Without a conversion
// webhook, the versions of a CRD differ only in their names. Otherwise kube-apiserver converts the present object to
// the old version (KeyHistory.Converted), and takes the patch in that version.

var errNeedsCluster = errors.New("only kube-apiserver can convert the object")

// comparable returns the object of a version, in the API version of the present one.
func (p *planner) comparable(c *change, v *Version) (*unstructured.Unstructured, error) {
	if v.Withheld {
		return nil, fmt.Errorf("can't read revision %d, because %s", v.Revision, p.lost())
	}
	o, err := p.Load(c.KeyHistory, v)
	if err != nil || o.GetAPIVersion() == c.now.GetAPIVersion() {
		return o, err
	}
	was := o.GetAPIVersion()
	is := c.now.GetAPIVersion()
	switch {
	case p.differsOnlyInName(c, o):
		o.SetAPIVersion(is)
		c.Strict = true
		return o, nil
	case p.Manager != "":
		return nil, fmt.Errorf("the object's storage version changed from %s to %s, "+
			"so its writes can't be attributed to field managers. Use --to instead of --by", was, is)
	case !p.AskedCluster:
		return nil, fmt.Errorf("%w from %s to %s. Pass --dry-run or --apply", errNeedsCluster, is, was)
	case c.IsCustom():
		return nil, fmt.Errorf("the old object was stored as %s, but the current object is stored as %s, "+
			"and only the conversion webhook can convert between them. Make sure that the CRD serves %[1]s and that its webhook works, "+
			"and run the command again",
			was, is)
	}
	return nil, fmt.Errorf("the old object was stored as %s, which kube-apiserver does not serve. "+
		`Revert the changes that %q shows with kubectl, and pass --exclude %s`,
		was, p.Commands.command("diff"), c.Name())
}

// differsOnlyInName says whether the API version of an old object has the fields of the present one.
func (p *planner) differsOnlyInName(c *change, old *unstructured.Unstructured) bool {
	if !c.IsCustom() {
		stable := old.DeepCopy()
		manifest.Renew(stable) // knows the beta versions that became stable as they were
		return stable.GetAPIVersion() == c.now.GetAPIVersion()
	}
	crd, err := p.existing.load(CRDs + "/" + c.Resource())
	return err == nil && crd != nil && !HasConversionWebhook(crd)
}

// HasConversionWebhook says whether the versions of a CRD may have different fields.
func HasConversionWebhook(crd *unstructured.Unstructured) bool {
	return Text(crd, "spec", "conversion", "strategy") == "Webhook"
}

// keepStoredVersions leaves a CRD the new versions in which objects may be stored. kube-apiserver refuses to drop them.
func keepStoredVersions(c *change) error {
	stored, _, _ := unstructured.NestedStringSlice(c.now.Object, "status", "storedVersions")
	all, _, _ := unstructured.NestedSlice(c.target.Object, "spec", "versions")
	old := items(c.target, "spec", "versions")
	var kept []string
	for _, version := range items(c.now.DeepCopy(), "spec", "versions") {
		name, _ := version["name"].(string)
		isNew := !slices.ContainsFunc(old, func(v map[string]any) bool { return v["name"] == name })
		if isNew && slices.Contains(stored, name) {
			version["storage"] = false
			all = append(all, version)
			kept = append(kept, name)
		}
	}
	if len(kept) == 0 {
		return nil
	}
	names := strings.Join(kept, ", ")
	if HasConversionWebhook(c.now) || HasConversionWebhook(c.target) { // the old webhook can't read the new objects
		return fmt.Errorf("objects of this CRD may be stored as %s, which the old conversion webhook cannot convert. "+
			"Set the CRD's storage version back to the old version, and rewrite all objects of the CRD. "+
			"Then remove %[1]s from status.storedVersions, and run the command again", names)
	}
	c.Unmet = true
	c.Note(fmt.Sprintf("it keeps the version %s, because objects may be stored in that version", names))
	return unstructured.SetNestedSlice(c.target.Object, all, "spec", "versions")
}
