// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"

	"keelson.io/keelson/ctl/command/serve/table"
)

// newerEvent is the second kind under which kube-apiserver serves the Events of the core group. k9s knows only this
// one.
var newerEvent = eventsv1.SchemeGroupVersion.WithKind("Event")

// newerEvents returns the resource of that kind. Its objects are selected, and get their rows, as those of core.
func newerEvents(core resource) resource {
	core.kind = newerEvent
	core.fields = []string{
		"regarding.kind", "regarding.namespace", "regarding.name", "regarding.uid", "regarding.apiVersion",
		"regarding.resourceVersion", "regarding.fieldPath", "reason", "reportingController", "type",
	}
	return core
}

// coreFields renames the fields of the newer kind for an Event of the core group.
var coreFields = strings.NewReplacer("regarding.", "involvedObject.", "reportingController", "reportingComponent")

// asServedKind returns an object as the answer has it.
func (r *resource) asServedKind(o table.Object) table.Object {
	e, ok := o.(*corev1.Event)
	if !ok || r.kind != newerEvent {
		return o
	}
	newer := &eventsv1.Event{
		TypeMeta: typeOf(newerEvent), ObjectMeta: e.ObjectMeta, EventTime: e.EventTime, Action: e.Action, Reason: e.Reason, Type: e.Type,
		ReportingController: e.ReportingController, ReportingInstance: e.ReportingInstance,
		Regarding: e.InvolvedObject, Related: e.Related, Note: e.Message, DeprecatedSource: e.Source, DeprecatedCount: e.Count,
		DeprecatedFirstTimestamp: e.FirstTimestamp, DeprecatedLastTimestamp: e.LastTimestamp,
	}
	if e.Series != nil {
		newer.Series = &eventsv1.EventSeries{Count: e.Series.Count, LastObservedTime: e.Series.LastObservedTime}
	}
	return newer
}
