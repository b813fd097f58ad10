// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"encoding/base64"
	"strings"
	"testing"

	"golang.org/x/crypto/nacl/secretbox"
)

func TestFormsOfTheEncryptionFile(t *testing.T) {
	key := [32]byte{0xff, 0xff, 0xff}
	nonce := [24]byte{}
	secret := base64.StdEncoding.EncodeToString(key[:])
	value := secretbox.Seal(append([]byte("k8s:enc:secretbox:v1:1:"), nonce[:]...), []byte("content"), &nonce, &key)
	talos := `apiVersion: v1
kind: EncryptionConfig
resources:
- resources:
  - secrets
  providers:

  - secretbox:
      keys:
      - name: "1"
        secret: ` + secret + `

  - identity: {}
`
	for name, file := range map[string]string{
		"Talos":      talos,
		"Windows":    "\ufeff" + strings.ReplaceAll(talos, "\n", "\r\n"),
		"documents":  "# keys\n---\n" + talos + "---\n",
		"number":     strings.Replace(talos, `"1"`, "1", 1),
		"block":      strings.Replace(talos, secret, "|\n          "+secret[:20]+"\n          "+secret[20:], 1),
		"beside KMS": talos + "  - kms: {apiVersion: v2, name: vault, endpoint: 'unix:///kms.sock', timeout: 3s}\n    aescbc: null\n",
		"JSON": "\t{\n\t\"kind\": \"EncryptionConfiguration\",\n\t" + `"resources":[{"resources":["*.*"],"providers":[{"secretbox":` +
			`{"keys":[{"name":"1","secret":"` + strings.ReplaceAll(secret, "/", `\/`) + `"}]}}]}]}`,
	} {
		keys, err := ReadKeys([]byte(file))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := keys.Decrypt("/registry/secrets/a/b", value); string(got) != "content" {
			t.Errorf("%s: the content is %q", name, got)
		}
	}
}
