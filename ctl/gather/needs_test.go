// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

func TestNeededObjectsAreReadByResource(t *testing.T) {
	p := New(&history.Reader{Prefix: "/registry"}, nil)
	settings := undo.ID{Resource: undo.ConfigMaps, Namespace: "shop", Name: "settings"}
	var got []string
	for _, s := range p.selectionsOf([]undo.ID{
		settings, {Resource: undo.PVs, Name: "disk"}, {Resource: undo.ConfigMaps, Namespace: "bank", Name: "rates"}, settings,
	}) {
		got = append(got, fmt.Sprint(resourceOf(s), s.Keys))
	}
	want := []string{
		"configmaps[/registry/configmaps/bank/rates /registry/configmaps/shop/settings]",
		"persistentvolumes[/registry/persistentvolumes/disk]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDeniedNeedsAreNotTakenForMissing matters because the verdict would otherwise report objects that exist.
func TestDeniedNeedsAreNotTakenForMissing(t *testing.T) {
	p := New(&history.Reader{}, nil)
	if err := p.unlessDenied(undo.Secrets, rpctypes.ErrPermissionDenied); err != nil {
		t.Fatal(err)
	}
	if !p.Objects.Unreadable[undo.Area{Resource: undo.Secrets}] || len(p.Remarks) != 1 {
		t.Errorf("the unreadable areas are %v, and the remarks are %q", p.Objects.Unreadable, p.Remarks)
	}
	if err := p.unlessDenied(undo.PVCs, rpctypes.ErrNoLeader); !errors.Is(err, rpctypes.ErrNoLeader) {
		t.Errorf("another error has become %v", err)
	}
}
