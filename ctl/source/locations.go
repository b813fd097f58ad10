// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/internal/cmdline"
)

// Locations opens what the arguments LOCATION and SNAPSHOT name.
type Locations struct {
	env *cli.Env
	s3  archive.S3
	// identities are those of identityFiles. A pipe can be read only once.
	identityFiles []string
	identities    *archive.Identities
	reading       sync.Mutex
	session       archive.Session
	encryptTo     []string
	unencrypted   bool
}

// AddS3Flags adds the flags that say how to reach an S3 server, and how to decrypt backups.
func AddS3Flags(a *cli.Env, flags *pflag.FlagSet) *Locations {
	p := &Locations{env: a}
	var told sync.Once
	p.session.Patience = archive.DefaultPatience
	p.session.Waiting = func(status string) {
		text := fmt.Sprintf("waiting for the S3 server, which answers %q", status)
		if status == "" {
			text = "waiting for the S3 server, because the connection was lost"
		}
		told.Do(func() { a.Warn(text) })
	}
	flags.StringVar(&p.s3.Endpoint, "s3-endpoint", "s3.amazonaws.com", "URL of the S3 server.")
	flags.StringVar(&p.s3.Region, "s3-region", "", "Region of the bucket. Most servers other than Amazon's don't need a region.")
	flags.StringVar(&p.s3.CAFile, "s3-ca-file", "", "File with the CA certificate that verifies the S3 server's certificate.")
	flags.StringVar(&p.s3.CredentialsFile, "s3-credentials-file", "", "File with credentials, in the format of ~/.aws/credentials.")
	flags.StringVar(&p.s3.BucketLookup, "s3-bucket-lookup-type", "auto", "How requests address the bucket: dns (virtual-host "+
		"style), path, or auto.")
	flags.StringVar(&p.s3.Role, "s3-role", "", "Get temporary credentials from a service: web-identity, container or instance.")
	flags.StringVar(&p.s3.RoleEndpoint, "s3-role-endpoint", "", "URL of the service that issues the credentials for --s3-role, if "+
		"it is not Amazon's.")
	flags.StringArrayVar(&p.identityFiles, "identity", nil, "File with age private keys that decrypt the backups. May be repeated.")
	return p
}

// AddWriteFlags adds the flags that say how a command encrypts what it stores. The result fills them, too.
func (p *Locations) AddWriteFlags(flags *pflag.FlagSet) cli.Backups {
	flags.StringArrayVar(&p.encryptTo, "encrypt-to", nil, "Encrypt with age. Takes comma-separated public keys, or files that contain "+
		"them. May be repeated. Default: the member's --snapshot-encrypt-to.")
	flags.BoolVar(&p.unencrypted, "unencrypted", false, "Store plain text, even if the member or the backup location has encrypted backups.")
	flags.StringVar(&p.s3.SSE, "s3-sse", "", "Server-side encryption in S3: AES256 or aws:kms.")
	flags.StringVar(&p.s3.KMSKeyID, "s3-sse-kms-key-id", "", "KMS key for --s3-sse aws:kms, if you don't use the default key.")
	return writing{p}
}

// open opens a location with the keys of the flags.
func (p *Locations) open(ctx context.Context, location archive.Location) (archive.Place, error) {
	if slices.Contains(p.encryptTo, "") { // an environment variable may be unset
		return archive.Place{}, errors.New("--encrypt-to is empty. Pass an age public key, or omit the flag")
	}
	if p.unencrypted && len(p.encryptTo) > 0 {
		return archive.Place{}, errors.New("--unencrypted can't be combined with --encrypt-to. Omit one of them")
	}
	location.EncryptTo = strings.Join(p.encryptTo, ",")
	if err := p.readIdentities(); err != nil {
		return archive.Place{}, fmt.Errorf("--identity: %w", err)
	}
	location.Identities = p.identities
	location.Session = &p.session
	return location.Open(ctx, clockwork.NewRealClock())
}

