// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/auth"
	"go.uber.org/zap"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"keelson.io/keelson/sqlstore"
)

// Options of an Authority.
type Options struct {
	// Logger. Default: none.
	Logger *zap.Logger
	// Token is the kind of token that clients get, with its options, in the form of --auth-token: "simple" or
	// "jwt,...". Empty: none.
	Token string
	// TokenTTL is how long a simple token lives after its last use. etcd's package takes 0 for 300 seconds.
	TokenTTL time.Duration
	// BcryptCost is the strength of the hashes of passwords. A value that bcrypt does not support is replaced by
	// bcrypt's default, with a warning.
	BcryptCost int
	// ClientCertAuth takes the common name of a client's verified certificate as the name of its user, unless the
	// client has a token.
	ClientCertAuth bool
}

// SimpleToken is the Token that etcd has by default.
const SimpleToken = "simple"

// rootUser may do everything.
const rootUser = "root"

// Authority is etcd's auth store over a store's tables. It is made before the store. The store calls Recover when it is
// opened; only then is the Authority complete.
type Authority struct {
	opts    Options
	tokens  auth.TokenProvider
	waiter  *waiter
	store   *sqlstore.Store
	users   atomic.Pointer[auth.AuthStore] // another one after each snapshot
	enabled atomic.Bool
	// epoch is odd while the store is replaced by a snapshot.
	epoch atomic.Uint64
}

var _ sqlstore.Authority = (*Authority)(nil)

// New returns an Authority for a store that is yet to be opened. Errors: those of etcd for invalid options of tokens.
func New(opts Options) (*Authority, error) {
	opts.Logger = cmp.Or(opts.Logger, zap.NewNop())
	a := &Authority{opts: opts, waiter: newWaiter()}
	logger := opts.Logger
	if opts.Token == SimpleToken {
		logger = nil // it would get a warning about simple tokens, although there may be no users
	}
	var err error
	if a.tokens, err = auth.NewTokenProvider(logger, opts.Token, a.waiter.waitForToken, opts.TokenTTL); err != nil {
		return nil, fmt.Errorf("--auth-token=%s: %w", opts.Token, err)
	}
	return a, nil
}

// EndWaiting ends the waiting of all requests for the entries of their tokens. The tokens then count as invalid.
func (a *Authority) EndWaiting() { a.waiter.close() }

// Close stops the background work and ends all tokens.
func (a *Authority) Close() {
	a.EndWaiting()
	if users := a.users.Load(); users != nil {
		_ = (*users).Close() // has no errors
	}
}

// Users returns etcd's auth store over the tables as they are now.
func (a *Authority) Users() auth.AuthStore { return *a.users.Load() }

// Enabled reports whether clients must say who they are.
func (a *Authority) Enabled() bool { return a.enabled.Load() }

// Disabled reports whether authentication is disabled. If it is, every client may get what was read before the call.
func (a *Authority) Disabled() bool {
	epoch := a.epoch.Load()
	if epoch%2 != 0 {
		a.store.Applied() // waits until Restore ends
		epoch = a.epoch.Load()
	}
	return epoch%2 == 0 && !a.Enabled()
}

// rootKey marks the contexts of the server's own requests.
type rootKey struct{}

// AsRoot returns a context for the server's own requests. They are always permitted.
func AsRoot(ctx context.Context) context.Context { return context.WithValue(ctx, rootKey{}, true) }

// Info returns the user who makes a request, nil if the request names none. It is always nil while authentication is
// disabled. Errors: auth.ErrInvalidAuthToken.
func (a *Authority) Info(ctx context.Context) (*auth.AuthInfo, error) {
	if !a.Enabled() {
		return nil, nil
	}
	if ctx.Value(rootKey{}) != nil {
		return &auth.AuthInfo{Username: rootUser, Revision: a.Users().Revision()}, nil
	}
	info, err := a.Users().AuthInfoFromCtx(ctx)
	if info != nil || err != nil || !a.opts.ClientCertAuth {
		return info, err
	}
	// etcd's method expects a connection with TLS.
	if p, ok := peer.FromContext(ctx); !ok || !isTLS(p.AuthInfo) {
		return nil, nil
	}
	return a.Users().AuthInfoFromTLS(ctx), nil
}

