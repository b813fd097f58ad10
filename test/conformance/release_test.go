// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/testing/correctness"
)

func init() {
	cacherExcluded["RunTestWatchWithoutPrevKVReverseError"] = "the error is one of the store's own watch"
	cacherExcluded["RunTestWatchResync"] = "steps the clock of the cache, to test the cache's own buffers"
}

func newStore(env *storeEnv, compactor etcd3.Compactor, leases etcd3.LeaseManagerConfig) (closableStore, error) {
	versioner := storage.APIObjectVersioner{}
	nameOf := env.nameOf
	if nameOf == nil {
		nameOf = nameOfPod
	}
	return etcd3.New(env.client, compactor, env.codec, newPod, newPodList, nameOf, env.prefix, resourcePrefix, podsResource,
		env.transformer, leases, etcd3.NewDefaultDecoder(env.codec, versioner), versioner)
}

// UnderlyingStorage makes env a storagetesting.InterfaceWithPrefixTransformer.
func (e *storeEnv) UnderlyingStorage() storage.Interface {
	if cache, ok := e.Interface.(*cacherEnv); ok {
		return cache.seen
	}
	return e.Interface
}

// nameOfPod reads the keys of pods with and without a namespace.
func nameOfPod(key string) (name, namespace string, err error) {
	namespaced := strings.Contains(strings.TrimPrefix(key, resourcePrefix), "/")
	return storagetesting.PodReverseKeyFunc(resourcePrefix, namespaced)(key)
}

func storeCasesOfRelease() []storeCase {
	cases := []storeCase{
		// The suite expects a key without a prefix in an error.
		{suite: storagetesting.RunTestGet, server: ownServer, options: func() storeOptions { return storeOptions{prefix: "/"} }, run: func(e *storeEnv) {
			storagetesting.RunTestGet(e.ctx, e.t, e, increaseRevision(e.client))
		}},
		{suite: storagetesting.RunTestDeleteOnce, server: ownServer, run: func(e *storeEnv) {
			storagetesting.RunTestDeleteOnce(e.ctx, e.t, e, e.prefix, e.codec)
		}},
		{suite: storagetesting.RunTestUpdateOnce, server: ownServer, run: func(e *storeEnv) {
			storagetesting.RunTestUpdateOnce(e.ctx, e.t, e, e.prefix, e.codec)
		}},
		{suite: storagetesting.RunTestOptimisticConcurrency, run: func(e *storeEnv) {
			storagetesting.RunTestOptimisticConcurrency(e.ctx, e.t, e, false, listRecorder(e.client))
		}},
		{suite: storagetesting.RunTestWatchMultiKeyTransaction, server: ownServer, run: func(e *storeEnv) {
			storagetesting.RunTestWatchMultiKeyTransaction(e.ctx, e.t, e, e.client.Client)
		}},
		{suite: storagetesting.RunTestWatchResync, server: ownServer, run: func(e *storeEnv) {
			storagetesting.RunTestWatchResync(e.ctx, e.t, e, false, false, e.compact, nil, nil)
		}},
		{suite: storagetesting.RunTestWatchWithoutPrevKVReverseError,
			options: func() storeOptions {
				return storeOptions{nameOf: func(string) (string, string, error) { return "", "", errInjected }}
			},
			run: func(e *storeEnv) { storagetesting.RunTestWatchWithoutPrevKVReverseError(e.ctx, e.t, e, errInjected) }},
		{suite: correctness.RunTestCorrectness, server: ownServer, run: func(e *storeEnv) {
			correctness.RunTestCorrectness(e.ctx, e.t, e, e.prefix, cacherOptions{}.key, e.compact)
		}},
	}
	for _, without := range []bool{false, true} {
		cases = append(cases, storeCase{suite: storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV,
			variant: fmt.Sprint("without-prev-kv=", without), run: func(e *storeEnv) {
				watches := storagetesting.NewWatchRecorder(e.client.Watcher)
				e.client.Watcher = watches
				storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV(e.ctx, e.t, e, true, without, watches)
			}})
	}
	return cases
}

func cacherCasesOfRelease() []cacherCase {
	cases := []cacherCase{
		{suite: storagetesting.RunTestDeleteOnce, server: ownServer, run: func(e *cacherEnv) {
			storagetesting.RunTestDeleteOnce(e.ctx, e.t, e, e.options.prefix, e.codec)
		}},
		{suite: storagetesting.RunTestUpdateOnce, server: ownServer, run: func(e *cacherEnv) {
			storagetesting.RunTestUpdateOnce(e.ctx, e.t, e, e.options.prefix, e.codec)
		}},
		{suite: storagetesting.RunTestWatchMultiKeyTransaction, server: ownServer, run: func(e *cacherEnv) {
			storagetesting.RunTestWatchMultiKeyTransaction(e.ctx, e.t, e, e.client.Client)
		}},
		{suite: storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV, run: func(e *cacherEnv) {
			storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV(e.ctx, e.t, e, true, false, nil)
		}},
	}
	for _, fromCache := range []bool{true, false} {
		cases = append(cases, cacherGetCases(gates{features.ConsistentGetFromCache: fromCache}, fmt.Sprint("get-from-cache=", fromCache))...)
	}
	return cases
}

// cacherGetCases depend on whether the cache answers consistent reads of one object.
func cacherGetCases(gate gates, variant string) []cacherCase {
	prefixed := storagetesting.NewPrefixTransformer([]byte(storedPrefix), false)
	below := &storeEnv{prefixed: prefixed, transformer: newSwitchTransformer(prefixed)}
	return []cacherCase{
		{suite: storagetesting.RunTestGet, variant: variant, gates: gate, run: func(e *cacherEnv) {
			storagetesting.RunTestGet(e.ctx, e.t, e, increaseRevision(e.client))
		}},
		{suite: storagetesting.RunTestOptimisticConcurrency, variant: variant, gates: gate,
			options: func(*testing.T) cacherOptions { return cacherOptions{transformer: below.transformer} },
			run: func(e *cacherEnv) {
				below.Interface = e
				storagetesting.RunTestOptimisticConcurrency(e.ctx, e.t, below, true, listRecorder(e.client))
			}},
		{suite: correctness.RunTestCorrectness, variant: variant, gates: gate, server: ownServer, run: func(e *cacherEnv) {
			correctness.RunTestCorrectness(e.ctx, e.t, e, e.options.prefix, e.options.key, e.compact)
		}},
	}
}
