// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/raftlog/disk"
)

func joinCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join URL",
		Short: "Move this member's data aside, and join it to a cluster",
		Long: `URL is the client URL of a working member, such as the member that you restored. This member's old
data is kept in a dated subdirectory of the data directory. If the cluster already has a member with
this machine's peer URL, that member is replaced. The command changes no settings, and does not need
--auto-join.

If this member's data already belongs to that cluster, the command keeps the data and only starts
the member. If the command is interrupted, run it again.`,
		Example: `  # Join the member that was restored on 10.0.0.1
  keelsonctl node join https://10.0.0.1:2379

  # Check that the member can join, and show the steps
  keelsonctl node join https://10.0.0.1:2379 --dry-run`,
		Args: cobra.ExactArgs(1),
	}
	env.Connection.AddFlags(cmd.Flags())
	env.Needs(cmd).FillConnection = func(f *fill.Filler) error { return env.Connection.FillTLS(f, cmd.Flags().Arg(0)) }
	onNode(cmd, env, func(ctx context.Context, n *host.Node, args []string) (*host.Result, error) {
		j := &joiner{Env: env, node: n, url: args[0]}
		defer j.close()
		return n.Run(ctx, &host.Job{
			Name: "node join " + j.url, Check: j.check, Replaces: "join",
			Change: j.add, Does: "add the member to the cluster as a learner", Admit: j.promote, Withdraw: j.withdraw,
			FailureAdvice: "Fix the cause, and run the command again.",
		})
	})
	return cmd
}

// joiner makes the member of a node one of the cluster at a URL.
type joiner struct {
	*cli.Env
	node   *host.Node
	url    string
	client *clientv3.Client // once it is needed
}

func (j *joiner) close() {
	if j.client != nil {
		_ = j.client.Close() // all answers have come
	}
}

// members returns the members after a linearizable read.
func (j *joiner) members(ctx context.Context) (list *clientv3.MemberListResponse, err error) {
	if j.client == nil {
		// The client outlives Ctrl-C, because a rollback needs it.
		if j.client, err = j.Connection.Connect(context.WithoutCancel(ctx), j.url); err != nil {
			return nil, err
		}
	}
	list, err = connect.Within(ctx, j.Connection.CommandTimeout, func(ctx context.Context) (*clientv3.MemberListResponse, error) {
		return j.client.MemberList(ctx)
	})
	if err != nil {
		return nil, j.Connection.Explain("cannot get the member list from "+j.url, err)
	}
	return list, nil
}

// self returns the member of a list to which the node's WAL belongs, or nil.
func (j *joiner) self(list *clientv3.MemberListResponse) *pb.Member {
	id, found, err := disk.ReadIdentity(j.node.Dir.WAL)
	if err != nil || !found || id.ClusterID != list.Header.ClusterId {
		return nil // a WAL that can't be read is kept, like any other
	}
	i := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID == id.MemberID })
	if i < 0 {
		return nil
	}
	return list.Members[i]
}

func (j *joiner) peerURLs() []string { return j.node.Settings.InitialAdvertisePeerURLs.StringSlice() }

func (j *joiner) hasOwnURL(m *pb.Member) bool {
	return slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(j.peerURLs(), url) })
}

func (j *joiner) check(ctx context.Context) error {
	own := j.node.Settings
	if !own.Given["initial-advertise-peer-urls"] {
		return fmt.Errorf("--initial-advertise-peer-urls is not set in %s. Set it there, "+
			"because the other members need this member's address", own.File)
	}
	if err := j.node.CheckKeelson(ctx); err != nil {
		return err
	}
	list, err := j.members(ctx)
	if err != nil {
		return err
	}
	if j.self(list) != nil {
		j.node.Say("this member already belongs to the cluster, so its data is kept")
		return host.ErrDone
	}
	if j.node.Serves(ctx) {
		return fmt.Errorf("this member belongs to a different cluster than %s, and its current cluster still has a quorum. "+
			"If you want this member to leave its current cluster, run 'keelsonctl node stop' first", j.url)
	}
	for _, m := range list.Members {
		hasStarted := m.Name != ""
		halfTheSame := (m.Name == own.Name) != j.hasOwnURL(m)
		if hasStarted && halfTheSame {
			return fmt.Errorf("the cluster already has a member %s at %s. Only its name or only its peer URL matches this member, "+
				"but both must match. Correct this member's name or peer URL, or run 'etcdctl member remove %x'",
				m.Name, strings.Join(m.PeerURLs, ","), m.ID)
		}
	}
	return nil
}

