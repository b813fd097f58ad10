// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// writes is a source with a list of writes, each as "put KEY" or "delete KEY". The first one has the revision 2.
type writes struct {
	versions.Source
	lines []string
}

func (w writes) Read(_ context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	for i, line := range w.lines {
		verb, key, _ := strings.Cut(line, " ")
		k, _ := registry.Parse("/registry/" + key)
		if !selects(q.Selection, k) {
			continue
		}
		if err := fn(versions.Version{Key: k.String(), Object: k, Revision: int64(i + 2), Deleted: verb == "delete"}); err != nil {
			return versions.Period{}, err
		}
	}
	return versions.Period{}, nil
}

func TestHintOnADeployer(t *testing.T) {
	const record = " secrets/shop/sh.helm.release.v1.web.v"
	const flux = " helm.toolkit.fluxcd.io/helmreleases/shop/web"
	release := undo.ID{Resource: undo.Releases, Namespace: "shop", Name: "web"}
	helmRelease := undo.ID{Resource: undo.HelmReleases, Namespace: "shop", Name: "web"}
	for title, c := range map[string]struct {
		deployer undo.ID
		lines    []string
		exclude  []undo.Target
		want     string
	}{
		"an uninstalled release": {deployer: release, lines: []string{"delete" + record + "1", "delete" + record + "2"},
			want: "undelete secrets/sh.helm.release.v1.web.v1 secrets/sh.helm.release.v1.web.v2 --until rev:3 -n shop --dry-run"},
		"a release that has lost an old record": {deployer: release, lines: []string{"delete" + record + "1", "put" + record + "2"}},
		"another release":                       {deployer: release, lines: []string{"delete secrets/shop/sh.helm.release.v1.web2.v1"}},
		"excluded records":                      {deployer: release, lines: []string{"delete" + record + "1"}, exclude: []undo.Target{{Resource: undo.Secrets}}},
		"a deleted HelmRelease": {deployer: helmRelease, lines: []string{"delete" + flux},
			want: "undelete helmreleases.helm.toolkit.fluxcd.io/web --until rev:2 -n shop --dry-run"},
		"a HelmRelease that is back": {deployer: helmRelease, lines: []string{"delete" + flux, "put" + flux}},
	} {
		p := New(&history.Reader{Prefix: "/registry", Source: writes{lines: c.lines}}, nil)
		p.Scope.Exclude = c.exclude
		k := undo.ID{Resource: undo.ConfigMaps, Namespace: "shop", Name: "settings"}.Key(p.Prefix)
		step := &undo.Step{KeyHistory: undo.NewKeyHistory(k.String(), k), First: &undo.Version{Revision: 2}}
		hint := p.hintOnDeployer(t.Context(), step, c.deployer, nil)
		if (hint == "") != (c.want == "") || !strings.Contains(hint, c.want) {
			t.Errorf("%s: the hint is %q, want %q", title, hint, c.want)
		}
	}
}
