// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"context"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/objectspb"
)

// culprit is someone whom an operator should stop. objectspb.Culprit describes the fields.
type culprit struct {
	Kind     string   `json:"kind"`
	Name     string   `json:"name"`
	Managers []string `json:"managers,omitempty"`
	Bytes    int64    `json:"bytes"`
	History  int64    `json:"historyBytes"`
	Used     int64    `json:"usedBytes,omitempty"`
	Limit    int64    `json:"limitBytes,omitempty"`
	Writes   float64  `json:"writesPerSecond,omitempty"`
	Refused  bool     `json:"refused,omitempty"`
	Text     string   `json:"text"`
	Advice   string   `json:"do"`
}

// askCulprits asks a member for its culprits.
func (t *top) askCulprits(ctx context.Context, space objectspb.SpaceClient) ([]*objectspb.Culprit, error) {
	key, end := t.keys()
	response, err := connect.Within(ctx, t.Connection.CommandTimeout, func(ctx context.Context) (*objectspb.CulpritsResponse, error) {
		return space.Culprits(ctx, &objectspb.CulpritsRequest{Key: []byte(key), RangeEnd: []byte(end)})
	})
	return response.GetCulprits(), err
}

// culprits returns those of all members that answer, each once. Members may differ in their quotas and limits.
func (t *top) culprits() (all []culprit) {
	for _, endpoint := range slices.Sorted(maps.Keys(t.answers)) {
		a := t.answers[endpoint]
		for _, c := range a.culprits {
			if a.err == nil && !slices.ContainsFunc(all, func(known culprit) bool { return known.Kind == c.Kind && known.Name == c.Name }) {
				all = append(all, culprit{
					Kind: c.Kind, Name: c.Name, Managers: c.Managers, Bytes: c.Bytes, History: c.HistoryBytes, Used: c.UsedBytes,
					Limit: c.LimitBytes, Writes: c.WritesPerSecond, Refused: c.Refused, Text: c.Text, Advice: c.Advice,
				})
			}
		}
	}
	return all
}

// culpritLines returns the culprits for a screen. The first one is always shown, and further ones while there is room.
func (r *usageResult) culpritLines(width, room int) (lines []string) {
	for i, c := range r.Culprits {
		text := c.Text
		if i == 0 {
			text += ". " + c.Advice
		}
		next := cli.Wrap("! "+cli.Printable(text), width)
		if i > 0 && len(lines)+len(next) > room {
			return append(lines, cli.Wrap("! "+english.Plural(len(r.Culprits)-i, "more warning", "")+": run keelsonctl doctor", width)...)
		}
		lines = append(lines, next...)
	}
	return lines
}
