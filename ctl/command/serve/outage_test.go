// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"errors"
	"testing"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// oneCRD is a source that has nothing but a CRD.
type oneCRD struct {
	versions.Source
	value string
}

func (s *oneCRD) Read(_ context.Context, q versions.Query, fn func(versions.Version) error) (p versions.Period, err error) {
	if q.Resource != nil && q.Resource.Plural == manifest.Definitions.Plural {
		err = fn(versions.Version{Key: "/registry/apiextensions.k8s.io/customresourcedefinitions/gears.example.com", Revision: 2, Value: []byte(s.value)})
	}
	return versions.Period{Since: 2, Until: 2}, err
}

// TestCatalogAfterOutage covers that the cache does not keep a CRD hidden when its KMS plugin is back.
func TestCatalogAfterOutage(t *testing.T) {
	source := &oneCRD{value: "k8s:enc:kms:v2:vault:x"}
	p := newPast(t.Context(), &history.Reader{Source: source})
	var at instant
	at.Revision = 2
	if c, err := p.catalog(t.Context(), at); err != nil || !errors.Is(c.incomplete, object.ErrEncrypted) {
		t.Fatalf("the encrypted CRD is not missed: %v", err)
	}
	source.value = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","spec":{"versions":[{"name":"v1","storage":true}]}}`
	c, err := p.catalog(t.Context(), at)
	if err != nil {
		t.Fatal(err)
	}
	if c.incomplete != nil {
		t.Error(c.incomplete)
	}
}
