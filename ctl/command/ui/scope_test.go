// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// script returns writes from revision 11 on. Each is "OPERATION NAMESPACE TYPE/NAME [WORD...]", with "-" for no
// namespace. The words say what the object is like. Objects that the script does not create are older.
func script(lines ...string) *writes {
	var edits []history.Edit
	last := map[registry.Key][]byte{}
	for i, line := range lines {
		words := strings.Fields(line)
		resource, name, _ := strings.Cut(words[2], "/")
		plural, group, _ := strings.Cut(resource, ".")
		v := versions.Version{
			Object:   registry.Key{Prefix: "/registry", Group: group, Resource: plural, Namespace: strings.Trim(words[1], "-"), Name: name},
			Revision: int64(11 + i), Created: words[0] == "create", Deleted: words[0] == "delete",
		}
		like := words[3:]
		if v.Before = last[v.Object]; v.Before == nil && !v.Created && !slices.Contains(like, "forgotten") {
			v.Before = valueOf(1, slices.DeleteFunc(slices.Clone(like), func(word string) bool { return word == "marked" }))
		}
		if !v.Deleted {
			v.Value = valueOf(v.Revision, like)
		}
		last[v.Object] = v.Value
		e := history.WriteOf(v)
		e.Time = time.Time{}
		e.Details = history.Describe(v.Object, &e, v.Before, v.Value)
		edits = append(edits, e)
	}
	return newWrites(edits, about{Newest: 1000})
}

func valueOf(revision int64, words []string) []byte {
	type fields = map[string]any
	entry := fields{"manager": "kubectl-edit", "operation": "Update", "time": time.Unix(revision, 0)}
	metadata := fields{}
	object := fields{"apiVersion": "v1", "kind": "Some", "metadata": metadata, "spec": revision}
	for _, word := range words {
		switch word {
		case "owned":
			metadata["ownerReferences"] = []fields{{"controller": true}}
		case "marked":
			metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
		case "token":
			metadata["annotations"] = fields{"kubernetes.io/service-account.name": "robot"}
		case "applied":
			entry["operation"] = "Apply"
		case "status":
			entry["subresource"] = "status"
		case "kubernetes":
			entry["manager"] = "kube-controller-manager"
		case "program":
			entry["manager"] = "sealer"
		case "complete":
			object["apiVersion"] = "batch/v1"
			object["kind"] = "Job"
			object["status"] = fields{"conditions": []fields{{"type": "Complete", "status": "True"}}}
		}
	}
	metadata["managedFields"] = []fields{entry}
	value, _ := json.Marshal(object) // of maps and strings
	return value
}

// many returns more lines than a command names objects.
func many(format string) (lines []string) {
	for i := range maxObjects + 1 {
		lines = append(lines, fmt.Sprintf(format, i))
	}
	return lines
}

// noise is what lies in each period of a cluster.
var noise = []string{
	"update - nodes/a status", "update - nodes/b", "delete - volumeattachments.storage.k8s.io/a", "delete other pods/a owned kubernetes",
	"update other deployments.apps/a status", "update other deployments.apps/b kubernetes", "delete other jobs.batch/a complete",
	"update other endpoints/a kubernetes", "delete other blocks.example.com/a", "update - masterleases/a",
}

// scopesOf is linesOf without the end of the period.
func scopesOf(commands []command) string {
	return regexp.MustCompile(` --until rev:\d+`).ReplaceAllString(linesOf(commands), "")
}

