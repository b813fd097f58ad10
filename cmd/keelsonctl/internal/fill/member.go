// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fill

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"keelson.io/keelson/cmd/internal/setting"
	"keelson.io/keelson/cmd/keelsonctl/internal/settings"
)

// directories fills --data-dir and --wal-dir. The log of another data directory never goes to the member's.
func (f *filler) directories() error {
	if err := f.setPath("data-dir", f.m.DataDir); err != nil || !f.m.HasDataDir(f.text("data-dir")) {
		return err
	}
	return f.setPath("wal-dir", f.m.WALDir)
}

// examined fills the directories for doctor, if they have a member. Without one, there is still a cluster to examine.
func (f *filler) examined() error {
	if !f.given("data-dir") {
		dir, err := f.m.Path(f.m.DataDir)
		if err != nil {
			return nil
		}
		if _, err := os.Stat(filepath.Join(dir, "member")); err != nil {
			return nil
		}
	}
	return f.directories()
}

// survivor fills the directories, and the certificates with which the member asks the others.
func (f *filler) survivor() error {
	tls := &f.m.PeerTLS
	pair := settings.Pair{Cert: tls.CertFile, Key: tls.KeyFile}
	if tls.ClientCertFile != "" {
		pair = settings.Pair{Cert: tls.ClientCertFile, Key: tls.ClientKeyFile}
	}
	err := f.directories()
	if !f.given("peer-cert-file", "peer-key-file") && !exported("ETCD_PEER_CERT_FILE", "ETCD_PEER_KEY_FILE") {
		err = errors.Join(err, f.setPath("peer-cert-file", pair.Cert), f.setPath("peer-key-file", pair.Key))
	}
	if !exported("ETCD_PEER_TRUSTED_CA_FILE") {
		err = errors.Join(err, f.setPath("peer-trusted-ca-file", tls.TrustedCAFile))
	}
	return err
}

// exported says whether the user has set one of some variables.
func exported(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return setting.Clean(os.Getenv(name)) != "" })
}

// restored is founder, but not for a clone or a standby: neither is the member.
func (f *filler) restored() error {
	if f.text("clone") == "true" || f.text("follow") == "true" {
		return nil
	}
	return f.founder()
}

// founder fills the directories and the identity of the member.
//
// Some values only replace a flag's default, so that the backups come first. Nodes must agree on the token, and one
// that has joined may have none. Settings without peer URLs may be those of a member that no longer needed them.
func (f *filler) founder() error {
	err := errors.Join(f.directories(), f.setDefault("initial-cluster-token", f.m.InitialClusterToken), f.setDefault("name", f.m.Name))
	if f.text("name") != f.m.Name || !f.m.Given["initial-advertise-peer-urls"] {
		return err
	}
	return errors.Join(err, f.set("name", f.m.Name), f.set("initial-advertise-peer-urls", f.m.InitialAdvertisePeerURLs.String()))
}

// setDefault replaces the default of a flag.
func (f *filler) setDefault(name, value string) error {
	if f.given(name) {
		return nil
	}
	return f.flags.Lookup(name).Value.Set(value)
}
