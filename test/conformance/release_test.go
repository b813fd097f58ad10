// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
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
	return []storeCase{overStore(storagetesting.RunTestGet), overStore(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV)}
}

func cacherCasesOfRelease() []cacherCase {
	return []cacherCase{overCache(storagetesting.RunTestGet), overCache(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV)}
}
