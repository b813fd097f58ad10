// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// # No step loses the data of a volume
//
// Before the first write, each step is checked for what Kubernetes does next. It is held back if it can end in a
// deleted disk, unless the user has named the claim or the volume:
//
//   - A deletion that the garbage collector, a namespace or a definition passes on to a claim or a volume.
//   - A reclaim policy other than Retain.
//   - A StatefulSet that would delete claims because it has fewer replicas.
//   - A custom resource that has got claims since the moment. Its operator may take them away again.
//   - Any step that ends a Pod which still holds a deleted claim.

// disk is a claim, or a volume.
type disk struct {
	key registry.Key
	// meta has the object's type and metadata.
	meta   *metav1.PartialObjectMetadata
	volume string
}

func (d *disk) String() string {
	if d.key.Resource == volumes {
		return "the volume " + d.key.Name
	}
	return fmt.Sprintf("the claim %s/%s", d.key.Namespace, d.key.Name)
}

// disks are the claims and volumes that the store has now.
type disks struct {
	*stored
	wishes *wishes
	claims []*disk
	// below has the disks that go with an object, and held the deleted claims that a Pod of an object still holds.
	below, held map[types.UID][]*disk
	ancestry    map[types.UID][]types.UID
	found       map[string]*metav1.PartialObjectMetadata
	// older has the claims that existed at the moment.
	older map[types.UID]bool
}

// each passes the present objects of a built-in resource to fn.
func (s *stored) each(ctx context.Context, resource, namespace string, at versions.Moment, fn func(registry.Key, *unstructured.Unstructured)) error {
	t, _ := manifest.Find(resource)
	q := versions.Query{Selection: versions.Selection{Prefix: s.Prefix, Resource: &t.Resource, Namespace: namespace}, Since: at, Until: at}
	_, err := s.Source.Read(ctx, q, func(v versions.Version) error {
		o, err := s.Decode(v)
		if err == nil {
			fn(v.Object, o)
		}
		return err
	})
	return err
}

func metaOf(o *unstructured.Unstructured) *metav1.PartialObjectMetadata {
	return &metav1.PartialObjectMetadata{
		TypeMeta: metav1.TypeMeta{APIVersion: o.GetAPIVersion(), Kind: o.GetKind()},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: o.GetNamespace(), UID: o.GetUID(), OwnerReferences: o.GetOwnerReferences(), DeletionTimestamp: o.GetDeletionTimestamp(),
		},
	}
}

// readDisks finds the disks that the user has not named, and what each depends on.
func readDisks(ctx context.Context, s *stored, w *wishes, moment versions.Moment) (*disks, error) {
	d := &disks{
		stored: s, wishes: w, below: map[types.UID][]*disk{}, held: map[types.UID][]*disk{},
		ancestry: map[types.UID][]types.UID{}, older: map[types.UID]bool{}, found: map[string]*metav1.PartialObjectMetadata{},
	}
	var owned []*disk
	err := cmp.Or(
		s.each(ctx, claims, "", versions.Newest, func(k registry.Key, o *unstructured.Unstructured) {
			d.claims = append(d.claims, &disk{k, metaOf(o), text(o, "spec", "volumeName")})
		}),
		s.each(ctx, volumes, "", versions.Newest, func(k registry.Key, o *unstructured.Unstructured) {
			if len(o.GetOwnerReferences()) > 0 && !isRetained(o) {
				owned = append(owned, &disk{k, metaOf(o), k.Name})
			}
		}))
	if err != nil {
		return nil, err
	}
	d.claims = slices.DeleteFunc(d.claims, d.isNamed)
	for _, one := range slices.Concat(d.claims, slices.DeleteFunc(owned, d.isNamed)) {
		if err := d.link(ctx, one); err != nil {
			return nil, err
		}
	}
	if len(d.claims) == 0 {
		return d, nil
	}
	return d, s.each(ctx, claims, "", moment, func(_ registry.Key, o *unstructured.Unstructured) { d.older[o.GetUID()] = true })
}

