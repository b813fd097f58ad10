// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/pemfile"
)

// Connection says how to reach a cluster. Flags, environment variables and defaults are etcdctl's.
type Connection struct {
	flags *pflag.FlagSet

	Endpoints                   []string
	TLS                         transport.TLSInfo
	insecure, skipVerify        bool
	user, password              string
	DialTimeout, CommandTimeout time.Duration
	keepAliveTime, keepAliveTTL time.Duration

	// CommonName is that of the client's certificate, once ClientTLS has read it.
	CommonName string

	// Relays is set if the members are reached through kube-apiserver.
	Relays Relays
	// TakesPods says that the command has --pod, so that an error may suggest the flag.
	TakesPods bool
}

const endpointsFlag = "endpoints"

// AddFlags gives a command that connects the flags of etcdctl, except --endpoints. All commands share one set of flags,
// which therefore knows what the command line has set.
func (c *Connection) AddFlags(flags *pflag.FlagSet) {
	if c.flags == nil {
		c.makeFlags()
	}
	c.flags.VisitAll(func(f *pflag.Flag) {
		if f.Name != endpointsFlag {
			flags.AddFlag(f)
		}
	})
}

// AddEndpoints adds --endpoints, for a command that has no other way to name a server.
func (c *Connection) AddEndpoints(flags *pflag.FlagSet) { flags.AddFlag(c.flags.Lookup(endpointsFlag)) }

// HasFlag says whether a flag is one of the connection, and not a command's own flag with the same name.
func (c *Connection) HasFlag(f *pflag.Flag) bool {
	return c.flags != nil && c.flags.Lookup(f.Name) == f
}

func (c *Connection) makeFlags() {
	c.flags = pflag.NewFlagSet("connection", pflag.ContinueOnError)
	f := c.flags
	f.StringSliceVar(&c.Endpoints, endpointsFlag, []string{"127.0.0.1:2379"}, "Client URLs of the members, separated by commas.")
	f.StringVar(&c.TLS.TrustedCAFile, "cacert", "", "CA bundle for verifying the servers' certificates.")
	f.StringVar(&c.TLS.CertFile, "cert", "", "Client certificate file, for mTLS.")
	f.StringVar(&c.TLS.KeyFile, "key", "", "Private key file of --cert.")
	f.BoolVar(&c.insecure, "insecure-transport", true, "Connect without TLS, unless you pass a TLS flag or an https endpoint.")
	f.BoolVar(&c.skipVerify, "insecure-skip-tls-verify", false, "Accept any server certificate. For tests only.")
	f.StringVar(&c.user, "user", "", "User to log in as, either name:password or a name together with --password.")
	f.StringVar(&c.password, "password", "", "Password of --user.")
	f.DurationVar(&c.DialTimeout, "dial-timeout", 2*time.Second, "Timeout for connecting.")
	f.DurationVar(&c.CommandTimeout, "command-timeout", 5*time.Second, "Timeout for each short request.")
	f.DurationVar(&c.keepAliveTime, "keepalive-time", 2*time.Second, "Interval between keepalive pings on an idle connection.")
	f.DurationVar(&c.keepAliveTTL, "keepalive-timeout", 6*time.Second, "Timeout for the answer to a keepalive ping.")
}

