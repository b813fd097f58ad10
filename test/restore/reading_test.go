// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/test/harness"
)

// compactingMember has a WAL archive, and a history that ends at each compaction.
type compactingMember struct {
	*harness.Server
	t      *testing.T
	client *clientv3.Client
	place  string
}

func startCompactingMember(t *testing.T) *compactingMember {
	f := &compactingMember{t: t, place: t.TempDir()}
	f.Server = harness.Start(t, harness.Keelson, harness.Options{Args: append(shipping(f.place), "--history-retention=0")})
	f.client = f.Client(t)
	f.put("namespaces/kube-system", objectJSON("v1", "Namespace", "", "kube-system", "", ""))
	f.put("namespaces/shop", objectJSON("v1", "Namespace", "", "shop", "", ""))
	return f
}

func (f *compactingMember) put(key, value string) int64 {
	return put(f.t.Context(), f.t, f.client, "/registry/"+key, value)
}

// set writes a ConfigMap of the namespace shop as a field manager.
func (f *compactingMember) set(name, manager, mode string) int64 {
	managed := fmt.Sprintf(`,"managedFields":[{"manager":%q,"operation":"Update","apiVersion":"v1","time":%q,`+
		`"fieldsType":"FieldsV1","fieldsV1":{"f:data":{"f:mode":{}}}}]`, manager, time.Now().UTC().Format(time.RFC3339))
	return f.put("configmaps/shop/"+name, objectJSON("v1", "ConfigMap", "shop", name, managed, `,"data":{"mode":"`+mode+`"}`))
}

func (f *compactingMember) remove(keys ...string) {
	for _, key := range keys {
		_, err := f.client.Delete(f.t.Context(), "/registry/"+key)
		must(f.t, err)
	}
}

func (f *compactingMember) compact() {
	_, err := f.client.Compact(f.t.Context(), put(f.t.Context(), f.t, f.client, "compacted", ""), clientv3.WithCompactPhysical())
	must(f.t, err)
}

// awaitLog waits until the backup location has all writes.
func (f *compactingMember) awaitLog() {
	revision := put(f.t.Context(), f.t, f.client, "stored", "")
	await(f.t, "the stored log", func() bool {
		code, _, _ := ctl(f.t, "get", "ns", "--snapshot", f.place, "--at", fmt.Sprint("rev:", revision))
		return code == 0
	})
}

// expect runs keelsonctl. Its output must have the texts, except those that begin with "!". A space in a text stands
// for any white space.
func (f *compactingMember) expect(line string, code int, texts ...string) {
	f.t.Helper()
	got, out, errs := ctl(f.t, append(strings.Fields(strings.ReplaceAll(line, "PLACE", f.place)), "--endpoints="+f.Endpoint())...)
	all := strings.Join(strings.Fields(out+errs), " ")
	wrong := []string{}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(all, text) == absent {
			wrong = append(wrong, text)
		}
	}
	if got != code || len(wrong) > 0 {
		f.t.Errorf("keelsonctl %s: exit code %d, want %d; wrong: %q\n%s%s", line, got, code, wrong, out, errs)
	}
}

// page starts ui on the backup location, and returns a function that asks it.
func (f *compactingMember) page() func(path string) string {
	cmd := exec.CommandContext(f.t.Context(), harness.Build(f.t, harness.Keelsonctl), "ui", "--snapshot", f.place, "--temp-dir", f.t.TempDir())
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.StdoutPipe()
	must(f.t, err)
	must(f.t, cmd.Start())
	f.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	url, err := bufio.NewReader(out).ReadString('\n')
	must(f.t, err)
	return func(path string) string {
		request, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, strings.TrimSpace(url)+path, nil)
		must(f.t, err)
		response, err := http.DefaultClient.Do(request)
		must(f.t, err)
		body, err := io.ReadAll(response.Body)
		must(f.t, err)
		must(f.t, response.Body.Close())
		return string(body)
	}
}

// expectDifference asks ui what a write has changed in the ConfigMap settings.
func (f *compactingMember) expectDifference(revision int64, text string) {
	f.t.Helper()
	if answer := f.page()(fmt.Sprint("api/change?namespace=shop&object=configmaps/settings&revision=", revision)); !strings.Contains(answer, text) {
		f.t.Errorf("ui lacks %q at revision %d: %s", text, revision, answer)
	}
}

