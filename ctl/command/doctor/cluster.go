// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
)

// examineCluster compares the members of the cluster that --endpoints names.
func (a *app) examineCluster(ctx context.Context, e *examination, dir datadir.Dir) error {
	client, err := a.connect(ctx, e)
	if err != nil {
		return withRunbooks(err)
	}
	if client == nil {
		return nil
	}
	defer func() { _ = client.Close() }() // the client has written nothing
	c := &clusterChecker{Env: a.Env, examination: e, client: client}
	list, err := c.listMembers(ctx)
	if err != nil {
		return a.Connection.Explain("cannot list the members", err)
	}
	c.findMembers(ctx, list.Members)
	c.readMetrics(ctx)
	c.checkQuorum()
	c.checkHealth(ctx)
	c.checkIdentities(list.Header.ClusterId, dir)
	c.checkInitialCluster(ctx, list.Header.ClusterId)
	c.checkVersions()
	c.checkLag()
	c.checkQuota()
	c.checkMemoryLimits(ctx)
	c.checkCulprits(ctx)
	c.checkAlarms(ctx)
	c.checkStatusErrors()
	c.checkConnections(ctx)
	c.checkMetrics()
	c.checkKubeadm(ctx)
	c.checkEtcdWAL(ctx, list.Header.ClusterId, dir)
	// The hashes come last, because they can take so long that the user ends the wait.
	e.reachedHashes = ctx.Err() == nil
	c.compareHashes(ctx)
	c.checkLearners(ctx)
	return nil
}

const (
	downRunbook   = "docs/troubleshooting.md#a-member-is-down"
	quorumRunbook = "docs/troubleshooting.md#the-quorum-is-lost"
)

// withRunbooks adds to the error of endpoints of which none answers. A member that has started without a quorum accepts
// connections, and answers no client.
func withRunbooks(err error) error {
	switch text := strings.ToLower(err.Error()); {
	case strings.Contains(text, connect.CheckMajority):
		return fmt.Errorf("%w. A restarted member does not answer until it has a quorum, so start the other members, or see %s",
			err, quorumRunbook)
	case strings.Contains(text, connect.CheckRuns):
		return fmt.Errorf("%w. See %s", err, downRunbook)
	}
	return fmt.Errorf("%w. See docs/troubleshooting.md#error-messages", err)
}

// clusterChecker examines a cluster.
type clusterChecker struct {
	*cli.Env
	*examination
	client   *clientv3.Client
	unlisted []*probedMember // answer at --endpoints, and are no members
	waiting  []*probedMember // wait at --endpoints, and are no members
	stopped  bool            // the cluster accepts no writes, and no change of its members
}

// listMembers needs no quorum: every member that is not too far behind knows the others.
func (c *clusterChecker) listMembers(ctx context.Context) (*clientv3.MemberListResponse, error) {
	return connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (*clientv3.MemberListResponse, error) {
		return c.client.MemberList(ctx, clientv3.WithSerializable())
	})
}

// checkQuorum looks for members that do not answer, and for a leader that all others know.
func (c *clusterChecker) checkQuorum() {
	voters, alive, unknown, leaders := 0, 0, 0, map[uint64]bool{}
	for _, p := range c.Members {
		if p.status != nil && p.status.Leader != 0 {
			leaders[p.status.Leader] = true
		}
		if !p.learner {
			voters++
			if p.status != nil {
				alive++
			} else if p.Role == roleUnknown {
				unknown++
			}
		}
	}
	quorum := voters/2 + 1
	f := finding{Level: levelOK, Check: "quorum"}
	f.Text = fmt.Sprintf("%d of %s answered, and a quorum needs %d", alive, english.Plural(voters, "voting member", ""), quorum)
	switch {
	case unknown > 0 && alive+unknown >= quorum:
		f.Level, f.Do = levelWarning, "The other members may be running, but doctor cannot reach them. Correct their addresses first."
	case alive < quorum && slices.ContainsFunc(c.Members, (*probedMember).waits):
		f.Level = levelError
		f.Do = "The cluster accepts no writes. Begin with the members that are waiting to start. Their \"start\" findings say why."
	case alive < quorum:
		lost := "restore the cluster (see docs/restore.md)."
		if alive > 0 {
			lost = "make sure that they stay off, and let one member continue alone with 'keelsonctl recover' (see " + quorumRunbook + ")."
		}
		f.Level = levelError
		f.Do = "The cluster accepts no writes. Start the members that do not answer. If they are lost for good, " + lost
	case alive == quorum && alive < voters:
		f.Level, f.Do = levelWarning, "If one more member fails, the cluster loses its quorum. Bring back the members that do not answer."
	case voters%2 == 0:
		f.Level = levelWarning
		f.Do = fmt.Sprintf("Use an odd number of voting members, because %d members tolerate no more failures than %d.", voters, voters-1)
	}
	c.add(f)
	c.stopped = f.Level == levelError || len(leaders) == 0
	if len(leaders) != 1 {
		do := "Check the network between the members, and the sync latency of their disks."
		if f.Level == levelError {
			do = "The members cannot elect a leader until the quorum is back."
		}
		text := fmt.Sprintf("the members report %d different leaders", len(leaders))
		if len(leaders) == 0 {
			text = "no member reports a leader"
		}
		c.add(finding{levelError, "leader", "", text, do})
	}
	c.checkAnswers()
}

