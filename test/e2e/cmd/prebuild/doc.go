// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command prebuild builds Kubernetes' programs into the cache of the tests. "make test-all" runs it with a low
// priority beside the other tests, which often wait for servers and leave the processors idle.
package main
