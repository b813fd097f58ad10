// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
)

// Options of Files. All are required.
type Options struct {
	// Info names the files and the rules.
	Info transport.TLSInfo
	// Prefix is the prefix of the flags that name the files: empty for clients, "peer-" for members.
	Prefix  string
	Logger  *zap.Logger
	Metrics *metrics.TLS
	Clock   clockwork.Clock
}

// Files holds the newest usable contents of the files that a TLSInfo names.
type Files struct {
	opts  Options
	front *tls.Config // gets the newest configuration for each connection
	rules *tls.Config // the server's configuration without the contents of files

	mu         sync.Mutex
	pair       *source[pair]
	clientPair *source[pair]        // nil: not configured
	authority  *source[authority]   // nil: not configured
	revoked    *source[revocations] // nil: not configured
	server     *tls.Config          // rules with the newest contents

	newAuthority chan struct{} // holds a token while a new CA bundle is not reported yet
}

// Load reads all files. The error names each flag whose file can't be used.
func Load(opts Options) (*Files, error) {
	f := &Files{opts: opts, newAuthority: make(chan struct{}, 1)}
	f.front = &tls.Config{GetConfigForClient: f.greet}
	f.setSources()
	var faults []error
	for _, s := range f.sources() {
		_, err := s.refresh()
		faults = append(faults, err)
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	var err error
	if f.rules, err = serverRules(opts.Info); err != nil {
		return nil, fmt.Errorf("TLS of --%scert-file: %w", opts.Prefix, err)
	}
	f.rebuild()
	f.tell()
	return f, nil
}

func (f *Files) setSources() {
	info, flag := &f.opts.Info, func(name string) string { return "--" + f.opts.Prefix + name }
	readPair, readAuthority := parsePair, parseAuthority
	if f.opts.Prefix != "" {
		readPair, readAuthority = plainOnly(parsePair), plainOnly(parseMembersAuthority)
	}
	f.pair = &source[pair]{
		flags: flag("cert-file") + "," + flag("key-file"), paths: []string{info.CertFile, info.KeyFile}, parse: readPair,
	}
	if info.ClientCertFile != "" {
		f.clientPair = &source[pair]{
			flags: flag("client-cert-file") + "," + flag("client-key-file"),
			paths: []string{info.ClientCertFile, info.ClientKeyFile}, parse: readPair,
		}
	}
	if info.TrustedCAFile != "" {
		f.authority = &source[authority]{flags: flag("trusted-ca-file"), paths: []string{info.TrustedCAFile}, parse: readAuthority}
	}
	if info.CRLFile != "" {
		name := flag("crl-file")
		if f.opts.Prefix == "" {
			name = flag("client-crl-file")
		}
		f.revoked = &source[revocations]{flags: name, paths: []string{info.CRLFile}, parse: parseRevocations}
	}
}

// allowedNames returns the common names and the hosts of which a certificate must have one.
func allowedNames(info transport.TLSInfo) (names, hosts []string) {
	with := func(list []string, one string) []string {
		if one == "" {
			return list
		}
		return append([]string{one}, list...)
	}
	//nolint:staticcheck // callers may set the deprecated fields
	return with(info.AllowedCNs, info.AllowedCN), with(info.AllowedHostnames, info.AllowedHostname)
}

// sources returns the configured sources.
func (f *Files) sources() []interface{ refresh() (bool, error) } {
	all := []interface{ refresh() (bool, error) }{f.pair}
	if f.clientPair != nil {
		all = append(all, f.clientPair)
	}
	if f.authority != nil {
		all = append(all, f.authority)
	}
	if f.revoked != nil {
		all = append(all, f.revoked)
	}
	return all
}

// newest reads the files again and returns the configuration for a new connection.
func (f *Files) newest() *tls.Config {
	f.mu.Lock()
	defer f.mu.Unlock()
	anew := false
	for _, s := range f.sources() {
		changed, err := s.refresh()
		if err != nil {
			f.opts.Logger.Warn("cannot use a new TLS file; the previous contents stay in use", zap.Error(err))
		}
		if !changed {
			continue
		}
		anew = true
		if s == any(f.authority) {
			select {
			case f.newAuthority <- struct{}{}:
			default: // the pending token covers this bundle too
			}
		}
	}
	if anew {
		f.rebuild()
		f.tell()
	}
	return f.server
}

// rebuild makes the server's configuration from the newest contents.
func (f *Files) rebuild() {
	c := f.rules.Clone()
	c.Certificates = []tls.Certificate{*f.pair.value.certificate}
	if f.authority != nil {
		c.ClientCAs = f.authority.value.pool
	}
	if f.revoked != nil {
		revoked := f.revoked.value
		c.VerifyConnection = func(state tls.ConnectionState) error { return revoked.refuse(state.PeerCertificates) }
	}
	f.server = c
}

// tell logs and exports when the certificates in use expire.
func (f *Files) tell() {
	ends := map[[2]string]time.Time{{"cert-file", f.opts.Info.CertFile}: f.pair.value.ends}
	if f.clientPair != nil {
		ends[[2]string{"client-cert-file", f.opts.Info.ClientCertFile}] = f.clientPair.value.ends
	}
	if f.authority != nil {
		ends[[2]string{"trusted-ca-file", f.opts.Info.TrustedCAFile}] = f.authority.value.ends
	}
	for of, end := range ends {
		use, file := f.opts.Prefix+of[0], of[1]
		f.opts.Metrics.Expiry.WithLabelValues(use, file).Set(float64(end.Unix()))
		log := f.opts.Logger.Info
		if !end.After(f.opts.Clock.Now()) {
			log = f.opts.Logger.Warn
		}
		log("using TLS file", zap.String("use", use), zap.String("file", file), zap.Time("not-after", end))
	}
}

// watchInterval is the time after which a new file is read even if no client connects.
const watchInterval = 5 * time.Second

// Watch reads the files again at every watchInterval until ctx ends. Metrics and connections to other members need
// this, because no incoming connection reads the files for them. Watch calls onAuthority after each new CA bundle.
// After an error it repeats the call at every watchInterval. It logs only the first of these errors.
func (f *Files) Watch(ctx context.Context, onAuthority func() error) {
	ticker := f.opts.Clock.NewTicker(watchInterval)
	defer ticker.Stop()
	failed := false // the last call of onAuthority
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.Chan():
			f.newest()
			if !failed {
				continue
			}
		case <-f.newAuthority:
		}
		err := onAuthority()
		if err != nil && !failed {
			f.opts.Logger.Warn("cannot use a new CA bundle for all connections yet; trying again", zap.Error(err))
		}
		failed = err != nil
	}
}
