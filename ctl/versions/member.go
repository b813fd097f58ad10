// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Member is a Source: a member that runs. It can be an etcd, which only knows the state of its revisions. If the member
// lacks a part of an answer, the member of its cluster that knows most takes its place.
type Member struct {
	// CertificateUser is the common name of the client's certificate. It is the user, unless the client has logged in.
	CertificateUser string
	// Relays is set if the client's endpoints are relays, which take a while to start. Await returns those that run.
	// The Member then ignores the client URLs of the other members.
	Relays interface {
		Await(context.Context) (endpoints []string)
	}
	// Masks makes each query Masked, and masks the Secrets that Follow passes.
	Masks bool

	client   *clientv3.Client
	endpoint string             // of the first member
	first    *pb.ResponseHeader // of the first member
	conn     *grpc.ClientConn   // to the member that is asked, which has newest, while others may lag behind
	newest   int64              // revision, since the first Read

	searched bool               // for others
	members  int                // of the cluster; 0 if that is unknown
	others   []*grpc.ClientConn // to the members that may take the place of the asked one
	dialed   []*grpc.ClientConn // all connections
}

// NewMember returns the Source at the first endpoint of a client that answers within a timeout. Its Close closes the
// client.
func NewMember(ctx context.Context, client *clientv3.Client, timeout time.Duration) (*Member, error) {
	var errs []error
	for _, endpoint := range client.Endpoints() {
		conn, err := client.Dial(endpoint)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		request, cancel := context.WithTimeout(ctx, timeout)
		r, err := pb.NewMaintenanceClient(conn).Status(request, &pb.StatusRequest{})
		cancel()
		if err == nil {
			return &Member{client: client, endpoint: endpoint, first: r.Header, conn: conn, dialed: []*grpc.ClientConn{conn}}, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", endpoint, rpctypes.Error(err)), conn.Close())
	}
	return nil, errors.Join(errs...)
}

// Renew makes a Member as new, for a command that runs for long: it knows the later revisions, and turns to another
// endpoint if its member does not answer within a timeout.
func (m *Member) Renew(ctx context.Context, timeout time.Duration) error {
	fresh := &Member{client: m.client, endpoint: m.endpoint, first: m.first, conn: m.dialed[0]}
	request, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := pb.NewMaintenanceClient(fresh.conn).Status(request, &pb.StatusRequest{})
	if err != nil {
		if fresh, err = NewMember(ctx, m.client, timeout); err != nil {
			return err
		}
	}
	for _, conn := range m.dialed {
		if conn != fresh.conn {
			_ = conn.Close() // nothing is under way on it
		}
	}
	fresh.CertificateUser = m.CertificateUser
	fresh.dialed = []*grpc.ClientConn{fresh.conn}
	fresh.Relays = m.Relays
	fresh.Masks = m.Masks
	*m = *fresh
	return nil
}

// Read implements Source.
func (m *Member) Read(ctx context.Context, q Query, fn func(Version) error) (p Period, err error) {
	if q.Until == (Moment{}) {
		q.Until = Newest // also of a member that gets further writes
	}
	if m.newest == 0 {
		// This read is linearizable, and needs no other permission than the next one.
		r, err := pb.NewKVClient(m.conn).Range(ctx, &pb.RangeRequest{Key: q.firstKey(), CountOnly: true})
		if err != nil {
			return p, readError(&q, err)
		}
		m.newest = r.Header.Revision
	}
	if err := q.check(Period{OldestTime: time.UnixMilli(0)}, m.newest); err != nil {
		return p, err
	}
	pass := q.once(&p, func(v Version) error {
		if v.Next > m.newest { // no read passes that write, so this version is the last one
			v.Next = 0
		}
		return fn(v)
	})
	err = m.versions(ctx, &q, &p, pass, func() bool { return q.missing(p) > 0 && !p.Restricted && m.switchMember(ctx, &q, q.missing(p)) })
	if status.Code(err) == codes.Unimplemented {
		p, err = m.list(ctx, q, pass)
		beyond := errors.Is(err, ErrNoTimes) || errors.Is(err, ErrNoHistory) || errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted)
		if beyond && m.switchMember(ctx, &q, missingAll) {
			err = errTurned
		}
	}
	if errors.Is(err, errTurned) {
		err = m.versions(ctx, &q, &p, pass, func() bool { return false })
	}
	p.HasUnaskedMember = m.searched && q.missing(p) > 0 && m.members != 1+len(m.others)
	if status.Code(err) == codes.Aborted {
		return p, ErrDeleted
	}
	if _, remote := status.FromError(err); remote && err != nil {
		err = readError(&q, err)
	}
	return p, err
}

