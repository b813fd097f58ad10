// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/cmdline"
)

// need returns an error if a flag is to come from some of the member's settings, and one of these is not known.
func (f *filler) need(name string, from ...string) error {
	if !f.has(name) || f.given(name) {
		return nil
	}
	if err := f.m.Known(from...); err != nil {
		return f.askForFlag(name, err)
	}
	return nil
}

func (f *filler) askForFlag(name string, cause error) error {
	return fmt.Errorf("cannot determine --%s from the settings in %s: %w. Pass --%[1]s explicitly", name, f.m.File, cause)
}

// take is set for the value of a setting, which must be known.
func (f *filler) take(name, from, value string) error {
	if err := f.need(name, from); err != nil {
		return err
	}
	return f.set(name, value)
}

// takeFile is take for the path of a file that the command will read.
func (f *filler) takeFile(name, from, path string) error {
	if !f.has(name) || f.given(name) {
		return nil
	}
	if err := f.need(name, from); err != nil {
		return err
	}
	if err := f.setPath(name, path); err != nil {
		return err
	}
	if err := settings.CheckFile(f.text(name)); err != nil {
		return f.askForFlag(name, err)
	}
	return nil
}

// directories fills --data-dir and --wal-dir. The WAL of another data directory never goes to the member's.
func (f *filler) directories() error {
	if err := f.setPath("data-dir", f.m.DataDir); err != nil || !f.m.HasDataDir(f.text("data-dir")) {
		return err
	}
	if err := f.need("wal-dir", "wal-dir"); err != nil {
		return err
	}
	return f.setPath("wal-dir", f.m.WALDir)
}

// lateWAL is cli.Env.LocalWAL.
func (f *filler) lateWAL() (string, error) {
	if f.m == nil {
		if err := f.find(); f.m == nil {
			return "", cmp.Or(err, errors.New("the WAL directory is unknown, because --wal-dir was not passed and no settings of a "+
				"member were found in the usual places on this machine"))
		}
	}
	if err := f.need("wal-dir", "wal-dir"); err != nil {
		return "", err
	}
	return f.m.Path(cmp.Or(f.m.WALDir, f.m.DataDir))
}

// forDoctor fills the directories for doctor, if they have a member. Without one, there is still a cluster to examine.
func (f *filler) forDoctor() error {
	if !f.given("data-dir") {
		dir, err := f.m.Path(f.m.DataDir)
		if err = cmp.Or(err, f.need("wal-dir", "wal-dir")); err != nil {
			f.env.Warn(fmt.Sprintf("cannot determine the data directory from the settings in %s: %v. "+
				"Pass --data-dir to check this machine's files as well", f.m.File, err))
			return nil
		}
		if _, err := os.Stat(filepath.Join(dir, "member")); err != nil {
			return nil
		}
	}
	return f.directories()
}

// forRecover fills the directories, and the certificates with which recover asks the other members.
func (f *filler) forRecover() error {
	tls := &f.m.PeerTLS
	pair := settings.Pair{Cert: tls.CertFile, Key: tls.KeyFile}
	from := "peer-"
	if tls.ClientCertFile != "" {
		from = "peer-client-"
		pair = settings.Pair{Cert: tls.ClientCertFile, Key: tls.ClientKeyFile}
	}
	err := f.directories()
	if !f.given("peer-cert-file", "peer-key-file") && !inEnvironment("ETCD_PEER_CERT_FILE", "ETCD_PEER_KEY_FILE") {
		err = errors.Join(err, f.takeFile("peer-cert-file", from+"cert-file", pair.Cert), f.takeFile("peer-key-file", from+"key-file", pair.Key))
	}
	if !inEnvironment("ETCD_PEER_TRUSTED_CA_FILE") {
		err = errors.Join(err, f.takeFile("peer-trusted-ca-file", "peer-trusted-ca-file", tls.TrustedCAFile))
	}
	return err
}

// inEnvironment says whether the user has set one of some environment variables.
func inEnvironment(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return cmdline.Clean(os.Getenv(name)) != "" })
}

// forRestore is initialMember, but not for a clone or a standby: neither is the member.
func (f *filler) forRestore() error {
	if f.text("clone") == "true" || f.text("follow") == "true" {
		return nil
	}
	return f.initialMember()
}

// initialMember fills the directories and the identity of the member that bootstraps a cluster.
//
// Some values only replace a flag's default, so that the backups come first. Nodes must agree on the token, and one
// that has joined may have none. Settings without peer URLs may be those of a member that no longer needed them.
func (f *filler) initialMember() error {
	const urls = "initial-advertise-peer-urls"
	err := errors.Join(f.directories(), f.setDefault("initial-cluster-token", f.m.InitialClusterToken), f.setDefault("name", f.m.Name))
	isAnother := f.m.Known("name") == nil && f.text("name") != f.m.Name
	if isAnother {
		return err
	}
	if !f.m.Given[urls] {
		return errors.Join(err, f.need(urls, urls))
	}
	return errors.Join(err, f.set("name", f.text("name")), f.take(urls, urls, f.m.InitialAdvertisePeerURLs.String()))
}

// setDefault replaces the default of a flag by the setting with the same name.
func (f *filler) setDefault(name, value string) error {
	if f.given(name) {
		return nil
	}
	if err := f.need(name, name); err != nil {
		return err
	}
	return f.flags.Lookup(name).Value.Set(value)
}
