// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"encoding/json"
	"flag"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

var picture = flag.String("picture", "", "file for a picture of the dashboard, in SVG; the load then runs for three minutes")

// pictureTime is the duration of the load in a picture.
const pictureTime = 3 * time.Minute

// panel is a part of Grafana's dashboard. Grafana defines the fields.
type panel struct {
	Title       string
	Type        string
	GridPos     struct{ X, Y, W, H float64 }
	FieldConfig struct {
		Defaults struct {
			Unit       string
			Thresholds struct {
				Steps []struct {
					Color string
					Value *float64
				}
			}
			Custom struct {
				FillOpacity float64
				Stacking    struct{ Mode string }
			}
		}
	}
	Targets []struct {
		Expr         string
		LegendFormat string
	}
	lines []line // the data
}

// line is a series in a panel.
type line struct {
	name   string
	points []point
}

// testDashboard checks that all queries of the dashboard return data, and draws it.
func (f *fixture) testDashboard(t *testing.T) {
	var dashboard struct{ Panels []*panel }
	decode(t, read(t, manifests+"dashboard.json"), &dashboard)
	if *picture != "" {
		<-time.After(pictureTime)
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			of := job
			if ofCulprits(target.Expr) {
				of = crowdedJob
			}
			expr := strings.NewReplacer("$job", of, "$cluster", "", "$__rate_interval", rateOver).Replace(target.Expr)
			eventually(t, p.Title+": data for "+expr, func() bool {
				before := len(p.lines)
				for _, s := range f.queryRange(expr, f.started, max(time.Since(f.started)/150, 200*time.Millisecond)) {
					// A quantile of nothing is not a number.
					points := slices.DeleteFunc(s.Points, func(q point) bool { return math.IsNaN(q.value) })
					if len(points) > 0 {
						p.lines = append(p.lines, line{legend(target.LegendFormat, s.Labels), points})
					}
				}
				return len(p.lines) > before
			})
		}
	}
	svg := draw(dashboard.Panels)
	if !strings.Contains(svg, ">replicasets<") {
		t.Error("the picture has no replicasets")
	}
	if *picture != "" {
		harness.WriteFile(t, *picture, []byte(svg))
	}
}

// TestOneCluster checks that no query of the dashboard mixes the metrics of several clusters.
func TestOneCluster(t *testing.T) {
	var dashboard struct{ Panels []*panel }
	decode(t, read(t, manifests+"dashboard.json"), &dashboard)
	metric := regexp.MustCompile(`\b(keelson|etcd)_\w+({cluster="\$cluster",job="\$job")?`)
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			for _, found := range metric.FindAllStringSubmatch(target.Expr, -1) {
				if found[2] == "" {
					t.Errorf("%s: %s is that of all clusters", p.Title, found[0])
				}
			}
		}
	}
}

// TestWritesDuringCatchUp checks the dashboard's writes while a member applies those of ten minutes at once. Its
// counter begins at 0 after the restart. The other members count 100 writes a second.
func TestWritesDuringCatchUp(t *testing.T) {
	var dashboard struct{ Panels []*panel }
	decode(t, read(t, manifests+"dashboard.json"), &dashboard)
	type object = map[string]any
	series := func(instance, values string) object {
		return object{"series": `keelson_registry_writes_total{job="etcd",instance="` + instance + `",resource="pods",op="update"}`, "values": values}
	}
	var queries []object
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			if strings.Contains(target.Expr, "keelson_registry_writes_total") {
				labels := "{}"
				if target.LegendFormat == "{{resource}}" {
					labels = `{resource="pods"}`
				}
				queries = append(queries, object{
					"expr":      strings.NewReplacer("$job", "etcd", "$cluster", "", "$__rate_interval", "2m").Replace(target.Expr),
					"eval_time": "12m", "exp_samples": []object{{"labels": labels, "value": 100}},
				})
			}
		}
	}
	text, err := json.Marshal(object{"tests": []object{{
		"interval":         "30s",
		"input_series":     []object{series("a", "0+3000x30"), series("b", "0+3000x30"), series("c", "_x22 0 69000+3000x7")},
		"promql_expr_test": queries,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "test.json"), text)
	run(t, dir, tool(t, "promtool"), "test", "rules", "test.json")
}

// legend replaces labels by their values, as Grafana does.
func legend(format string, labels map[string]string) string {
	for name, value := range labels {
		format = strings.ReplaceAll(format, "{{"+name+"}}", value)
	}
	return format
}
