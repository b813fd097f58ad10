// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestEncryptedBackups follows the values for encryption and roles into the Pods. Only a restore gets the private key.
func TestEncryptedBackups(t *testing.T) {
	t.Parallel()
	key := "age1" + strings.Repeat("q", 58)
	const backups = `serviceAccountName: backup, snapshots: {schedule: "@daily", encryptTo: [%s], s3: {endpoint: e, bucket: b, %s}}`
	good := fmt.Sprintf(backups, key+", "+key, `role: web-identity, sse: "aws:kms", kmsKeyId: alias/k`)
	objects := render(t, "keelson", good+`, maintenance: {task: restore, identitySecret: private}`)
	for _, c := range []struct {
		pod     corev1.PodSpec
		flags   []string
		private bool
	}{
		{decode[appsv1.StatefulSet](t, objects, "StatefulSet")[0].Spec.Template.Spec, []string{
			"--snapshot-encrypt-to=" + key + "," + key, "--snapshot-s3-role=web-identity", "--snapshot-s3-sse=aws:kms", "--snapshot-s3-sse-kms-key-id=alias/k",
		}, false},
		{decode[batchv1.Job](t, objects, "Job")[0].Spec.Template.Spec, []string{"--s3-role=web-identity", "--identity=/etc/keelson/identity/identity"}, true},
	} {
		container := c.pod.Containers[0]
		for _, flag := range c.flags {
			if !slices.Contains(container.Args, flag) {
				t.Errorf("no %s in %q", flag, container.Args)
			}
		}
		volume := slices.ContainsFunc(c.pod.Volumes, func(v corev1.Volume) bool { return v.Secret != nil && v.Secret.SecretName == "private" })
		mount := slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/etc/keelson/identity" })
		if volume != c.private || mount != c.private || c.pod.ServiceAccountName != "backup" {
			t.Errorf("%s: volume %t, mount %t, account %q", container.Name, volume, mount, c.pod.ServiceAccountName)
		}
	}
	for values, want := range map[string]string{
		good + `, maintenance: {task: restore}`:                           "set maintenance.identitySecret",
		fmt.Sprintf(backups, "AGE-SECRET-KEY-1HIDDEN", "role: instance"):  "only public keys",
		fmt.Sprintf(backups, key, "role: instance, credentialsSecret: c"): "not both",
		fmt.Sprintf(backups, key, "kmsKeyId: k"):                          "needs snapshots.s3.sse",
	} {
		out, err := helm(t, values, "template")
		if text := fmt.Sprint(out, err); err == nil || !strings.Contains(text, want) || strings.Contains(text, "HIDDEN") {
			t.Errorf("%s: %v", values, err)
		}
	}
}
