// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/internal/undo/internal/fields"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/nature"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// verdict is what becomes of an object.
type verdict struct {
	result result // empty: it is still to be done
	reason string
	// stage says when the object is created. Lower ones come first.
	stage int
	// after are its owners among the deleted objects, by their old UIDs.
	after map[types.UID]*item
	// spared is set for an object that is left out because of its nature.
	spared spared
	// unmet says that the object is not as wanted, although nothing has failed.
	unmet bool
	// altered are the fields that kube-apiserver has stored differently, and fields all that differ in the end.
	altered fields.Set
	fields  []string
}

// spare leaves an object out because of its nature.
func (v *verdict) spare(why spared) {
	v.result, v.reason, v.spared = leftOut, string(why), why
}

// holdBack leaves out a step that would do harm.
func (v *verdict) holdBack(why string) {
	v.result, v.reason, v.unmet = leftOut, why, true
}

// settle ends the work on an object.
func (v *verdict) settle(r result, reason string) {
	v.result = r
	v.note(reason)
}

// note adds something that the user should know about an object.
func (v *verdict) note(text string) {
	if text != "" && !strings.Contains(v.reason, text) {
		v.reason = strings.TrimPrefix(v.reason+"; "+text, "; ")
	}
}

// judge decides which objects come back.
type judge struct {
	*search
	*wishes
	fallback bool // was given
	byUID    map[types.UID]*item
}

// all returns the objects in the order in which they are created.
func (j *judge) all() []*item {
	j.byUID = j.owners()
	all := slices.SortedFunc(maps.Values(j.items), func(a, b *item) int { return cmp.Compare(a.key, b.key) })
	for _, i := range all {
		j.judge(i)
	}
	slices.SortStableFunc(all, func(a, b *item) int { return cmp.Compare(a.stage, b.stage) })
	return all
}

// stagesPerOrder leaves room for the generations of owners in one order.
const stagesPerOrder = 1000

func (j *judge) judge(i *item) {
	if i.judged {
		return
	}
	i.judged, i.stage = true, i.order()*stagesPerOrder
	i.asked = i.asked || includes(j.wanted, i.object)
	switch {
	case i.end == nil:
		j.held(i)
		return
	case i.existsAgain() && (!j.apply || i.known == nil):
		i.settle(existed, "")
		return
	case i.is(secrets) && !j.apply && !j.Reveal:
		i.settle(leftOut, "Secrets need --reveal")
		return
	case i.known == nil:
		i.settle(failed, lost(j.fallback))
		return
	}
	o, err := j.decode(i.life, i.known)
	if err != nil {
		i.settle(failed, err.Error())
		return
	}
	if slices.ContainsFunc(serverNamespaces(i.life, o), j.isEnding) {
		i.settle(failed, "repeat the command when its server's namespace is gone: without the server, it could keep that deletion from ending")
		return
	}
	i.rolling = isRolling(i.life, o)
	j.place(i, o)
	if why := j.reasonToSpare(i, o); why != "" && !i.asked {
		i.spare(why)
		return
	}
	if reason := j.reasonToLeaveOut(i, o); reason != "" && !i.asked {
		i.settle(leftOut, reason)
		return
	}
	if i.rolling && !i.existsAgain() {
		i.note("with its unfinished rollout")
	}
	i.note(origin(i.wanted, i.known))
}

// isEnding says whether a namespace is among the objects, and is still being deleted.
func (j *judge) isEnding(namespace string) bool {
	i := j.items[registry.Key{Prefix: j.Prefix, Resource: namespaces, Name: namespace}.String()]
	return i != nil && i.end == nil
}

// place judges the owners of an object, and puts it after them, or before.
func (j *judge) place(i *item, o *unstructured.Unstructured) {
	for _, ref := range o.GetOwnerReferences() {
		owner := j.byUID[ref.UID]
		if owner == nil {
			continue
		}
		j.judge(owner)
		if i.after == nil {
			i.after = map[types.UID]*item{}
		}
		i.after[ref.UID] = owner
		switch {
		case i.carriesRollout(owner):
			i.stage = min(i.stage, owner.stage-1)
		case j.apply && !comesFirst(i, o):
			i.stage = max(i.stage, owner.stage+1)
		}
	}
}

