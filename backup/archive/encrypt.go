// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive/s3auth"
)

// ErrNoKey says that data is encrypted, and that the location has no identity for it. The data may be whole.
var ErrNoKey = errors.New("the backup is encrypted")

// errRecipients says that Location.EncryptTo can't be used. Nothing is stored then.
var errRecipients = errors.New("cannot use the encryption recipients")

// Identities are private keys of age.
type Identities struct{ keys identitySet }

// maxIdentityBytes bounds a file of private keys.
const maxIdentityBytes = 1 << 20

// ReadIdentities reads files as age-keygen writes them. A file may be a pipe. No error shows a key.
func ReadIdentities(paths ...string) (*Identities, error) {
	all := identitySet{}
	for _, path := range paths {
		if hasPrivateKey(path) {
			return nil, errors.New("a private key was passed directly, where other users can see it in the process list. " +
				"Pass the path of a file that contains the key")
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(io.LimitReader(f, maxIdentityBytes+1))
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		if len(text) > maxIdentityBytes {
			return nil, fmt.Errorf("the file %s is larger than %s, so it is not a key file", path, size(maxIdentityBytes))
		}
		if err := all.Add(s3auth.Decode(text)); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return &Identities{all}, nil
}

// splitRecipients returns the keys that are in a Location's EncryptTo itself, and the files that it names.
func splitRecipients(list string) (all recipientSet, files []string, err error) {
	if hasPrivateKey(list) {
		return nil, nil, fmt.Errorf("%w: %w", errRecipients, errPrivateKey)
	}
	all = recipientSet{}
	for i, item := range strings.Split(strings.ReplaceAll(list, "\n", ","), ",") {
		if item = strings.TrimSpace(item); looksLikePublicKey(item) {
			if err := all.Add(item); err != nil {
				return nil, nil, fmt.Errorf("%w (item %d of the list): %w", errRecipients, i+1, err)
			}
		} else if item != "" {
			files = append(files, item)
		}
	}
	if list != "" && len(all)+len(files) == 0 {
		return nil, nil, fmt.Errorf("%w: the list contains neither a public key nor a file", errRecipients)
	}
	return all, files, nil
}

// keyring has the keys of age that a location was opened with.
type keyring struct {
	recipients recipientSet
	identities identitySet
}

// keyring reads the files of recipients.
func (l Location) keyring(ctx context.Context, clock clockwork.Clock) (k keyring, err error) {
	if l.Identities != nil {
		k.identities = l.Identities.keys
	}
	var files []string
	if k.recipients, files, err = splitRecipients(l.EncryptTo); err != nil {
		return k, err
	}
	for _, path := range files {
		text, err := s3auth.ReadFile(ctx, clock, path)
		if err != nil {
			return k, fmt.Errorf("%w: %w. Each recipient must be a public key that begins with age1, or a file of such keys",
				errRecipients, err)
		}
		if err := k.recipients.Add(s3auth.Decode(text)); err != nil {
			return k, fmt.Errorf("%w in the file %s: %w", errRecipients, path, err)
		}
	}
	return k, nil
}

// Recipients returns the public keys that EncryptTo names at present, in ascending order.
func (l Location) Recipients(ctx context.Context, clock clockwork.Clock) ([]string, error) {
	k, err := l.keyring(ctx, clock)
	return k.names(), err
}

// names returns the recipients in ascending order.
func (k keyring) names() []string { return slices.Sorted(maps.Keys(k.recipients)) }

// decrypt returns the content of a file of age. The recipients that it is known to have are for the error.
func (k keyring) decrypt(r io.Reader, recipients []string) (io.Reader, error) {
	content, err := k.identities.Decrypt(r)
	if errors.Is(err, errNoMatchingKey) {
		return nil, k.noKey(recipients)
	}
	return content, err
}

// reads says whether there is an identity for one of the recipients.
func (k keyring) reads(recipients []string) bool {
	return slices.ContainsFunc(recipients, func(r string) bool { return k.identities[r] != nil })
}

// noKey returns the error for a file that no identity opens.
func (k keyring) noKey(recipients []string) error {
	to := " with age"
	if len(recipients) > 0 && !k.reads(recipients) {
		to = " to " + keyList(recipients)
	}
	if len(k.identities) == 0 {
		return fmt.Errorf("%w%s. Pass the private key with --identity FILE", ErrNoKey, to)
	}
	return fmt.Errorf("%w%s, but the private key in --identity belongs to %s. Pass the matching private key (you can repeat --identity)",
		ErrNoKey, to, keyList(slices.Sorted(maps.Keys(k.identities))))
}

// keyList names public keys for people. A post-quantum one has 1959 characters.
func keyList(keys []string) string {
	const shown = 62 // the length of other keys
	keys = slices.Clone(keys)
	for i, key := range keys {
		if len(key) > shown {
			keys[i] = key[:shown] + "..."
		}
	}
	return strings.Join(keys, ", ")
}

// EncryptedAsIn says whether the snapshot has the recipients that a new one in the location would get, which may be
// none.
func (m *Manifest) EncryptedAsIn(place Place) bool {
	return slices.Equal(m.Recipients, place.keys.names())
}

// EncryptedBackup returns a snapshot which shows that the newest backups in a location are encrypted, or nil. That is
// the newest snapshot, or else the newest scheduled one, because the WAL archive goes on after a manual snapshot.
func EncryptedBackup(ctx context.Context, place Place) (encrypted *Manifest, err error) {
	found, err := list(ctx, place)
	if err != nil {
		return nil, err
	}
	isNewest := true
	err = found.eachManifest(ctx, found.described, func(m *Manifest) bool {
		isScheduled := m.Flags != nil
		if m.encrypted() && (isNewest || isScheduled) {
			encrypted = m
		}
		isNewest = false
		return encrypted == nil && !isScheduled
	})
	return encrypted, err
}

// Seal returns the function that encrypts other data for the location, such as the WAL archive, or nil if the location
// has no recipients.
func Seal(place Place) func(io.Writer) (io.WriteCloser, error) {
	if k := place.keys; len(k.recipients) > 0 {
		return k.recipients.Encrypt
	}
	return nil
}

// Unseal returns the function that decrypts what Seal has encrypted. Without the right identity, its error is ErrNoKey.
func Unseal(place Place) func(io.Reader) (io.Reader, error) {
	k := place.keys
	return func(r io.Reader) (io.Reader, error) {
		content, err := k.identities.Decrypt(r)
		if errors.Is(err, errNoMatchingKey) {
			return nil, k.noKey(k.missing(place))
		}
		return content, err
	}
}

// missing returns the recipients of the location's snapshots that no identity opens. A file of age does not name its
// own. They only add to an error, so a failure or a slow location ends the search.
func (k keyring) missing(place Place) (recipients []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	found, _ := list(ctx, place)
	_ = found.eachManifest(ctx, found.snapshots, func(m *Manifest) bool {
		if !k.reads(m.Recipients) {
			recipients = append(recipients, m.Recipients...)
		}
		return true
	})
	slices.Sort(recipients)
	return slices.Compact(recipients)
}

// encrypted says whether the data is a file of age.
func (m *Manifest) encrypted() bool { return len(m.Recipients) > 0 }

// encryptTo makes the manifest that of encrypted data, if there are recipients.
func (m *Manifest) encryptTo(k keyring) {
	if m.Recipients = k.names(); m.encrypted() {
		m.Version = encryptedVersion
		m.Lineage = m.Lineage.blurred()
	}
}

// through passes what write writes to w, encrypted if there are recipients.
func (k keyring) through(w io.Writer, write func(io.Writer) error) error {
	if len(k.recipients) == 0 {
		return write(w)
	}
	encrypter, err := k.recipients.Encrypt(w)
	if err != nil {
		return err
	}
	if err := write(encrypter); err != nil {
		return err // without its end, the file can't pass for a whole one
	}
	return encrypter.Close()
}
