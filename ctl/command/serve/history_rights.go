// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// This file decides whether the user of a call may read a version.

const (
	// decisionLife is how long a decision of kube-apiserver counts for one command, which makes dozens of calls.
	decisionLife = 10 * time.Second
	maxDecisions = 1 << 14
	// maxDecisionsOfCall is above the number of types in any cluster. A user can name types that don't exist.
	maxDecisionsOfCall = 4096
)

var secrets = registry.Resource{Plural: "secrets", Namespaced: true}

// view is what the user of one call may read. Rights count in the namespace of the request, or in the whole cluster.
type view struct {
	*historyService
	*call
	user   user.Info
	source *pooled

	// namespaces are those that exist, as far as the call needs them. It is nil if the user may read deleted ones, too.
	namespaces map[string]namespace
	// These keep each decision for the whole call, so that no answer has only a part of a resource.
	decided  map[permission]bool
	refusals map[area]error
}

// namespace is a namespace that exists.
type namespace struct {
	uid     types.UID
	created int64 // revision
}

// permission is a question to kube-apiserver about the user.
type permission struct {
	Verb, Group, Resource, Namespace string
	// UID is that of the namespace, if that is known. A right in one namespace says nothing about its successor.
	UID types.UID
}

// area is a resource in a namespace, or in the whole cluster.
type area struct{ group, resource, namespace string }

// may asks kube-apiserver, unless it has recently answered the same question for this command.
func (v *view) may(ctx context.Context, a authorizer.AttributesRecord) (bool, error) {
	p := permission{a.Verb, a.APIGroup, a.Resource, a.Namespace, v.namespaces[a.Namespace].uid}
	if allowed, ok := v.decided[p]; ok {
		return allowed, nil
	}
	if len(v.decided) == maxDecisionsOfCall {
		return false, refusal(http.StatusBadRequest, "the request has too many resource types. Ask for fewer types at a time")
	}
	who := user.DefaultInfo{Name: v.user.GetName(), UID: v.user.GetUID(), Groups: v.user.GetGroups(), Extra: v.user.GetExtra()}
	question, err := json.Marshal([]any{v.request.Command, who, p})
	if err != nil {
		return false, err
	}
	key := sha256.Sum256(question)
	allowed, isKnown := v.decisions.Get(key)
	if !isKnown {
		if allowed, err = v.ask(ctx, a, p.UID); err != nil {
			return false, err
		}
		v.decisions.Add(key, allowed, decisionLife)
	}
	v.decided[p] = allowed.(bool)
	return v.decided[p], nil
}

// ask asks kube-apiserver. Its answer is about the namespace of this instant, which must still be the one with the UID.
func (v *view) ask(ctx context.Context, a authorizer.AttributesRecord, uid types.UID) (bool, error) {
	allowed, err := v.auth.may(ctx, a)
	if err != nil {
		return false, v.auth.unanswered(err)
	}
	if !allowed || uid == "" {
		return allowed, nil
	}
	now, err := v.auth.currentNamespaces(ctx, a.Namespace)
	switch {
	case err != nil:
		return false, v.auth.unanswered(err)
	case now[a.Namespace] != uid:
		return false, refusal(http.StatusConflict, "the namespace %q was deleted while the command was running. Run the command again", a.Namespace)
	}
	return true, nil
}

// needPast returns an error unless the user has the role keelson-past in a namespace, or in the cluster.
func (v *view) needPast(ctx context.Context, namespace string) error {
	a := pastAttributes(v.user, pastResource, namespace)
	allowed, err := v.may(ctx, a)
	switch {
	case err != nil || allowed:
		return err
	case namespace == "" || namespace == metav1.NamespaceDefault: // the user may have forgotten the flag
		return refusal(http.StatusForbidden, "%v, or pass -n with a namespace in which you have that role", forbidden(a))
	}
	return forbidden(a)
}

func listAttributes(who user.Info, a area) authorizer.AttributesRecord {
	return authorizer.AttributesRecord{
		User: who, ResourceRequest: true, Verb: "list", APIGroup: a.group, APIVersion: "*", Resource: a.resource, Namespace: a.namespace,
	}
}

// need returns an error unless the user may read the past of an area.
func (v *view) need(ctx context.Context, a area) error {
	if err, isKnown := v.refusals[a]; isKnown {
		return err
	}
	err := v.auth.authorizeBy(listAttributes(v.user, a), func(one authorizer.AttributesRecord) (bool, error) { return v.may(ctx, one) })
	v.refusals[a] = err
	return err
}

// isOpen is need for a caller that goes on without a closed area.
func (v *view) isOpen(ctx context.Context, a area) (bool, error) {
	err := v.need(ctx, a)
	if apierrors.IsForbidden(err) {
		return false, nil
	}
	return err == nil, err
}

// namespaceOf returns the namespace that an object is in. A Namespace counts as being in itself, as it does for RBAC.
func namespaceOf(k registry.Key) string {
	if isOf(k, manifest.Namespaces.Resource) {
		return k.Name
	}
	return k.Namespace
}

func isOf(k registry.Key, r registry.Resource) bool {
	return k.Group == r.Group && k.Resource == r.Plural
}

// areaOf returns the area whose rights count for an object.
func (v *view) areaOf(k registry.Key) area {
	a := area{group: k.Group, resource: k.Resource}
	if namespaceOf(k) == v.request.Namespace {
		a.namespace = v.request.Namespace
	}
	return a
}

// isOfEarlierNamespace says whether a version is hidden because its namespace has been deleted, even if another one has
// taken the name.
func (v *view) isOfEarlierNamespace(version versions.Version) bool {
	name := namespaceOf(version.Object)
	if v.namespaces == nil || name == "" {
		return false
	}
	current, exists := v.namespaces[name]
	return !exists || endsBefore(version, current.created)
}

// endsBefore says whether a version was no longer current at a revision.
func endsBefore(version versions.Version, revision int64) bool {
	if version.Deleted {
		return version.Revision < revision
	}
	return version.Next != 0 && version.Next <= revision
}

// readNamespaces sets namespaces. It reads them from the source of the versions, so that both agree.
func (v *view) readNamespaces(ctx context.Context) error {
	seesDeleted, err := v.may(ctx, pastAttributes(v.user, clusterPastResource, ""))
	if err != nil || seesDeleted {
		return err
	}
	own := v.request.Namespace
	s := versions.Selection{Prefix: v.prefix, Resource: &manifest.Namespaces.Resource, Name: own}
	if q := v.request.Query; q != nil && q.Namespace == "" {
		seesOthers, err := v.may(ctx, pastAttributes(v.user, pastResource, ""))
		if err != nil {
			return err
		}
		if seesOthers {
			s.Name = ""
		}
	}
	v.namespaces = map[string]namespace{}
	_, err = v.source.Read(ctx, versions.Query{Selection: s, Since: versions.Newest, Detail: versions.Links}, func(version versions.Version) error {
		o, err := manifest.Metadata(v.keys.Decrypt(ctx, version.Key, version.Value))
		if err != nil {
			return fmt.Errorf("the history service can't read the namespaces: %w. Ask an administrator to check its --encryption-config", err)
		}
		v.namespaces[version.Object.Name] = namespace{o.UID, version.CreateRevision}
		return nil
	})
	if _, exists := v.namespaces[own]; err != nil || exists || own == "" {
		return err
	}
	return refusal(http.StatusForbidden, "the namespace %q does not exist. "+
		"If it was deleted, ask an administrator to restore it, or for the ClusterRole keelson-past-cluster", own)
}
