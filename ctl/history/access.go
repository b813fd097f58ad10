// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"

	"keelson.io/keelson/ctl/versions"
)

// This file tells the user what the history service leaves out.

// WarnOfClosed is for a command that covers all types in a namespace, or in all namespaces.
func (o *Reader) WarnOfClosed(namespace string) {
	access := o.From.Access
	switch {
	case access.IsConfined && namespace == "":
		o.warnOnce("this command only covers the types that you may list in all namespaces. " +
			"It only covers deleted namespaces if you have the ClusterRole keelson-past-cluster")
	case access.IsConfined:
		o.warnOnce(fmt.Sprintf("this command only covers the types that you may list in namespace %q", namespace))
	}
	if o.SourceOptions.Undo == nil { // an undo checks the live Secrets instead
		o.WarnOfClosedSecrets()
	}
}

// WarnOfClosedSecrets warns if the user may not read the past of Secrets.
func (o *Reader) WarnOfClosedSecrets() {
	if reason := o.From.Access.ClosedSecrets; reason != "" {
		o.warnOnce("Secrets are left out: " + reason)
	}
}

// CheckCreated returns an error if a period begins before the namespace, whose earlier past is hidden. All objects
// would look new then, even those that an administrator has restored with the namespace.
func CheckCreated(namespace string, p versions.Period) error {
	if p.Since >= p.NamespaceCreated {
		return nil
	}
	return fmt.Errorf("the namespace %q was only created at revision %d, after that point in time. "+
		"Pass a later point in time, or ask an administrator for the ClusterRole keelson-past-cluster", namespace, p.NamespaceCreated)
}

// checkCreation is CheckCreated for a state. A list of writes is still right, so it only gets a warning.
func (o *Reader) checkCreation(q versions.Query, p versions.Period) error {
	isState := q.Since == q.Until && q.Since != versions.Moment{}
	if isState {
		return CheckCreated(q.Namespace, p)
	}
	o.WarnOfCreation(q, p)
	return nil
}

// WarnOfCreation warns if the user has asked for writes from before the namespace was created.
func (o *Reader) WarnOfCreation(q versions.Query, p versions.Period) {
	if q.Since == (versions.Moment{}) || p.Since >= p.NamespaceCreated {
		return
	}
	o.warnOnce(fmt.Sprintf("the namespace %q was only created at revision %d. If an earlier namespace had that name, "+
		"its history needs the ClusterRole keelson-past-cluster", q.Namespace, p.NamespaceCreated))
}