// checkAnswers looks for members that do not answer. It comes after the quorum, which the advice depends on.
func (c *clusterChecker) checkAnswers() {
	for _, p := range slices.Concat(c.Members, c.waiting) {
		if p.waits() {
			c.add(waitFinding(p.Name, p.Waits))
		} else if p.Role == roleUnknown {
			c.add(finding{levelError, "member", p.Name, fmt.Sprintf("advertises %s, but a different member answers at that address", p.Endpoint),
				"Set the member's --advertise-client-urls to an address at which all machines can reach it. " +
					"To check the member now, pass its real address in --endpoints."})
		} else if p.status == nil {
			lost := "If its machine or disk is lost, replace the member: etcdctl member remove " + p.ID
			if c.stopped {
				lost = "The member cannot be replaced while the cluster has no quorum."
			}
			c.add(finding{levelError, "member", p.Name, "does not answer" + p.failure(),
				"Start the member, or check the network (see " + downRunbook + "). " + lost})
		}
	}
}

// checkIdentities looks for servers of other clusters, also in the data directory.
func (c *clusterChecker) checkIdentities(clusterID uint64, dir datadir.Dir) {
	f := finding{Level: levelOK, Check: "cluster id", Text: fmt.Sprintf("%x on all members that answered", clusterID)}
	for _, p := range c.unlisted {
		f = finding{levelError, "cluster id", p.Name,
			fmt.Sprintf("belongs to cluster %x, but the other endpoints belong to %x", p.clusterID, clusterID),
			"Correct --endpoints. If the server should be a member, add it to the cluster and start it with an empty data directory."}
		c.add(f)
	}
	for _, p := range c.Members {
		if p.status != nil && p.clusterID != clusterID { // a restored member keeps its id
			f = finding{levelError, "cluster id", p.Name,
				fmt.Sprintf("belongs to cluster %x, but the other members belong to %x", p.clusterID, clusterID),
				"This is a split brain. Decide which cluster to keep (see docs/monitoring.md#keelsonsecondcluster). " +
					"Run doctor on this member's node, too."}
			c.add(f)
		}
	}
	if dir.Data != "" {
		switch own, found, err := disk.ReadIdentity(dir.WAL); {
		case err != nil:
			f = finding{levelError, "cluster id", dir.WAL, err.Error(), cmp.Or(otherUser(err), "If the WAL is corrupt, replace the member.")}
			c.add(f)
		case found && own.ClusterID != clusterID:
			f = finding{levelError, "cluster id", dir.Data,
				fmt.Sprintf("the data directory belongs to cluster %x, but the endpoints belong to %x", own.ClusterID, clusterID),
				"Correct --data-dir or --endpoints."}
			c.add(f)
		}
	}
	if f.Level == levelOK {
		c.add(f)
	}
}

func (c *clusterChecker) checkVersions() {
	versions, releases := map[string]bool{}, map[string]bool{}
	for _, p := range c.Members {
		if p.status != nil {
			versions[p.Version] = true
		}
		if p.Keelson != "" {
			releases[p.Keelson] = true
		}
	}
	if len(versions) > 1 || len(releases) > 1 {
		c.add(finding{levelWarning, "version", "", "the members run different versions", "Finish the upgrade, one member at a time."})
	}
}

// maxLag is how many entries a member may be behind the leader. It then gets the rest quickly, and can be promoted.
const maxLag = 5000

// checkLag looks for voting members that are far behind the leader, although they answer.
func (c *clusterChecker) checkLag() {
	var last uint64
	for _, p := range c.Members {
		if p.Role == roleLeader {
			last = p.Index
		}
	}
	for _, p := range c.Members {
		if p.Role == roleFollower && last > p.Index+maxLag {
			p.late = true
			c.add(finding{levelWarning, "member", p.Name, humanize.Comma(int64(last-p.Index)) + " entries behind the leader",
				"If another member fails, writes may stall until this member has caught up. " +
					"Check its disk, its CPU, and its network connection to the leader."})
		}
	}
}

// hashTime is enough for the hash of a small store. A member whose disk hangs never answers.
const hashTime = time.Minute

// askHash asks a member for its hash at a revision. If that takes long, it tells the user what doctor waits for.
func (c *clusterChecker) askHash(ctx context.Context, p *probedMember, revision int64) (*pb.HashKVResponse, error) {
	limit := hashTime + connect.StoreTime(p.Size)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	text := fmt.Sprintf("waiting up to %v for the member %s to hash its store (%s). Press Ctrl-C to skip this and see the other findings",
		limit, p.Name, humanize.IBytes(uint64(p.Size)))
	defer time.AfterFunc(cli.ProgressInterval, func() { _, _ = fmt.Fprintln(c.Err, text) }).Stop()
	if p.Role == roleLearner {
		return c.askPeerHash(ctx, p, revision)
	}
	return connect.HashKV(ctx, c.client, p.Endpoint, revision)
}

