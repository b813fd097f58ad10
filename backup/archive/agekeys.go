// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strings"
	"unicode"

	"filippo.io/age"
)

// recipientSet are public keys, by their text.
type recipientSet map[string]age.Recipient

// identitySet are private keys, by the text of their public keys.
type identitySet map[string]age.Identity

// maxRecipients keeps the header of each file small. Each file of the WAL archive has one.
const maxRecipients = 32

var (
	private = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1|AGE-PLUGIN-[A-Z0-9-]+-1|PRIVATE KEY-----`)
	public  = regexp.MustCompile(`(?i)^[^\w/.]*(public key:\s*)?(age1[^/.]*$|ssh-(rsa|ed25519)\s)`)
	// label is what age-keygen prints before a public key.
	label = regexp.MustCompile(`(?i)^\W*public key:`)
)

// errPrivateKey says that a private key was given in place of a public one.
var errPrivateKey = errors.New("this is a private key, which must be kept off the members. " +
	"Pass its public key, which 'age-keygen -y FILE' prints")

// hasPrivateKey says whether a text has a private key in it.
func hasPrivateKey(text string) bool { return private.MatchString(text) }

// looksLikePublicKey says whether a text is meant as a public key, and not as the name of a file.
func looksLikePublicKey(text string) bool { return public.MatchString(text) }

// words returns the words outside of comments, with the numbers of their lines.
func words(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
			line, _, _ = strings.Cut(line, "#")
			for word := range strings.FieldsFuncSeq(label.ReplaceAllString(line, ""), separates) {
				if !yield(i+1, word) {
					return
				}
			}
		}
	}
}

// separates says whether a character stands between keys. Cf has the byte order mark and the spaces without a width.
func separates(r rune) bool {
	return unicode.In(r, unicode.White_Space, unicode.Quotation_Mark, unicode.Cf, unicode.Cc) || r == ',' || r == ';'
}

// Add adds the public keys of a text, which must have one.
func (all recipientSet) Add(text string) error {
	if hasPrivateKey(text) {
		return errPrivateKey
	}
	err := errors.New("no age public key was found. A public key begins with age1")
	for line, word := range words(text) {
		word = strings.ToLower(word)
		var r age.Recipient
		if r, err = parseRecipient(word); err != nil {
			return fmt.Errorf("line %d %w", line, err)
		}
		if all[word] = r; len(all) > maxRecipients {
			return fmt.Errorf("there are more than %d recipients", maxRecipients)
		}
	}
	if err != nil {
		return err
	}
	if _, err := all.Encrypt(io.Discard); err != nil {
		return fmt.Errorf("age cannot encrypt to these keys: %w", err)
	}
	return nil
}

func parseRecipient(word string) (r age.Recipient, err error) {
	switch {
	case strings.HasPrefix(word, "age1pq1"):
		r, err = age.ParseHybridRecipient(word)
	case strings.HasPrefix(word, "ssh-"), strings.HasPrefix(word, "age1") && strings.Count(word, "1") > 1:
		return nil, errors.New("contains an SSH key, a plugin key or a mistyped key. Only keys from age-keygen are supported")
	case strings.HasPrefix(word, "age1"):
		r, err = age.ParseX25519Recipient(word) //nolint:staticcheck // users have such keys
	default:
		return nil, errors.New("contains a word that is not an age public key. A key begins with age1, and a comment begins with #")
	}
	if err != nil {
		return nil, errors.New("contains a public key that is truncated or mistyped")
	}
	return r, nil
}

// Encrypt returns a writer of a file that each of the recipients can read. Its Close ends the file.
func (all recipientSet) Encrypt(w io.Writer) (io.WriteCloser, error) {
	var to []age.Recipient
	for _, r := range all {
		to = append(to, r)
	}
	return age.Encrypt(w, to...)
}

// Add adds the private keys of a file, which must have one.
func (all identitySet) Add(file string) error {
	switch {
	case strings.HasPrefix(file, "age-encryption.org/"), strings.Contains(file, "BEGIN AGE ENCRYPTED FILE"):
		return errors.New("the key file is itself encrypted. If it is protected by a passphrase, pass it as <(age -d FILE)")
	case strings.Contains(file, "PRIVATE KEY-----"), strings.Contains(file, "AGE-PLUGIN-"):
		return errors.New("the file contains an SSH, TLS or plugin key. Only keys from age-keygen are supported")
	}
	found := false
	for line, word := range words(file) {
		switch word = strings.ToUpper(word); {
		case strings.HasPrefix(word, "AGE1"): // people keep it beside the private key
		case !strings.HasPrefix(word, "AGE-SECRET-KEY-"):
			return fmt.Errorf("line %d contains a word that is not an age private key. "+
				"A key begins with AGE-SECRET-KEY-, and a comment begins with #", line)
		case all.add(word):
			found = true
		default:
			return fmt.Errorf("line %d contains a private key that is truncated or mistyped", line)
		}
	}
	if !found {
		return errors.New("the file contains no private key. " +
			"Pass the file that age-keygen wrote, which has a line that begins with AGE-SECRET-KEY-")
	}
	return nil
}

// add says whether a word is a private key.
func (all identitySet) add(word string) bool {
	if i, err := age.ParseX25519Identity(word); err == nil {
		all[i.Recipient().String()] = i
		return true
	}
	i, err := age.ParseHybridIdentity(word)
	if err == nil {
		all[i.Recipient().String()] = i
	}
	return err == nil
}

// errNoMatchingKey says that a file is for none of the identities.
var errNoMatchingKey = errors.New("none of the private keys matches")

// Decrypt returns the content of a file. Errors: ErrNoMatch, r's, or one that says how the header is corrupt.
func (all identitySet) Decrypt(r io.Reader) (io.Reader, error) {
	var with []age.Identity
	for _, i := range all {
		with = append(with, i)
	}
	if len(with) == 0 {
		return nil, errNoMatchingKey
	}
	content, err := age.Decrypt(r, with...)
	if _, none := errors.AsType[*age.NoIdentityMatchError](err); none {
		return nil, errNoMatchingKey
	}
	return content, err
}
