// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"keelson.io/keelson/ctl/connect"
)

// systemNamespace is a key that each Kubernetes cluster has in its main store, unless the cluster has another prefix.
const systemNamespace = "/registry/namespaces/kube-system"

// askMember returns the greeting, or why the member can't serve reads. The relay asks because it is next to the member,
// whereas each question would cost the caller a round trip.
func askMember(ctx context.Context, c *connect.Connection, dial dialer) (greeting, error) {
	conn, err := grpc.NewClient("passthrough:///member", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))
	if err != nil {
		return greeting{}, err
	}
	defer func() { _ = conn.Close() }() // it has only asked
	ctx, cancel := context.WithTimeout(ctx, c.DialTimeout+c.CommandTimeout)
	defer cancel()
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	switch {
	case connect.Refused(err): // the caller may log in with a password
	case err != nil:
		return greeting{}, fmt.Errorf("the member does not answer at %s (%s)", c.Endpoints[0], connect.Reason(err))
	case status.IsLearner:
		return greeting{}, errors.New("the member is a learner, and serves no reads yet")
	case status.Leader == 0:
		return greeting{}, errors.New("the member has no leader")
	}

	// If a request is refused or fails, its fact stays unknown. The caller's own requests report any fault.
	members, _ := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	system, _ := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(systemNamespace), CountOnly: true, Serializable: true})
	g := greeting{
		Protocol: protocol, PodUser: connect.PodUser{Name: c.CommonName},
		ClusterID: status.GetHeader().GetClusterId(), Members: len(members.GetMembers()), HasNamespaces: system.GetCount() > 0,
	}
	if system == nil { // only a refused read needs an explanation
		g.askAuth(ctx, pb.NewAuthClient(conn))
	}
	return g, nil
}

// askAuth finds out whether the member rejects the Pod's certificate.
func (g *greeting) askAuth(ctx context.Context, auth pb.AuthClient) {
	status, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if !status.GetEnabled() && !connect.Refused(err) {
		return
	}
	// Unlike Status, AuthStatus needs no user.
	g.ClusterID = cmp.Or(g.ClusterID, status.GetHeader().GetClusterId())
	_, err = auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: g.Name})
	g.IsUnknown = g.Name != "" && errors.Is(rpctypes.Error(err), rpctypes.ErrUserNotFound)
	g.IsAnonymous = !g.IsUnknown && (g.Name == "" || connect.Refused(err))
}
