// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

var (
	releases = []harness.Kind{
		harness.FirstKeelson, harness.SecondKeelson, harness.ThirdKeelson, harness.FourthKeelson, harness.FifthKeelson, harness.SixthKeelson,
		harness.SeventhKeelson, harness.PreviousKeelson,
	}
	endings = map[string]func(*harness.Server){"stop": (*harness.Server).Stop, "kill": (*harness.Server).Kill}
	// toolOf has the keelsonctl of each release. The first one had none.
	toolOf = map[harness.Kind]harness.Binary{
		harness.Keelson: harness.Keelsonctl, harness.SecondKeelson: harness.SecondKeelsonctl, harness.ThirdKeelson: harness.ThirdKeelsonctl,
		harness.FourthKeelson: harness.FourthKeelsonctl, harness.FifthKeelson: harness.FifthKeelsonctl, harness.SixthKeelson: harness.SixthKeelsonctl,
		harness.SeventhKeelson: harness.SeventhKeelsonctl, harness.PreviousKeelson: harness.PreviousKeelsonctl,
	}
)

// become changes the release of a stopped member as docs/upgrade.md says. The second release does not know the
// current schema, so a downgrade leads through etcd's store.
func become(t *testing.T, s *harness.Server, next harness.Kind) *harness.Server {
	t.Helper()
	if s.Kind() == harness.Keelson && next == harness.SecondKeelson {
		run(t, "", harness.Build(t, harness.Keelsonctl), "migrate", "undo", "--from", s.DataDir())
	}
	return s.Become(next)
}

// TestDirectory starts on the directory of each release, and then downgrades. There is no downgrade to the first one.
func TestDirectory(t *testing.T) {
	harness.Long(t)
	for _, release := range releases {
		for name, end := range endings {
			t.Run(release.String()+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := harness.Start(t, release, harness.Options{})
				for i, next := range []harness.Kind{harness.Keelson, max(release, harness.SecondKeelson), harness.Keelson} {
					fill(t, s.Client(t), fmt.Sprint("round", i))
					want := content(t, s)
					s.AwaitSharing(t)
					end(s)
					become(t, s, next).Restart()
					same(t, fmt.Sprint("the content in ", next), content(t, s), want)
				}
			})
		}
	}
}

// TestHistory reads versions that only the history of objects has, whichever release has put them there.
func TestHistory(t *testing.T) {
	harness.Long(t)
	for _, release := range releases[1:] {
		for name, end := range endings {
			t.Run(release.String()+"/"+name, func(t *testing.T) {
				t.Parallel()
				testHistory(t, release, end)
			})
		}
	}
}

func testHistory(t *testing.T, release harness.Kind, end func(*harness.Server)) {
	s := harness.Start(t, release, harness.Options{})
	texts := map[int64]string{}
	for i, next := range []harness.Kind{harness.Keelson, release, harness.Keelson} {
		c := s.Client(t)
		round := fmt.Sprint("round", i)
		texts[putConfigMap(t, c, "old", round)] = round
		putConfigMap(t, c, "old", "newer")
		fill(t, c, round)
		end(s)
		become(t, s, next)
		switch next {
		case harness.Keelson:
			checkHistory(t, toolOf[next], texts, "--data-dir", s.DataDir())
		case harness.SecondKeelson:
			clear(texts) // the downgrade deletes the history
		}
		s.Restart()
		checkHistory(t, toolOf[next], texts, "--endpoints", s.Endpoint())
	}
}

// checkHistory compares the ConfigMap "old" with the texts that it had at some revisions.
func checkHistory(t *testing.T, tool harness.Binary, texts map[int64]string, source ...string) {
	t.Helper()
	for revision, want := range texts {
		args := []string{"get", "cm/old", "-n", "shop", "-o", "jsonpath={.data.text}", "--at", fmt.Sprint("rev:", revision)}
		if got := run(t, "", harness.Build(t, tool), append(args, source...)...); got != want {
			t.Fatalf("%v with %q has %q at revision %d, want %q", tool, source, got, revision, want)
		}
	}
}

