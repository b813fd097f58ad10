// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"keelson.io/keelson/test/agekey"
)

func newKey(t testing.TB) (private, public string) {
	t.Helper()
	key, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	return key.String(), key.Recipient().String()
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	private1, public1 := newKey(t)
	private2, public2 := newKey(t)
	want := slices.Sorted(slices.Values([]string{public1, public2}))
	for _, form := range []string{
		"<1>\n<2>", "\ufeff<1>\r\n<2>\r\n", "<1>\r<2>\r", "# Anna\n\n  <1>\t# laptop\n<2> \n\n<1>\n", `"<1>", '<2>'`, "“<1>”\u00a0<2>\u200b\x1a",
		"<1>\n\ufeff# second file\n<2>",
	} {
		for _, change := range []func(string) string{strings.ToLower, strings.ToUpper} {
			to := recipientSet{}
			with := identitySet{}
			err := to.Add(change(strings.NewReplacer("<1>", public1, "<2>", public2).Replace(form)))
			if got := slices.Sorted(maps.Keys(to)); err != nil || !slices.Equal(got, want) {
				t.Errorf("recipients like %q: %v, %v", form, got, err)
			}
			err = with.Add(change(strings.NewReplacer("<1>", private1, "<2>", private2).Replace(form)))
			if got := slices.Sorted(maps.Keys(with)); err != nil || !slices.Equal(got, want) {
				t.Errorf("identities like %q: %v, %v", form, got, err)
			}
		}
	}
	if line := "Public key: " + public1; !looksLikePublicKey(line) || (recipientSet{}).Add(line) != nil || (identitySet{}).Add(line+"\n"+private1) != nil {
		t.Error("the line that age-keygen prints is refused")
	}
}

func TestErrorsNameTheCauseAndShowNoKey(t *testing.T) {
	private, public := newKey(t)
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	to := func(s string) error { return recipientSet{}.Add(s) }
	with := func(s string) error { return identitySet{}.Add(s) }
	for _, c := range []struct {
		add        func(string) error
		text, want string
	}{
		{to, "# nobody\n", "no age public key"},
		{to, "# public key: " + public + "\n" + private, "private key"},
		{to, public + " # " + strings.ToLower(private), "private key"},
		{to, hybrid.String(), "private key"},
		{to, private[16:], "line 1 contains a word"},
		{to, public + "\n" + public[:61], "line 2 contains a public key that is truncated"},
		{to, "ssh-ed25519 AAAA me", "SSH"},
		{to, public + "\n" + hybrid.Recipient().String(), "post-quantum"},
		{with, public, "no private key"},
		{with, private[:40] + "\n" + private[40:], "line 1 contains a private key that is truncated"},
		{with, "key=" + private, "line 1 contains a word"},
		{with, "age-encryption.org/v1\n-> scrypt", "passphrase"},
	} {
		if err := c.add(c.text); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(strings.ToUpper(err.Error()), private[20:30]) {
			t.Errorf("want %q: %v", c.want, err)
		}
	}
}

// FuzzAdd checks that no text around a private key makes it a recipient, or puts it into an error.
func FuzzAdd(f *testing.F) {
	private, public := newKey(f)
	f.Add(public+"\n#", "\r\n")
	f.Add("\ufeff'", "x")
	f.Fuzz(func(t *testing.T, before, after string) {
		text := before + private + after
		refusal := recipientSet{}.Add(text)
		if refusal == nil {
			t.Fatal("a private key is taken for a recipient")
		}
		for _, err := range []error{refusal, identitySet{}.Add(text)} {
			if err != nil && strings.Contains(strings.ToUpper(err.Error()), private[20:30]) {
				t.Errorf("the key is in %v", err)
			}
		}
	})
}
