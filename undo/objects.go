// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unique"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo/nature"
)

// The resources with rules of their own, as arguments name them.
const (
	Namespaces   = "namespaces"
	CRDs         = "customresourcedefinitions.apiextensions.k8s.io"
	Secrets      = "secrets"
	ConfigMaps   = "configmaps"
	PVCs         = "persistentvolumeclaims"
	PVs          = "persistentvolumes"
	Pods         = "pods"
	Services     = "services"
	StatefulSets = "statefulsets.apps"

	serviceAccounts = "serviceaccounts"
)

// The API groups with rules of their own.
const (
	AdmissionGroup = "admissionregistration.k8s.io"
	RBACGroup      = "rbac.authorization.k8s.io"
)

// Objects are the objects then and now. Both maps are by the key in the store.
type Objects struct {
	// Histories has the objects that were written or deleted, each with its versions from the point in time on.
	Histories map[string]*KeyHistory
	// Related has objects as they are now, which a step may affect although it does not write them.
	Related map[string]*KeyHistory
	// Unreadable has those of Present.Areas that could not be read. Related then does not tell what they contain.
	Unreadable map[Area]bool
	// Load returns the object of a version that has its content. The contents may not all fit into memory. Several
	// goroutines may call it.
	Load func(*KeyHistory, *Version) (*unstructured.Unstructured, error)
	// UnknownFields returns the fields of such a version that Load drops, in a form that can only be compared.
	UnknownFields func(*Version) string
	// Backups and AskedCluster say where else was looked. A message asks for the flag that is missing.
	Backups      Backups
	AskedCluster bool
	// SecretsAreCrowded says that the history has lost the content of Secrets early, because they took too much space.
	SecretsAreCrowded bool

	// PastIsShort has the resources of needed objects whose deletions the history may have lost.
	PastIsShort map[string]bool
	// PresentIsUnknown says that the source is a backup, and that no cluster was asked what exists.
	PresentIsUnknown bool
	// Point is the point in time. It is set if Present.Closed asks for something.
	Point Point

	edges map[*Version]*edges
	// tools are the deployment tools that only the graph shows.
	tools map[tool]bool

	// The rest says what the history service keeps from the user.

	// Hidden has the closed types that some of Present.Owners have owned.
	Hidden map[types.UID][]string
	// PossiblyHidden has those that they may have owned: an object that can't be read was deleted right after them.
	PossiblyHidden map[types.UID][]string
	// LivingOwners has those owners of Present.Owners that still exist, although the user may not be able to get them.
	LivingOwners []types.UID
	// HiddenPending has the closed types of which an object in the namespace IsLeftPending since Present.Incident.
	HiddenPending []string
	// ClosedKinds has the kinds of those Present.Objects, and of those owners of disks, that were not looked for.
	ClosedKinds                      map[schema.GroupKind]bool
	SecretsAreClosed, DisksAreClosed bool
}

// Point is the point in time of a whole plan, for the objects that have no history.
type Point struct {
	Revision, Seconds int64
	// Until is the revision of the incident's end, or 0.
	Until int64
}

// KeyHistory has the known versions of a key, from the oldest.
type KeyHistory struct {
	Key      string
	Object   registry.Key
	Versions []*Version
	// Then is the revision of the point in time, and Until that of the incident's end. Each is 0 if there is none. A
	// time is resolved for each resource.
	Then, Until int64
	// Converted is the last version in the API version of the point in time, if kube-apiserver has converted it.
	Converted *Version
}

// NewKeyHistory returns a history whose names share the memory of its key. There may be very many.
func NewKeyHistory(key string, object registry.Key) *KeyHistory {
	for _, part := range []*string{&object.Group, &object.Resource, &object.Namespace, &object.Name} {
		if at := strings.LastIndex(key, *part); at >= 0 {
			*part = key[at : at+len(*part)]
		}
	}
	return &KeyHistory{Key: key, Object: object}
}

// Version is what one write has made of an object.
type Version struct {
	Revision int64
	Seconds  int64   // since 1970; not positive if the time is unknown
	Content  int     // tells Objects.Load where the content is
	Backup   *Backup // that the version is from, if it is
	Created  int64   // the revision at which its object was created; 0 for a deletion
	Deleted  bool
	Withheld bool // the content is not known
	// Partial says that the content is masked or reduced. Such a version can be checked, but never written.
	Partial  bool
	NeedsKey bool // the content is encrypted with a key that --encryption-config can give
	// Assumed marks a deletion whose revision is not known: the object is in a backup or a snapshot, and not beyond it.
	Assumed bool

	// Describe sets the rest.
	readable bool
	marked   bool // by Kubernetes or by Helm: the deletion has begun
	deleting bool // by Kubernetes
	nature   nature.Nature
	kind     unique.Handle[metav1.TypeMeta]
	uid      types.UID
	owners   []types.UID
	marks    unique.Handle[marks]
}

// Backup is a snapshot, or a part of the WAL archive.
type Backup struct {
	Time time.Time
	// First and Last are the revisions that it has. They are equal for a snapshot.
	First, Last int64
	IsWAL       bool
}

