// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/defaults"
)

// A store that moves to another directory gets a server with other flags, whose limits it may not fit. A store that is
// converted in place keeps the flags of its member.

const (
	quotaFlag   = "quota-backend-bytes"
	requestFlag = "max-request-bytes"
)

func (m *migration) addLimitFlags(f *pflag.FlagSet) {
	const source = "Default: that member's setting on this machine, or the server's default."
	f.Int64Var(&m.limits.QuotaBackendBytes, quotaFlag, 0, "Quota of the member in --to, which the store must fit. "+source)
	f.Int64Var(&m.limits.MaxRequestBytes, requestFlag, 0, "Request limit of the member in --to, which each object must fit. "+source)
}

func (m *migration) isInPlace() bool { return parseTarget(m.from, "").Data == m.target().Data }

// measureFit is checkFit for a source that has not been described yet.
func (m *migration) measureFit(ctx context.Context, from origin) error {
	if m.isInPlace() {
		return nil // without reading the whole store while the member is down
	}
	s, err := from.describe(ctx)
	if err != nil {
		return err
	}
	return m.checkFit(s)
}

// checkFit returns an error if the server at the target would reject writes to a store.
func (m *migration) checkFit(s summary) error {
	if m.isInPlace() {
		return nil
	}
	to := m.target()
	quota, request := m.targetLimits()
	size := s.Least.QuotaBackendBytes
	if to.kind == datadir.Etcd {
		size = max(size, s.EtcdBytes)
	}
	var errs []error
	if quota.bytes > 0 && size >= quota.bytes { // a negative quota is none
		errs = append(errs, fmt.Errorf("the store takes %s, so %s would reject all writes with a quota of %s. %s",
			humanize.IBytes(uint64(size)), to.kind, humanize.IBytes(uint64(quota.bytes)), quota.advice(s.Limits.QuotaBackendBytes)))
	}
	if object := s.Least.MaxRequestBytes; object > request.bytes {
		errs = append(errs, fmt.Errorf("the store contains an object of %s, which %s could not update with a request limit of %s. %s",
			humanize.IBytes(uint64(object)), to.kind, humanize.IBytes(uint64(request.bytes)), request.advice(s.Limits.MaxRequestBytes)))
	}
	return errors.Join(errs...)
}

// limit is the value of a flag that the server at the target will have.
type limit struct {
	flag  string
	bytes int64
	file  string // with the settings that the value is from; may be empty
}

// advice says how to raise the limit.
func (l limit) advice(bytes int64) string {
	if l.file != "" {
		return fmt.Sprintf("Set --%s=%d in the settings of all members, such as %s, and run the command again", l.flag, bytes, l.file)
	}
	return fmt.Sprintf("Set --%s=%d on all members, and run the command again with that flag", l.flag, bytes)
}

// targetLimits returns the limits of the server at the target: from the flags, its settings, or else the defaults.
func (m *migration) targetLimits() (quota, request limit) {
	quota = limit{flag: quotaFlag, bytes: cmp.Or(m.limits.QuotaBackendBytes, defaults.QuotaBackendBytes)}
	request = limit{flag: requestFlag, bytes: cmp.Or(m.limits.MaxRequestBytes, defaults.MaxRequestBytes)}
	member := m.targetSettings()
	if member == nil {
		return quota, request
	}
	if m.limits.QuotaBackendBytes == 0 && member.Known(quotaFlag) == nil {
		quota.bytes = cmp.Or(member.QuotaBackendBytes, defaults.QuotaBackendBytes)
		quota.file = member.File
	}
	if m.limits.MaxRequestBytes == 0 && member.Known(requestFlag) == nil {
		request.bytes = int64(member.MaxRequestBytes)
		request.file = member.File
	}
	return quota, request
}

// targetSettings returns the settings of --settings, or those of this machine if they are the target's. It may be nil.
func (m *migration) targetSettings() *settings.Member {
	if m.Settings != nil {
		return m.Settings
	}
	if member := m.LocalSettings(); member != nil && member.HasDataDir(m.target().Data) {
		return member
	}
	return nil
}
