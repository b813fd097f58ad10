// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"reflect"
	"strings"
	"testing"
)

func TestSpellingsOfTheMembers(t *testing.T) {
	identity := func(members string) (Identity, error) {
		return InitialCluster{Name: "b", Members: members, AdvertisePeerURLs: []string{"http://127.0.0.1:2"}}.Identity(t.Context())
	}
	want, err := identity("a=http://127.0.0.1:1,b=http://127.0.0.1:2")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := identity(" a = http://127.0.0.1:1,\n b=http://127.0.0.1:2,\n"); !reflect.DeepEqual(got, want) {
		t.Errorf("with spaces: %v, %v", got, err)
	}
	if _, err := identity("a=http://root:hunter2@127.0.0.1:1,b=http://127.0.0.1:2"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("with a password: %v", err)
	}
}