// variable returns the name of etcdctl's environment variable for a flag, such as ETCDCTL_ENDPOINTS.
func variable(flag string) string {
	return "ETCDCTL_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// NamesEndpoints says whether the endpoints are not just the default.
func (c *Connection) NamesEndpoints() bool {
	return c.flags.Changed(endpointsFlag) || cmdline.Clean(os.Getenv(variable(endpointsFlag))) != ""
}

// ReadEnvironment sets each flag that the command line lacks from etcdctl's variable. It may be called again: a flag
// that is set counts as changed, so that a list does not get the value twice.
func (c *Connection) ReadEnvironment() error {
	var errs []error
	c.flags.VisitAll(func(f *pflag.Flag) {
		isOfOneStore := f.Name == "user" || slices.Contains(DirectFlags, f.Name)
		if c.Relays != nil && isOfOneStore {
			return // the variable may be meant for another datastore
		}
		name := variable(f.Name)
		clean := cmdline.Clean
		// Quotes may be a part of a password, but no name begins with one.
		isUnquotedUser := f.Name == "user" && strings.IndexAny(os.Getenv(name), `"'`) != 0
		if f.Name == "password" || isUnquotedUser {
			clean = cmdline.CleanPassword
		}
		if value := clean(os.Getenv(name)); value != "" && !f.Changed {
			if err := c.flags.Set(f.Name, value); err != nil {
				errs = append(errs, fmt.Errorf("the environment variable %s is invalid: %w", name, err))
			}
		}
	})
	return errors.Join(append(errs, c.cleanEndpoints())...)
}

// cleanEndpoints removes the spaces around the endpoints, and a comma after the last one.
func (c *Connection) cleanEndpoints() error {
	list := strings.Join(c.Endpoints, ",")
	if err := cmdline.CheckAddresses(list); err != nil {
		return fmt.Errorf("%w. Pass the credentials with --user instead", err)
	}
	c.Endpoints = slices.DeleteFunc(cmdline.Split(list), func(endpoint string) bool { return endpoint == "" })
	if len(c.Endpoints) == 0 {
		return errors.New("--endpoints is empty. Pass the client URL of at least one member")
	}
	return nil
}

// Connect returns a client of the given endpoints, or of those of --endpoints if none is given. The client's first
// endpoint has answered. The caller closes the client.
func (c *Connection) Connect(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
	if err := c.ReadEnvironment(); err != nil {
		return nil, err
	}
	if c.Relays != nil {
		return c.connectThroughRelays(ctx)
	}
	if len(endpoints) > 0 {
		c.Endpoints = endpoints
		if err := c.cleanEndpoints(); err != nil {
			return nil, err
		}
	}
	config := c.config(ctx)
	var err error
	if config.TLS, err = c.ClientTLS(); err != nil {
		return nil, err
	}
	client, err := clientv3.New(config) // it does not connect yet
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", strings.Join(c.Endpoints, ", "), err)
	}
	first, err := c.awaitAnswer(ctx, client)
	if err == nil && first == 0 && c.user == "" {
		return client, nil
	}
	_ = client.Close() // it has only asked
	if err != nil {
		return nil, err
	}
	config.Endpoints = slices.Concat(c.Endpoints[first:], c.Endpoints[:first])
	if c.user == "" {
		return clientv3.New(config)
	}
	return c.logIn(config)
}

// config returns the settings of a client without TLS and without a user.
func (c *Connection) config(ctx context.Context) clientv3.Config {
	return clientv3.Config{
		Context: ctx, Endpoints: c.Endpoints, Logger: zap.NewNop(),
		DialTimeout: c.DialTimeout, DialKeepAliveTime: c.keepAliveTime, DialKeepAliveTimeout: c.keepAliveTTL,
		// etcd's client sets this for its own calls only, and not for those on a connection of its Dial.
		DialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32))},
	}
}

// Fails says whether no server answers with the flags and variables as they are. It does not try a file that is a pipe,
// which can be read only once.
func (c *Connection) Fails(ctx context.Context) bool {
	if c.ReadEnvironment() != nil {
		return false // the command says why
	}
	for _, path := range []string{c.TLS.TrustedCAFile, c.TLS.CertFile, c.TLS.KeyFile} {
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
			return false
		}
	}
	client, err := c.Connect(ctx)
	if err == nil {
		_ = client.Close() // it has only asked
	}
	return err != nil
}

// logIn returns a client that has logged in as --user.
func (c *Connection) logIn(config clientv3.Config) (*clientv3.Client, error) {
	name, password, found := strings.Cut(c.user, ":")
	if !found {
		password = c.password
	}
	if password == "" {
		return nil, errors.New("the password for --user is missing. Pass --user name:password, or add --password")
	}
	config.Username = name
	config.Password = password
	client, err := clientv3.New(config)
	if err != nil {
		return nil, c.Explain("cannot log in as "+name, err)
	}
	return client, nil
}

