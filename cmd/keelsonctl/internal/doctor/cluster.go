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
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/connect"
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
	defer client.Close()
	c := &clusterChecker{Env: a.Env, examination: e, client: client}
	list, err := c.listMembers(ctx)
	if err != nil {
		return a.Connection.Explain("list the members", err)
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
	switch text := err.Error(); {
	case strings.Contains(text, connect.CheckMajority):
		return fmt.Errorf("%w. A member that was restarted answers only when it has a quorum: start the others, or see %s", err, quorumRunbook)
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
	f := finding{Level: levelOK, Check: "quorum", Text: fmt.Sprintf("%d of %d voting members answer, %d are needed", alive, voters, quorum)}
	switch {
	case unknown > 0 && alive+unknown >= quorum:
		f.Level, f.Do = levelWarning, "The others may run, but doctor can't reach them. Correct their addresses first."
	case alive < quorum && slices.ContainsFunc(c.Members, (*probedMember).waits):
		f.Level, f.Do = levelError, "The cluster accepts no writes. Begin with the members that wait at their start: each says why."
	case alive < quorum:
		lost := "restore the cluster: see docs/restore.md."
		if alive > 0 {
			lost = "turn them off, and let one member continue alone with 'keelsonctl recover': see " + quorumRunbook
		}
		f.Level, f.Do = levelError, "The cluster accepts no writes. Start the members that do not answer. If they are lost for good, "+lost
	case alive == quorum && alive < voters:
		f.Level, f.Do = levelWarning, "The loss of one more member stops the cluster. Bring the others back."
	case voters%2 == 0:
		f.Level, f.Do = levelWarning, fmt.Sprintf("Use an odd number: %d members survive no more failures than %d.", voters, voters-1)
	}
	c.add(f)
	c.stopped = f.Level == levelError || len(leaders) == 0
	if len(leaders) != 1 {
		do := "Check the network between the members, and how fast their disks sync."
		if f.Level == levelError {
			do = "No leader is elected until the quorum is back."
		}
		c.add(finding{levelError, "leader", "", fmt.Sprintf("the members know %d leaders instead of one", len(leaders)), do})
	}
	c.checkAnswers()
}

// checkAnswers looks for members that do not answer. It comes after the quorum, which the advice depends on.
func (c *clusterChecker) checkAnswers() {
	for _, p := range slices.Concat(c.Members, c.waiting) {
		if p.waits() {
			c.add(waitFinding(p.Name, p.Waits))
		} else if p.Role == roleUnknown {
			c.add(finding{levelError, "member", p.Name, fmt.Sprintf("advertises %s, where another member answers", p.Endpoint),
				"Start it with --advertise-client-urls and an address that leads to it from all machines. To examine it now, name its address in --endpoints."})
		} else if p.status == nil {
			lost := "If its machine or disk is lost, replace the member: etcdctl member remove " + p.ID
			if c.stopped {
				lost = "It can't be replaced while the cluster has no quorum."
			}
			c.add(finding{levelError, "member", p.Name, "does not answer" + p.failure(), "Start it, or check the network (" + downRunbook + "). " + lost})
		}
	}
}

// checkIdentities looks for servers of other clusters, also in the data directory.
func (c *clusterChecker) checkIdentities(clusterID uint64, dir datadir.Dir) {
	f := finding{Level: levelOK, Check: "cluster id", Text: fmt.Sprintf("%x everywhere", clusterID)}
	for _, p := range c.unlisted {
		f = finding{levelError, "cluster id", p.Name, fmt.Sprintf("belongs to cluster %x, the others to %x", p.clusterID, clusterID),
			"Correct --endpoints. If the server should be a member, add it to the cluster and start it with an empty directory."}
		c.add(f)
	}
	for _, p := range c.Members {
		if p.status != nil && p.clusterID != clusterID { // a restored member keeps its id
			f = finding{levelError, "cluster id", p.Name, fmt.Sprintf("answers for cluster %x, the others for %x", p.clusterID, clusterID),
				"Split brain: choose the cluster that counts (docs/monitoring.md#keelsonsecondcluster). Run doctor on that node, too."}
			c.add(f)
		}
	}
	if dir.Data != "" {
		switch own, found, err := disk.ReadIdentity(dir.WAL); {
		case err != nil:
			f = finding{levelError, "cluster id", dir.WAL, err.Error(), cmp.Or(otherUser(err), "If the log is damaged, replace the member.")}
			c.add(f)
		case found && own.ClusterID != clusterID:
			f = finding{levelError, "cluster id", dir.Data, fmt.Sprintf("belongs to cluster %x, and the endpoints to %x", own.ClusterID, clusterID),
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
		c.add(finding{levelWarning, "version", "", "the members have different versions", "Finish the upgrade, one member after the other."})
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
				"If another member fails, writes may wait until this one has caught up. Look at its disk, its CPU, and its network to the leader."})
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
	text := fmt.Sprintf("waiting up to %v for %s to hash its %s; Ctrl-C prints the other findings", limit, p.Name, humanize.IBytes(uint64(p.Size)))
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
				"Find out which member is wrong by the hash of the majority, and replace it."}
		}
	}
	if len(first) > 1 && first[revision] != nil {
		// A restarted member has forgotten the hash from before the compaction, and hashes the remaining rows.
		return finding{levelWarning, "data", "", fmt.Sprintf("not compared on all members, because revision %d, the newest one, is compacted", revision),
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
		size, free := p.status.DbSizeInUse, "Compact the history and delete what is not needed, or raise --quota-backend-bytes. See who fills the store: keelsonctl top --sort-by size"
		if p.Server == "etcd" {
			size, free = p.status.DbSize, free+". Then run: etcdctl defrag"
		}
		used := 100 * float64(size) / float64(p.status.DbSizeQuota)
		f := finding{levelOK, "quota", p.Name, fmt.Sprintf("%s of %s are used (%.0f%%)", humanize.IBytes(uint64(size)), humanize.IBytes(uint64(p.status.DbSizeQuota)), used), ""}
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
	pb.AlarmType_NOSPACE: "Free space as the finding about the quota says. " +
		"The alarm of an etcd, or of a member that is down, also needs: etcdctl alarm disarm",
	pb.AlarmType_CORRUPT: "The data of this member differ from those of the others, and the cluster refuses all writes. " +
		"Stop the member. Then run on another node: etcdctl alarm disarm. Writes continue, and you can replace the member.",
}

func (c *clusterChecker) checkAlarms(ctx context.Context) {
	alarms, err := connect.Within(ctx, c.Connection.CommandTimeout, c.client.AlarmList)
	if err != nil {
		c.add(finding{levelWarning, "alarm", "", "the alarms were not read: " + connect.Reason(err), ""})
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
