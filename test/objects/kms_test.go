// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"fmt"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/kmstest"
)

const sealedSecret = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":%q,"namespace":"attic","uid":%[1]q}}`

// TestHungPlugin covers that a command waits once, however many Secrets and data keys it reads.
func TestHungPlugin(t *testing.T) {
	t.Parallel()
	m, plugin := startMistakes(t), kmstest.New(t)
	m.namespace("")
	for i := range 50 {
		name := fmt.Sprint("s", i)
		key := "/registry/secrets/attic/" + name
		m.write(key, string(plugin.Sealer()(key, fmt.Sprintf(sealedSecret, name))))
	}
	config := plugin.Config("secrets")
	harness.WriteFile(t, config, fmt.Appendf(nil,
		"{kind: EncryptionConfiguration, resources: [{providers: [{kms: {apiVersion: v2, name: vault, endpoint: %q, timeout: 1s}}]}]}", plugin.Endpoint()))
	plugin.Hangs.Store(true)
	_, errs, code := run(t, "get", "secrets", "-n", "attic", "-o", "yaml", "--encryption-config", config, m.endpoint)
	if code != 1 || !strings.Contains(errs, "did not answer within 1s") || plugin.Decrypts.Load() > 1 {
		t.Errorf("exit code %d after %d requests:\n%s", code, plugin.Decrypts.Load(), errs)
	}
}

// TestDependentUnderKMS covers that an undo tells why it can't see whether a Secret belongs to a restored object.
func TestDependentUnderKMS(t *testing.T) {
	t.Parallel()
	m, plugin := startMistakes(t), kmstest.New(t)
	m.namespace("")
	const secret = "/registry/secrets/attic/password"
	owner := m.object("ConfigMap", "owner", "", "")
	m.write(secret, string(plugin.Sealer()(secret, fmt.Sprintf(sealedSecret, "password"))))
	m.remove(owner)
	m.remove(secret)
	const command = "undelete cm/owner -n attic"
	flag := " --encryption-config " + plugin.Config("secrets")
	m.says(command, "may be a dependent", "Pass --encryption-config")
	m.says(command+flag, "!may be a dependent")
	plugin.Stop()
	m.says(command+flag, "may be a dependent", plugin.Socket(), "!Pass --encryption-config")
}