func TestTheNarrowestCommandComesFirst(t *testing.T) {
	edits := many("update shop configmaps/c%d")
	deletions := many("delete shop configmaps/c%d")
	types := func(operation string) (lines []string) {
		for resource := range strings.FieldsSeq("configmaps limitranges pods podtemplates serviceaccounts services") {
			lines = append(lines, many(operation+" shop "+resource+"/o%d")...)
		}
		return lines
	}
	const role = "- clusterroles.rbac.authorization.k8s.io/r"
	const binding = "rolebindings.rbac.authorization.k8s.io/b"
	const blocks = "blocks.example.com"
	for _, c := range []struct {
		lines []string
		want  string
	}{
		{nil, ""},
		{[]string{"update shop services/a", "update " + role}, "revert services/a -n shop --to rev:10; revert " + role[2:] + " --to rev:10"},
		{[]string{"update shop services/a", "update attic services/a"}, "revert services -A --to rev:10"},
		{edits[:2], "revert configmaps c0 c1 -n shop --to rev:10"},
		{edits, "revert configmaps -n shop --to rev:10"},
		{append(edits, "update - namespaces/shop"), "revert -n shop --to rev:10"},
		{types("update"), "revert -n shop --to rev:10"},
		{append(types("update"), "update attic pods/a"), "revert configmaps,limitranges,pods,podtemplates,serviceaccounts,services -A --to rev:10"},
		{[]string{"update shop persistentvolumeclaims/a"}, "revert persistentvolumeclaims -n shop --to rev:10"},
		{[]string{"create - namespaces/shop"}, "revert -n shop --to rev:10"},
		// The type would also take the noise's object, which nobody has deployed.
		{many("update shop " + blocks + "/b%d applied"), "revert " + blocks + " -n shop --to rev:10"},
		{many("update other " + blocks + "/b%d applied"), "revert -n other --to rev:10"},
		{[]string{"update shop " + blocks + "/b applied", "delete attic pods/a"}, "undelete pods/a -n attic --since rev:10; revert -A --to rev:10"},

		// A program's Secret is not changed, but comes back.
		{[]string{"update shop secrets/key program", "update shop services/a"}, "revert services/a -n shop --to rev:10"},
		{[]string{"delete shop secrets/key program"}, "undelete secrets/key -n shop --since rev:10"},
		{[]string{"update shop secrets/certificate program applied"}, ""},
		// For its name, undelete would bring the culprit back.
		{[]string{"create shop cronjobs.batch/tidy", "delete shop services/a", "delete shop cronjobs.batch/tidy"},
			"revert cronjobs.batch/tidy services/a -n shop --to rev:10; undelete services/a -n shop --since rev:10"},

		{[]string{"update shop services/a marked", "delete shop services/a"}, "undelete services/a -n shop --since rev:10"},
		{[]string{"update shop jobs.batch/a", "update shop jobs.batch/a marked complete"}, "revert jobs.batch/a -n shop --to rev:10; " +
			"undelete jobs.batch/a -n shop --since rev:10"},
		{deletions, "undelete configmaps -n shop --since rev:10"},
		{append(deletions, "delete - namespaces/shop"), "undelete namespaces/shop --since rev:10"},
		{[]string{"delete shop " + blocks + "/b applied", "delete - " + crds + "/" + blocks}, "undelete " + crds + "/" + blocks + " --since rev:10"},
		{types("delete"), "undelete -n shop --since rev:10"},
		{append(types("delete"), "delete - priorityclasses.scheduling.k8s.io/p"), "undelete -A --since rev:10"},

		// Access that was revoked has a command of its own, unless it went with its namespace.
		{append(types("delete"), "delete shop "+binding), "undelete -n shop --since rev:10 --exclude " + binding + "; undelete " + binding + " -n shop --since rev:10"},
		{append(many("update shop secrets/s%d"), "update shop secrets/t token"),
			"revert secrets -n shop --to rev:10 --exclude secrets/t; revert secrets/t -n shop --to rev:10"},
		{[]string{"update - namespaces/shop marked", "delete shop " + binding, "delete - namespaces/shop"}, "undelete namespaces/shop --since rev:10"},
		{[]string{"delete shop " + binding, "update - namespaces/shop marked", "delete - namespaces/shop"},
			"undelete namespaces/shop --since rev:10 --exclude " + binding + "; undelete " + binding + " -n shop --since rev:10"},
	} {
		if got := scopesOf(viewOf(t, script(slices.Concat(noise, c.lines)...), "from=11&to=999").Commands); got != c.want {
			t.Errorf("%q:\n got %s\nwant %s", c.lines, got, c.want)
		}
	}
}

func TestObjectsThatChangedAgain(t *testing.T) {
	for _, c := range []struct {
		period []string
		later  string
		want   string
	}{
		{many("update shop services/s%d"), "update shop services/s0 status", "revert services -n shop --to rev:10"},
		{append(many("update shop services/s%d"), "update shop services/a"), "update shop services/a",
			"revert services -n shop --to rev:10 --exclude services/a; revert services -n shop --to rev:10 --force"},
		// The name would also exclude the other Service.
		{append(many("update shop services/s%d"), "update shop services/a", "update attic services/a"), "update shop services/a",
			"revert services -A --to rev:10; revert services -A --to rev:10 --force"},
		{[]string{"delete shop services/a", "delete shop services/b"}, "create shop services/a",
			"undelete services/b -n shop --since rev:10; revert services a b -n shop --to rev:10 --force"},
		{[]string{"update shop services/a marked"}, "delete shop services/a", "undelete services/a -n shop --since rev:10"},
	} {
		all := script(append(c.period, c.later)...)
		if got := scopesOf(viewOf(t, all, fmt.Sprint("from=11&to=", 11+len(c.period))).Commands); got != c.want {
			t.Errorf("%q, and then %s:\n got %s\nwant %s", c.period, c.later, got, c.want)
		}
	}
}

