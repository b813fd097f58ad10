// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no zones
)

// abbreviations have the offsets, in hours, for which a name is in common use.
var abbreviations = map[string][]float64{
	"Z": {0}, "UTC": {0}, "GMT": {0},
	"WET": {0}, "WEST": {1}, "BST": {1}, "CET": {1}, "CEST": {2}, "EET": {2}, "EEST": {3}, "MSK": {3},
	"WAT": {1}, "CAT": {2}, "SAST": {2}, "EAT": {3},
	"IDT": {3}, "PKT": {5}, "WIB": {7}, "WITA": {8}, "WIT": {9}, "HKT": {8}, "SGT": {8}, "JST": {9}, "KST": {9},
	"AWST": {8}, "ACST": {9.5}, "ACDT": {10.5}, "AEST": {10}, "AEDT": {11}, "NZST": {12}, "NZDT": {13},
	"NST": {-3.5}, "NDT": {-2.5}, "ADT": {-3}, "EST": {-5}, "EDT": {-4}, "MST": {-7}, "MDT": {-6}, "PDT": {-7},
	"AKST": {-9}, "AKDT": {-8}, "HST": {-10},
	"AST": {-4, 3}, "CST": {-6, 8, -5}, "CDT": {-5, -4}, "IST": {5.5, 1, 2}, "PST": {-8, 8},
}

// location returns the zone of the time. An offset is more exact than a name beside it.
func (w *timeParts) location(now time.Time) (*time.Location, error) {
	switch {
	case w.has(partOffset):
		return time.FixedZone("", w.offset), nil
	case !w.has(partZone):
		return now.Location(), nil
	case strings.Contains(w.zone, "/"):
		if zone, err := time.LoadLocation(w.zone); err == nil {
			return zone, nil
		}
	}
	// The local zone knows what its own abbreviations mean, in summer and in winter.
	for _, months := range []int{0, -3, -6, -9} {
		if name, offset := now.AddDate(0, months, 0).Zone(); name == w.zone {
			return time.FixedZone(name, offset), nil
		}
	}
	var zones []*time.Location
	var offsets []string
	for _, hours := range abbreviations[strings.ToUpper(w.zone)] {
		zone := time.FixedZone(w.zone, int(hours*3600))
		zones = append(zones, zone)
		offsets = append(offsets, now.In(zone).Format("-0700"))
	}
	switch len(zones) {
	case 0:
		return nil, fmt.Errorf("the time zone %s is unknown. Write a UTC offset such as +0900, or a name such as Asia/Tokyo", w.zone)
	case 1:
		return zones[0], nil
	}
	return nil, fmt.Errorf("the time zone %s is ambiguous. Write %s instead", w.zone, strings.Join(offsets, " or "))
}

// instants returns when the clocks of a zone show what wall shows in UTC, the earliest first. A change of the clocks
// makes that none or two.
func instants(wall time.Time, zone *time.Location) []time.Time {
	var found []time.Time
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, then := at.Zone(); then == offset && !slices.ContainsFunc(found, at.Equal) {
			found = append(found, at)
		}
	}
	return found
}
