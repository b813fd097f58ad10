// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package fields compares versions of an object field by field, and puts fields back.
//
// A field is what Kubernetes' field management takes for one. The keys of a list come from the managed fields of the
// object, where kube-apiserver has written them from the schema; so the package needs no schema, and guesses none. A
// list whose keys no version names is one field.
//
// What always holds: Restore(now, then, Changed(then, now)) is then.
package fields