// readIdentities reads the private keys. It does so again if all are in files, where they may have been replaced.
func (p *Locations) readIdentities() error {
	p.reading.Lock()
	defer p.reading.Unlock()
	isOther := func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || !info.Mode().IsRegular()
	}
	if p.identities != nil && slices.ContainsFunc(p.identityFiles, isOther) {
		return nil
	}
	identities, err := archive.ReadIdentities(p.identityFiles...)
	if err == nil {
		p.identities = identities
	}
	return err
}

// NeverWait is for a command that has its own pauses after a failure. It must be called before a backup location is
// opened.
func (p *Locations) NeverWait() { p.session.Patience = 0 }

// Open returns the backup location that an argument names.
func (p *Locations) Open(ctx context.Context, arg string) (archive.Place, error) {
	local, err := isLocal(arg)
	if err != nil {
		return archive.Place{}, err
	}
	if local && p.s3.SSE+p.s3.KMSKeyID != "" {
		return archive.Place{}, errors.New("--s3-sse only applies to S3, and does not encrypt a directory. Use --encrypt-to instead")
	}
	location := archive.Location{Dir: arg}
	if !local {
		location = archive.Location{S3: p.s3}
		// This is no URL: # and ? are parts of the prefix.
		location.S3.Bucket, location.S3.Folder, _ = strings.Cut(arg[len(s3Scheme):], "/")
		if prefix, err := url.PathUnescape(location.S3.Folder); err == nil {
			location.S3.Folder = prefix
		}
	}
	return p.open(ctx, location)
}

// OpenForWriting is Open for a location in which a command stores a snapshot. Unless the user has asked for plain text,
// it refuses to store that beside encrypted backups.
func (p *Locations) OpenForWriting(ctx context.Context, arg string) (archive.Place, error) {
	place, err := p.Open(ctx, arg)
	if err != nil || !p.encryptionIsUnset() {
		return place, err
	}
	m, err := archive.EncryptedBackup(ctx, place)
	if archive.IsDenied(err) { // a key may store without the right to list
		p.env.Warn(fmt.Sprint("the snapshot will not be encrypted, and keelsonctl cannot check whether the other backups are: ", err))
		return place, nil
	}
	if err != nil || m == nil {
		return place, err
	}
	// Whoever can write to the location can forge a manifest, so only a person may trust its recipients.
	return archive.Place{}, fmt.Errorf("the backups in %s are encrypted (%s), but this snapshot would be stored in plain text. "+
		"Repeat the command with one of these flags:\n"+
		"  --settings FILE, to encrypt for the recipients in the member's settings\n"+
		"  --encrypt-to %s, to encrypt like that backup, if you know these public keys\n"+
		"  --unencrypted, to store all Secrets in plain text",
		place, m.Name, cmdline.Quote(strings.Join(m.Recipients, ",")))
}

// encryptionIsUnset says whether the flags neither name recipients nor ask for plain text.
func (p *Locations) encryptionIsUnset() bool { return len(p.encryptTo) == 0 && !p.unencrypted }

// OpenExisting is Open for a location to read from. To open a missing directory would create it.
func (p *Locations) OpenExisting(ctx context.Context, arg string) (archive.Place, error) {
	if local, err := isLocal(arg); err != nil {
		return archive.Place{}, err
	} else if local {
		if _, err := os.Stat(arg); err != nil {
			return archive.Place{}, fmt.Errorf("can't open the backup location: %w", err)
		}
	}
	return p.Open(ctx, arg)
}

const s3Scheme = "s3://"

// withPassword matches a location that begins like s3://KEY:SECRET@. A secret may have a slash in it.
var withPassword = regexp.MustCompile(`^[^/]*://[^/]*(@|:.*@)`)

// isLocal says whether a backup location is a directory. The others are in S3.
func isLocal(place string) (bool, error) {
	const form = "a backup location must be a directory or s3://BUCKET/PREFIX"
	if withPassword.MatchString(place) {
		return false, errors.New(form + ", without a user or a password. Pass the credentials with --s3-credentials-file")
	}
	if strings.HasPrefix(strings.ToLower(place), s3Scheme) {
		return false, nil
	}
	if err := (archive.Location{Dir: place}).Check(); err != nil {
		return false, fmt.Errorf("%s: %w", form, err)
	}
	return true, nil
}