// add replaces the member with this node's peer URL by a learner.
func (j *joiner) add(ctx context.Context) error {
	if host.Accepts(ctx, j.peerURLs()) == nil { // settings that were copied from another node must not remove that
		return fmt.Errorf("this member is stopped, but another process answers at its peer URL %s. "+
			"Set --initial-advertise-peer-urls to this member's own address", j.peerURLs()[0])
	}
	var added *clientv3.MemberAddResponse
	err := j.retry(ctx, func(ctx context.Context) error {
		list, err := j.members(ctx)
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			if j.hasOwnURL(m) {
				if _, err := j.client.MemberRemove(ctx, m.ID); err != nil {
					return err
				}
			}
		}
		added, err = j.client.MemberAddAsLearner(ctx, j.peerURLs())
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot add this member to the cluster at %s: %w", j.url, err)
	}
	handOver := j.node.Settings.Handover(j.node.Dir)
	if err := j.node.Dir.CreateJoining(disk.Identity{ClusterID: added.Header.ClusterId, MemberID: added.Member.ID}); err != nil {
		return err
	}
	return handOver()
}

// withdraw removes the learner of a join that has failed. It would keep the next node from joining.
func (j *joiner) withdraw(ctx context.Context) error {
	if j.client == nil { // the cluster was never reached
		return nil
	}
	return j.retry(ctx, func(ctx context.Context) error {
		list, err := j.members(ctx)
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			if m.IsLearner && m.Name == "" && j.hasOwnURL(m) {
				_, err = j.client.MemberRemove(ctx, m.ID)
			}
		}
		return err
	})
}

// turnLimit is how long a node waits while another one joins a cluster with a small store.
const turnLimit = 15 * time.Minute

// temporaryRefusals are the refusals after which another try may succeed. The last three come if the members have
// changed since they were listed, as by the last request of a join that was killed.
var temporaryRefusals = []error{
	rpctypes.ErrUnhealthy, rpctypes.ErrTooManyLearners,
	rpctypes.ErrMemberNotFound, rpctypes.ErrMemberExist, rpctypes.ErrPeerURLExist,
}

// retry repeats a change of the members while the cluster refuses it for the moment.
func (j *joiner) retry(ctx context.Context, change func(context.Context) error) error {
	said := ""
	status, _ := j.Connection.Status(ctx, j.client, j.client.Endpoints()[0]) // without it, the store counts as small
	for end := time.Now().Add(turnLimit + connect.StoreTime(status.GetDbSize())); ; {
		ask, cancel := context.WithTimeout(ctx, 2*j.Connection.CommandTimeout)
		err := change(ask)
		cancel()
		temporary := slices.ContainsFunc(temporaryRefusals, func(refusal error) bool { return errors.Is(err, refusal) })
		if !temporary || time.Now().After(end) {
			return err
		}
		if err.Error() != said {
			said = err.Error()
			j.node.Say("waiting until the cluster accepts another member (%s)", said)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
}

// promote gives the member its vote. The cluster refuses that until the member has caught up.
func (j *joiner) promote(ctx context.Context) error {
	list, err := j.members(ctx)
	if err != nil {
		return err
	}
	m := j.self(list)
	switch {
	case m == nil:
		return errors.New("this member is not in the cluster's member list")
	case !m.IsLearner:
		return nil
	case m.Name == "": // a voter that fails at its start would cost a cluster of one its quorum
		return errors.New("this member has not finished starting (the cluster's member list does not show its name yet)")
	}
	_, err = connect.Within(ctx, j.Connection.CommandTimeout, func(ctx context.Context) (*clientv3.MemberPromoteResponse, error) {
		return j.client.MemberPromote(ctx, m.ID)
	})
	return err
}