// awaitAnswer asks all servers for their state, and returns the index of the first one in the list that answers. Once a
// later one has answered, those before it have --dial-timeout left.
func (c *Connection) awaitAnswer(ctx context.Context, client *clientv3.Client) (int, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endpoints := client.Endpoints()
	answers := make([]chan error, len(endpoints))
	for i, endpoint := range endpoints {
		answers[i] = make(chan error, 1)
		go func() {
			_, err := c.Status(ctx, client, endpoint)
			needsLogin := c.user != "" && Refused(err) // the server has answered, but the user has not logged in yet
			if err != nil && !needsLogin {
				answers[i] <- c.Explain(endpoint, err)
				return
			}
			answers[i] <- nil
			time.AfterFunc(c.DialTimeout, cancel)
		}()
	}
	var errs []error
	for i, answer := range answers {
		err := <-answer
		if err == nil {
			return i, nil
		}
		errs = append(errs, err)
	}
	return 0, errors.Join(errs...)
}

// Status asks the server at an endpoint for its state. The method of etcd's client tries again until its time is over,
// and then does not say why the server does not answer.
func (c *Connection) Status(ctx context.Context, client *clientv3.Client, endpoint string) (*pb.StatusResponse, error) {
	conn, err := client.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // it has only asked
	return Within(ctx, c.DialTimeout+c.CommandTimeout, func(ctx context.Context) (*pb.StatusResponse, error) {
		return pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	})
}

// secure says whether a flag or an endpoint asks for TLS.
func (c *Connection) secure() bool {
	hasFiles := !c.TLS.Empty() || c.TLS.TrustedCAFile != ""
	if !c.insecure || c.skipVerify || hasFiles {
		return true
	}
	return slices.ContainsFunc(c.Endpoints, func(endpoint string) bool {
		return strings.HasPrefix(endpoint, "https://") || strings.HasPrefix(endpoint, "unixs://")
	})
}

// ClientTLS returns nil if the connection is not to be secure.
func (c *Connection) ClientTLS() (*tls.Config, error) {
	if !c.secure() {
		return nil, nil
	}
	config := &tls.Config{InsecureSkipVerify: c.skipVerify}
	var err error
	if c.TLS.TrustedCAFile != "" {
		if config.RootCAs, err = pemfile.ReadPool(c.TLS.TrustedCAFile); err != nil {
			return nil, fmt.Errorf("cannot load the CA bundle in --cacert: %w", err)
		}
	}
	if (c.TLS.CertFile == "") != (c.TLS.KeyFile == "") {
		return nil, errors.New("only one of --cert and --key is set. Pass both flags, or neither")
	}
	if !c.TLS.Empty() {
		pair, err := pemfile.ReadKeyPair(c.TLS.CertFile, c.TLS.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("cannot load the client certificate in --cert and --key: %w", err)
		}
		if leaf, err := x509.ParseCertificate(pair.Certificate[0]); err == nil { // else the server refuses it
			c.CommonName = leaf.Subject.CommonName
		}
		// With Certificates, a server that does not list the issuer would get none, and would not say what is wrong.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config, nil
}

// Within makes a request with a time limit.
func Within[T any](ctx context.Context, limit time.Duration, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return request(ctx)
}

// slowestRate is the number of bytes per second at which a member reads a cold store from a busy volume.
const slowestRate = 2 << 20

// StoreTime returns what a time limit must add for work of a member on a whole store of that size.
func StoreTime(bytes int64) time.Duration { return time.Duration(bytes/slowestRate) * time.Second }

// HashKV asks the server at an endpoint for its hash. It fails as soon as the connection is lost, where the method of
// etcd's client waits until its time is over.
func HashKV(ctx context.Context, client *clientv3.Client, endpoint string, revision int64) (*pb.HashKVResponse, error) {
	conn, err := client.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // it has only asked
	hash, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	return hash, clientv3.ContextError(ctx, err)
}

// Refused says whether a member rejects this user, so that another request would fail, too.
func Refused(err error) bool {
	code := status.Code(err)
	if known := (rpctypes.EtcdError{}); errors.As(err, &known) { // etcd's client has translated it
		code = known.Code()
	}
	switch code {
	case codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument:
		return true
	}
	return false
}
