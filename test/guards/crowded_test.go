// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestCrowdedHistory gives the seventh release a history in which one resource has lost its versions before the others.
// That release knows no such history. It may refuse to answer, but it must not leave out an object without saying so.
func TestCrowdedHistory(t *testing.T) {
	harness.Long(t)
	for _, resource := range []string{"configmaps", "secrets", "persistentvolumeclaims", "namespaces"} {
		t.Run(resource, func(t *testing.T) {
			t.Parallel()
			s := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--history-retention=24h,256KiB"}})
			deleteShopAndOverflow(t, s.Client(t), resource)
			checkCrowded(t, harness.SeventhKeelsonctl, resource, "--endpoints="+s.Endpoint())
			s.Stop()
			checkCrowded(t, harness.SeventhKeelsonctl, resource, "--data-dir="+s.DataDir())
			s.Become(harness.SeventhKeelson).Restart()
			checkCrowded(t, harness.SeventhKeelsonctl, resource, "--endpoints="+s.Endpoint())
			checkCrowded(t, harness.Keelsonctl, resource, "--endpoints="+s.Endpoint())
		})
	}
}

// shopKinds has the kinds of the objects in the namespace shop, by resource. Each is named after its resource.
var shopKinds = map[string]string{"configmaps": "ConfigMap", "secrets": "Secret", "persistentvolumeclaims": "PersistentVolumeClaim"}

// deleteShopAndOverflow deletes the namespace shop, which is whole at revision 5. Then a resource fills the history.
func deleteShopAndOverflow(t *testing.T, c *clientv3.Client, noisy string) {
	t.Helper()
	ctx := bounded(t)
	const shop = "/registry/namespaces/shop"
	const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop","uid":"shop"%s}}`
	must(c.Put(ctx, shop, fmt.Sprintf(namespace, "")))(t)
	for resource, kind := range shopKinds {
		value := fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"metadata":{"name":"my-%s","namespace":"shop","uid":%[2]q}}`, kind, resource)
		must(c.Put(ctx, "/registry/"+resource+"/shop/my-"+resource, value))(t)
	}
	must(c.Put(ctx, shop, fmt.Sprintf(namespace, `,"deletionTimestamp":"2026-12-19T13:00:00Z"`)))(t)
	for resource := range shopKinds {
		must(c.Delete(ctx, "/registry/"+resource+"/shop/my-"+resource))(t)
	}
	must(c.Delete(ctx, shop))(t)
	key := "/registry/" + noisy + "/other/noisy"
	if noisy == "namespaces" {
		key = "/registry/namespaces/noisy"
	}
	random := rand.NewChaCha8([32]byte{})
	content := make([]byte, 100_000)
	for range 4 {
		must(random.Read(content))(t)
		must(c.Put(ctx, key, base64.StdEncoding.EncodeToString(content)))(t)
	}
	must(c.Delete(ctx, key))(t)
	last := must(c.Put(ctx, "/compacted", ""))(t)
	must(c.Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical()))(t)
}

// checkCrowded runs commands whose whole answers would have all objects of shop. Each must fail, name the noisy
// resource in a warning, or have its object. A question about another resource must be answered.
func checkCrowded(t *testing.T, tool harness.Binary, noisy, source string) {
	t.Helper()
	ask := func(line string) (string, error) {
		cmd := exec.CommandContext(bounded(t), harness.Build(t, tool), append(strings.Fields(line), source)...)
		cmd.Env = harness.CleanEnviron()
		said, err := cmd.CombinedOutput()
		return string(said), err
	}
	for _, line := range []string{
		"undelete ns/shop --reveal -o name", "undelete --since rev:5 --reveal -o name", "revert -n shop --to rev:5 -o json",
		"get cm,secrets,pvc -n shop --at rev:5 -o name", "changes -n shop --since rev:5",
	} {
		said, err := ask(line)
		isWhole := strings.Contains(said, "my-"+noisy)
		warns := strings.HasPrefix(line, "get") && strings.Contains(said, "older versions of "+noisy)
		explains := err != nil && strings.Contains(said, "history")
		if !explains && (err != nil || (!isWhole && !warns)) {
			t.Errorf("%v %s %s: %v\n%s", tool, line, source, err, said)
		}
	}
	said, err := ask("get ns/shop -o name --at rev:5")
	if isKept := noisy != "namespaces"; (err == nil) != isKept {
		t.Errorf("%v %s, for the namespace: %v\n%s", tool, source, err, said)
	}
}
