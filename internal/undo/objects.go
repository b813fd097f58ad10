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

	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry"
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
	StatefulSets = "statefulsets.apps"
)

// The API groups with rules of their own.
const (
	AdmissionGroup = "admissionregistration.k8s.io"
	RBACGroup      = "rbac.authorization.k8s.io"
)

// Objects are the objects then and now. Both maps are by the key in the store.
type Objects struct {
	// Lives has the objects that were written or deleted, each with its versions from the point in time on.
	Lives map[string]*Life
	// Around has objects as they are now, which a step may affect although it does not write them.
	Around map[string]*Life
	// Load returns the object of a version that has its content. The contents may not all fit into memory. Several
	// goroutines may call it.
	Load func(*Life, *Version) (*unstructured.Unstructured, error)
	// AskedBackups and AskedCluster say where else was looked. A message asks for the flag that is missing.
	AskedBackups, AskedCluster bool
}

// Life has the known versions of a key, from the oldest.
type Life struct {
	Key      string
	Object   registry.Key
	Versions []*Version
	// Then is the revision of the point in time, and Until that of the incident's end. Each is 0 if there is none. A
	// time is resolved for each resource.
	Then, Until int64
	// Converted is the last version in the API version of the point in time, if kube-apiserver has converted it.
	Converted *Version
}

// NewLife returns a life whose names share the memory of its key. There may be very many.
func NewLife(key string, object registry.Key) *Life {
	for _, part := range []*string{&object.Group, &object.Resource, &object.Namespace, &object.Name} {
		if at := strings.LastIndex(key, *part); at >= 0 {
			*part = key[at : at+len(*part)]
		}
	}
	return &Life{Key: key, Object: object}
}

// Version is what one write has made of an object.
type Version struct {
	Revision int64
	Seconds  int64   // since 1970; not positive if the time is unknown
	Content  int     // tells Objects.Load where the content is
	Backup   *Backup // that the version is from, if it is
	Created  bool
	Deleted  bool
	Withheld bool // the content is not known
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
	v.marked = v.deleting || isUninstalled(o.Labels)
	for _, owner := range o.OwnerReferences {
		v.owners = append(v.owners, owner.UID)
	}
}

// isUninstalled says whether Helm has marked the record of a release. It refuses to upgrade such a release.
func isUninstalled(labels map[string]string) bool {
	return labels["owner"] == "helm" && slices.Contains([]string{"uninstalling", "uninstalled"}, labels["status"])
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

// Add adds a version, unless it is known with its content.
func (l *Life) Add(v *Version) {
	i, known := l.index(v.Revision)
	if !known {
		l.Versions = slices.Insert(l.Versions, i, v)
	} else if l.Versions[i].Withheld {
		l.Versions[i] = v
	}
}

// Version returns the version that a revision has written, or nil.
func (l *Life) Version(revision int64) *Version {
	if i, known := l.index(revision); known {
		return l.Versions[i]
	}
	return nil
}

func (l *Life) index(revision int64) (int, bool) {
	return slices.BinarySearchFunc(l.Versions, revision, func(v *Version, r int64) int { return cmp.Compare(v.Revision, r) })
}

// Last returns the newest version, which may be a deletion.
func (l *Life) Last() *Version { return l.Versions[len(l.Versions)-1] }

// at returns the version that was current at a revision, or nil if the object did not exist.
func (l *Life) at(revision int64) *Version {
	if i, _ := l.index(revision + 1); i > 0 && !l.Versions[i-1].Deleted {
		return l.Versions[i-1]
	}
	return nil
}

// after returns the first version after a revision, or nil.
func (l *Life) after(revision int64) *Version {
	if i, _ := l.index(revision + 1); i < len(l.Versions) {
		return l.Versions[i]
	}
	return nil
}

// present returns the versions since the last deletion.
func (l *Life) present() []*Version {
	first := len(l.Versions)
	for first > 0 && !l.Versions[first-1].Deleted {
		first--
	}
	return l.Versions[first:]
}

// IsPending says whether the object is being deleted: a finalizer or a grace period holds it.
func (l *Life) IsPending() bool { return l.Last().deleting }

// natureOf returns the nature of a version, which may be nil. If it can't be read, the resource decides.
func (l *Life) natureOf(v *Version) nature.Nature {
	if v != nil && v.readable {
		return v.nature
	}
	return nature.OfResource(l.Object.Group, l.Object.Resource)
}

// IsCustom says whether the object is a custom resource.
func (l *Life) IsCustom() bool { return l.natureOf(nil) == nature.Custom }

// Resource returns the resource as an argument names it.
func (l *Life) Resource() string {
	return schema.GroupResource{Group: l.Object.Group, Resource: l.Object.Resource}.String()
}

// Is says whether the object is of one of some resources.
func (l *Life) Is(resources ...string) bool { return slices.Contains(resources, l.Resource()) }

// Name returns the object as an argument names it.
func (l *Life) Name() string { return l.Resource() + "/" + l.Object.Name }

// Where is Name with the flag for the namespace.
func (l *Life) Where() string {
	if l.Object.Namespace == "" {
		return l.Name()
	}
	return l.Name() + " -n " + l.Object.Namespace
}

// containers returns the names of the namespace and the CRD that an object would be in.
func (l *Life) containers() [2]string {
	return [2]string{Namespaces + "/" + l.Object.Namespace, CRDs + "/" + l.Resource()}
}

func byKey(a, b *Life) int { return cmp.Compare(a.Key, b.Key) }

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