func (d *disks) isNamed(one *disk) bool {
	return d.wishes.names(one.key) || d.wishes.names(registry.Key{Resource: volumes, Name: one.volume})
}

// link notes a disk below its ancestors, and a deleted claim also below the Pods that hold it and their ancestors.
func (d *disks) link(ctx context.Context, one *disk) error {
	above, err := d.ancestors(ctx, one.meta)
	if err != nil {
		return err
	}
	for _, uid := range above {
		d.below[uid] = append(d.below[uid], one)
	}
	if one.key.Resource != claims || one.meta.DeletionTimestamp == nil {
		return nil
	}
	if rescue, err := d.rescue(ctx, one.volume); rescue == "" {
		return err
	}
	var pods []*metav1.PartialObjectMetadata
	err = d.each(ctx, "pods", one.key.Namespace, versions.Newest, func(_ registry.Key, pod *unstructured.Unstructured) {
		if mounts(pod, one.key.Name) {
			pods = append(pods, metaOf(pod))
		}
	})
	if err != nil {
		return err
	}
	for _, pod := range pods {
		if above, err = d.ancestors(ctx, pod); err != nil {
			return err
		}
		for _, uid := range append(slices.Clone(above), pod.UID) {
			d.held[uid] = append(d.held[uid], one)
		}
	}
	return nil
}

func mounts(pod *unstructured.Unstructured, claim string) bool {
	all, _, _ := unstructured.NestedSlice(pod.Object, "spec", "volumes")
	return slices.ContainsFunc(all, func(element any) bool {
		volume, _ := element.(map[string]any)
		name, _, _ := unstructured.NestedString(volume, "persistentVolumeClaim", "claimName")
		return name == claim
	})
}

// ancestors returns the objects that an object would go with: its owners, its namespace, its definition, and theirs.
func (d *disks) ancestors(ctx context.Context, o *metav1.PartialObjectMetadata) ([]types.UID, error) {
	if known, ok := d.ancestry[o.UID]; ok {
		return known, nil
	}
	d.ancestry[o.UID] = nil // owners can form a cycle
	parents := slices.Clone(o.OwnerReferences)
	if o.Namespace != "" {
		parents = append(parents, metav1.OwnerReference{APIVersion: "v1", Kind: "Namespace", Name: o.Namespace})
	}
	if t := d.types[o.GroupVersionKind().GroupKind()]; t != nil && nature.OfResource(t.Group, t.Plural) == nature.Custom {
		parents = append(parents, metav1.OwnerReference{APIVersion: definitionKind.GroupVersion().String(), Kind: definitionKind.Kind, Name: t.Plural + "." + t.Group})
	}
	all := map[types.UID]bool{}
	for _, ref := range parents {
		parent, err := d.meta(ctx, kindOf(ref), o.Namespace, ref.Name)
		if err != nil {
			return nil, err
		}
		all[ref.UID] = true // the owner may be unreadable
		if parent == nil {
			continue
		}
		above, err := d.ancestors(ctx, parent)
		if err != nil {
			return nil, err
		}
		for _, uid := range append(slices.Clone(above), parent.UID) {
			all[uid] = true
		}
	}
	delete(all, "")
	d.ancestry[o.UID] = slices.Collect(maps.Keys(all))
	return d.ancestry[o.UID], nil
}

// meta is Find with a memory: many claims have one namespace and one owner.
func (d *disks) meta(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*metav1.PartialObjectMetadata, error) {
	key := kind.GroupKind().String() + "/" + namespace + "/" + name
	if known, ok := d.found[key]; ok {
		return known, nil
	}
	o, err := d.Find(ctx, kind, namespace, name)
	d.found[key] = nil
	if o != nil {
		d.found[key] = metaOf(o)
	}
	return d.found[key], err
}