// TestReadBeforeTheHistory reads an incident that lies before three snapshots and compactions.
func TestReadBeforeTheHistory(t *testing.T) {
	t.Parallel()
	f := startCompactingMember(t)
	const crd = "apiextensions.k8s.io/customresourcedefinitions/gears.example.com"
	const gear = "example.com/gears/shop/small"
	f.put(crd, objectJSON("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "gears.example.com", "",
		`,"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"gears","kind":"Gear"}}`))
	f.put(gear, objectJSON("example.com/v1", "Gear", "shop", "small", `,"annotations":{"meta.helm.sh/release-name":"shop"}`, ""))
	f.put("secrets/shop/token", objectJSON("v1", "Secret", "shop", "token", "", `,"data":{"a":"b2xk"}`))
	for _, name := range []string{"steady", "lost", "late"} {
		f.set(name, "helm", name)
	}
	f.set("outdated", "helm", "outdated")
	f.expect("snapshot save PLACE", 0)
	f.remove("configmaps/shop/outdated")
	then := fmt.Sprint("rev:", f.set("settings", "helm", "good"))
	clock := time.Now().Format(time.RFC3339Nano)
	harness.Members{f.Server}.Age(t, f.place)
	bad := f.set("settings", "robot", "bad")
	f.put("secrets/shop/token", objectJSON("v1", "Secret", "shop", "token", "", `,"data":{"a":"bmV3"}`))
	f.set("added", "helm", "new")
	f.remove("configmaps/shop/lost", gear, crd)
	f.compact()
	f.remove("configmaps/shop/late")
	f.awaitLog()

	f.expect("revert cm/settings -n shop --to "+then, 1, "pass the backup location with --fallback", "!--snapshot")
	f.expect("revert cm/settings -n shop --snapshot PLACE --to "+then, 1, "with --fallback")
	f.expect("revert cm/settings -n shop --fallback PLACE --to "+then, 0, "- mode: bad + mode: good")
	f.expect("revert cm/steady -n shop --fallback PLACE --to "+then, 0, "nothing to revert")
	f.expect("revert gears/small -n shop --fallback PLACE --to "+then, 0, "+kind: Gear", "+kind: CustomResourceDefinition")
	for _, moment := range []string{then, clock} {
		f.expect("revert -n shop --reveal --fallback PLACE --to "+moment, 0,
			"+ mode: good", "+ mode: lost", "+ mode: late", "+ a: b2xk", "+kind: Gear", "configmaps/added", "!steady")
	}
	f.expect("revert cm -n shop --fallback PLACE --by robot --since "+then, 0, "- mode: bad + mode: good")
	f.expect("revert -n shop --fallback PLACE --to 2001-01-01", 1, "Pass a point in time that the backups cover, such as rev:", "!--at", "!--snapshot")

	f.expect("undelete cm -n shop -o name --snapshot PLACE", 0, "configmap/lost", "configmap/late", "configmap/steady")
	f.expect("undelete cm -n shop -o name --snapshot PLACE --since "+then, 0, "configmap/lost", "configmap/late", "!steady")
	for _, flag := range []string{"--snapshot", "--fallback"} {
		f.expect("undelete -A -o name --since "+then+" "+flag+" PLACE", 0, "configmap/lost", "configmap/late", "gear.example.com/small", "!steady", "!outdated")
	}
	f.expect("undelete cm/steady -n shop --snapshot PLACE --since "+then, 1, "without --since")
	f.expect("undelete cm -o name --snapshot PLACE -n "+harness.DeletedNamespace, 0, "namespace/"+harness.DeletedNamespace, "configmap/settings")
	f.expect("undelete -o name --snapshot PLACE ns/"+harness.DeletedNamespace, 0, "configmap/settings")

	f.expect("changes -A --snapshot PLACE", 0, "create helm shop configmaps/lost", "update robot", "namespaces/"+harness.DeletedNamespace)
	f.expect("changes -n shop --snapshot PLACE --since "+clock, 0, "update robot", "gears.example.com/small", "!steady")
	f.expectDifference(bad, "mode: good")

}

// logFiles returns the content of the WAL archive's files.
func (f *compactingMember) logFiles() map[walarchive.File][]byte {
	entries, err := os.ReadDir(filepath.Join(f.place, "log"))
	must(f.t, err)
	files := map[walarchive.File][]byte{}
	for _, entry := range entries {
		if file, ok := walarchive.ParseName(entry.Name()); ok {
			files[file], err = os.ReadFile(filepath.Join(f.place, "log", entry.Name()))
			must(f.t, err)
		}
	}
	return files
}

