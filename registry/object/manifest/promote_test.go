// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"testing"
)

func TestAsVersion(t *testing.T) {
	for _, c := range []struct{ stored, version, want string }{
		{`"apiVersion":"storage.k8s.io/v1beta1","kind":"VolumeAttributesClass","driverName":"d"`, "v1", "v1"},
		{`"apiVersion":"networking.k8s.io/v1beta1","kind":"Ingress","spec":{"backend":{"serviceName":"web"}}`, "v1", "v1beta1"},
		// The fields would fit, but v1 has the metrics in annotations.
		{`"apiVersion":"autoscaling/v1","kind":"HorizontalPodAutoscaler","status":{"currentReplicas":1}`, "v2", "v1"},
		{`"apiVersion":"v1","kind":"Pod"`, "v1beta9", "v1"},
	} {
		o, err := DecodeTyped([]byte("{" + c.stored + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := AsVersion(o, c.version).GetObjectKind().GroupVersionKind().Version; got != c.want {
			t.Errorf("%s as %s is in %s, want %s", c.stored, c.version, got, c.want)
		}
	}
}
