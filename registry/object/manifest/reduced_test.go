// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"

	"keelson.io/keelson/registry/object"
)

// checkReduced compares the reduced forms of a value with the metadata that Kubernetes' own code reads.
func checkReduced(t *testing.T, name string, value []byte) {
	t.Helper()
	whole, err := Metadata(value)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	check := func(reduce func([]byte) ([]byte, error), want metav1.ObjectMeta) {
		t.Helper()
		reduced, err := reduce(value)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := Metadata(reduced)
		if err != nil || got.TypeMeta != whole.TypeMeta || !sameJSON(t, got.ObjectMeta, want) {
			t.Errorf("%s: %v\n%+v\nwant\n%+v", name, err, got, want)
		}
		if bytes.Contains(reduced, []byte("annotationsValue")) || bytes.Contains(reduced, []byte("imageValue")) {
			t.Errorf("%s has kept its content: %q", name, reduced)
		}
	}
	whole.Annotations = nil
	check(object.OnlyMetadata, whole.ObjectMeta)
	check(object.OnlyLinks, metav1.ObjectMeta{UID: whole.UID, OwnerReferences: whole.OwnerReferences, DeletionTimestamp: whole.DeletionTimestamp})
}

func sameJSON(t *testing.T, a, b any) bool {
	t.Helper()
	return bytes.Equal(encoded(t, a)["JSON"], encoded(t, b)["JSON"])
}

// encoded returns an object in the encodings that have names for their fields.
func encoded(t *testing.T, o any) map[string][]byte {
	t.Helper()
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	var content map[string]any
	if err := json.Unmarshal(text, &content); err != nil {
		t.Fatal(err)
	}
	binary, err := direct.Marshal(content)
	if err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{"JSON": text, "CBOR": slices.Concat(cborPrefix, binary)}
}

func TestReduceEveryType(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(builtinObjects(t), "*.v1.*"))
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, path := range files {
		_, kindAndEncoding, _ := strings.Cut(filepath.Base(path), ".v1.")
		kind, encoding, _ := strings.Cut(kindAndEncoding, ".")
		if _, isStored := Find(kind); !isStored || encoding == "yaml" {
			continue
		}
		value, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		checkReduced(t, filepath.Base(path), value)
		checked++
	}
	if checked < 80 {
		t.Errorf("only %d values were checked", checked)
	}
}

func TestReduceCustomResource(t *testing.T) {
	custom := parse(t, `{apiVersion: example.com/v1, kind: Gear, spec: {image: imageValue}, metadata: {name: a, uid: u,
  annotations: {a: annotationsValue}, labels: {a: b}, ownerReferences: [{uid: o}], deletionTimestamp: "2026-12-19T12:00:00Z"}}`)
	for encoding, value := range encoded(t, custom.Object) {
		checkReduced(t, encoding, value)
	}
}

func TestReduceDefinition(t *testing.T) {
	const schema = "{openAPIV3Schema: {type: object, description: longText}}"
	const names = "group: example.com, scope: Namespaced, names: {plural: gears, kind: Gear, shortNames: [gr], categories: [all]}"
	for version, spec := range map[string]string{
		"v1":      "versions: [{name: v1, served: true, storage: true, schema: " + schema + "}]",
		"v1beta1": "version: v1, versions: [{name: v1, served: true, storage: true}], validation: " + schema,
	} {
		definition := parse(t, "{apiVersion: apiextensions.k8s.io/"+version+", kind: CustomResourceDefinition, "+
			"metadata: {name: gears.example.com, annotations: {copy: longText}}, spec: {"+names+", "+spec+"}, status: {storedVersions: [v1]}}")
		reduced, err := object.OnlyMetadata(encoded(t, definition.Object)["JSON"])
		if err != nil {
			t.Fatal(err)
		}
		got, err := Decode(reduced)
		if err != nil || bytes.Contains(reduced, []byte("longText")) || !reflect.DeepEqual(Defined(got), Defined(definition)) {
			t.Errorf("%s: %v\n%s", version, err, reduced)
		}
		if !bytes.Contains(reduced, []byte(`"storage":true`)) || !bytes.Contains(reduced, []byte("storedVersions")) {
			t.Errorf("%s has lost its versions: %s", version, reduced)
		}
	}
}

func TestMaskStoredSecret(t *testing.T) {
	secret := &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{
			Name: "db", Labels: map[string]string{"app": "web"},
			Annotations: map[string]string{"copy": "tangerine", "meta.helm.sh/release-name": "shop"},
		},
		Type: corev1.SecretTypeBasicAuth, Data: map[string][]byte{"password": []byte("tangerine"), "username": []byte("admin")},
	}
	values := encoded(t, secret)
	var binary bytes.Buffer
	if err := builtin.Encode(secret, &binary); err != nil {
		t.Fatal(err)
	}
	values["protobuf"] = binary.Bytes()
	digest := func(_ string, value []byte) string {
		sum := sha256.Sum256(value)
		return base64.StdEncoding.EncodeToString(sum[:])
	}
	for encoding, value := range values {
		masked, err := object.MaskSecret(value, digest)
		if err != nil {
			t.Fatalf("%s: %v", encoding, err)
		}
		for _, content := range []string{"tangerine", "dGFuZ2VyaW5l", "admin", "YWRtaW4="} {
			if bytes.Contains(masked, []byte(content)) {
				t.Errorf("%s still has %s: %q", encoding, content, masked)
			}
		}
		typed, err := DecodeTyped(masked)
		got, isSecret := typed.(*corev1.Secret)
		if !isSecret {
			t.Fatalf("%s: %T, %v", encoding, typed, err)
		}
		keepsNames := got.Type == secret.Type && got.Labels["app"] == "web" && got.Annotations["meta.helm.sh/release-name"] == "shop"
		if !keepsNames || len(got.Data) != 2 || bytes.Equal(got.Data["password"], got.Data["username"]) {
			t.Errorf("%s: %+v", encoding, got)
		}
	}
	const other = `{"apiVersion":"v1","kind":"ConfigMap","data":{"color":"blue"}}`
	if got, err := object.MaskSecret([]byte(other), digest); err != nil || !bytes.Contains(got, []byte("blue")) {
		t.Errorf("a ConfigMap becomes %s (%v)", got, err)
	}
}