// makeGapAfter removes the file that continues some earlier ones. The member may have merged them with it, so it puts
// them back.
func (f *compactingMember) makeGapAfter(earlier map[walarchive.File][]byte) {
	var last uint64
	for file, content := range earlier {
		last = max(last, file.Last())
		must(f.t, os.WriteFile(filepath.Join(f.place, "log", file.Name()), content, 0o600))
	}
	for file := range f.logFiles() {
		if file.First() <= last+1 && last < file.Last() {
			must(f.t, os.Remove(filepath.Join(f.place, "log", file.Name())))
		}
	}
}

// TestReadOverGap reads a WAL archive with a gap, in which an object was changed and another one deleted.
func TestReadOverGap(t *testing.T) {
	t.Parallel()
	f := startCompactingMember(t)
	harness.Members{f.Server}.Age(t, f.place)
	f.set("lost", "helm", "lost")
	f.set("steady", "helm", "steady")
	then := fmt.Sprint("rev:", f.set("settings", "helm", "good"))
	early := f.set("settings", "early", "bad")
	f.awaitLog()
	f.Stop()
	before := f.logFiles()
	f.Restart()
	unknown := fmt.Sprint("rev:", f.set("settings", "unlogged", "worse"))
	f.remove("configmaps/shop/lost")
	f.set("settings", "helm", "worst")
	harness.Members{f.Server}.Age(t, f.place)
	f.awaitLog()
	f.set("settings", "late", "last")
	f.awaitLog()
	f.Stop()
	f.makeGapAfter(before)
	f.ReplaceArgs("--history-retention=0").Restart()
	f.compact()

	const warning = "the WAL archive is interrupted"
	f.expect("changes -n shop --snapshot PLACE", 0, "update early", "update late", warning)
	f.expect("changes -n shop --snapshot PLACE --since "+then, 0, "update early", "update late", warning, "!steady")
	f.expect("undelete cm -n shop -o name --snapshot PLACE --since "+then, 0, "configmap/lost", "!steady")
	f.expect("revert -n shop --fallback PLACE --to "+then, 0, "- mode: last + mode: good", "+ mode: lost")
	f.expect("revert -n shop --fallback PLACE --by early --since "+then, 1, "use --to")
	f.expect("revert -n shop --fallback PLACE --to "+unknown, 1, "Pass a point in time that the backups cover", "!--at")
	f.expectDifference(early, "mode: good")
}

// TestReadOverRestore reads the writes that have led to a restored cluster, and not those that the restore has dropped.
func TestReadOverRestore(t *testing.T) {
	t.Parallel()
	f := startCompactingMember(t)
	harness.Members{f.Server}.Age(t, f.place)
	then := fmt.Sprint("rev:", f.set("settings", "helm", "good"))
	kept := f.set("settings", "early", "bad")
	f.set("dropped", "helm", "dropped")
	f.awaitLog()
	f.Kill()
	must(t, os.RemoveAll(f.DataDir()))
	mustCtl(t, "snapshot", "restore", f.place, "--at", fmt.Sprint("rev:", kept), "--name", f.Name(), "--data-dir", f.DataDir())
	f.Restart()
	f.awaitLog()
	f.set("settings", "late", "last")
	f.compact()
	f.awaitLog()

	f.expect("changes -n shop --snapshot PLACE --since "+then, 0, "update early", "update late", "!dropped")
	f.expect("undelete cm -n shop -o name --snapshot PLACE", 0, "configmap/settings", "!dropped")
	f.expect("revert -n shop --fallback PLACE --to "+then, 0, "- mode: last + mode: good", "!dropped")
	f.expectDifference(kept, "mode: good")
}

// TestRevertWithoutLog has only snapshots. Each has the revisions since its last compaction.
func TestRevertWithoutLog(t *testing.T) {
	t.Parallel()
	f := &compactingMember{t: t, place: t.TempDir(), Server: harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--history-retention=0"}})}
	f.client = f.Client(t)
	harness.Members{f.Server}.Age(t, f.place)
	within, saved := f.set("settings", "helm", "good"), f.set("settings", "helm", "better")
	f.expect("snapshot save PLACE", 0)
	lost := f.set("settings", "helm", "bad")
	f.set("settings", "helm", "worse")
	f.compact()
	const revert = "revert -n shop --fallback PLACE --to rev:"
	f.expect(fmt.Sprint(revert, within), 0, "+ mode: good")
	f.expect(fmt.Sprint(revert, saved), 0, "+ mode: better")
	f.expect(fmt.Sprint(revert, lost), 1, fmt.Sprint("such as rev:", saved), "!--at")

	f.put("namespaces/kube-system", objectJSON("v1", "Namespace", "", "kube-system", "", ""))
	f.expect(fmt.Sprint(revert, saved), 1, "the backups of this cluster")
}
