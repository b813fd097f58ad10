// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// printTable prints a line for each row and peer.
func printTable(out io.Writer, peers []*peer, rows []row, all results) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n", machine())
	fmt.Fprintf(&b, "| workload | peer | result | against %s | p50 / p99 ms | server CPU us/op | written bytes/op | memory MB |\n",
		peers[0].name)
	b.WriteString("| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, r := range rows {
		base := all[cell{r.name, peers[0].name}]
		title := r.title
		for _, p := range peers {
			rounds := all[cell{r.name, p.name}]
			if len(rounds) == 0 {
				continue
			}
			fmt.Fprintf(&b, "| %s | %s | %s %s | %s | %s | %s | %s | %s |\n", title, p.name,
				figure(median(rounds, func(m measurement) float64 { return m.value })), r.unit,
				ratio(base, rounds),
				latencyOf(rounds),
				orDash(median(rounds, func(m measurement) float64 { return float64(m.cpu) / float64(time.Microsecond) })),
				orDash(median(rounds, func(m measurement) float64 { return m.writtenBytes })),
				orDash(median(rounds, func(m measurement) float64 { return float64(m.memoryBytes) / 1e6 })))
			title = ""
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// median returns the median of a figure over the rounds.
func median[T any](rounds []T, figure func(T) float64) float64 {
	values := make([]float64, len(rounds))
	for i, m := range rounds {
		values[i] = figure(m)
	}
	slices.Sort(values)
	n := len(values)
	if n%2 == 1 {
		return values[n/2]
	}
	return (values[n/2-1] + values[n/2]) / 2
}

// ratio returns the quotient of two medians that the table has, too. It is a dash if one of them is a difference
// that is not positive.
func ratio(base, rounds []measurement) string {
	value := func(m measurement) float64 { return m.value }
	if len(base) == 0 || median(base, value) <= 0 || median(rounds, value) <= 0 || math.IsNaN(median(rounds, value)) {
		return "-"
	}
	return fmt.Sprintf("%.2fx", median(rounds, value)/median(base, value))
}

// latencyOf returns the medians of two percentiles.
func latencyOf(rounds []measurement) string {
	of := func(p func(measurement) time.Duration) float64 {
		return median(rounds, func(m measurement) float64 { return inMilliseconds(p(m)) })
	}
	p50, p99 := of(func(m measurement) time.Duration { return m.p50 }), of(func(m measurement) time.Duration { return m.p99 })
	if p99 == 0 {
		return "-"
	}
	return figure(p50) + " / " + figure(p99)
}

// figure prints three digits that count, and all before the point. NaN stands for a figure that is not known.
func figure(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

func orDash(v float64) string {
	if v == 0 {
		return "-"
	}
	return figure(v)
}

// machine says on what was measured, as far as the system tells.
func machine() string {
	model := "unknown CPU"
	if data, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(data)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	return fmt.Sprintf("%s, %s, %d cores, %s", time.Now().Format(time.DateOnly), model, runtime.NumCPU(), runtime.Version())
}