// Describe notes what the metadata of a version's object say.
func (v *Version) Describe(k registry.Key, o *metav1.PartialObjectMetadata) {
	v.readable = true
	v.uid = o.UID
	v.kind = unique.Make(o.TypeMeta)
	v.nature = nature.Of(k.Group, k.Resource, o)
	v.deleting = o.DeletionTimestamp != nil
	v.marked = o.DeletionTimestamp != nil || isUninstalled(o.Labels)
	v.marks = unique.Make(marksOf(o))
	for _, owner := range o.OwnerReferences {
		v.owners = append(v.owners, owner.UID)
	}
}

// Kind returns the kind of a version's object. It is empty if the content can't be read.
func (v *Version) Kind() schema.GroupVersionKind {
	if !v.readable {
		return schema.GroupVersionKind{}
	}
	kind := v.kind.Value()
	return kind.GroupVersionKind()
}

// UID returns the UID of a version's object. It is empty if the content can't be read.
func (v *Version) UID() types.UID { return v.uid }

// HasOwners says whether a version's object has owner references.
func (v *Version) HasOwners() bool { return len(v.owners) > 0 }

// Add adds a version, unless it is known with its content.
func (h *KeyHistory) Add(v *Version) {
	i, known := h.index(v.Revision)
	if !known {
		h.Versions = slices.Insert(h.Versions, i, v)
	} else if h.Versions[i].Withheld {
		h.Versions[i] = v
	}
}

// Version returns the version that a revision has written, or nil.
func (h *KeyHistory) Version(revision int64) *Version {
	if i, known := h.index(revision); known {
		return h.Versions[i]
	}
	return nil
}

func (h *KeyHistory) index(revision int64) (int, bool) {
	return slices.BinarySearchFunc(h.Versions, revision, func(v *Version, r int64) int { return cmp.Compare(v.Revision, r) })
}

// Last returns the newest version, which may be a deletion.
func (h *KeyHistory) Last() *Version { return h.Versions[len(h.Versions)-1] }

// at returns the version that was current at a revision, or nil if the object did not exist.
func (h *KeyHistory) at(revision int64) *Version {
	if i, _ := h.index(revision + 1); i > 0 && !h.Versions[i-1].Deleted {
		return h.Versions[i-1]
	}
	return nil
}

// after returns the first version after a revision, or nil.
func (h *KeyHistory) after(revision int64) *Version {
	if i, _ := h.index(revision + 1); i < len(h.Versions) {
		return h.Versions[i]
	}
	return nil
}

// present returns the versions since the last deletion.
func (h *KeyHistory) present() []*Version {
	first := len(h.Versions)
	for first > 0 && !h.Versions[first-1].Deleted {
		first--
	}
	return h.Versions[first:]
}

// IsPending says whether the object is being deleted: a finalizer or a grace period holds it.
func (h *KeyHistory) IsPending() bool { return h.Last().deleting }

// natureOf returns the nature of a version, which may be nil. If it can't be read, the resource decides.
func (h *KeyHistory) natureOf(v *Version) nature.Nature {
	if v != nil && v.readable {
		return v.nature
	}
	return nature.OfResource(h.Object.Group, h.Object.Resource)
}

// IsCustom says whether the object is a custom resource.
func (h *KeyHistory) IsCustom() bool { return h.natureOf(nil) == nature.Custom }

func (h *KeyHistory) groupResource() schema.GroupResource {
	return schema.GroupResource{Group: h.Object.Group, Resource: h.Object.Resource}
}

// Resource returns the resource as an argument names it.
func (h *KeyHistory) Resource() string { return h.groupResource().String() }

// Is says whether the object is of one of some resources.
func (h *KeyHistory) Is(resources ...string) bool { return slices.Contains(resources, h.Resource()) }

// Name returns the object as an argument names it.
func (h *KeyHistory) Name() string { return h.Resource() + "/" + h.Object.Name }

// Where is Name with the flag for the namespace.
func (h *KeyHistory) Where() string {
	if h.Object.Namespace == "" {
		return h.Name()
	}
	return h.Name() + " -n " + h.Object.Namespace
}

// containers returns the names of the namespace and the CRD that an object would be in.
func (h *KeyHistory) containers() [2]string {
	return [2]string{Namespaces + "/" + h.Object.Namespace, CRDs + "/" + h.Resource()}
}

func byKey(a, b *KeyHistory) int { return cmp.Compare(a.Key, b.Key) }

// Text returns a field, or "" if the object lacks it or is nil.
func Text(o *unstructured.Unstructured, field ...string) string {
	if o == nil {
		return ""
	}
	s, _, _ := unstructured.NestedString(o.Object, field...)
	return s
}

// items returns the elements of a list of objects.
func items(o *unstructured.Unstructured, field ...string) (all []map[string]any) {
	list, _, _ := unstructured.NestedFieldNoCopy(o.Object, field...)
	elements, _ := list.([]any)
	for _, element := range elements {
		if item, ok := element.(map[string]any); ok {
			all = append(all, item)
		}
	}
	return all
}

// KindOf returns the kind of an owner.
func KindOf(ref metav1.OwnerReference) schema.GroupVersionKind {
	return schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
}

// SameOwner says whether two references name one owner, which may have got a new UID.
func SameOwner(a, b metav1.OwnerReference) bool {
	return KindOf(a).GroupKind() == KindOf(b).GroupKind() && a.Name == b.Name
}
