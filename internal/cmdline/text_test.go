// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cmdline

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"
)

func TestCleanAndSplit(t *testing.T) {
	for text, want := range map[string]string{
		" a b\r\n": "a b", "\ufeff\"a\"\r": "a", "' a '": "a", "“a”": "a", `""`: "", `"`: `"`, `"a","b"`: `"a","b"`, `'{"a": 1}'`: `{"a": 1}`,
	} {
		if got := Clean(text); got != want {
			t.Errorf("%q is cleaned to %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"a,b", " a , b ,\r", `"a, b"`, `"a","b"`, "a,\nb\n"} {
		if got := Split(text); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("%q is split into %q", text, got)
		}
	}
}

func TestAddressesWithPasswords(t *testing.T) {
	for _, password := range []string{"hunter2", "hun/ter2", "hun@ter2", "hun,ter2", "hun=ter2", "hun#ter2%", "12/hunter2", "hun:ter2"} {
		for _, form := range []string{"https://root:%s@a:1", "http://a:1,http://:%s@b:1", "n=http://root:%s@a:1", "root:%s@a:1", "unix://root:%s@a"} {
			list := fmt.Sprintf(form, password)
			if CheckAddresses(list) == nil {
				t.Errorf("%s is taken", list)
			}
			got := Hide("open " + list + ": no")
			showsPassword := strings.Contains(got, "hun") || strings.Contains(got, "ter2")
			if strings.Contains(form, "://") && showsPassword {
				t.Errorf("%s is shown as %s", list, got)
			}
		}
	}
	for _, list := range []string{"http://[::1]:1,a:2", "unix:///run/etcd@1/sock", "unix://@abstract", "a=http://a:1,b@c=http://b:1"} {
		if err := CheckAddresses(list); err != nil || Hide(list) != list {
			t.Errorf("%s: %v, shown as %s", list, err, Hide(list))
		}
	}
}

func TestKeysAreHidden(t *testing.T) {
	for _, key := range []string{
		"-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----", "-----BEGIN PRIVATE KEY-----\nhunter2", "LS0tLS1CRUdJTiBFhunter2==",
	} {
		err := HideError(fmt.Errorf("%w: open %q", io.EOF, key))
		if !IsPEM(key) || strings.Contains(err.Error(), "hunter2") || !errors.Is(err, io.EOF) {
			t.Error(err)
		}
	}
}

func TestName(t *testing.T) {
	for text, want := range map[string]string{
		"stray": "stray", "--=x": "--=x", "---password=a=b": "---password=...", "-password a": "-password ...", "password:a": "password:...",
	} {
		if got := Name(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}
}

func TestYAMLError(t *testing.T) {
	for text, want := range map[string]string{
		"a: *hunter2": "in quotes", "a: !!int hunter2": "in quotes", "a: {{hunter2}}": "in quotes",
		"a: 1\nb: @hunter2": "line 2: found character", "a: 1\na: hunter2": `line 2: key "a" already set`, "a: hunter2: b": "mapping values",
	} {
		err := YAMLError(yaml.UnmarshalStrict([]byte(text), new(any)))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// FuzzPassword checks that no password in a URL passes both the check of addresses and the filter of messages.
func FuzzPassword(f *testing.F) {
	f.Add("a/b@c")
	f.Add("1,x")
	f.Fuzz(func(t *testing.T, password string) {
		url := "https://root:" + password + "hunter2@host:1"
		if CheckAddresses(url) == nil && strings.Contains(Hide(url), "hunter2") && !strings.Contains(password, ",") {
			t.Errorf("%q is taken and shown", url)
		}
	})
}