// compareHashes compares the content of the members at the newest revision that all of them have. It leaves out
// learners and members that are sick or far behind: the others have often compacted the revisions that these have.
func (c *clusterChecker) compareHashes(ctx context.Context) {
	revision := int64(0)
	var asked []*probedMember
	for _, p := range c.Members {
		if p.status != nil && p.Role != roleLearner && !p.late && !p.sick {
			asked = append(asked, p)
			if revision == 0 || p.Revision < revision {
				revision = p.Revision
			}
		}
	}
	errs := make([]error, len(asked))
	c.each(len(asked), func(i int) {
		p := asked[i]
		h, err := c.askHash(ctx, p, revision)
		if errs[i] = err; err == nil {
			p.Hash, p.compacted = fmt.Sprintf("%08x", h.Hash), h.CompactRevision
		}
	})
	for i, err := range errs {
		if err != nil {
			c.add(hashFailure(asked[i], err))
		}
	}
	asked = slices.DeleteFunc(asked, func(p *probedMember) bool { return p.Hash == "" })
	if len(asked) > 1 {
		c.add(compareData(asked, revision))
	}
}

// compareData compares the hashes of members at a revision. A hash covers the history since the last compaction. So the
// members must have compacted up to the same revision.
func compareData(members []*probedMember, revision int64) finding {
	first := map[int64]*probedMember{} // by the compacted revision
	for _, p := range members {
		other, found := first[p.compacted]
		if !found {
			first[p.compacted] = p
		} else if p.Hash != other.Hash {
			return finding{levelError, "data", "", fmt.Sprintf("%s and %s have different data at revision %d", other.Name, p.Name, revision),
				"Compare the members' hashes, and replace the member whose hash differs from that of the majority."}
		}
	}
	if len(first) > 1 && first[revision] != nil {
		// A restarted member has forgotten the hash from before the compaction, and hashes the remaining rows.
		return finding{levelWarning, "data", "",
			fmt.Sprintf("not compared on all members, because the newest revision (%d) is already compacted", revision),
			"Run doctor again after the next write."}
	}
	if len(first) > 1 {
		return finding{levelWarning, "data", "", "not compared on all members, because they have compacted up to different revisions",
			"Run doctor again in a minute. A member that is far behind compacts later."}
	}
	return finding{levelOK, "data", "", fmt.Sprintf("equal on %d voting members at revision %d", len(members), revision), ""}
}

// checkQuota compares the size of the stores with the quota. An etcd counts free pages as well.
func (c *clusterChecker) checkQuota() {
	for _, p := range c.Members {
		if p.status == nil || p.status.DbSizeQuota <= 0 {
			continue
		}
		size := p.status.DbSizeInUse
		free := "Compact old revisions and delete the objects that you don't need, or raise --quota-backend-bytes. " +
			"To see what fills the store, run: keelsonctl top --sort-by size"
		if p.Server == "etcd" {
			size, free = p.status.DbSize, free+"\nAfter freeing space, run: etcdctl defrag"
		}
		used := 100 * float64(size) / float64(p.status.DbSizeQuota)
		f := finding{levelOK, "quota", p.Name, fmt.Sprintf("%s of %s used (%.0f%%)",
			humanize.IBytes(uint64(size)), humanize.IBytes(uint64(p.status.DbSizeQuota)), used), ""}
		if used > 95 {
			f.Level, f.Do = levelError, free
		} else if used > 75 {
			f.Level, f.Do = levelWarning, free
		}
		c.add(f)
	}
}

// alarmAdvice says what to do about an alarm.
var alarmAdvice = map[pb.AlarmType]string{
	pb.AlarmType_NOSPACE: "Free up space in the store, as the \"quota\" finding describes. " +
		"If the member runs etcd or is down, also run: etcdctl alarm disarm",
	pb.AlarmType_CORRUPT: "This member's data differs from that of the other members, so the cluster rejects all writes. " +
		"Stop the member, and then run 'etcdctl alarm disarm' on another node. Writes then resume, and you can replace the member.",
}

func (c *clusterChecker) checkAlarms(ctx context.Context) {
	alarms, err := connect.Within(ctx, c.Connection.CommandTimeout, c.client.AlarmList)
	if err != nil {
		c.add(finding{levelWarning, "alarm", "", "the alarms could not be read: " + connect.Reason(err), ""})
		return
	}
	for _, alarm := range alarms.Alarms {
		c.add(c.alarmFinding(alarm))
	}
	if len(alarms.Alarms) == 0 {
		c.add(finding{levelOK, "alarm", "", "none", ""})
	}
}

func (c *clusterChecker) alarmFinding(alarm *pb.AlarmMember) finding {
	name := fmt.Sprintf("%x", alarm.MemberID)
	for _, p := range c.Members {
		if p.id == alarm.MemberID {
			name = p.Name
		}
	}
	return finding{levelError, "alarm", name, alarm.Alarm.String(), alarmAdvice[alarm.Alarm]}
}
