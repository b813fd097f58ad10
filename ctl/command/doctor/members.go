// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/dustin/go-humanize"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/server/start"
)

// probedMember is a member of the cluster.
type probedMember struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Endpoint string `json:"endpoint"`
	Server   string `json:"server,omitempty"`  // keelson or etcd
	Version  string `json:"version,omitempty"` // of etcd, or the one that keelson is compatible with
	Keelson  string `json:"keelsonVersion,omitempty"`
	Role     string `json:"role"` // one of the roles below
	Revision int64  `json:"revision,omitempty"`
	Index    uint64 `json:"appliedIndex,omitempty"`
	Size     int64  `json:"size,omitempty"`
	Hash     string `json:"hash,omitempty"` // of all members at one revision
	// Waits is why a member that is down waits at its start, if it says so.
	Waits *start.Reason `json:"waits,omitempty"`

	peerURLs  []string // where other members connect
	id        uint64
	learner   bool
	sick      bool // by its own verdict, or by a read
	late      bool // far behind the leader
	clusterID uint64
	status    *pb.StatusResponse // nil if it does not answer
	err       error              // why it does not
	compacted int64              // the revision that Hash begins with
	httpURL   string             // where it serves HTTP, if not at Endpoint
	metrics   scrape             // nil if they were not read
	unscraped error              // why they were not
}

// The roles. A member is down if it does not answer, and unknown if another one answers at its address.
const (
	roleLeader   = "leader"
	roleFollower = "follower"
	roleLearner  = "learner"
	roleDown     = "down"
	roleUnknown  = "unknown"
)

// unstarted stands for the name of a member that was added, and has never run.
const unstarted = "unstarted"

// errOther is the result of a request to a member that another one has answered.
var errOther = errors.New("a different member answers at this address")

// findMembers asks every member for its state, at an endpoint of --endpoints or else at the URLs that it advertises.
func (c *clusterChecker) findMembers(ctx context.Context, members []*pb.Member) {
	endpoints := c.client.Endpoints()
	given := make([]*probedMember, len(endpoints))
	c.each(len(given), func(i int) {
		given[i] = &probedMember{Endpoint: endpoints[i], Role: roleDown}
		c.ask(ctx, given[i])
	})
	for _, m := range members {
		p := &probedMember{Role: roleDown}
		if at := slices.IndexFunc(given, func(g *probedMember) bool { return g.status != nil && g.id == m.ID }); at >= 0 {
			p = given[at]
		}
		p.id = m.ID
		p.ID = fmt.Sprintf("%x", m.ID)
		p.Name = cmp.Or(m.Name, unstarted)
		p.peerURLs = m.PeerURLs
		p.learner = m.IsLearner
		// An endpoint may lead to a member that its advertised URLs do not lead to.
		if at := slices.IndexFunc(given, p.waitsLike); at >= 0 && p.status == nil {
			p.Endpoint = given[at].Endpoint
			p.Waits = given[at].Waits
		}
		c.Members = append(c.Members, p)
	}
	c.each(len(members), func(i int) {
		p := c.Members[i]
		for _, url := range members[i].ClientURLs {
			if p.status == nil && !p.waits() {
				c.askAt(ctx, p, url)
			}
		}
		if p.status == nil && len(members[i].ClientURLs) == 0 {
			p.noteWaitReason(c.askPeerPort(ctx, p.peerURLs))
		}
		if errors.Is(p.err, errOther) {
			p.Role = roleUnknown
		}
	})
	slices.SortFunc(c.Members, func(a, b *probedMember) int { return cmp.Compare(a.Name, b.Name) })
	for _, g := range given {
		if g.status != nil && !slices.ContainsFunc(c.Members, func(p *probedMember) bool { return p.id == g.id }) {
			g.Name = g.Endpoint
			c.unlisted = append(c.unlisted, g)
		}
		if g.waits() && !slices.ContainsFunc(slices.Concat(c.Members, c.waiting), g.waitsLike) {
			c.waiting = append(c.waiting, g)
		}
	}
}

// each calls fn for n numbers at the same time.
func (c *clusterChecker) each(n int, fn func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { fn(i) })
	}
	all.Wait()
}

