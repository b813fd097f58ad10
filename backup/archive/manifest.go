// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// Format is the form of a snapshot's data.
type Format string

// The formats.
const (
	// FormatEtcd is a bbolt file with its SHA-256 at the end: what etcdctl snapshot save writes, and what etcdctl,
	// etcdutl and etcd read.
	FormatEtcd Format = "etcd"
	// FormatNative is a keelson database, compressed by zstd.
	FormatNative Format = "native"
)

// suffix of the data's name.
func (f Format) suffix() string {
	if f == FormatNative {
		return ".db.zst"
	}
	return ".db"
}

// manifestSuffix is that of a manifest's name.
const manifestSuffix = ".json"

// The versions of Manifest. A field that older programs may ignore does not change the version.
const (
	manifestVersion = 1
	// encryptedVersion is that of encrypted snapshots only. Older programs refuse to read or prune these. The data
	// keeps its usual name, because they remove objects with other suffixes as leftovers.
	encryptedVersion = 2
)

// ErrNewer says that a manifest has a version that only a newer keelson knows.
var ErrNewer = errors.New("use a newer keelson")

// maxManifestBytes bounds what is read as a manifest. The lists in it are bounded by maxNames.
const maxManifestBytes = 4 << 20

// Origin is what the caller of Append knows of a snapshot, and what its data does not contain.
type Origin struct {
	// Time at which the snapshot was taken. The manifest has it in UTC and whole seconds.
	Time time.Time `json:"time"`
	// ClusterID and MemberID are those of the headers of etcd's responses.
	ClusterID ID `json:"cluster_id"`
	MemberID  ID `json:"member_id"`
	// ClusterName is the server's --initial-cluster-token, empty if it is not known.
	ClusterName string `json:"cluster_name,omitempty"`
	// KeelsonVersion and EtcdVersion are those of the server. KeelsonVersion is empty for an etcd.
	KeelsonVersion string `json:"keelson_version,omitempty"`
	EtcdVersion    string `json:"etcd_version"`
	// Flags are settings that the servers of a restored cluster need too, by name without dashes. Never a secret.
	Flags map[string]string `json:"flags,omitempty"`
	// LogInterval is the server's --snapshot-log-interval, or 0 if that is not known.
	LogInterval time.Duration `json:"log_interval_nanoseconds,omitempty"`
	// Descent is nil if it is not known, as for a snapshot that a person has saved.
	Descent *Descent `json:"descent,omitempty"`
}

// Manifest describes a snapshot. It is the content of the JSON object beside the data.
type Manifest struct {
	// Version of this structure: 2 if there are Recipients, else 1.
	Version int `json:"version"`
	// Name of the snapshot: that of its objects without their suffixes.
	Name   string `json:"name"`
	Format Format `json:"format"`
	// Size in bytes and SHA256, in hexadecimal, of the data as it is stored.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// DatabaseSize is the size in bytes of the file that Fetch writes.
	DatabaseSize int64 `json:"database_size"`
	// Recipients are the public keys of age that the data is encrypted to, in ascending order.
	Recipients []string `json:"recipients,omitempty"`
	Origin
	Content
	// Lineage tells which other snapshots are of the same store. A manifest may lack it.
	Lineage *lineage `json:"lineage,omitempty"`
	// Timeline is that of the shipped log which continues the snapshot after RaftIndex, or 0.
	Timeline ID `json:"timeline,omitzero"`
}

// storedManifest is a manifest as any release has stored it. From 0.2.0 to 0.6.0, "encryption" has each name of a key
// only up to its first colon, and the whole names have a field of their own.
type storedManifest struct {
	Manifest
	WholeNames []Encryption `json:"encryption_whole_names,omitempty"`
}

// encode returns the content of the manifest's object.
func (m *Manifest) encode() ([]byte, error) {
	return json.MarshalIndent(m, "", "  ")
}

// timeLayout is that of the times in names, which are in UTC.
const timeLayout = "20060102T150405Z"

// newName returns the name of a new snapshot. Its last part begins with the milliseconds of the time, so that names
// sort in the order of the snapshots. Random bytes tell snapshots apart that are made at the same time.
func newName(o Origin) string {
	unique := make([]byte, 4)
	_, _ = rand.Read(unique) // never fails
	binary.BigEndian.PutUint16(unique, uint16(o.Time.Nanosecond()/int(time.Millisecond)))
	return fmt.Sprintf("%s-%016x-%s", o.Time.UTC().Format(timeLayout), uint64(o.ClusterID), hex.EncodeToString(unique))
}

// parseName reads a snapshot's name. It returns false for any other name.
func parseName(name string) (taken time.Time, cluster ID, ok bool) {
	parts := strings.Split(name, "-")
	if len(parts) != 3 || len(parts[1]) != 16 || len(parts[2]) != 8 {
		return time.Time{}, 0, false
	}
	taken, err := time.Parse(timeLayout, parts[0])
	return taken, cluster, err == nil && cluster.UnmarshalText([]byte(parts[1])) == nil
}

// CompareNames orders the names of two snapshots by their times. The cluster id stands before the milliseconds, so
// the order of the strings is another one.
func CompareNames(a, b string) int {
	x, y := strings.Split(a, "-"), strings.Split(b, "-")
	return cmp.Or(cmp.Compare(x[0], y[0]), cmp.Compare(x[len(x)-1], y[len(y)-1]))
}

// takenAfter says whether the name a has a later time than b, to the millisecond.
func takenAfter(a, b string) bool {
	const random = 4 // digits at the end of a name
	return CompareNames(a[:len(a)-random], b[:len(b)-random]) > 0
}

// isOurs says whether an object's name is that of a snapshot's data or manifest.
func isOurs(object string) bool {
	name, _, _ := strings.Cut(object, ".")
	_, _, ok := parseName(name)
	return ok
}

// ReadManifest returns the manifest of the snapshot called name. Errors: fs.ErrNotExist, ErrDamaged, or one of the
// place.
func ReadManifest(ctx context.Context, place Place, name string) (*Manifest, error) {
	r, err := place.Open(ctx, name+manifestSuffix)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(r, maxManifestBytes+1))
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("cannot read the manifest of %s: %w", name, err)
	}
	return parseManifest(name, text)
}

// parseManifest reads the manifest that is stored for the snapshot called name.
func parseManifest(name string, text []byte) (*Manifest, error) {
	stored := new(storedManifest)
	m := &stored.Manifest
	if len(text) > maxManifestBytes {
		return nil, fmt.Errorf("%w: the manifest of %s is larger than %d bytes", ErrDamaged, name, maxManifestBytes)
	}
	if err := json.Unmarshal(text, stored); err != nil {
		return nil, fmt.Errorf("%w: the manifest of %s is not valid JSON (%w)", ErrDamaged, name, err)
	}
	if stored.WholeNames != nil {
		m.Encryption = stored.WholeNames
	}
	known := manifestVersion
	if m.encrypted() {
		known = encryptedVersion
	}
	switch {
	case m.Version > known:
		return nil, fmt.Errorf("the manifest of %s has version %d, but this release supports only versions up to %d: %w",
			name, m.Version, known, ErrNewer)
	case m.Version < 1:
		return nil, fmt.Errorf("%w: the manifest of %s has no version", ErrDamaged, name)
	case m.Name != name:
		return nil, fmt.Errorf("%w: the manifest of %s describes a different snapshot, %q", ErrDamaged, name, m.Name)
	case m.Format != FormatEtcd && m.Format != FormatNative:
		return nil, fmt.Errorf("%w: the manifest of %s has the unknown format %q", ErrDamaged, name, m.Format)
	}
	return m, nil
}
