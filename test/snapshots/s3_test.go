// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/tools"
)

const (
	bucket = "backups"
	folder = "production/etcd"
	secret = "a secret of the test"
)

// storage is an S3 server: versitygw, or MinIO in the quick tests if that needs no build.
type storage struct {
	t       *testing.T
	command []string
	dir     string
	port    int
	server  *exec.Cmd
}

// startStorage starts an S3 server that has the bucket.
func startStorage(t *testing.T) *storage {
	t.Helper()
	if !testing.Short() {
		return startVersity(t)
	}
	programs, err := tools.MinIO.Find(t.Context())
	if errors.Is(err, tools.ErrMissing) {
		return startVersity(t)
	}
	must(t, err)
	s := &storage{t: t, dir: t.TempDir(), port: harness.FreePort(t)}
	s.command = []string{programs[0], "server", s.dir, "--address=" + harness.Address(s.port), "--certs-dir=" + t.TempDir()}
	s.start()
	t.Cleanup(s.kill)
	client, err := minio.New(harness.Address(s.port), &minio.Options{Creds: credentials.NewStaticV4("keelson", secret, "")})
	must(t, err)
	eventually(t, "MinIO makes the bucket", func() bool { return client.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}) == nil })
	return s
}

// startVersity is startStorage for a server that keeps the objects as files.
func startVersity(t *testing.T) *storage {
	t.Helper()
	s := &storage{t: t, dir: t.TempDir(), port: harness.FreePort(t)}
	s.command = []string{harness.Build(t, harness.S3Server), "--dir=" + s.dir, "--bucket=" + bucket, "--listen=" + harness.Address(s.port)}
	s.start()
	t.Cleanup(s.kill)
	return s
}

func (s *storage) start() {
	s.t.Helper()
	s.server = exec.Command(s.command[0], s.command[1:]...)
	s.server.Env = append(harness.CleanEnviron(), "AWS_ACCESS_KEY_ID=keelson", "AWS_SECRET_ACCESS_KEY="+secret,
		"MINIO_ROOT_USER=keelson", "MINIO_ROOT_PASSWORD="+secret, "MINIO_BROWSER=off", "MINIO_UPDATE=off")
	if err := s.server.Start(); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "the S3 server listens", func() bool {
		conn, err := net.Dial("tcp", harness.Address(s.port))
		return err == nil && conn.Close() == nil
	})
}

func (s *storage) kill() {
	_ = s.server.Process.Kill() // it may have been killed before
	_ = s.server.Wait()         // it was killed, which is an error
}

// credentials writes the credentials file of the members.
func (s *storage) credentials(path, secret string) {
	s.t.Helper()
	text := fmt.Sprintf("[default]\naws_access_key_id = keelson\naws_secret_access_key = %s\n", secret)
	// Members read the file at any time.
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		s.t.Fatal(err)
	}
}

// location is where the members store snapshots.
func (s *storage) location(credentials string) archive.Location {
	return archive.Location{S3: archive.S3{
		Endpoint: "http://" + harness.Address(s.port), Bucket: bucket, Folder: folder, CredentialsFile: credentials,
	}}
}

// arguments name the location for keelsonctl.
func (s *storage) arguments(credentials string) []string {
	return []string{"s3://" + bucket + "/" + folder, "--s3-endpoint=http://" + harness.Address(s.port), "--s3-credentials-file=" + credentials}
}

// object returns the file of an object in the server of startVersity.
func (s *storage) object(name string) string {
	return filepath.Join(s.dir, "objects", bucket, folder, name)
}

// eventually waits for a condition.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within a minute", what)
		}
	}
}
