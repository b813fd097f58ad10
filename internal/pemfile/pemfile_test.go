// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pemfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

// authority is a CA with a revocation list, all in PEM form.
type authority struct{ cert, key, crl string }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newAuthority(name string) authority {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name[:1]), ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCRLSign, NotAfter: time.Unix(1<<31, 0),
	}
	cert := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Unix(1, 0), NextUpdate: time.Unix(2, 0)}
	crl := must(x509.CreateRevocationList(rand.Reader, list, must(x509.ParseCertificate(cert)), key))
	text := func(kind string, der []byte) string { return string(encode([]*pem.Block{{Type: kind, Bytes: der}})) }
	return authority{text("CERTIFICATE", cert), text("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))), text("X509 CRL", crl)}
}

var one, two = newAuthority("one"), newAuthority("two")

func wide(order binary.AppendByteOrder, text string) string {
	var file []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		file = order.AppendUint16(file, unit)
	}
	return string(file)
}

// savings are the ways in which people save a file.
var savings = map[string]func(string) string{
	"clean":           func(s string) string { return s },
	"BOM":             func(s string) string { return "\ufeff" + s },
	"CRLF":            func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
	"CR":              func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
	"indented":        func(s string) string { return "  " + strings.ReplaceAll(s, "\n", " \n\t") },
	"no last newline": strings.TrimSpace,
	"one line":        func(s string) string { return strings.ReplaceAll(s, "\n", " ") },
	"empty lines":     func(s string) string { return strings.ReplaceAll(s, "\n", "\n\n") },
	"explained": func(s string) string {
		return "\nBag Attributes\nsubject=O = Zoë, CN = BACKEND ROOT CERTIFICATE\n-----\n" + s + "# the end\n"
	},
}

func TestJoinedFilesAreReadWhole(t *testing.T) {
	for firstName, first := range savings {
		for secondName, second := range savings {
			name := firstName + " + " + secondName
			bundle := []byte(first(one.cert) + second(two.cert))
			if got, err := Certificates(bundle); err != nil || len(got) != 2 || got[0].Subject.CommonName != "one" {
				t.Errorf("%s: %d certificates, %v", name, len(got), err)
			}
			if got, err := RevocationLists([]byte(first(one.crl) + second(two.crl))); err != nil || len(got) != 2 {
				t.Errorf("%s: %d lists, %v", name, len(got), err)
			}
			if got, err := KeyPair(bundle, []byte(second(one.key))); err != nil || len(got.Certificate) != 2 {
				t.Errorf("%s: a chain of %d, %v", name, len(got.Certificate), err)
			}
			plain := 0
			for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
				plain++
			}
			if err := CheckPlain(bundle); (err == nil) != (plain == 2) {
				t.Errorf("%s: encoding/pem finds %d blocks, and CheckPlain says %v", name, plain, err)
			}
		}
	}
}

// encodings are the encodings in which people save a file.
var encodings = map[string]func(string) string{
	"UTF-8":          func(s string) string { return s },
	"UTF-8 with BOM": func(s string) string { return "\ufeff" + s },
	"UTF-16LE":       func(s string) string { return wide(binary.LittleEndian, "\ufeff"+strings.ReplaceAll(s, "\n", "\r\n")) },
	"UTF-16BE":       func(s string) string { return wide(binary.BigEndian, "\ufeff"+s) },
}

// TestJoinedEncodings wants a file in one encoding read whole, and a file in two encodings rejected. If only its first
// part were read, a revoked certificate would be accepted.
func TestJoinedEncodings(t *testing.T) {
	for firstName, first := range encodings {
		for secondName, second := range encodings {
			file := []byte(first(one.crl) + second(two.crl))
			got, err := RevocationLists(file)
			isUniform := strings.TrimSuffix(firstName, " with BOM") == strings.TrimSuffix(secondName, " with BOM")
			if isUniform && (err != nil || len(got) != 2) {
				t.Errorf("%s + %s: %d lists, %v", firstName, secondName, len(got), err)
			}
			if !isUniform && (err == nil || !strings.Contains(err.Error(), "single encoding")) {
				t.Errorf("%s + %s: %d lists, %v; want an error about the encoding", firstName, secondName, len(got), err)
			}
			isPlain := firstName == "UTF-8" && secondName == "UTF-8"
			if err := CheckPlain(file); (err == nil) != isPlain {
				t.Errorf("%s + %s: CheckPlain says %v", firstName, secondName, err)
			}
		}
	}
	if _, err := Certificates([]byte(wide(binary.LittleEndian, one.cert))); err == nil || !strings.Contains(err.Error(), "plain ASCII") {
		t.Errorf("UTF-16 without a byte order mark: %v", err)
	}
}

