// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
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
	trusted    authority            // the CA bundle in use; the file's may wait for a certificate that it accepts
	rejects    bool                 // the file's CA bundle rejects a certificate of this member

	firstBundle digest        // of the CA bundle that Load has read
	changed     chan struct{} // wakes Watch when a handshake has found new files
}

// Load reads all files. The error names each flag whose file can't be used.
func Load(opts Options) (*Files, error) {
	f := &Files{opts: opts, changed: make(chan struct{}, 1)}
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
		return nil, fmt.Errorf("the TLS settings for the listener that uses --%scert-file are invalid: %w", opts.Prefix, err)
	}
	if f.authority != nil {
		f.trusted = f.authority.value // there is no previous one
		f.firstBundle = f.authority.loaded
	}
	f.use(true)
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
	if f.refresh() {
		f.use(true)
		select {
		case f.changed <- struct{}{}:
		default: // the pending token covers these files too
		}
	}
	return f.server
}

// refresh reads the files again, and says whether one has new contents.
func (f *Files) refresh() (anew bool) {
	for _, s := range f.sources() {
		changed, err := s.refresh()
		if err != nil {
			f.opts.Logger.Warn("cannot use a new TLS file, so its previous contents stay in use", zap.Error(err))
		}
		anew = anew || changed
	}
	return anew
}

// use puts the newest contents into use, except for a CA bundle that rejects this member. That can change without a new
// file, because certificates are valid only for a time.
func (f *Files) use(anew bool) {
	err := f.verifyOwn()
	rejects := err != nil
	if !anew && rejects == f.rejects {
		return
	}
	f.rejects = rejects
	if rejects {
		f.opts.Logger.Warn(rejectsOwnMessage, zap.String("file", f.opts.Info.TrustedCAFile), zap.Error(err))
	} else if f.authority != nil {
		f.trusted = f.authority.value
	}
	f.rebuild()
	f.tell()
}

const rejectsOwnMessage = "the peer CA bundle rejects this member's own certificate, so the member keeps its open connections and the " +
	"bundle that it already uses. Give every member a valid certificate, and a CA bundle that contains the CAs of all members"

// verifyOwn returns why a member with the file's CA bundle would refuse this one. The bundle for clients is not
// checked: their CA need not be the server's.
func (f *Files) verifyOwn() error {
	if !f.verifiesMembers() {
		return nil
	}
	verify := func(own *source[pair], usage x509.ExtKeyUsage) error {
		if err := f.authority.value.verify(own.value, usage, f.opts.Clock.Now()); err != nil {
			return fmt.Errorf("%s: %w", own.paths[0], err)
		}
		return nil
	}
	if err := verify(f.pair, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	return verify(cmp.Or(f.clientPair, f.pair), x509.ExtKeyUsageClientAuth)
}

func (f *Files) verifiesMembers() bool { return f.opts.Prefix != "" && f.authority != nil }

// rebuild makes the server's configuration from the newest contents.
func (f *Files) rebuild() {
	c := f.rules.Clone()
	c.Certificates = []tls.Certificate{*f.pair.value.certificate}
	c.ClientCAs = f.trusted.pool
	if f.revoked != nil {
		revoked := f.revoked.value
		c.VerifyConnection = func(state tls.ConnectionState) error { return revoked.refuse(state.PeerCertificates) }
	}
	f.server = c
}

// tell logs and exports when the certificates in use expire. It also exports whether the CA bundle rejects this member.
func (f *Files) tell() {
	if f.verifiesMembers() {
		rejects := 0.0
		if f.rejects {
			rejects = 1
		}
		f.opts.Metrics.RejectsOwn.WithLabelValues(f.opts.Info.TrustedCAFile).Set(rejects)
	}
	ends := map[[2]string]time.Time{{"cert-file", f.opts.Info.CertFile}: f.pair.value.ends}
	if f.clientPair != nil {
		ends[[2]string{"client-cert-file", f.opts.Info.ClientCertFile}] = f.clientPair.value.ends
	}
	if f.authority != nil {
		ends[[2]string{"trusted-ca-file", f.opts.Info.TrustedCAFile}] = f.trusted.ends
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
// It waits while the file can't be used or rejects this member, because onAuthority may read the file itself.
// After an error it repeats the call at every watchInterval. It logs only the first of these errors.
func (f *Files) Watch(ctx context.Context, onAuthority func() error) {
	reported := f.unlessReplaced(f.firstBundle)
	ticker := f.opts.Clock.NewTicker(watchInterval)
	defer ticker.Stop()
	failed := false // the last call of onAuthority
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.Chan():
		case <-f.changed:
		}
		sum, usable := f.bundle()
		if !usable || sum == reported {
			continue
		}
		reported = digest{} // incoming connections use the new bundle already, so a return to the old one counts, too
		err := onAuthority()
		if err == nil {
			reported = f.unlessReplaced(sum)
		} else if !failed {
			f.opts.Logger.Warn("cannot use a new CA bundle for all connections yet. Retrying", zap.Error(err))
		}
		failed = err != nil
	}
}

// bundle reads the files again. It returns the sum of the CA file, and whether connections may be made with that file.
func (f *Files) bundle() (sum digest, usable bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.use(f.refresh())
	if f.authority == nil {
		return digest{}, false
	}
	sum = f.authority.seen
	return sum, sum == f.authority.loaded && !f.rejects
}

// unlessReplaced returns sum if the CA file still has it. Otherwise the caller of Watch may have read either content,
// so the result matches no file.
func (f *Files) unlessReplaced(sum digest) digest {
	if current, _ := f.bundle(); current != sum {
		return digest{}
	}
	return sum
}
