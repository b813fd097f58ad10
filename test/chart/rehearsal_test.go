// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

const inFolder = `snapshots: {schedule: "@hourly", existingClaim: backups}`

// TestRehearsal wants a CronJob wherever it can pass, with the private key and nothing else of the members.
func TestRehearsal(t *testing.T) {
	t.Parallel()
	encrypted := fmt.Sprintf(`snapshots: {schedule: "@hourly", encryptTo: [age1%s], `, strings.Repeat("q", 58)) +
		`s3: {endpoint: e, bucket: b, credentialsSecret: keys}}`
	without := []string{``, encrypted, inFolder + `, rehearsal: {schedule: ""}`, inFolder + `, rehearsal: null`}
	for _, values := range without {
		if jobs := render(t, "keelson", values)["CronJob"]; jobs != nil {
			t.Errorf("%s: %s", values, jobs)
		}
	}
	for _, c := range []struct{ values, args, secrets string }{
		{inFolder + `, podLabels: {a: b}`, "/var/lib/snapshots/stores/keelson --temp-dir=/var/lib/etcd", ""},
		{
			encrypted + `, rehearsal: {identitySecret: private}`,
			"s3://b/stores/keelson --temp-dir=/var/lib/etcd --s3-endpoint=e " +
				"--s3-credentials-file=/etc/keelson/s3/credentials --identity=/etc/keelson/identity/identity",
			"keys private",
		},
	} {
		all := render(t, "keelson", c.values)
		pod := decode[batchv1.CronJob](t, all, "CronJob")[0].Spec.JobTemplate.Spec.Template
		if args := strings.Join(pod.Spec.Containers[0].Args, " "); args != "snapshot rehearse "+c.args {
			t.Errorf("%s: the arguments are %s", c.values, args)
		}
		var secrets []string
		for _, mount := range pod.Spec.Containers[0].VolumeMounts {
			i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
			if i < 0 {
				t.Fatalf("%s: %s lacks its volume in %+v", c.values, mount.MountPath, pod.Spec.Volumes)
			}
			if mount.MountPath == "/var/lib/etcd" && pod.Spec.Volumes[i].EmptyDir == nil {
				t.Fatalf("%s: %s is no emptyDir in %+v", c.values, mount.MountPath, pod.Spec.Volumes)
			}
			if secret := pod.Spec.Volumes[i].Secret; secret != nil {
				secrets = append(secrets, secret.SecretName)
			}
		}
		if strings.Join(secrets, " ") != c.secrets || len(pod.Labels) > 0 {
			t.Errorf("%s: the Pod has the Secrets %q and the labels %v", c.values, secrets, pod.Labels)
		}
		if set := all["StatefulSet"][0]; strings.Contains(set, "private") || !strings.Contains(set, "keelson-peer") {
			t.Errorf("%s: the members have the wrong Secrets:\n%s", c.values, set)
		}
	}
	name := decode[batchv1.CronJob](t, render(t, strings.Repeat("a", 52), inFolder), "CronJob")[0].Name
	if len(name) > 52 {
		t.Errorf("Kubernetes refuses a CronJob with the name %s", name)
	}
}

// TestRestoreAt wants a moment to reach the task, and not to outlast it.
func TestRestoreAt(t *testing.T) {
	t.Parallel()
	all := render(t, "keelson", inFolder+`, maintenance: {task: restore, at: -2h}`)
	args := decode[batchv1.Job](t, all, "Job")[0].Spec.Template.Spec.Containers[0].Args
	want := []string{"snapshot", "restore", "/var/lib/snapshots/stores/keelson/latest", "--at=-2h"}
	if !slices.Equal(args[:len(want)], want) {
		t.Errorf("the arguments are %q", args)
	}
	_, err := helm(t, inFolder+`, maintenance: {at: -2h}`, "template")
	if err == nil || !strings.Contains(err.Error(), "only for maintenance.task=restore") {
		t.Errorf("a moment without a task: %v", err)
	}
}
