// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package nature says what an object of Kubernetes is to an undo. undelete, revert and ui all ask it.
//
// An undo changes only what was declared. One table has each built-in resource (table.go):
//
//	Declared   people and their tools have written it: workloads, configuration, RBAC, CRDs, webhooks
//	Record     it describes the world, which has moved on: nodes, volumes, attachments, addresses, Leases
//	Derived    a controller makes it from something else
//
// The table can't know a custom resource, which may be an operator's record. So such an object counts as declared only
// if it shows that somebody has deployed it (object.go). The same holds for the objects of a derived resource,
// and for a Secret or a ConfigMap that only programs have written.
//
// The same facts tell the routine writes of the control plane from those that may be a mistake (write.go).
package nature
