// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"keelson.io/keelson/test/harness"
)

// mixin is etcd's collection of alerts and dashboards for Prometheus.
type mixin struct {
	alerts  ruleFile
	queries map[string]struct{ Expr string } // of the dashboard, by name
}

// grafonnet takes the place of the library with which the mixin makes its dashboard. Of a query, only the expression is
// left.
const grafonnet = `{ query:: { prometheus:: { new(datasource, expr):: { expr: expr }, withLegendFormat(text):: {} } } }`

const evaluateMixin = `
local config = (import 'config.libsonnet')._config;
{
  alerts: ((import 'config.libsonnet') + (import 'alerts/alerts.libsonnet')).prometheusAlerts,
  queries: (import 'dashboards/targets.libsonnet')({ datasource: { name: 'datasource' } }, config),
}`

// mixinModule has the mixin. It is etcd's whole repository, which go.mod does not require, so its version stands here.
const mixinModule = "go.etcd.io/etcd/v3@v3.7.3"

// loadMixin evaluates the mixin of etcd 3.7.
func loadMixin(t *testing.T) (m mixin) {
	t.Helper()
	var module struct{ Dir string }
	if err := json.Unmarshal(run(t, "", "go", "mod", "download", "-json", mixinModule), &module); err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(module.Dir, "contrib", "mixin")
	imported := regexp.MustCompile(`import '(.*)'`).FindSubmatch(read(t, filepath.Join(source, "dashboards", "g.libsonnet")))
	if imported == nil {
		t.Fatal("the mixin imports no grafonnet")
	}
	libraries := t.TempDir()
	library := filepath.Join(libraries, filepath.FromSlash(string(imported[1])))
	if err := os.MkdirAll(filepath.Dir(library), 0o700); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, library, []byte(grafonnet))
	out := run(t, "", harness.Build(t, harness.Jsonnet), "-J", source, "-J", libraries, "-e", evaluateMixin)
	var result struct {
		Alerts  ruleFile
		Queries map[string]struct{ Expr string }
	}
	if err := json.Unmarshal(out, &result); err != nil {
		t.Fatal(err)
	}
	return mixin{result.Alerts, result.Queries}
}
