// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
)

func TestRecoverGetsTheLocation(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		`replicas: 3`:                         "",
		`snapshots: {existingClaim: backups}`: "",
		inFolder:                              "/var/lib/snapshots/stores/keelson ",
		`snapshots: {schedule: "@hourly", s3: {endpoint: e, bucket: b, credentialsSecret: keys}}`: "s3://b/stores/keelson " +
			"--s3-endpoint=e --s3-credentials-file=/etc/keelson/s3/credentials ",
	} {
		all := render(t, "keelson", values+`, tls: {source: none}, maintenance: {task: recover}`)
		args := strings.Join(decode[batchv1.Job](t, all, "Job")[0].Spec.Template.Spec.Containers[0].Args, " ")
		if args != "recover "+want+"--data-dir=/var/lib/etcd/data" {
			t.Errorf("%s: the arguments are %s", values, args)
		}
	}
}