// readError adds the key to an error of the member. A command may read keys that its user has not named.
func readError(q *Query, err error) error {
	if len(q.Group) > 1 && q.Keys == nil {
		return fmt.Errorf("read %d resources under %s/: %w", len(q.Group), q.Prefix, rpctypes.Error(err))
	}
	return fmt.Errorf("read %s: %w", q.firstKey(), rpctypes.Error(err))
}

// errTurned says that another member is to be asked.
var errTurned = errors.New("another member has a more complete history")

// errOlder refuses a member that has ignored the ranges. Its empty answer would look as if nothing had happened.
var errOlder = errors.New("the member runs an older version of keelson than this keelsonctl needs. " +
	"Restart the member with the new version, or use the keelsonctl of the member's version")

// request returns a query as the service has it.
func (m *Member) request(q *Query) *objectspb.VersionsRequest {
	r := &objectspb.VersionsRequest{
		Since: m.moment(q.Since), Until: m.moment(q.Until), Changed: q.Changed, Withheld: q.Withheld,
		FromKey: []byte(q.from), Limit: int64(q.limit), Detail: q.Detail, MaskSecrets: q.Masked || m.Masks,
		OnlyDeletions: q.OnlyDeletions, OnlyPending: q.OnlyPending,
	}
	for _, one := range q.ranges() {
		r.Ranges = append(r.Ranges, &objectspb.KeyRange{Key: one.Key, RangeEnd: one.End})
	}
	return r
}