// TestSnapshots verifies and restores snapshots with their manifests, in both directions. The second release
// can't read a native snapshot of the current schema.
func TestSnapshots(t *testing.T) {
	harness.Long(t)
	for name, test := range map[string]struct{ from, to harness.Kind }{
		"from the second release": {harness.SecondKeelson, harness.Keelson}, "back to the second": {harness.Keelson, harness.SecondKeelson},
		"from the third release": {harness.ThirdKeelson, harness.Keelson}, "back to the third": {harness.Keelson, harness.ThirdKeelson},
		"from the fourth release": {harness.FourthKeelson, harness.Keelson}, "back to the fourth": {harness.Keelson, harness.FourthKeelson},
		"from the fifth release": {harness.FifthKeelson, harness.Keelson}, "back to the fifth": {harness.Keelson, harness.FifthKeelson},
		"from the sixth release": {harness.SixthKeelson, harness.Keelson}, "back to the sixth": {harness.Keelson, harness.SixthKeelson},
		"from the seventh release": {harness.SeventhKeelson, harness.Keelson}, "back to the seventh": {harness.Keelson, harness.SeventhKeelson},
	} {
		for _, format := range []string{"etcd", "native"} {
			if test.to == harness.SecondKeelson && format == "native" {
				continue
			}
			t.Run(name+"/"+format, func(t *testing.T) {
				t.Parallel()
				s := harness.Start(t, test.from, harness.Options{})
				location := t.TempDir()
				fill(t, s.Client(t), "saved")
				s.AwaitSharing(t)
				run(t, "", harness.Build(t, toolOf[test.from]), "snapshot", "save", location, "--format", format, "--endpoints", s.Endpoint())
				same(t, "the restored data", restore(t, test.to, location+"/latest"), data(t, s))
			})
		}
	}
	t.Run("first release", func(t *testing.T) { // it knew only etcd's call
		t.Parallel()
		s := harness.Start(t, harness.FirstKeelson, harness.Options{})
		file := filepath.Join(t.TempDir(), "snapshot.db")
		fill(t, s.Client(t), "saved")
		download(t, s, file)
		same(t, "the restored data", restore(t, harness.Keelson, file), data(t, s))
	})
}

// download saves a snapshot as etcdctl does.
func download(t *testing.T, s *harness.Server, file string) {
	t.Helper()
	stream := must(s.Client(t).Snapshot(bounded(t)))(t)
	check(t, os.WriteFile(file, must(io.ReadAll(stream))(t), 0o600))
	check(t, stream.Close())
}

// restore returns the data of a server that is restored from a snapshot.
func restore(t *testing.T, kind harness.Kind, snapshot ...string) []string {
	t.Helper()
	run(t, "", harness.Build(t, toolOf[kind]), append([]string{"snapshot", "verify"}, snapshot...)...)
	return makeMember(t, harness.New(t, kind, harness.Options{}), append([]string{"restore"}, snapshot...)...)
}

// makeMember runs a command of "keelsonctl snapshot" that makes the directory of a server, and returns the server's
// data.
func makeMember(t *testing.T, s *harness.Server, command ...string) []string {
	t.Helper()
	run(t, "", harness.Build(t, toolOf[s.Kind()]), slices.Concat([]string{"snapshot"}, command, []string{
		"--data-dir", s.DataDir(), "--name", s.Name(), "--initial-advertise-peer-urls", s.PeerURL(), "--initial-cluster", s.Name() + "=" + s.PeerURL(),
	})...)
	s.Restart()
	defer s.Stop()
	return data(t, s)
}

// TestRollingUpgrade replaces one member after the other. Each misses so many writes that it needs a snapshot from the
// leader, which is of the older release at first.
func TestRollingUpgrade(t *testing.T) {
	harness.Long(t)
	for name, test := range map[string]struct{ from, to harness.Kind }{
		"from the first release":   {harness.FirstKeelson, harness.Keelson},
		"from the second release":  {harness.SecondKeelson, harness.Keelson},
		"from the third release":   {harness.ThirdKeelson, harness.Keelson},
		"from the fourth release":  {harness.FourthKeelson, harness.Keelson},
		"from the fifth release":   {harness.FifthKeelson, harness.Keelson},
		"from the sixth release":   {harness.SixthKeelson, harness.Keelson},
		"from the seventh release": {harness.SeventhKeelson, harness.Keelson},
		"back to the second":       {harness.Keelson, harness.SecondKeelson},
		"back to the third":        {harness.Keelson, harness.ThirdKeelson},
		"back to the fourth":       {harness.Keelson, harness.FourthKeelson},
		"back to the fifth":        {harness.Keelson, harness.FifthKeelson},
		"back to the sixth":        {harness.Keelson, harness.SixthKeelson},
		"back to the seventh":      {harness.Keelson, harness.SeventhKeelson},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			harness.Build(t, harness.Binary(test.to.String())) // not while a member is missing
			args := append([]string{"--snapshot-count=10", "--snapshot-catchup-entries=10"}, harness.Patient...)
			members := harness.StartMembers(t, test.from, 3, harness.Options{Args: args}, nil)
			for i, s := range members {
				s.Stop()
				other := members[(i+1)%len(members)]
				other.WaitReady()
				fill(t, other.Client(t), fmt.Sprint("round", i))
				c := other.Client(t)
				for range 1000 { // the first release forgets entries in steps of this size
					must(c.Put(bounded(t), "/filler", ""))(t)
				}
				want := content(t, other)
				other.AwaitSharing(t)
				become(t, s, test.to).Restart()
				for _, m := range members {
					same(t, fmt.Sprint("the content of ", m.Name(), " in ", m.Kind()), content(t, m), want)
				}
				if !strings.Contains(s.Log(), "restored the state machine from a snapshot") {
					t.Errorf("%s has caught up without a snapshot", s.Name())
				}
			}
		})
	}
}
