// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

func newStore(env *storeEnv, compactor etcd3.Compactor, leases etcd3.LeaseManagerConfig) (closableStore, error) {
	versioner := storage.APIObjectVersioner{}
	return etcd3.New(env.client, compactor, env.codec, newPod, newPodList, env.prefix, resourcePrefix, podsResource,
		env.transformer, leases, etcd3.NewDefaultDecoder(env.codec, versioner), versioner)
}

func storeCasesOfRelease() []storeCase {
	return []storeCase{
		{suite: storagetesting.RunTestGet, run: func(e *storeEnv) { storagetesting.RunTestGet(e.ctx, e.t, longLived{e}) }},
		overStore(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV),
	}
}

func cacherCasesOfRelease() []cacherCase {
	return []cacherCase{
		{suite: storagetesting.RunTestGet, run: func(e *cacherEnv) { storagetesting.RunTestGet(e.ctx, e.t, longLived{e}) }},
		overCache(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV),
	}
}

// longLived is a store whose updates give an object a TTL of an hour. RunTestGet gives its object one second, and
// expects all of its subtests to find the object. But a subtest waits three seconds for the watch cache, and with a
// single processor the other subtests may come after that.
type longLived struct{ storage.Interface }

func (s longLived) GuaranteedUpdate(ctx context.Context, key string, out runtime.Object, ignoreNotFound bool,
	preconditions *storage.Preconditions, update storage.UpdateFunc, cached runtime.Object,
) error {
	forAnHour := func(input runtime.Object, meta storage.ResponseMeta) (runtime.Object, *uint64, error) {
		output, _, err := update(input, meta)
		return output, new(uint64(3600)), err
	}
	return s.Interface.GuaranteedUpdate(ctx, key, out, ignoreNotFound, preconditions, forAnHour, cached)
}
