// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/utils/ptr"

	"keelson.io/keelson/ctl/command/serve/table"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// maxWatch is the time after which a watch ends, so that its user is checked again.
const maxWatch = 30 * time.Minute

// objects answers a request for objects of a resource.
type objects struct {
	*server
	x        *exchange
	query    query
	resource *resource
	form     *form
	walk     walk
	defaults defaults
	// now and then are the namespaces at present and at the point in time. Both are nil if the user may see all.
	now, then uids
}

// objectsOf prepares the answer to a request, or says why there is none.
func (s *server) objectsOf(x *exchange, c *catalog, q query) (_ *objects, err error) {
	i := x.info
	r := c.find(schema.GroupVersion{Group: i.APIGroup, Version: i.APIVersion}, i.Resource)
	switch {
	case r == nil && c.incomplete != nil:
		return nil, c.incomplete
	case r == nil || !r.hasPath(i):
		return nil, errNoPath
	case q.ResourceVersionMatch == metav1.ResourceVersionMatchExact && q.ResourceVersion != fmt.Sprint(x.at.Revision):
		return nil, refusal(http.StatusBadRequest, "the requested resourceVersion is not the revision being served. "+
			"To read that revision, add /at/rev:%s to the server's URL", q.ResourceVersion)
	}
	o := &objects{server: s, x: x, query: q, resource: r, walk: walk{at: x.at, resource: r.Resource, name: i.Name}}
	if r.Namespaced {
		o.walk.namespace = i.Namespace
	}
	if err := r.checkFields(q.FieldSelector); err != nil {
		return nil, err
	}
	if o.form, err = formOf(x, r); err != nil {
		return nil, err
	}
	if o.defaults, err = s.past.defaultsOf(x.request.Context(), x.at, r); err != nil {
		return nil, err
	}
	return o, o.checkNamespaces()
}

// hasPath says whether a request names a namespace just if the resource has them. A permission in one namespace would
// otherwise open the objects of the cluster.
func (r *resource) hasPath(i *request.RequestInfo) bool {
	switch {
	case r.Namespaced:
		return i.Namespace != "" || i.Verb != "get"
	case r.Resource == manifest.Namespaces.Resource && i.Name == i.Namespace: // a namespace counts as being in itself
		return true
	}
	return i.Namespace == ""
}

// checkNamespaces finds out which namespaces the user may not see, and refuses a request for one of them.
func (o *objects) checkNamespaces() (err error) {
	if !o.resource.Namespaced && o.resource.Resource != manifest.Namespaces.Resource {
		return nil
	}
	ctx := o.x.request.Context()
	name := o.x.info.Namespace
	if o.now, err = o.auth.allowedNamespaces(ctx, o.x.user, name); err != nil || o.now == nil {
		return err
	}
	if o.then, err = o.past.namespaces(ctx, o.x.at, name); err != nil {
		return err
	}
	if name != "" && !o.now.same(o.then, name) {
		return refusal(http.StatusForbidden,
			"the namespace %q was created after this point in time, or does not exist. "+
				"Choose a later point in time, or ask an administrator for the ClusterRole keelson-past-cluster", name)
	}
	for other := range o.then {
		if !o.now.same(o.then, other) {
			o.x.warn("namespaces that were deleted since this point in time are hidden. " +
				"You need the ClusterRole keelson-past-cluster to see them")
			break
		}
	}
	return nil
}

// hides says whether an object is in a namespace that the user may not see, or is one.
func (o *objects) hides(v versions.Version) bool {
	return o.now != nil && !o.now.same(o.then, cmp.Or(v.Object.Namespace, v.Object.Name))
}

// decode returns an object as it is served.
func (o *objects) decode(v versions.Version) (table.Object, error) {
	decoded, err := manifest.DecodeTyped(v.Value)
	if err != nil {
		return nil, o.past.reader.Unreadable(v, err)
	}
	object, ok := o.resource.asAsked(decoded, o.defaults).(table.Object)
	if !ok {
		return nil, o.past.reader.Unreadable(v, errors.New("the object has no metadata"))
	}
	object.SetResourceVersion(strconv.FormatInt(v.Revision, 10))
	if stored := object.GetObjectKind().GroupVersionKind().Version; stored != o.resource.kind.Version && !o.form.isTable() {
		o.x.warn(fmt.Sprintf("%s are served in their stored version %s, because only kube-apiserver can convert them to %s",
			o.resource.Plural, stored, o.resource.kind.Version))
	}
	if secret, ok := object.(*corev1.Secret); ok && !o.reveal {
		manifest.MaskSecret(secret)
		if !o.form.isTable() { // which has no data
			o.x.warn("Secrets are masked, so Helm can't find its releases. Restart the command \"serve\" with --reveal to see them")
		}
	}
	return object, nil
}

func (o *objects) get() error {
	var found table.Object
	err := o.past.each(o.x.request.Context(), o.walk, func(v versions.Version, _ bool) (err error) {
		found, err = o.decode(v)
		return err
	})
	switch {
	case err != nil:
		return err
	case found == nil:
		return apierrors.NewNotFound(schema.GroupResource{Group: o.resource.kind.Group, Resource: o.resource.Plural}, o.walk.name)
	case !o.form.isTable():
		element, err := o.form.element(found)
		if err != nil {
			return err
		}
		return o.x.send(http.StatusOK, element)
	}
	w, err := newListWriter(o.x, o.form)
	if err != nil {
		return err
	}
	if err := w.add(found); err != nil {
		return err
	}
	return w.end(metav1.ListMeta{ResourceVersion: found.GetResourceVersion()})
}

func (o *objects) list() error {
	w, err := newListWriter(o.x, o.form)
	if err != nil {
		return err
	}
	if t := o.query.token; t != nil {
		o.walk.from = after(t.After)
	}
	o.walk.first = int(min(max(o.query.Limit, 0), pageObjects))
	metadata := metav1.ListMeta{ResourceVersion: strconv.FormatInt(o.x.at.Revision, 10)}
	err = o.past.each(o.x.request.Context(), o.walk, func(v versions.Version, more bool) error {
		if o.hides(v) {
			return nil
		}
		object, err := o.decode(v)
		if err != nil || !o.query.selects(object) {
			return err
		}
		if err := w.add(object); err != nil || w.count != o.query.Limit || !more {
			return err
		}
		metadata.Continue, err = token{At: o.x.at, After: v.Key}.encode()
		return cmp.Or(err, errEnough)
	})
	if err != nil {
		return err
	}
	return w.end(metadata)
}

// watch sends no event: nothing changes at a point in time. It calls done when it begins to wait.
func (o *objects) watch(done func()) error {
	if ptr.Deref(o.query.SendInitialEvents, false) { // an informer then asks for a list, and would else wait for ever
		return refusal(http.StatusBadRequest, "sendInitialEvents is not supported, because a watch at a past point in time has no "+
			"events. Send a list request instead")
	}
	// Silence must not pass for a resource without objects.
	o.walk.first = 1
	if err := o.past.each(o.x.request.Context(), o.walk, func(versions.Version, bool) error { return errEnough }); err != nil {
		return err
	}
	done()
	limit := maxWatch
	if seconds := ptr.Deref(o.query.TimeoutSeconds, 0); seconds > 0 && seconds < int64(maxWatch/time.Second) {
		limit = time.Duration(seconds) * time.Second
	}
	ctx, cancel := context.WithTimeout(o.x.request.Context(), limit)
	defer cancel()
	if err := o.x.write(http.StatusOK, nil); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
