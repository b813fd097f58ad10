// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/culprit"
	"keelson.io/keelson/etcdapi/objectspb"
)

func (a *assembly) newCulprits() *culprit.Finder {
	finder := culprit.New(culprit.Options{Clock: a.opts.Clock, Logger: a.opts.Logger, Store: a.Store, Report: a.quota.Report})
	a.opts.Registerer.MustRegister(finder)
	return finder
}

// spaceService names culprits for keelsonctl.
type spaceService struct {
	finder *culprit.Finder
	auth   *authority.Authority
	stop   context.Context
	objectspb.UnsafeSpaceServer
}

// Culprits returns those whose keys are in a range, as this member has them now.
func (s *spaceService) Culprits(ctx context.Context, r *objectspb.CulpritsRequest) (*objectspb.CulpritsResponse, error) {
	response := &objectspb.CulpritsResponse{}
	err := s.auth.Read(ctx, s.auth.MayRead(r.Key, r.RangeEnd), func() error {
		for _, c := range s.finder.Look(s.stop) {
			if c.Within(r.Key, r.RangeEnd) {
				response.Culprits = append(response.Culprits, &objectspb.Culprit{
					Kind: string(c.Kind), Name: c.Name, Managers: c.Managers(), Bytes: c.Bytes, HistoryBytes: c.HistoryBytes,
					LimitBytes: c.LimitBytes, UsedBytes: c.UsedBytes, WritesPerSecond: c.WritesPerSecond, Refused: c.Refused,
					Text: c.Text(), Advice: c.Advice(),
				})
			}
		}
		return nil
	})
	if err != nil {
		return nil, grpcError(err)
	}
	return response, nil
}