// versions asks a member of keelson. Before the first version, it sets p, and ends with errTurned if turn says so.
func (m *Member) versions(ctx context.Context, q *Query, p *Period, pass passer, turn func() bool) error {
	ctx, cancel := context.WithCancel(ctx) // ends the stream
	defer cancel()
	stream, err := objectspb.NewObjectsClient(m.conn).Versions(ctx, m.request(q))
	for err == nil {
		var r *objectspb.VersionsResponse
		if r, err = stream.Recv(); err != nil {
			break
		}
		if r.Period != nil {
			if r.Period.Ranges == 0 {
				return errOlder
			}
			if *p = q.period(r.Period); turn() {
				return errTurned
			}
			err = q.check(*p, m.newest)
		}
		for i := 0; err == nil && i < len(r.Versions); i++ {
			err = pass(version(r.Versions[i]), int(r.Versions[i].Size))
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// moment returns a moment as the service has it.
func (m *Member) moment(at Moment) *objectspb.Moment {
	switch {
	case at == Moment{}:
		return nil
	case at == Newest:
		at.Revision = m.newest
	case !at.Time.IsZero():
		return &objectspb.Moment{At: &objectspb.Moment_Time{Time: at.Time.UnixMilli()}}
	}
	return &objectspb.Moment{At: &objectspb.Moment_Revision{Revision: at.Revision}}
}

func (q *Query) period(p *objectspb.Period) Period {
	return Period{
		Since: p.Since, Until: p.Until, SinceMax: max(p.Since, p.SinceMax), UntilMax: max(p.Until, p.UntilMax),
		Oldest: p.Oldest, Named: p.GetNamed(), Shorter: p.Shorter, Restricted: p.Restricted,
		OldestTime: timeOf(p.OldestTime), Time: timeOf(p.Time), next: string(p.NextKey),
		Crowded: p.Crowded, Corrupt: p.Corrupt, Others: p.OthersOldest, OthersTime: timeOf(p.OthersOldestTime),
		HasBackups: p.GetHasBackups(), NoBackups: p.HasBackups != nil && !*p.HasBackups,
		MaskID: p.MaskId, Apart: q.resourcesAt(p.Apart),
	}
}

// timeOf returns the time of milliseconds since 1970, of which 0 means none.
func timeOf(milliseconds int64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(milliseconds)
}

func version(v *objectspb.Version) *past.Version {
	row := sqldb.Row{Key: v.Key, Revision: v.Revision, CreateRevision: v.CreateRevision, Version: v.Version, Tombstone: v.Deleted, Value: v.Value, Time: v.Time}
	if v.Approximate {
		row.Time = -row.Time
	}
	return &past.Version{Row: row, End: v.NextRevision, Withheld: v.Withheld}
}

// pageKeys is the number of objects in a page, which is kube-apiserver's for lists.
const pageKeys = 500

// list asks an etcd for the state at a revision.
func (m *Member) list(ctx context.Context, q Query, pass passer) (p Period, err error) {
	switch {
	case !q.Since.Time.IsZero() || !q.Until.Time.IsZero():
		return p, ErrNoTimes
	case q.Since != q.Until:
		return p, ErrNoHistory
	}
	revision := min(q.Since.Revision, m.newest)
	p = Period{Since: revision, Until: revision, SinceMax: revision, UntilMax: revision}
	if q.Changed { // nothing changes within one revision
		return p, nil
	}
	for _, r := range q.ranges() {
		if p.next, err = m.listRange(ctx, &q, r, revision, pass); err != nil {
			return p, err
		}
	}
	return p, nil
}

// listRange passes the keys of a range at a revision. If the query is for a page, it returns the first key of the next
// page.
func (m *Member) listRange(ctx context.Context, q *Query, r past.Range, revision int64, pass passer) (next string, _ error) {
	key := string(r.Key)
	if len(r.End) > 0 {
		key = max(key, q.from)
	}
	for {
		page, err := pb.NewKVClient(m.conn).Range(ctx, &pb.RangeRequest{Key: []byte(key), RangeEnd: r.End, Revision: revision, Limit: pageKeys})
		if err != nil {
			return "", err
		}
		for _, kv := range page.Kvs {
			row := sqldb.Row{Key: kv.Key, Revision: kv.ModRevision, CreateRevision: kv.CreateRevision, Version: kv.Version, Value: kv.Value}
			if err := pass(&past.Version{Row: row}, 0); err != nil {
				return "", err
			}
			key = string(kv.Key) + "\x00"
		}
		switch {
		case !page.More:
			return "", nil
		case q.limit > 0:
			return key, nil
		}
	}
}

// Follow implements Source.
func (m *Member) Follow(ctx context.Context, s Selection, after int64, fn func(Version) error) error {
	if m.Masks {
		ctx = objectspb.WithMasks(ctx)
	}
	keys := past.QueryOf(s.ranges())
	watch := m.client.Watch(clientv3.WithRequireLeader(ctx), string(keys.Key),
		clientv3.WithRange(string(keys.End)), clientv3.WithRev(after+1), clientv3.WithPrevKV())
	for r := range watch {
		if err := r.Err(); err != nil {
			return err
		}
		for _, e := range r.Events {
			row := sqldb.Row{
				Key: e.Kv.Key, Revision: e.Kv.ModRevision, CreateRevision: e.Kv.CreateRevision, Version: e.Kv.Version,
				Tombstone: e.Type == clientv3.EventTypeDelete, Value: e.Kv.Value,
			}
			if v, ok := s.version(&past.Version{Row: row}); ok {
				v.Before = e.PrevKv.GetValue()
				v.StoredSize = objectspb.StoredSize(e.Kv)
				if err := fn(v); err != nil {
					return err
				}
			}
		}
	}
	return ctx.Err()
}

// Close implements Source.
func (m *Member) Close() error {
	var errs []error
	for _, conn := range m.dialed {
		errs = append(errs, conn.Close())
	}
	return errors.Join(append(errs, m.client.Close())...)
}