// reasonToSpare says why a record stays deleted. One comes back if no controller has decided its end: if it went with
// its namespace, its definition or its owner. So does a retained volume that a claim needs, or that was deployed.
func (j *judge) reasonToSpare(i *item, o *unstructured.Unstructured) spared {
	orphaned := len(i.after) > 0 && !slices.ContainsFunc(slices.Collect(maps.Values(i.after)), func(owner *item) bool { return owner.result != leftOut })
	switch {
	case i.is(volumes) && isRetained(o) && (i.needed || nature.IsDeployed(o)):
		return ""
	case (i.swept || j.since == versions.Moment{}) && !orphaned:
		return ""
	}
	return j.spares(i.life, i.nature(o))
}

// lost is the reason for an object whose content is not known.
func lost(fallback bool) string {
	if fallback {
		return "neither the history nor a backup has its content"
	}
	return "the history has only its name: give --fallback with the place of the backups"
}

// origin says if a version is from a backup, and if it is older than the one that is wanted.
func origin(wanted, known *version) string {
	if known.backup == nil {
		return ""
	}
	text := "from the backup of " + known.backup.Time.Local().Format(time.DateTime)
	if known.backup.Log != nil {
		text = "from the log in the backups"
	}
	if wanted != known {
		text += fmt.Sprintf(", without its later write at revision %d", wanted.revision)
	}
	return text
}

// comesFirst says whether an object is created before its owner, and gets the reference afterwards. An operator that
// does not find its Secret or its claim makes a new one at once, with another password or an empty volume. And other
// objects need their namespace, definition or volume.
func comesFirst(i *item, o *unstructured.Unstructured) bool {
	return i.is(secrets, claims, namespaces, definitions, volumes) || i.is("configmaps") && (o.Object["data"] != nil || o.Object["binaryData"] != nil)
}

// held reports an object whose deletion has begun, but not ended.
func (j *judge) held(i *item) {
	o, err := j.decode(i.life, i.last())
	switch {
	case err != nil:
		i.settle(failed, err.Error())
	case o.GetDeletionTimestamp() == nil: // only Helm's mark
		i.settle(existed, "")
	case manifest.LeftOut(o) != "" && !i.asked:
		i.settle(leftOut, string(manifest.LeftOut(o)))
	default:
		i.settle(failed, terminating(o).Error())
	}
}

// reasonToLeaveOut adds to manifest.LeftOut what the other objects tell. Only Kubernetes' own controllers are known to
// create their objects again. So the objects of an operator come back with their owner, if their references can be
// rewritten.
func (j *judge) reasonToLeaveOut(i *item, o *unstructured.Unstructured) string {
	reason, controller := manifest.LeftOut(o), metav1.GetControllerOfNoCopy(o)
	if j.apply && controller == nil && i.is("serviceaccounts") && i.object.Name == "default" {
		return "" // kube-apiserver refuses Pods until it exists
	}
	switch {
	case i.ended, i.passing && !i.swept && o.GetAnnotations()["helm.sh/hook"] != "":
		return string(manifest.Finished)
	case reason == "" && controller == nil && i.nature(o) == nature.Derived:
		return string(manifest.Controlled)
	case reason == manifest.Controlled && controller != nil && i.carriesRollout(i.after[controller.UID]):
		return ""
	}
	if reason != manifest.Controlled || controller == nil || !j.apply || i.is("pods") {
		return string(reason)
	}
	if _, builtin := manifest.Find(controller.Kind + "." + kindOf(*controller).Group); builtin {
		return string(reason)
	}
	if owner := i.after[controller.UID]; owner == nil || owner.result == leftOut || owner.result == failed {
		return "their controllers do not come back with them"
	}
	return ""
}

func includes(selections []versions.Selection, k registry.Key) bool {
	return slices.ContainsFunc(selections, func(s versions.Selection) bool { return selects(s, k) })
}

func kindOf(ref metav1.OwnerReference) schema.GroupVersionKind {
	return schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
}

func resourceOf(k registry.Key) *registry.Resource {
	return &registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: k.Namespace != ""}
}

// text returns a field, or "" if the object lacks it or is nil.
func text(o *unstructured.Unstructured, field ...string) string {
	if o == nil {
		return ""
	}
	s, _, _ := unstructured.NestedString(o.Object, field...)
	return s
}
