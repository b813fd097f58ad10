// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/undo"
)

// revision returns the store's newest revision.
func (m mistakes) revision() int64 {
	m.Helper()
	r, err := m.client.Get(m.Context(), "/")
	if err != nil {
		m.Fatal(err)
	}
	return r.Header.Revision
}

// bustle makes more writes than the first steps of a search cover.
func (m mistakes) bustle() {
	m.Helper()
	var group errgroup.Group
	group.SetLimit(100)
	for range 2500 {
		group.Go(func() error {
			_, err := m.client.Put(m.Context(), "/registry/events/elsewhere/busy", "{}")
			return err
		})
	}
	if err := group.Wait(); err != nil {
		m.Fatal(err)
	}
}

// awaitGap makes the next write an incident of its own.
func awaitGap() { <-time.After(undo.Gap + 100*time.Millisecond) }

// refuses wants a command to exit with 1, and to say some text.
func (m mistakes) refuses(line, want string) {
	m.Helper()
	if out, errs, code := run(m.T, append(strings.Fields(line), m.endpoint)...); code != 1 || !strings.Contains(errs, want) {
		m.Errorf("keelsonctl %s: exit code %d, want 1 and %q\n%s%s", line, code, want, out, errs)
	}
}

// The deletion of a namespace is silent for thousands of revisions, and for longer than the gap between incidents.
func TestSearchFindsTheBeginning(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	first := m.object("ConfigMap", "first", "", "")
	second := m.object("Secret", "second", "", "password: aHVudGVyMg==")
	awaitGap()
	m.namespace(marked)
	began := m.revision()
	m.remove(first)
	m.bustle()
	m.compact()
	awaitGap()
	m.object("ConfigMap", "separator", "", "")
	m.bustle()
	m.remove(second)
	late := m.revision()

	const whole = "deleted namespaces/attic and 2 more objects"
	m.says(fmt.Sprint("undo -n attic -o json --since rev:", late-1), fmt.Sprintf(`"id": %d`, began), whole, `"goingOn": true`, "!separator")
	m.says(fmt.Sprint("undo -A --until rev:", began), whole)
	m.refuses(fmt.Sprint("undo -n attic ", late), whole)

	m.remove(attic)
	m.says(fmt.Sprint("undo ", late), fmt.Sprint("Incident ", began), "namespaces/attic created", "configmaps/first created", "secrets/second created")
	m.says(fmt.Sprint("undo -n attic --exclude cm/first rev:", began), "--exclude leaves out: configmaps/first -n attic", "!aHVudGVyMg")
	m.refuses(fmt.Sprint("undo -n cellar ", began), `has written nothing in the namespace "cellar"`)
}

func TestLostBeginning(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, "--history-retention=0")
	m.namespace("")
	first := m.object("ConfigMap", "first", "", "")
	second := m.object("ConfigMap", "second", "", "")
	m.namespace(marked)
	m.remove(first)
	lost := m.revision()
	m.compact()
	awaitGap()
	m.remove(second)
	id := m.revision()
	m.remove(attic)

	m.says("undo -n attic", "its beginning may be lost", "The history begins at revision")
	m.refuses(fmt.Sprint("undo ", id), "may have lost the beginning")
	m.refuses(fmt.Sprint("undo ", lost), "the history does not go back that far")
	m.says(fmt.Sprint("undo --partial ", id), "configmaps/second created")
}

// An incident may have written objects of a resource that has lost its versions since.
func TestIncidentBesideCrowdedResource(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, smallHistory)
	m.namespace("")
	m.object("Secret", "token", "", "a: MQ==")
	m.object("ConfigMap", "settings", "", "a: b")
	awaitGap()
	m.object("Secret", "token", "", "a: Mg==")
	id := m.revision()
	m.object("ConfigMap", "settings", "", "a: c")
	m.overflow("/registry/configmaps/other/noisy")

	m.says("undo -n attic", "secrets/token: changed data.a", "warning: the history of configmaps only begins")
	m.refuses(fmt.Sprint("undo -n attic ", id), "To undo everything else, pass --exclude configmaps")
	m.says(fmt.Sprint("undo -n attic --exclude configmaps ", id), "secrets/token reverted")
}

func TestIncidentFromTheWALArchive(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	m := startMistakes(t, "--history-retention=0", "--snapshot-schedule=@daily", "--snapshot-dir="+backups, "--snapshot-log-interval=1s")
	m.namespace("")
	m.put("/registry/namespaces/kube-system", "kube-apiserver", "{apiVersion: v1, kind: Namespace, metadata: {name: kube-system}}")
	first := m.object("ConfigMap", "first", "", "")
	second := m.object("ConfigMap", "second", "", "")
	awaitGap()
	m.object("ConfigMap", "separator", "", "") // the first snapshot may have all earlier writes
	awaitGap()
	m.remove(first)
	id := m.revision()
	m.remove(second)
	m.compact()

	line := fmt.Sprintf("undo -n attic %d --fallback %s %s", id, backups, m.endpoint)
	for deadline := time.Now().Add(time.Minute); ; <-time.After(time.Second) { // until the archive has the deletions
		out, errs, code := run(t, strings.Fields(line)...)
		if code == 0 && strings.Contains(plain(out+errs), "configmaps/second created") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("keelsonctl %s: exit code %d\n%s%s", line, code, out, errs)
		}
	}
}

func TestWrongIDs(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	m.compact()
	for line, want := range map[string]string{
		"undo ns/attic":                  `"ns/attic" is no ID of an incident`,
		"undo 0":                         `"0" is no ID of an incident`,
		"undo 99999999999999999999":      "is no ID of an incident",
		"undo 3":                         "revision 3 is no write of an incident",
		"undo 999 -n attic":              "revision 999 is no write of an incident",
		"undo --apply":                   "no incident to undo was specified",
		"undo 2 --since 1h":              "only select the rows of the list",
		"undo 2 --pause --without-pause": "contradict each other",
	} {
		m.refuses(line, want)
	}
	m.says("undo -n cellar", `No incidents were found in the namespace "cellar"`)
	m.says("undo -n cellar -o json", "[]")
}

// An etcd has no times for deletions, so only the writes of Leases tell two incidents apart.
func TestIncidentsOnEtcd(t *testing.T) {
	t.Parallel()
	m := mistakesOn(t, harness.Start(t, harness.Etcd, harness.Options{}))
	m.namespace("")
	keys := []string{m.object("ConfigMap", "a", "", ""), m.object("ConfigMap", "b", "", ""), m.object("ConfigMap", "c", "", "")}
	lease := func(name string) { // a minute after the last write
		m.put("/registry/leases/kube-system/"+name, "kube-controller-manager",
			"{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: "+name+", namespace: kube-system}}")
	}
	lease("first")
	m.remove(keys[0])
	id := m.revision()
	m.remove(keys[1])
	lease("second")
	lease("third")
	m.remove(keys[2])

	rescue := " --temp-dir " + t.TempDir()
	m.says("undo -n attic"+rescue, "deleted configmaps/a and configmaps/b", "deleted configmaps/c")
	m.says(fmt.Sprint("undo ", id, rescue), "configmaps/a created", "configmaps/b created", "!configmaps/c created")
}
