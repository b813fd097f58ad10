// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package manifest makes manifests, as kubectl prints them, from the values that kube-apiserver has stored.
//
// keelsonctl reads objects with this package.
//
// Decode returns the content of a value. Changes and Author compare two versions of an object, Renew makes an object
// fit to be created again, and Mask hides the content of a Secret. Find knows the names by which kubectl's users call
// the built-in types.
//
// The types of the built-in objects are those of k8s.io/api. A value is in the version in which kube-apiserver has
// stored it, which can be older than the one that kubectl asks for. Only definitions of custom resources are converted,
// since kube-apiserver stores them in a version that it does not serve. AsVersion changes only the apiVersion.
//
// The package imports k8s.io packages, so the server must not link it.
package manifest
