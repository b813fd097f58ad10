// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// soakFigures are those of one day, by column. A request is a transaction. The figures of a process are the first
// member's, and those of a disk are the sums of all members.
type soakFigures map[string]float64

// soakColumns has the columns of the CSV. growth is the part by which a figure may grow; 0: it is not judged. The
// disk use moves by whole segments of the WAL, and that of the backups by whole snapshots.
var soakColumns = []struct {
	name   string
	growth float64
}{
	{"seconds", 0}, {"requests_per_second", 0}, {"p50_ms", 0}, {"p99_ms", 0}, {"cpu_us_per_request", 0},
	{"resident_mb", 0.1}, {"sqlite_wal_mb", 0}, {"disk_mb", 0.2}, {"store_mb", 0.1}, {"disk_files", 0.1},
	{"heap_mb", 0.1}, {"goroutines", 0.02}, {"open_files", 0.1}, {"series", 0.01},
	{"backup_mb", 0.2}, {"backup_files", 0}, {"compactions", 0}, {"failed_attempts", 0},
}

// daysToJudge leaves a third for everything to fill up, and gives each fault two turns in each other third.
const daysToJudge = 30

func soakHeader() string {
	header := "server"
	for _, column := range soakColumns {
		header += "," + column.name
	}
	return header + ",fault"
}

func (f soakFigures) line(server, fault string) string {
	line := server
	for _, column := range soakColumns {
		line += "," + strings.TrimSuffix(fmt.Sprintf("%.1f", f[column.name]), ".0")
	}
	return line + "," + fault
}

// checkGrowth compares the medians of the second and the last third of the days.
func checkGrowth(days []soakFigures, progress io.Writer) error {
	if len(days) < daysToJudge {
		_, err := fmt.Fprintf(progress, "growth was not judged: that takes %d days, as with -soak 1h\n", daysToJudge)
		return err
	}
	third := len(days) / 3
	var errs []error
	for _, column := range soakColumns {
		value := func(day soakFigures) float64 { return day[column.name] }
		earlier, later := median(days[third:2*third], value), median(days[2*third:], value)
		switch {
		case column.growth == 0:
		case earlier == 0 || later == 0:
			errs = append(errs, fmt.Errorf("%s was not measured", column.name))
		case later > earlier*(1+column.growth):
			errs = append(errs, fmt.Errorf("%s grows from %.1f to %.1f", column.name, earlier, later))
		default:
			_, err := fmt.Fprintf(progress, "ok: %s is %.1f, and then %.1f\n", column.name, earlier, later)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// figures measures the cluster after a day's requests. before is the first member's usage at the day's beginning.
func (c *soakCluster) figures(ctx context.Context, requests outcome, before usage) (soakFigures, error) {
	used, err := c.members[0].usage()
	if err != nil {
		return nil, err
	}
	heap, err := c.liveHeap(ctx)
	if err != nil {
		return nil, err
	}
	series, err := c.metrics(ctx, 0)
	if err != nil {
		return nil, err
	}
	// etcd's transport, which keelson uses, keeps about 40 series of each removed member until a restart.
	maps.DeleteFunc(series, func(name string, _ float64) bool { return strings.HasPrefix(name, "etcd_network_") })
	store, err := c.storeBytes()
	if err != nil {
		return nil, err
	}
	disk, err := diskUseOf(c.dataDir)
	var backups diskUse
	if err == nil && c.backups != nil {
		backups, err = diskUseOf(c.backups.path("objects/" + soakBucket))
	}
	return soakFigures{
		"requests_per_second": requests.rate(),
		"p50_ms":              inMilliseconds(requests.latencies.percentile(.5)),
		"p99_ms":              inMilliseconds(requests.latencies.percentile(.99)),
		"cpu_us_per_request":  float64((used.cpu - before.cpu).Microseconds() / int64(len(requests.latencies))),
		"resident_mb":         float64(used.memoryBytes) / 1e6,
		"sqlite_wal_mb":       float64(disk.sqliteWAL) / 1e6,
		"disk_mb":             float64(disk.bytes) / 1e6,
		"store_mb":            float64(store) / 1e6,
		"disk_files":          float64(disk.files),
		"heap_mb":             heap / 1e6,
		"goroutines":          series["go_goroutines"],
		"open_files":          series["process_open_fds"],
		"series":              float64(len(series)),
		"backup_mb":           float64(backups.bytes) / 1e6,
		"backup_files":        float64(backups.files),
		"compactions":         float64(c.load.cycles),
		"failed_attempts":     float64(c.load.repeated),
	}, err
}

// liveHeap returns the bytes in the first member's heap right after a garbage collection. The heap profile has that
// figure. The metrics would add the garbage of writing the profile, which grows with the time that a process has run.
//
// It is the least of five: a sync.Pool keeps its buffers through one collection, and work in the background takes some.
func (c *soakCluster) liveHeap(ctx context.Context) (float64, error) {
	least := math.Inf(1)
	for range 5 {
		profile, err := c.get(ctx, 0, "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return 0, err
		}
		_, figure, _ := strings.Cut(profile, "\n# HeapAlloc = ")
		var bytes float64
		if _, err := fmt.Sscan(figure, &bytes); err != nil {
			return 0, fmt.Errorf("the heap profile has no HeapAlloc: %w", err)
		}
		least = min(least, bytes)
	}
	return least, nil
}

// metrics returns the value of each series of member i, by its name and labels.
func (s *server) metrics(ctx context.Context, i int) (map[string]float64, error) {
	text, err := s.get(ctx, i, "/metrics")
	if err != nil {
		return nil, err
	}
	series := map[string]float64{}
	for line := range strings.Lines(text) {
		if end := strings.LastIndex(line, " "); end > 0 && line[0] != '#' {
			if series[line[:end]], err = strconv.ParseFloat(strings.TrimSpace(line[end:]), 64); err != nil {
				return nil, err
			}
		}
	}
	return series, nil
}

// metric returns the sum of the first member's series with a name.
func (s *server) metric(ctx context.Context, name string) (sum float64, err error) {
	all, err := s.metrics(ctx, 0)
	for series, value := range all {
		if family, _, _ := strings.Cut(series, "{"); family == name {
			sum += value
		}
	}
	return sum, err
}

// get returns a page of member i.
func (s *server) get(ctx context.Context, i int, path string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.places[i].url(s.addresses[i])+path, nil)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if s.identity != nil {
		transport.TLSClientConfig = s.identity.client
	}
	client := http.Client{Timeout: time.Minute, Transport: transport}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	page, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	return string(page), errors.Join(err, response.Body.Close())
}