// danger says how a step could end in a deleted disk, or nothing. target is nil for a deletion, and now for a creation.
func (d *disks) danger(ctx context.Context, l *life, now, target *unstructured.Unstructured) (string, error) {
	uid := types.UID(text(now, "metadata", "uid"))
	endsPods := target == nil || now != nil && !l.is("pods", namespaces, definitions) && !reflect.DeepEqual(now.Object["spec"], target.Object["spec"])
	if held := d.held[uid]; len(held) > 0 && endsPods {
		rescue, err := d.rescue(ctx, held[0].volume)
		return fmt.Sprintf("%s: a Pod that this step may end is all that holds %s", rescue, held[0]), err
	}
	var lost []*disk
	switch {
	case target == nil:
		lost = d.below[uid]
	case l.is(volumes) && now != nil && isRetained(now) && !isRetained(target) && !d.wishes.names(l.object):
		lost = []*disk{{key: l.object}}
	case l.is(statefulSets):
		lost = slices.DeleteFunc(slices.Clone(d.claims), func(claim *disk) bool { return !scalesAway(target, claim.key) })
	case endsPods && nature.OfResource(l.object.Group, l.object.Resource) == nature.Custom:
		lost = slices.DeleteFunc(slices.Clone(d.below[uid]), func(one *disk) bool { return d.older[one.meta.UID] || isEphemeral(one) })
	}
	if len(lost) == 0 {
		return "", nil
	}
	more := ""
	if len(lost) > 1 {
		more = fmt.Sprintf(" and %d more", len(lost)-1)
	}
	return fmt.Sprintf("it could delete the data of %s%s: to accept that, give --include %s/%s", lost[0], more, lost[0].key.Resource, lost[0].key.Name), nil
}

// isEphemeral says whether a claim lives only as long as one Pod.
func isEphemeral(one *disk) bool {
	owner := metav1.GetControllerOfNoCopy(one.meta)
	return owner != nil && owner.Kind == "Pod"
}

// scalesAway says whether a StatefulSet deletes a claim, because the claim's Pod is not among its replicas.
func scalesAway(set *unstructured.Unstructured, claim registry.Key) bool {
	if claim.Namespace != set.GetNamespace() || text(set, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled") != "Delete" {
		return false
	}
	first, _, _ := unstructured.NestedInt64(set.Object, "spec", "ordinals", "start")
	count, _, _ := unstructured.NestedInt64(set.Object, "spec", "replicas")
	templates, _, _ := unstructured.NestedSlice(set.Object, "spec", "volumeClaimTemplates")
	return slices.ContainsFunc(templates, func(element any) bool {
		template, _ := element.(map[string]any)
		name, _, _ := unstructured.NestedString(template, "metadata", "name")
		digits, own := strings.CutPrefix(claim.Name, name+"-"+set.GetName()+"-")
		ordinal, err := strconv.ParseInt(digits, 10, 64)
		return own && err == nil && (ordinal < first || ordinal >= first+count)
	})
}

func isRetained(volume *unstructured.Unstructured) bool {
	return text(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"
}

// rescue says how to save the disk of a volume from its reclaim policy. It is empty if nothing needs to be done.
func (s *stored) rescue(ctx context.Context, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	volume, err := s.Find(ctx, volumeKind, "", name)
	if volume == nil || isRetained(volume) {
		return "", err
	}
	return fmt.Sprintf(`first save the disk by: kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, name), nil
}

// adviseOnClaims says how to save the disks of those objects that are claims and are being deleted. That comes before
// all other output: the disk goes with the last Pod that holds the claim.
func (s *stored) adviseOnClaims(ctx context.Context) error {
	for _, key := range slices.Sorted(maps.Keys(s.lives)) {
		l := s.lives[key]
		if !l.is(claims) || !l.last().marked || s.From.Snapshot != "" {
			continue
		}
		claim, err := s.decode(l, l.last())
		if err != nil {
			continue // it is in the report
		}
		rescue, err := s.rescue(ctx, text(claim, "spec", "volumeName"))
		if err != nil {
			return err
		}
		if rescue != "" {
			say(s.Err, "%s", rescue)
			say(s.Err, "  %s is being deleted, and its reclaim policy then deletes the data", l.where())
		}
	}
	return nil
}
