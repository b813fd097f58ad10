// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// delayed starts a relay only when a signal arrives.
func delayed[T any](signal <-chan T, exec execFunc) execFunc {
	return func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
		select {
		case <-signal:
			return exec(ctx, stdin, stdout, stderr)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TestTwoStores has a store for Events, whose relay greets long before that of the main store.
func TestTwoStores(t *testing.T) {
	t.Parallel()
	main := harness.Start(t, harness.Keelson, harness.Options{})
	events := harness.Start(t, harness.Keelson, harness.Options{})
	ctx := limited(t)
	must(t, second(main.Client(t).Put(ctx, systemNamespace, "{}")))
	execs := map[string]execFunc{
		"a/events": inProcess(t, t.TempDir(), "--endpoints", events.Endpoint()),
		"a/main":   inProcess(t, t.TempDir(), "--endpoints", main.Endpoint()),
	}
	pods := podsOf(t, map[string]execFunc{
		"a/events": execs["a/events"], "a/main": delayed(time.After(2*stragglerLimit), execs["a/main"]),
	})
	var warnings []string
	pods.warn = func(text string) { warnings = append(warnings, text) }
	endpoints, _, err := pods.Start(ctx)
	if !slices.Equal(endpoints, []string{"a/main"}) || !slices.Equal(pods.Await(ctx), endpoints) {
		t.Errorf("got the endpoints %q: %v", endpoints, err)
	}
	if len(warnings) != 1 || !strings.HasSuffix(warnings[0], "pass --pod a/events") {
		t.Errorf("the warnings are %q", warnings)
	}

	pods = podsOf(t, execs)
	pods.cluster.HasPrefix = true
	_, _, err = pods.Start(ctx)
	wantError(t, err, "more than one store", "--pod a/events  (cluster ID", "was not found", "--pod a/main  (cluster ID")

	main.Kill()
	_, _, err = podsOf(t, execs).Start(ctx)
	wantError(t, err, "more than one store", "can't read through the Pod a/main")
}

// greets returns a relay that only greets.
func greets(g greeting) execFunc {
	g.Protocol = protocol
	return func(ctx context.Context, _ io.Reader, stdout, _ io.Writer) error {
		err := json.NewEncoder(stdout).Encode(g)
		<-ctx.Done()
		return errors.Join(err, ctx.Err())
	}
}

func TestTwoStoresWithNamespaces(t *testing.T) {
	for name, greetings := range map[string][2]greeting{
		"of three members":    {{ClusterID: 1, Members: 3, HasNamespaces: true}, {ClusterID: 2, Members: 3, HasNamespaces: true}},
		"with one cluster ID": {{ClusterID: 1, Members: 1, HasNamespaces: true}, {ClusterID: 1, Members: 1, HasNamespaces: true}},
	} {
		s := &survey{pods: 2}
		s.add("a/one", greetings[0])
		s.add("a/two", greetings[1])
		if chosen, err := s.choose(false); err == nil {
			t.Errorf("of two stores %s, %q was chosen", name, chosen.pods)
		}
	}
}

// TestStragglerOfAnotherStore covers a Pod that could have been a member of the chosen store until it has greeted.
func TestStragglerOfAnotherStore(t *testing.T) {
	t.Parallel()
	late := make(chan struct{})
	pods := podsOf(t, map[string]execFunc{
		"a/first": greets(greeting{ClusterID: 1, Members: 3}),
		"b/late":  delayed(late, greets(greeting{ClusterID: 2, Members: 3})),
	})
	ctx := limited(t)
	_, _, err := pods.Start(ctx)
	must(t, err)
	close(late)
	if endpoints := pods.Await(ctx); !slices.Equal(endpoints, []string{"a/first"}) {
		t.Errorf("got the endpoints %q", endpoints)
	}
	wantError(t, second(pods.Dial(ctx, "b/late")), "belongs to another store than the Pod a/first")
}