func TestOnlyAChoiceNamesRecords(t *testing.T) {
	all := script(noise...)
	for resource, want := range map[string]string{
		"nodes":              "revert nodes/b --to rev:10",
		"pods":               "",
		"blocks.example.com": "undelete blocks.example.com/a -n other --since rev:18",
		"jobs.batch":         "undelete jobs.batch -n other --since rev:16",
	} {
		if got := scopesOf(viewOf(t, all, "from=11&to=999&resource="+resource).Commands); got != want {
			t.Errorf("%s: got %q, want %q", resource, got, want)
		}
	}
	if got := linesOf(commandBuilder{program: "keelsonctl"}.forChange(all, &all.all[1])); got != "revert nodes/b --to rev:11 --until rev:12" {
		t.Errorf("for a change: got %q", got)
	}
	if got := linesOf(viewOf(t, all, "manager=kubectl-edit").Commands); got != "" {
		t.Errorf("for a manager: got %q", got)
	}
}

func TestFallbackWhereSecretsNeedIt(t *testing.T) {
	builderOf := func(location string, err error) commandBuilder {
		flags := NewCommand(&cli.Env{}).Flags()
		return newCommandBuilder("keelsonctl", flags, func() (string, error) { return location, errors.Join(err, flags.Set("s3-region", "moon")) })
	}
	known := builderOf("s3://backups/a", nil)
	unknown := builderOf("/backups", errors.New("they are encrypted"))
	for lines, want := range map[string]string{
		"update shop secrets/a":                                          "soon",
		"update shop secrets/a forgotten":                                "now",
		"create shop secrets/a":                                          "never",
		"delete shop secrets/a forgotten; delete - namespaces/shop":      "now",
		"delete shop services/a; delete shop secrets/a owned":            "soon",
		"update shop services/a; update shop secrets/a owned":            "never",
		"update shop pods/a; update attic pods/a; update a secrets/a":    "soon",
		"update shop secrets/a kubernetes forgotten; update shop pods/a": "never",
	} {
		all := script(strings.Split(lines, "; ")...)
		c := choice{period: span{11, 999}}
		with := all.view(c, known).Commands[0]
		without := all.view(c, unknown).Commands[0]
		hasFallback := strings.HasSuffix(with.Line, " --fallback=s3://backups/a --s3-region=moon")
		hasPlaceholder := strings.HasSuffix(without.Line, " --fallback=BACKUP_LOCATION")
		hasAdvice := strings.Contains(without.Note, "replace BACKUP_LOCATION")
		if hasFallback != (want != "never") || hasPlaceholder != (want == "now") || hasAdvice != hasPlaceholder {
			t.Errorf("%s: the backups are needed %s, but got %+v and %+v", lines, want, with, without)
		}
	}
}

func TestFiltersHideControllersAndLeases(t *testing.T) {
	all := script(append(noise, "update - peerserverleases/a", "update shop leases.example.com/a", "update shop leases.coordination.k8s.io/a")...)
	var got []string
	for _, row := range viewOf(t, all, "from=11&to=999").Rows {
		got = append(got, row.Object)
	}
	want := []string{"nodes/b", "volumeattachments.storage.k8s.io/a", "jobs.batch/a", "blocks.example.com/a", "leases.example.com/a"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHidingControllersKeepsTheCommands(t *testing.T) {
	all := script("update shop deployments.apps/web kubernetes", "update shop services/web", "delete shop jobs.batch/a owned kubernetes",
		"delete attic jobs.batch/b owned kubernetes")
	for query, hidden := range map[string]int{
		"from=11&to=999": 3, "from=11&to=999&resource=jobs.batch": 2, "manager=kube-controller-manager": 1, "from=12&to=13": 0,
	} {
		tidy := viewOf(t, all, query)
		whole := viewOf(t, all, query+"&controllers=show")
		if tidy.Hidden != hidden || whole.Hidden != 0 || tidy.Total+hidden != whole.Total {
			t.Errorf("%s: %d rows and %d hidden, want %d hidden of %d", query, tidy.Total, tidy.Hidden, hidden, whole.Total)
		}
		if got, want := linesOf(tidy.Commands), linesOf(whole.Commands); got != want || got == "" {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	if got := viewOf(t, all, "from=11&to=999&resource=jobs.batch").Commands[0]; !strings.Contains(got.Note, "your filters hide") {
		t.Errorf("a command for hidden writes does not say so: %+v", got)
	}
}
