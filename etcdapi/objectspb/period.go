// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objectspb

import "keelson.io/keelson/sqlstore"

// PeriodOf returns the message for the period of a store.
func PeriodOf(p *sqlstore.Period) *Period {
	return &Period{
		Since: p.Since, SinceMax: p.SinceMax, Until: p.Until, UntilMax: p.UntilMax, Time: p.Time,
		Oldest: p.Oldest, OldestTime: p.OldestTime, Named: &p.Named, Shorter: p.Shorter, Apart: p.Apart,
		Crowded: p.Crowded, Corrupt: p.Corrupt, OthersOldest: p.Others, OthersOldestTime: p.OthersTime,
	}
}
