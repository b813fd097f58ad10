// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/testcases"
)

var seeds = flag.Int("seeds", 6, "number of seeds; six have each version of etcd with one member and with three")

func TestSeeds(t *testing.T) {
	t.Parallel()
	for seed := range testcases.Count(*seeds) {
		kind := []harness.Kind{harness.Etcd, harness.Etcd36, harness.Etcd35}[seed%3]
		size := []int{1, 3}[seed%2]
		t.Run(fmt.Sprintf("%d-%s-%d", seed, kind, size), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, rand.New(rand.NewPCG(uint64(seed), 1)), kind, size)
			o := &operator{t: t, dir: t.TempDir()}
			c.live(o.path("snapshot.db"))
			last := c.settle()
			var state *clientv3.GetResponse
			for _, m := range c.members {
				o.endpoint = m.Endpoint()
				// After a write through this member, its WAL has the last revision.
				retry(t, func(ctx context.Context) error {
					_, err := m.Client(t).Put(ctx, "/after", "")
					if err == nil {
						state, err = m.Client(t).Get(ctx, configMaps, clientv3.WithPrefix())
					}
					return err
				})
				c.compareVersions(o, "--snapshot snapshot.db --etcd-wal "+m.DataDir(), last)
			}
			c.compareRestored(o, state.Kvs, c.killUnderLoad())
			c.wantSoundFiles(o)
			c.takeOutWrite(o)
		})
	}
}

type object struct {
	Metadata struct{ Name, ResourceVersion string }
	Data     struct{ Color string }
}

// compareVersions wants the objects of the watcher at each revision from the snapshot's last compaction to last.
func (c *cluster) compareVersions(o *operator, source string, last int64) {
	t := c.t
	var snapshot struct {
		Compacted int64 `json:"compact_revision"`
	}
	out, _ := o.run("snapshot status snapshot.db -o json", 0)
	check(t, json.Unmarshal([]byte(out), &snapshot))
	o.run("get cm/mark "+source, 0, "the replay matches", "!not compared", "!out of step")
	list := o.serve(source)
	c.mu.Lock()
	events := c.events
	c.mu.Unlock()
	want := map[string]object{}
	for revision := max(snapshot.Compacted, 2); revision <= last; revision++ {
		for ; len(events) > 0 && events[0].Kv.ModRevision <= revision; events = events[1:] {
			kv := events[0].Kv
			delete(want, string(kv.Key))
			if events[0].Type == clientv3.EventTypePut {
				var written object
				check(t, json.Unmarshal(kv.Value, &written))
				written.Metadata.ResourceVersion = fmt.Sprint(kv.ModRevision)
				want[string(kv.Key)] = written
			}
		}
		if got := list(revision); !maps.Equal(got, want) {
			t.Fatalf("%s has at revision %d\n%v\nand the watcher\n%v", source, revision, got, want)
		}
	}
	t.Logf("compared the revisions %d to %d", snapshot.Compacted, last)
}

// serve starts "keelsonctl serve", and returns a function that lists the ConfigMaps of a revision by their keys.
func (o *operator) serve(source string) func(revision int64) map[string]object {
	t := o.t
	cmd := o.command("serve " + source)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	line, err := bufio.NewReader(out).ReadString('\n')
	check(t, err)
	config, err := clientcmd.BuildConfigFromFlags("", strings.TrimSpace(strings.TrimPrefix(line, "export KUBECONFIG=")))
	check(t, err)
	client, err := rest.HTTPClientFor(config)
	check(t, err)
	return func(revision int64) map[string]object {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("%s/at/rev:%d/api/v1/configmaps", config.Host, revision), nil)
		check(t, err)
		response, err := client.Do(request)
		check(t, err)
		defer func() { _ = response.Body.Close() }()
		var list struct {
			Items   []object
			Message string
		}
		check(t, json.NewDecoder(response.Body).Decode(&list))
		if response.StatusCode != http.StatusOK {
			t.Fatalf("revision %d: %s", revision, list.Message)
		}
		found := map[string]object{}
		for _, item := range list.Items {
			found[configMaps+item.Metadata.Name] = item
		}
		return found
	}
}

type walEnd struct {
	Dir   string
	Term  uint64 `json:"last_term"`
	Index uint64 `json:"last_index"`
}

// compareRestored restores as the guide says, from the best WAL of a drawn majority.
func (c *cluster) compareRestored(o *operator, want []*mvccpb.KeyValue, acknowledged []string) {
	t := c.t
	var ends []walEnd
	for _, i := range c.rng.Perm(len(c.members))[:len(c.members)/2+1] {
		var result struct {
			WAL walEnd `json:"etcd_wal"`
		}
		out, _ := o.run("snapshot restore snapshot.db --dry-run -o json --etcd-wal "+c.members[i].DataDir(), 0, "not compared")
		check(t, json.Unmarshal([]byte(out), &result))
		ends = append(ends, result.WAL)
	}
	best := slices.MaxFunc(ends, func(a, b walEnd) int { return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index)) })
	o.run("snapshot restore snapshot.db --data-dir new --etcd-wal "+best.Dir, 0)
	client := o.giveBack(c.members[0].Kind(), "new")
	got, err := client.Get(t.Context(), configMaps, clientv3.WithPrefix())
	check(t, err)
	if !slices.EqualFunc(got.Kvs, want, func(a, b *mvccpb.KeyValue) bool { return proto.Equal(a, b) }) {
		t.Errorf("the restored etcd has\n%v\nand the old one had\n%v", got.Kvs, want)
	}
	for _, key := range acknowledged {
		r, err := client.Get(t.Context(), key)
		if err != nil || r.Count != 1 {
			t.Fatalf("of %d acknowledged writes, %s is lost: %v, WALs %v", len(acknowledged), key, err, ends)
		}
	}
}

// wantSoundFiles wants doctor to find no fault in what kills have left.
func (c *cluster) wantSoundFiles(o *operator) {
	for _, m := range c.members {
		cmd := o.command("doctor --data-dir " + m.DataDir())
		cmd.Env = harness.CleanEnviron()
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), "no fault was found") {
			o.t.Errorf("doctor on %s:\n%s", m.Name(), out)
		}
	}
}
