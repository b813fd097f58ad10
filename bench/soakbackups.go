// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

const (
	soakBucket = "backups"
	soakS3Key  = "soak-key" // both the access key and the secret one
)

// soakBackups is a backup location in an S3 server, with its keys.
type soakBackups struct {
	bin, dir  string
	address   string
	recipient string
	s3        *process
}

// startSoakBackups builds keelsonctl and the S3 server into bin, and starts the server for a peer.
func startSoakBackups(ctx context.Context, bin, peer string) (*soakBackups, error) {
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most users have
	if err != nil {
		return nil, err
	}
	b := &soakBackups{bin: bin, dir: filepath.Join(bin, peer+".backups"), recipient: key.Recipient().String()}
	credentials := "[default]\naws_access_key_id = " + soakS3Key + "\naws_secret_access_key = " + soakS3Key + "\n"
	if err := errors.Join(
		buildKeelsonctl(ctx, bin),
		runToEnd(ctx, "go", "build", "-C", "../test/s3", "-o", filepath.Join(bin, "s3"), "."),
		os.Mkdir(b.dir, 0o700),
		os.WriteFile(b.path("key.txt"), []byte(key.String()), 0o600),
		os.WriteFile(b.path("credentials"), []byte(credentials), 0o600),
	); err != nil {
		return nil, err
	}
	if b.address, err = freeAddress(); err != nil {
		return nil, err
	}
	return b, b.start()
}

func (b *soakBackups) path(name string) string { return filepath.Join(b.dir, name) }

func (b *soakBackups) start() error {
	s3, err := startProcess(b.path("s3.log"), "env", "AWS_ACCESS_KEY_ID="+soakS3Key, "AWS_SECRET_ACCESS_KEY="+soakS3Key,
		filepath.Join(b.bin, "s3"), "-dir="+b.dir, "-listen="+b.address, "-bucket="+soakBucket)
	if err == nil {
		b.s3 = s3
	}
	return err
}

// flags make a member keep two days of backups. A snapshot is due within each outage.
func (b *soakBackups) flags(day time.Duration) []string {
	return []string{
		"--snapshot-s3-endpoint=http://" + b.address,
		"--snapshot-s3-bucket=" + soakBucket,
		"--snapshot-s3-credentials-file=" + b.path("credentials"),
		"--snapshot-encrypt-to=" + b.recipient,
		fmt.Sprint("--snapshot-schedule=@every ", (day * 3 / 10).Round(time.Second)),
		"--snapshot-retention=5",
		"--snapshot-log-interval=1s",
		fmt.Sprint("--snapshot-log-retention=", 2*day),
	}
}

func (b *soakBackups) keelsonctl(ctx context.Context, args ...string) error {
	return runToEnd(ctx, filepath.Join(b.bin, "keelsonctl"), args...)
}

// snapshot runs a command of "keelsonctl snapshot" on the backups.
func (b *soakBackups) snapshot(ctx context.Context, command string, flags ...string) error {
	return b.keelsonctl(ctx, append([]string{
		"snapshot", command, "s3://" + soakBucket, "--s3-endpoint=http://" + b.address,
		"--s3-credentials-file=" + b.path("credentials"), "--identity=" + b.path("key.txt"), "--temp-dir=" + b.dir,
	}, flags...)...)
}

// rehearse waits until the WAL archive has every write so far, and then rehearses a restore.
func (c *soakCluster) rehearse(ctx context.Context) error {
	now := float64(time.Now().UnixMilli()) / 1e3
	if err := retry(ctx, func(ctx context.Context) error {
		var complete, gaps float64
		for i := range c.members {
			series, err := c.metrics(ctx, i)
			if err != nil {
				return err
			}
			complete = max(complete, series["keelson_snapshot_log_complete_timestamp_seconds"])
			gaps += series["keelson_snapshot_log_gaps_total"]
		}
		if complete < now || gaps > 0 {
			return fmt.Errorf("the WAL archive is %.0f s behind, and has %.0f gaps", max(now-complete, 0), gaps)
		}
		return nil
	}); err != nil {
		return err
	}
	return c.backups.snapshot(ctx, "rehearse")
}

// checkRestore asks doctor, kills all members, and compares their objects with those of a restored one.
func (c *soakCluster) checkRestore(ctx context.Context, progress io.Writer) (err error) {
	id := c.identity
	if err := c.backups.keelsonctl(ctx, "doctor", "--endpoints="+strings.Join(c.addresses, ","),
		"--cacert="+id.caFile, "--cert="+id.certFile, "--key="+id.keyFile); err != nil {
		return err
	}
	want, err := lastingObjects(ctx, c.server)
	if err := errors.Join(err, c.killAll()); err != nil {
		return err
	}
	dir, name := c.backups.path("restored"), c.places[0].name
	if err := c.backups.snapshot(ctx, "restore", "--at=latest", "--alone", "--name="+name, "--data-dir="+filepath.Join(dir, name)); err != nil {
		return err
	}
	restored, err := startServer(ctx, &peer{name: "restored", binary: c.peer.binary, args: etcdArgs}, dir, single)
	if err != nil {
		return err
	}
	got, err := lastingObjects(ctx, restored)
	if err := errors.Join(err, restored.stop()); err != nil {
		return err
	}
	written := min(c.load.cycles, soakNamespaces) * soakObjects * (len(soakResources(0)) - 1)
	if len(got) != written || !slices.EqualFunc(got, want, func(a, b *mvccpb.KeyValue) bool { return proto.Equal(a, b) }) {
		return fmt.Errorf("the %d restored objects differ from the %d of the cluster, or from the %d that were written", len(got), len(want), written)
	}
	_, err = fmt.Fprintf(progress, "ok: after %d compactions, a restore has all %d objects\n", c.load.cycles, len(got))
	return err
}

// lastingObjects returns all objects but the Events, which expire.
func lastingObjects(ctx context.Context, s *server) ([]*mvccpb.KeyValue, error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	c, err := s.dial(1)
	if err != nil {
		return nil, err
	}
	all, err := c.kv(0).Range(ctx, &pb.RangeRequest{Key: []byte("/registry/"), RangeEnd: []byte("/registry0")})
	isEvent := func(kv *mvccpb.KeyValue) bool { return bytes.HasPrefix(kv.Key, []byte(soakEvents)) }
	return slices.DeleteFunc(all.GetKvs(), isEvent), errors.Join(err, c.close())
}