func isTLS(info credentials.AuthInfo) bool {
	_, ok := info.(credentials.TLSInfo)
	return ok
}

// CertificatesAreUsers reports whether a client's certificate names its user.
func (a *Authority) CertificatesAreUsers() bool { return a.opts.ClientCertAuth && a.Enabled() }

// someone is Info, but returns an empty AuthInfo instead of nil.
func (a *Authority) someone(ctx context.Context) (*auth.AuthInfo, error) {
	info, err := a.Info(ctx)
	if info == nil {
		info = &auth.AuthInfo{}
	}
	return info, err
}

// RequireUser refuses requests that name no user.
func (a *Authority) RequireUser(ctx context.Context) error {
	if !a.Enabled() {
		return nil
	}
	info, err := a.Info(ctx)
	if err == nil && info == nil {
		err = auth.ErrUserEmpty
	}
	return err
}

// RequireAdmin refuses clients without the role root.
func (a *Authority) RequireAdmin(ctx context.Context) error {
	if !a.Enabled() {
		return nil
	}
	info, err := a.Info(ctx)
	if err != nil {
		return err
	}
	return a.Users().IsAdminPermitted(info)
}

// RequireRange refuses clients that may not read all of a range. key and rangeEnd are as in a request.
func (a *Authority) RequireRange(ctx context.Context, key, rangeEnd []byte) error {
	if !a.Enabled() {
		return nil
	}
	info, err := a.someone(ctx)
	if err != nil {
		return err
	}
	return a.Users().IsRangePermitted(info, key, rangeEnd)
}

// RequireTxn refuses clients that may not run every operation of a transaction.
func (a *Authority) RequireTxn(ctx context.Context, r *pb.TxnRequest) error {
	if !a.Enabled() {
		return nil
	}
	info, err := a.someone(ctx)
	if err != nil {
		return err
	}
	return a.PermitTxn(info, r)
}

// MayRead returns the check for Read and ReadInParts that a user may read a range of keys. key and rangeEnd are as in a
// request.
func (a *Authority) MayRead(key, rangeEnd []byte) func(*auth.AuthInfo) error {
	return func(info *auth.AuthInfo) error { return a.Users().IsRangePermitted(info, key, rangeEnd) }
}

// Read calls get, which reads from the store, if check permits it to the client. Errors: those of check and get, and
// auth.ErrAuthOldRevision if users or roles changed during the call. The last one takes precedence over an error of
// get.
func (a *Authority) Read(ctx context.Context, check func(*auth.AuthInfo) error, get func() error) error {
	return a.ReadInParts(ctx, check, func(func() error) error { return get() })
}

// ReadInParts is Read for a response that is sent in parts. get must call unchanged after it has read a part and before
// it sends that part, and must return the error if there is one.
func (a *Authority) ReadInParts(ctx context.Context, check func(*auth.AuthInfo) error, get func(unchanged func() error) error) error {
	if a.Disabled() {
		unchanged := func() error {
			if !a.Disabled() {
				return auth.ErrAuthOldRevision
			}
			return nil
		}
		return since(unchanged, get(unchanged))
	}
	unchanged := a.fromNow()
	info, err := a.someone(ctx)
	if err != nil {
		return err
	}
	if err := check(info); err != nil {
		return err
	}
	if info.Revision != 0 && info.Revision != a.Users().Revision() {
		return auth.ErrAuthOldRevision
	}
	return since(unchanged, get(unchanged))
}

// since returns the error of unchanged if there is one, else err.
func since(unchanged func() error, err error) error {
	if changed := unchanged(); changed != nil {
		return changed
	}
	return err
}

// fromNow returns a function that returns auth.ErrAuthOldRevision once users or roles have changed after this call.
func (a *Authority) fromNow() func() error {
	epoch, revision := a.epoch.Load(), a.Users().Revision()
	return func() error {
		if epoch%2 != 0 || a.epoch.Load() != epoch || a.Users().Revision() != revision {
			return auth.ErrAuthOldRevision
		}
		return nil
	}
}

// errNoSecret reaches no client, see authenticate.
var errNoSecret = errors.New("authority: request for a simple token without a secret part")

// errUnknownRequest can't occur: the store passes only requests that Apply handles.
var errUnknownRequest = errors.New("authority: request is not about users and roles")
