// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command release builds what a release of keelson consists of, for linux on amd64 and arm64: archives, packages for
// Debian and Red Hat, a container image, the Helm chart, and the kubectl plugin with its manifest for krew.
// "make release" runs it.
//
// Equal commits and equal versions of Go give equal bytes: the files carry the commit's time, and no trace of the
// machine.
// No container engine, no base image and no Helm is needed.
//
// It is a module of its own, so that the libraries that write packages and images stay out of keelson's.
package main