func TestCommentedBlockStaysOut(t *testing.T) {
	file := []byte(one.cert + "# " + strings.ReplaceAll(two.cert, "\n", "\n# "))
	if got, err := Certificates(file); err != nil || len(got) != 1 || CheckPlain(file) != nil {
		t.Errorf("%d certificates, %v, %v", len(got), err, CheckPlain(file))
	}
}

func TestDamageIsNeverSkipped(t *testing.T) {
	lines := strings.SplitAfter(two.cert, "\n")
	damaged := []string{
		strings.Join(lines[1:], ""), strings.Join(lines[1:len(lines)-2], ""), strings.ReplaceAll(two.cert, "-----", "—–"),
		strings.ReplaceAll(two.cert, "\n", `\n`), "off" + two.cert, strings.Repeat("\x00", 512), two.crl,
		string(must(decode([]byte(two.cert)))[0].Bytes), strings.Replace(two.cert, "END CERTIFICATE", "END X509 CRL", 1),
	}
	for i := 1; i < len(two.cert)-1; i++ {
		damaged = append(damaged, two.cert[:i], two.cert[:i]+"?"+two.cert[i+1:])
	}
	for _, part := range damaged {
		if got, err := Certificates([]byte(one.cert + part)); err == nil {
			t.Errorf("%d certificates from a file that ends with %q", len(got), part)
		}
		if got, err := Certificates([]byte(part + "\n" + one.cert)); err == nil && len(part) >= len("-----BEGIN") {
			t.Errorf("%d certificates from a file that begins with %q", len(got), part)
		}
	}
}

func TestBundleOfASystem(t *testing.T) {
	block := must(decode([]byte(two.cert)))[0]
	const version = "\xa0\x03\x02\x01\x02"
	const serial = "\x02\x01"
	block.Bytes = bytes.Replace(block.Bytes, []byte(version+serial+"\x01"), []byte(version+serial+"\xff"), 1)
	negative := string(encode([]*pem.Block{block}))
	if pool, err := Pool([]byte(negative + one.cert)); err != nil || !pool.Equal(must(Pool([]byte(one.cert)))) {
		t.Errorf("with a negative serial number: %v", err)
	}
	if _, err := Certificates([]byte(negative + one.cert)); err == nil {
		t.Error("Certificates leaves one out")
	}
	lines := strings.SplitAfter(two.cert, "\n")
	files := []string{negative, one.cert + two.crl}
	for i := range len(lines) - 1 {
		files = append(files, one.cert+strings.Join(lines[:i], "")+strings.Join(lines[i+1:], ""))
	}
	for _, file := range files {
		if _, err := Pool([]byte(file)); err == nil {
			t.Errorf("no error for %q", file)
		}
	}
}

func TestListsInDER(t *testing.T) {
	der := string(must(decode([]byte(one.crl)))[0].Bytes)
	for file, want := range map[string]int{
		der: 1, der + "\n": 1, der + der: 2, der + two.crl: 2,
		"": 0, der + der[:40]: 0, two.crl + der: 0, "\ufeff" + der: 0, one.cert: 0,
	} {
		if got, err := RevocationLists([]byte(file)); len(got) != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %d lists, %v; want %d", file, len(got), err, want)
		}
	}
}

func TestErrorsNameTheCauseAndShowNoKey(t *testing.T) {
	secret := strings.Split(one.key, "\n")[1]
	for key, cause := range map[string]string{
		one.key[:len(one.key)-9]:                                         "invalid key file: line 1: a PEM block is not complete",
		strings.Replace(one.key, "\n", "\n?", 1):                         "invalid key file: lines 1 to 3: a PEM block is corrupt",
		strings.ReplaceAll(one.key, "PRIVATE", "ENCRYPTED PRIVATE"):      "passphrase",
		strings.Replace(one.key, "\n", "\nDEK-Info: AES-128-CBC\n\n", 1): "passphrase",
	} {
		_, err := KeyPair([]byte(one.cert), []byte(key))
		if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), secret[30:]) {
			t.Errorf("%v, want %q", err, cause)
		}
	}
}

// FuzzDecode checks that decode, unless it refuses a file, misses none of the blocks that encoding/pem finds.
func FuzzDecode(f *testing.F) {
	for _, save := range savings {
		f.Add([]byte(save(one.cert) + two.key))
	}
	for _, save := range encodings {
		f.Add([]byte(save(one.cert) + two.key))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		blocks, err := decode(file)
		if err != nil {
			return
		}
		plain := 0
		for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
			plain++
		}
		if len(blocks) < plain {
			t.Errorf("%d blocks, and encoding/pem finds %d", len(blocks), plain)
		}
	})
}