// askAt asks a member for its state at a URL that it advertises. If the member does not answer at one URL, and another
// member answers at the next, then the first error says more.
func (c *clusterChecker) askAt(ctx context.Context, p *probedMember, url string) {
	endpoint := p.Endpoint
	err := p.err
	p.Endpoint = url
	c.ask(ctx, p)
	if err != nil && errors.Is(p.err, errOther) {
		p.Endpoint = endpoint
		p.err = err
	}
}

// ask asks the server at an endpoint for its state. If p has an id, only the member with this id counts.
func (c *clusterChecker) ask(ctx context.Context, p *probedMember) {
	var s *pb.StatusResponse
	said, err := callOrAskStart(ctx, c.Env, []string{p.Endpoint}, func() (err error) {
		s, err = c.Connection.Status(ctx, c.client, p.Endpoint)
		return err
	})
	if err != nil {
		p.noteWaitReason(said[0])
	} else if p.id != 0 && p.id != s.Header.MemberId {
		err = errOther
	}
	if p.err = err; err != nil {
		return
	}
	p.status = s
	p.id = s.Header.MemberId
	p.ID = fmt.Sprintf("%x", p.id)
	p.clusterID = s.Header.ClusterId
	p.Version = s.Version
	p.Revision = s.Header.Revision
	p.Index = s.RaftAppliedIndex
	p.Size = s.DbSize
	switch {
	case s.IsLearner:
		p.Role = roleLearner
	case s.Leader == s.Header.MemberId:
		p.Role = roleLeader
	default:
		p.Role = roleFollower
	}
	p.Server = c.serverAt(ctx, p.Endpoint)
}

// failure says why a member does not answer.
func (p *probedMember) failure() string {
	if p.err == nil {
		return ", and has no client URL because it has not started yet"
	}
	return fmt.Sprintf(" at %s: %s", p.Endpoint, connect.Reason(p.err))
}

// serverAt tells keelson from etcd by a service that etcd lacks.
func (c *clusterChecker) serverAt(ctx context.Context, endpoint string) string {
	conn, err := c.client.Dial(endpoint)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	_, err = connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (*objectspb.UsageResponse, error) {
		return objectspb.NewObjectsClient(conn).Usage(ctx, &objectspb.UsageRequest{Key: []byte{0}})
	})
	if status.Code(err) == codes.Unimplemented {
		return "etcd"
	}
	return "keelson"
}

// Widths of the columns that compare members, with the space after each.
const (
	titleWidth                = 10
	leastMember, widestMember = 10, 12
)

// compareMembers writes the members side by side, as many as there is room for.
func compareMembers(out io.Writer, members []*probedMember, width int) {
	rows := []struct {
		title string
		cell  func(*probedMember) string
	}{
		{"member", func(p *probedMember) string { return p.Name }},
		{"server", func(p *probedMember) string { return p.Server }},
		{"keelson", func(p *probedMember) string { return p.Keelson }},
		{"version", func(p *probedMember) string { return p.Version }},
		{"role", (*probedMember).shownRole},
		{"revision", func(p *probedMember) string { return fmt.Sprint(p.Revision) }},
		{"index", func(p *probedMember) string { return fmt.Sprint(p.Index) }},
		{"size", func(p *probedMember) string { return humanize.IBytes(uint64(p.Size)) }},
		{"hash", func(p *probedMember) string { return p.Hash }},
	}
	column := max(min((width-titleWidth)/max(len(members), 1), widestMember), leastMember)
	for together := range slices.Chunk(members, max((width-titleWidth)/column, 1)) {
		for _, row := range rows {
			w := cli.Widths{titleWidth - 1}
			cells := []string{row.title}
			for _, p := range together {
				cell := "-"
				if p.status != nil || row.title == "member" || row.title == "role" {
					cell = cmp.Or(cli.Printable(row.cell(p)), "-")
				}
				w = append(w, column-1)
				cells = append(cells, cell)
			}
			_, _ = fmt.Fprintln(out, w.Line(cells, 1))
		}
		_, _ = fmt.Fprintln(out)
	}
}

// shownRole returns the role for people. In JSON a member that waits is down, for the programs that look for that.
func (p *probedMember) shownRole() string {
	if p.waits() {
		return "waiting"
	}
	return p.Role
}

// hostOf returns the host of a URL or of an endpoint without a scheme.
func hostOf(endpoint string) (host, address string, secure bool) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return "", "", false
	}
	return u.Hostname(), u.Host, u.Scheme == "https"
}
