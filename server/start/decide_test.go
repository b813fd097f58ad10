// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/bootstrap"
)

func atMinute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

// backup is a timeline that has one snapshot, of one member.
type backup struct {
	id, cluster, member archive.ID
	index               uint64
	revision            int64
	minute              int
	cause               archive.Cause // if it has taken over from the timeline 1
}

// locationWith reads a directory that has some backups.
func locationWith(t *testing.T, backups ...backup) Location {
	dir := t.TempDir()
	for _, b := range backups {
		m := archive.Manifest{Version: 1, Format: archive.FormatNative, Size: 4, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte("data")))}
		m.Time = atMinute(b.minute)
		m.ClusterID = b.cluster
		m.Timeline = b.id
		m.RaftIndex = b.index
		m.Revision = b.revision
		m.Name = fmt.Sprintf("%s-%016x-%08x", m.Time.Format("20060102T150405Z"), uint64(b.cluster), b.index)
		m.Resources = []archive.Resource{{Objects: b.revision - 1}}
		m.Members = []archive.Member{{ID: b.member}}
		if b.cause != "" {
			m.Descent = &archive.Descent{Cause: b.cause, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 100}, Revision: b.revision}
			if b.minute > production.minute {
				m.Descent.Began = m.Time
			}
		}
		text, err := json.Marshal(m)
		path := filepath.Join(dir, m.Name)
		if err := errors.Join(err, os.WriteFile(path+".db.zst", []byte("data"), 0o600), os.WriteFile(path+".json", text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	c, err := ReadLocation(t.Context(), clockwork.NewRealClock(), archive.Location{Dir: dir}, new(walarchive.Surveyor))
	if err != nil || len(c.Timelines) != len(backups) {
		t.Fatalf("the location has %+v: %v", c, err)
	}
	return Location{Catalog: c}
}

// row is one case of the package's table.
type row struct {
	change func(f *Facts)
	want   Action
	says   string
}

// checkRows starts each row from the facts of the first of three members that archive their WAL.
func checkRows(t *testing.T, base func(f *Facts), rows map[string]row) {
	for name, r := range rows {
		f := &Facts{Settings: &Settings{
			Cluster:  bootstrap.InitialCluster{Name: "a", Members: "a=http://a:1,b=http://b:1,c=http://c:1", AdvertisePeerURLs: []string{"http://a:1"}},
			Dir:      datadir.New("/my data", ""),
			AutoJoin: true, Backups: &archive.Location{Dir: "/backups"}, LogInterval: time.Second, OnEmpty: "auto",
		}}
		base(f)
		r.change(f)
		d := Decide(f)
		if text := f.Explain(d); d.Do != r.want || !strings.Contains(text.Why+" "+text.Advice, r.says) {
			t.Errorf("%s: got %s with %+v, want %s and %q", name, d.Do, text, r.want, r.says)
		}
	}
}

var production = backup{id: 1, cluster: 1, member: 1, index: 100, revision: 50, minute: 10}

func TestWithoutData(t *testing.T) {
	empty := locationWith(t)
	full := locationWith(t, production)
	down := Location{Err: errors.New("no such bucket")}
	at := func(l Location) func(*Facts) { return func(f *Facts) { f.Location = l } }
	answer := func(initial InitialMembers) func(*Facts) { return func(f *Facts) { f.InitialMembers = initial } }
	onEmpty := func(mode string) func(*Facts) { return func(f *Facts) { f.Settings.OnEmpty = mode } }
	noAutoJoin := func(f *Facts) { f.Settings.AutoJoin = false }
	noArchiving := func(f *Facts) { f.Settings.LogInterval = 0 }
	noBackups := func(f *Facts) { f.Settings.Backups = nil }
	alone := func(f *Facts, mode string) {
		f.Location = full
		f.Settings.Cluster.Members = "a=http://a:1"
		f.Settings.OnEmpty = mode
	}
	checkRows(t, both(answer(InitialMembers{Empty: true}), at(empty)), map[string]row{
		"all is empty":            {func(*Facts) {}, Bootstrap, ""},
		"backups without a key":   {func(f *Facts) { f.Location = locationWith(t, backup{id: 1, cluster: 1, index: 5, revision: 1}) }, Bootstrap, ""},
		"a cluster runs":          {both(answer(InitialMembers{ClusterRuns: true}), at(full)), Join, ""},
		"backups of other names":  {func(f *Facts) { f.Location = full }, Wait, "restore /backups --name a --initial-advertise-peer-urls http://a:1 --data-dir '/my data' --at latest --alone"},
		"backups, no --auto-join": {both(at(full), noAutoJoin), Wait, "etcdctl member add"},
		"backups, nobody answers": {both(answer(InitialMembers{}), at(full)), Wait, "has backups"},
		"an only initial member":  {func(f *Facts) { alone(f, "auto") }, Refuse, "keelsonctl snapshot restore"},
		"one that restores":       {func(f *Facts) { alone(f, OnEmptyRestore) }, Restore, ""},
		"one that bootstraps":     {func(f *Facts) { alone(f, OnEmptyFound) }, Bootstrap, ""},
		"three that restore":      {both(at(full), onEmpty(OnEmptyRestore)), Wait, "has backups"},
		"an error":                {func(f *Facts) { f.Location = down }, Wait, "no such bucket"},
		"no backup directory":     {at(Location{Err: errNoBackupDir}), Wait, "/backups does not exist Mount"},
		"a join needs none":       {both(answer(InitialMembers{ClusterRuns: true}), at(Location{Err: errNoBackupDir})), Join, ""},
		"no answer yet":           {func(f *Facts) { f.Location = Location{} }, Wait, "has not answered"},
		"another one is silent":   {func(f *Facts) { f.InitialMembers = InitialMembers{Why: "b is silent"} }, Wait, "b is silent"},
		"only snapshots":          {both(at(full), noArchiving), Wait, "has backups"},
		"no snapshot yet":         {noArchiving, Bootstrap, ""},
		"no archive, no answer":   {both(at(down), noArchiving), Wait, "no such bucket"},
		"no backups at all":       {both(at(Location{}), noBackups), Bootstrap, ""},
		"a disk may be unmounted": {func(f *Facts) { alone(f, "refuse") }, Refuse, "data directory /my data is not mounted"},
	})
}

// TestMayBootstrap compares it with Decide, for a member whose peers are down. One that restores itself has backups.
func TestMayBootstrap(t *testing.T) {
	locations := map[string]Location{"auto": locationWith(t), OnEmptyFound: locationWith(t), OnEmptyRestore: locationWith(t, production)}
	for mode, location := range locations {
		for _, members := range []string{"a=http://a:1", "a=http://a:1,b=http://b:1"} {
			s := searchSettings
			s.AutoJoin = true
			s.OnEmpty = mode
			s.Cluster.Members = members
			d := Decide(&Facts{Settings: &s, Location: location, InitialMembers: InitialMembers{Empty: members == "a=http://a:1"}})
			if got := s.MayBootstrap(); got != (d.Do == Bootstrap) {
				t.Errorf("%s with %s: MayBootstrap is %t, and the member would %s", members, mode, got, d.Do)
			}
		}
	}
}

// TestEmptyMemberGivesNothingUp has a member that has lost its disk while the others are down. They may have writes
// that are in no backup.
func TestEmptyMemberGivesNothingUp(t *testing.T) {
	advice := Decide(&Facts{Settings: &searchSettings, Location: locationWith(t, production)}).Advice
	beforeRestore, _, _ := strings.Cut(advice, "restore")
	if !strings.Contains(beforeRestore, "If other members still have their data, start them") || strings.Contains(advice, " away") {
		t.Errorf("the advice is: %s", advice)
	}
}

var three = map[archive.ID]string{1: "a", 2: "b", 3: "c"}

// withProduction makes the facts those of a member of production that stopped in minute 20.
func withProduction(l Location) func(*Facts) {
	return func(f *Facts) {
		f.Location = l
		f.Data = &Data{
			Process: Process{Name: "a", ClusterID: 1, MemberID: 1, Voters: 3, Revision: 50, Index: 100, Members: three, Written: atMinute(20)},
			Stored:  &catalog.Member{ClusterID: 1, ID: 1, Timeline: 1, Index: 100, Applied: 100, Revision: 50},
		}
	}
}

// successor adds the answer of a successor that serves.
func successor(change func(*Process), others ...Process) func(*Facts) {
	return func(f *Facts) {
		p := Process{Name: "b", listedAs: "b", ClusterID: 2, MemberID: 2, Phase: Started, Voters: 3, Serves: true, Revision: 1e9, Since: atMinute(30), Made: true}
		change(&p)
		f.Peers = append(others, p)
	}
}

func same(*Process) {}

// hasRemovedFirst makes a peer a member of production that has removed the member 1.
func hasRemovedFirst(peer archive.ID) func(*Process) {
	return func(p *Process) {
		p.ClusterID = 1
		p.MemberID = peer
		p.Removed = []archive.ID{1}
	}
}

func leaderless(phase Phase, voters int) func(*Process) {
	return func(p *Process) {
		p.Serves = false
		p.Phase = phase
		p.Voters = voters
	}
}

// both applies two changes.
func both(first, second func(*Facts)) func(*Facts) {
	return func(f *Facts) {
		first(f)
		second(f)
	}
}

func overruled(id string) func(*Facts) { return func(f *Facts) { f.Settings.Overruled = []string{id} } }

func recorded(id archive.ID) func(*Facts) { return func(f *Facts) { f.Data.Beside = []archive.ID{id} } }

func servedUntil(minute int) func(*Facts) {
	return func(f *Facts) { f.Data.Stored.ServedUntil = atMinute(minute) }
}

func TestAmongPeers(t *testing.T) {
	ownPeer := Process{ClusterID: 1, MemberID: 2, Phase: Started, Voters: 3, Serves: true}
	recovered := func(p *Process) {
		p.ClusterID = 1
		p.Recovery = 7
		p.Removed = []archive.ID{1, 3}
	}
	unserved := func(phase Phase, voters int) func(*Process) {
		return func(p *Process) {
			p.Serves = false
			p.Unserved = true
			p.Phase = phase
			p.Voters = voters
		}
	}
	etcd := func(p *Process) {
		p.Serves = false
		p.Revision = 0
		p.Voters = 1
	}
	unrelated := func(p *Process) {
		p.Name = "x"
		p.Made = false
	}
	checkRows(t, withProduction(locationWith(t, production)), map[string]row{
		"nobody answers":               {func(*Facts) {}, Open, ""},
		"a successor":                  {successor(same), Wait, "recover /backups --data-dir '/my data' --lose-stored-writes"},
		"its own side is shown":        {successor(same), Wait, "the cluster 1 (members: a, b, c) with writes up to rev:50 (" + catalog.ShowTime(atMinute(20))},
		"one without a leader":         {successor(func(p *Process) { p.Serves = false }), Wait, "has taken the place"},
		"one that was seen":            {func(f *Facts) { f.Data.Seen = []catalog.Side{{ID: 2, Revision: 1e9, Succeeds: true}} }, Wait, "no longer answers"},
		"an etcd":                      {successor(etcd), Wait, "has taken the place"},
		"an overruled one":             {both(successor(same), overruled("2")), Open, ""},
		"another one is overruled":     {both(successor(same), overruled("3")), Wait, ""},
		"its own cluster serves":       {successor(same, ownPeer), Open, ""},
		"it has gone on":               {both(successor(same), recorded(2)), Open, ""},
		"beyond the end that it tells": {successor(func(p *Process) { p.Ends = map[archive.ID]uint64{1: 99} }), Open, ""},
		"up to that end":               {successor(func(p *Process) { p.Ends = map[archive.ID]uint64{1: 100} }), Wait, "has taken the place"},
		"beside another one":           {both(successor(same), recorded(3)), Wait, ""},
		"its own peer knows that":      {successor(same, Process{ClusterID: 1, MemberID: 3, Beside: []archive.ID{2}}), Open, ""},
		"an older release knows that":  {both(successor(same), servedUntil(40)), Open, ""},
		"an older release has stopped": {both(successor(same), servedUntil(20)), Wait, ""},
		"a predecessor that serves":    {successor(func(p *Process) { p.Revision = 40 }), Open, ""},
		"a clone":                      {successor(func(p *Process) { p.ClusterID = p.ClusterID.AsClone() }), Open, ""},
		"an unrelated server":          {successor(unrelated), Open, ""},
		"a restore that waits":         {successor(unserved(Waiting, 1)), Open, ""},
		"a restore without a quorum":   {successor(unserved(Started, 3)), Open, ""},
		"a restore with a quorum":      {successor(unserved(Started, 1)), Wait, "about to serve"},
		"an earlier one with a quorum": {successor(func(p *Process) { unserved(Started, 1)(p); p.Revision = 40 }), Open, ""},
		"a recovered member":           {successor(recovered), Wait, "has taken the place"},
		"one beside which it went on":  {both(successor(recovered), recorded(7)), Open, ""},
		"one that waits":               {successor(func(p *Process) { recovered(p); unserved(Waiting, 1)(p) }), Open, ""},
		"its quorum has removed it":    {successor(hasRemovedFirst(2)), Leave, ""},
		"a single peer says so":        {successor(hasRemovedFirst(3), ownPeer), Open, ""},
	})
}

// TestUnserved has a directory that was restored when production ended with entry 100.
func TestUnserved(t *testing.T) {
	restored := func(f *Facts) {
		withProduction(locationWith(t, production))(f)
		d := &archive.Descent{Cause: archive.Restored, ClusterID: 3, Parent: archive.Parent{Timeline: 1}}
		f.Location.Catalog.Succeed(d)
		f.Data.Stored = catalog.MemberOf(3, 1, 3, catalog.Stored{Descent: d.Text(), Applied: 3, Term: 1, Revision: 2e9})
		f.Data.ClusterID = 3
		f.Data.Revision = 2e9
		f.Data.Made = true
		f.Data.Unserved = f.Data.Stored.Unserved
	}
	byEtcdutl := func(revision int64) func(*Facts) {
		return func(f *Facts) {
			f.Data.Made = false
			f.Data.Stored = catalog.MemberOf(3, 1, 3, catalog.Stored{Applied: 3, Term: 1, Revision: revision})
		}
	}
	wentOn := production
	wentOn.index++
	idle := func(f *Facts) { f.Location = locationWith(t, wentOn) }
	checkRows(t, restored, map[string]row{
		"its parent has ended":      {func(*Facts) {}, Open, ""},
		"its parent has gone on":    {idle, Wait, "has run since this data directory was created"},
		"which is overruled":        {both(idle, overruled("1")), Open, ""},
		"the old cluster serves":    {successor(same), Wait, "is still running"},
		"an old member is left":     {successor(func(p *Process) { p.Serves = false }), Open, ""},
		"an old member decides":     {successor(leaderless(Deciding, 3)), Wait, "is starting"},
		"an old one elects itself":  {successor(leaderless(Started, 1)), Wait, "about to serve"},
		"etcdutl without a bump":    {byEtcdutl(40), Wait, "would reuse revisions"},
		"which no flag overrules":   {both(byEtcdutl(40), overruled("1")), Wait, "keelsonctl recover"},
		"etcdutl with a bump":       {byEtcdutl(1e9), Open, ""},
		"etcdutl at the last write": {byEtcdutl(50), Open, ""},
	})
}

func TestBesideLocation(t *testing.T) {
	after := func(cause archive.Cause, cluster, member archive.ID, minute int) func(*Facts) {
		return func(f *Facts) {
			f.Location = locationWith(t, production, backup{2, cluster, member, 100, 1e9, minute, cause})
		}
	}
	behind := func(peers ...Process) func(*Facts) {
		return func(f *Facts) {
			f.Data.Stored.Index = 90
			f.Data.Stored.Revision = 40
			f.Peers = peers
		}
	}
	raised := func(f *Facts) { f.Data.Stored.Revision = 1e9 }
	restored := after(archive.Restored, 2, 1, 30)
	saved := func(f *Facts) {
		f.Location = locationWith(t, production, backup{2, 2, 1, 100, 1e9, 30, archive.Restored}, backup{0, 2, 1, 103, 1e9 + 3, 31, ""})
	}
	savedAhead := func(f *Facts) { f.Location = locationWith(t, production, backup{0, 1, 1, 103, 53, 11, ""}) }
	anew := func(index uint64, revision int64) func(*Facts) {
		return func(f *Facts) {
			f.Location = locationWith(t, production, backup{2, 1, 1, index, revision, 30, archive.Founded})
		}
	}
	t.Chdir("/")
	relative := func(f *Facts) {
		f.Settings.Dir = datadir.New("data", "wal")
		f.Settings.Backups.Dir = "backups"
	}
	current := Process{ClusterID: 1, MemberID: 2, Phase: Started}
	lagging := Process{ClusterID: 1, MemberID: 3, Phase: Started, Behind: true}
	checkRows(t, withProduction(locationWith(t, production)), map[string]row{
		"restored":                   {restored, Wait, "'/my data' --timeline 2 --at latest --alone"},
		"overruled":                  {both(restored, overruled("2")), Wait, "would reuse revisions"},
		"saved beyond its log":       {saved, Wait, "up to rev:1000000003"},
		"a peer has more":            {both(restored, successor(func(p *Process) { p.Revision += 7 })), Wait, "up to rev:1000000007"},
		"it had gone on before that": {both(restored, successor(func(p *Process) { p.Ends = map[archive.ID]uint64{1: 99} })), Wait, "has taken the place"},
		"relative paths":             {both(restored, relative), Wait, "recover /backups --data-dir /data --wal-dir /wal "},
		"etcdutl kept the ids":       {anew(5, 1e9), Wait, "has taken the place"},
		"its peers began anew":       {both(anew(120, 70), func(f *Facts) { f.Peers = []Process{current} }), Open, ""},
		"promoted":                   {after(archive.Promoted, 2, 9, 30), Wait, "has taken the place"},
		"another was recovered":      {after(archive.Recovered, 1, 3, 30), Wait, "has taken the place"},
		"this one was recovered":     {both(after(archive.Recovered, 1, 1, 30), raised), Open, ""},
		"its other disk was":         {after(archive.Recovered, 1, 1, 30), Wait, "has taken the place"},
		"a fork while it was off":    {after(archive.Forked, 1, 3, 30), Open, ""},
		"a clone":                    {after(archive.Cloned, archive.ID(2).AsClone(), 1, 30), Open, ""},
		"a slow clock":               {after(archive.Restored, 2, 1, 1), Wait, "has taken the place"},
		"the location is down":       {func(f *Facts) { f.Location = Location{Err: errors.New("down")} }, Open, ""},
		"behind, and alone":          {behind(), Wait, "--lose-stored-writes"},
		"behind a saved snapshot":    {savedAhead, Wait, "has the backups of the cluster 1 (members: 1) with writes up to rev:53"},
		"whose revision is named":    {savedAhead, Wait, "--at rev:53 --alone"},
		"behind a peer":              {behind(current), Open, ""},
		"behind, with a second":      {behind(current, lagging), Wait, "this member lacks"},
		"behind, and raised":         {both(behind(), raised), Open, ""},
	})
}

func TestAfterRefusal(t *testing.T) {
	recovered := successor(func(p *Process) {
		p.ClusterID = 1
		p.Recovery = 7
		p.Removed = []archive.ID{1, 3}
		p.Ends = map[archive.ID]uint64{1: production.index}
	})
	quorum := successor(hasRemovedFirst(2))
	serves := func(f *Facts) { f.Data.Serves = true }
	ownPeer := func(f *Facts) {
		f.Peers = append(f.Peers, Process{ClusterID: 1, MemberID: 3, Members: three, Serves: true})
	}
	wentOn := production
	wentOn.index++
	stored := func(f *Facts) { f.Location = locationWith(t, wentOn) }
	for name, r := range map[string]struct {
		change func(*Facts)
		want   Action
	}{
		"it has a leader":             {both(recovered, serves), Open},
		"its own peer has one":        {both(recovered, ownPeer), Open},
		"it has gone on":              {both(recovered, recorded(7)), Open},
		"its backups show that":       {both(recovered, stored), Open},
		"beside a forced peer":        {both(quorum, recorded(2)), Open},
		"it is overruled":             {both(recovered, overruled("7")), Open},
		"it was left behind":          {recovered, Wait},
		"nobody says why":             {func(*Facts) {}, Leave},
		"its quorum has removed it":   {both(quorum, stored), Leave},
		"long after a split brain":    {both(quorum, recorded(7)), Leave},
		"in spite of a leftover flag": {both(quorum, overruled("7")), Leave},
	} {
		f := &Facts{Settings: new(Settings)}
		both(withProduction(locationWith(t, production)), r.change)(f)
		if got := f.afterRefusal(); got != r.want {
			t.Errorf("%s: got %s, want %s", name, got, r.want)
		}
	}
}
