// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// crowdedDir is the data directory of a member whose ConfigMaps have overflowed the history, so that they have lost
// their oldest versions before the other resources.
const crowdedDir = "crowded"

// smallHistory is a flag with which the history does not expire, but is soon full.
const smallHistory = "--history-retention=876000h,32KiB"

// crowdedQuestions are commands of keelsonctl whose output does not depend on the time at which they run.
var crowdedQuestions = []string{
	"get ns/shop --at rev:5 -o json",
	"get secrets,pvc -n shop --at rev:5 --reveal -o json",
	"get cm -n shop --at rev:5 -o name",
	"get cm,secrets,pvc -n shop --at rev:5 -o name",
	"get cm/late -n other --at rev:17 -o json",
	"undelete ns/shop --reveal -o name",
	"undelete ns/shop --exclude configmaps --reveal -o name",
}

// reply is what keelsonctl has answered to one of crowdedQuestions.
type reply struct {
	ExitCode int
	Output   string
	// Crowded is the resource whose history begins late according to a warning or an error, and Begins is its first
	// revision.
	Crowded, Begins string
}

var beginsLate = regexp.MustCompile(`the history of (\S+) only begins at revision (\d+)`)

func ask(t *testing.T, tool harness.Binary, question, source string) reply {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(bounded(t), harness.Build(t, tool), append(strings.Fields(question), source)...)
	cmd.Env = harness.CleanEnviron()
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	t.Logf("%s %s: %v\n%s", question, source, err, &stderr)
	r := reply{ExitCode: cmd.ProcessState.ExitCode(), Output: string(out)}
	if match := beginsLate.FindStringSubmatch(stderr.String()); match != nil {
		r.Crowded = match[1]
		r.Begins = match[2]
	}
	return r
}

// recordCrowded adds crowdedDir to a recording, and returns the reply to each of crowdedQuestions.
func recordCrowded(t *testing.T, dir string) map[string]reply {
	t.Helper()
	s := harness.Start(t, harness.PreviousKeelson, harness.Options{Args: []string{smallHistory, "--spare-snapshot-max-bytes=0"}})
	c := s.Client(t)
	deleteShop(t, c)
	overflow(t, c)
	// The history has room for a small ConfigMap again. It exists only at revision 17.
	const late = "/registry/configmaps/other/late"
	must(c.Put(bounded(t), late, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"late","namespace":"other"}}`))(t)
	must(c.Delete(bounded(t), late))(t)
	compact(t, c)
	awaitCrowded(t, s)

	replies := map[string]reply{}
	for _, question := range crowdedQuestions {
		replies[question] = ask(t, harness.PreviousKeelsonctl, question, "--endpoints="+s.Endpoint())
	}
	s.Stop()
	check(t, os.CopyFS(filepath.Join(dir, crowdedDir), os.DirFS(s.DataDir())))
	return replies
}

// deleteShop creates and deletes the namespace shop, which has all its objects at revision 5.
func deleteShop(t *testing.T, c *clientv3.Client) {
	t.Helper()
	ctx := bounded(t)
	const shop = "/registry/namespaces/shop"
	const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop","uid":"shop"%s}}`
	kinds := map[string]string{"configmaps": "ConfigMap", "secrets": "Secret", "persistentvolumeclaims": "PersistentVolumeClaim"}
	must(c.Put(ctx, shop, fmt.Sprintf(namespace, "")))(t)
	for resource, kind := range kinds {
		value := fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"metadata":{"name":"my-%s","namespace":"shop","uid":%[2]q}}`, kind, resource)
		must(c.Put(ctx, "/registry/"+resource+"/shop/my-"+resource, value))(t)
	}
	must(c.Put(ctx, shop, fmt.Sprintf(namespace, `,"deletionTimestamp":"2026-12-19T13:00:00Z"`)))(t)
	for resource := range kinds {
		must(c.Delete(ctx, "/registry/"+resource+"/shop/my-"+resource))(t)
	}
	must(c.Delete(ctx, shop))(t)
}

// overflow rewrites a ConfigMap until its versions exceed smallHistory, and moves them to the history.
func overflow(t *testing.T, c *clientv3.Client) {
	t.Helper()
	const key = "/registry/configmaps/other/noisy"
	random := rand.NewChaCha8([32]byte{})
	content := make([]byte, 10_000)
	for range 4 {
		must(random.Read(content))(t)
		must(c.Put(bounded(t), key, base64.StdEncoding.EncodeToString(content)))(t)
	}
	must(c.Delete(bounded(t), key))(t)
	compact(t, c)
}

// compact removes all earlier versions from the store. It takes one revision.
func compact(t *testing.T, c *clientv3.Client) {
	t.Helper()
	last := must(c.Put(bounded(t), "/compacted", ""))(t)
	must(c.Compact(bounded(t), last.Header.Revision, clientv3.WithCompactPhysical()))(t)
}

func awaitCrowded(t *testing.T, s *harness.Server) {
	t.Helper()
	await(t, "crowded ConfigMaps in the metrics", func() bool {
		return strings.Contains(page(t, s.URL()+"/metrics"), `keelson_history_crowded{resource="configmaps"} 1`)
	})
}

// checkCrowded wants the recorded replies from crowdedDir, and from a member that runs on it.
func checkCrowded(t *testing.T, dir string, want map[string]reply) {
	t.Run("crowded history", func(t *testing.T) {
		if !slices.ContainsFunc(slices.Collect(maps.Values(want)), func(r reply) bool { return r.Crowded == "configmaps" }) {
			t.Fatalf("no reply in the recording names the crowded resource: %+v", want)
		}
		compare := func(source string) {
			for question, recorded := range want {
				if diff := cmp.Diff(recorded, ask(t, harness.Keelsonctl, question, source)); diff != "" {
					t.Errorf("the reply to %s %s differs (-want +got):\n%s", question, source, diff)
				}
			}
		}
		dataDir := filepath.Join(dir, crowdedDir)
		compare("--data-dir=" + dataDir)

		s := harness.Start(t, harness.Keelson, harness.Options{DataDir: dataDir, Args: []string{smallHistory}})
		awaitCrowded(t, s)
		compare("--endpoints=" + s.Endpoint())
	})
}
