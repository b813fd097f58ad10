// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sick

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/binaries"
	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

const (
	sickTime = 90 * time.Second
	// No request may fail that begins later than graceTime after a fault.
	graceTime = 10 * time.Second
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestControlPlaneOutlivesSickMember has kube-apiserver use all endpoints. The scheduler and the controller manager end
// if they can't renew their Leases for ten seconds.
func TestControlPlaneOutlivesSickMember(t *testing.T) {
	builder, err := binaries.New(t.Context(), func(line string) { t.Log(line) })
	check(t, err)
	opts := controlplane.Options{Store: controlplane.StoreKind(cmp.Or(os.Getenv("KEELSON_E2E_STORE"), "keelson")), Members: 3, Impatient: true}
	opts.StoreBinary = harness.Build(t, harness.Binary(opts.Store))
	opts.Kubernetes, err = builder.Kubernetes(t.Context()) // the namespace has no access to the module proxy
	check(t, err)
	for _, name := range []string{"disk-of-follower", "disk-of-leader", "partition-of-follower", "partition-of-leader"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if harness.Isolated(t) {
				outlive(t, opts, strings.HasPrefix(name, "disk"), strings.HasSuffix(name, "leader"))
			}
		})
	}
}

func outlive(t *testing.T, opts controlplane.Options, disk, leads bool) {
	network := harness.NewNetwork(t)
	var hosts []*harness.Host
	for range opts.Members {
		host := network.AddHost(t)
		hosts = append(hosts, host)
		opts.Hosts = append(opts.Hosts, controlplane.Host{Address: host.Address, Enter: host.Command(t.Context()).Args})
	}
	opts.Dir = t.TempDir()
	cluster, err := controlplane.Start(t.Context(), opts)
	check(t, err)
	t.Cleanup(func() { check(t, cluster.Stop(context.Background())) })
	leader, err := cluster.Store().Leader(t.Context())
	check(t, err)
	members := cluster.Store().Members()
	faulty := slices.IndexFunc(members, func(m *controlplane.Member) bool { return (m == leader) == leads })
	if disk {
		defer harness.DelaySyncs(t, members[faulty].Process().PID(), harness.Hung)()
	} else {
		for _, other := range slices.Concat(hosts[:faulty], hosts[faulty+1:]) {
			network.Cut(t, hosts[faulty], other)
			network.Cut(t, other, hosts[faulty])
		}
		defer network.Heal(t)
	}
	createAllTheTime(t, cluster)
	for _, p := range cluster.Components() {
		if err := p.Exited(); err != nil {
			t.Error(err)
		}
	}
}

// createAllTheTime creates two ConfigMaps a second, for sickTime.
func createAllTheTime(t *testing.T, cluster *controlplane.Cluster) {
	var creates sync.WaitGroup
	var failed atomic.Int64
	all := 0
	for start := time.Now(); time.Since(start) < sickTime; all++ {
		after := time.Since(start)
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("c", all)}}
		creates.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err := cluster.Client().CoreV1().ConfigMaps("default").Create(ctx, object, metav1.CreateOptions{})
			if err != nil {
				failed.Add(1)
			}
			if err != nil && after > graceTime {
				t.Errorf("a create after %v: %v", after, err)
			}
		})
		<-time.After(500 * time.Millisecond)
	}
	creates.Wait()
	t.Logf("%d of %d creates have failed", failed.Load(), all)
}
