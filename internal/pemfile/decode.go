// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pemfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// garbled has the characters that a PEM marker turns into if it is read in the wrong encoding: a zero if UTF-16 is read
// as UTF-8, and one of the others if its dashes are read as UTF-16. Such a block would pass as text between blocks.
const garbled = "\x00\u2d2d\u2d00"

var (
	// Files that were concatenated have byte order marks in the middle, too.
	plainLines = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\u00a0", " ")

	marker = regexp.MustCompile(`-----(BEGIN|END) [A-Za-z0-9 #]+-----`)
	// remains matches a corrupt marker, the first line of a block's contents, and binary data. Without its dashes, a
	// marker must begin the line: the subject in openssl's explanation may have the same words.
	remains = regexp.MustCompile(`--(BEGIN|END)|^\W*(BEGIN|END) [A-Z0-9 ]*(CERTIFICATE|CRL|KEY)|^MI[A-Za-z0-9+/]{58}|[\x01-\x08]`)
)

// decode returns all blocks of a file. A file without blocks is no error.
func decode(file []byte) ([]*pem.Block, error) {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(file))
	if err != nil {
		return nil, err
	}
	if strings.ContainsAny(text, garbled) {
		return nil, errors.New("the file is not PEM text in a single encoding, or a part of it was overwritten with zeros. " +
			"Save all PEM blocks in the file as plain ASCII")
	}
	var d decoder
	for line := range strings.Lines(plainLines.Replace(text)) {
		d.line++
		if err := d.read(line); err != nil {
			return nil, err
		}
	}
	if d.begun != 0 {
		return nil, d.incomplete()
	}
	return d.blocks, nil
}

// decoder collects the blocks of a file line by line.
type decoder struct {
	blocks []*pem.Block
	line   int
	begun  int    // the line in which the open block began; 0: none is open
	open   []byte // the open block, as encoding/pem wants it
}

func (d *decoder) incomplete() error {
	return fmt.Errorf("line %d: a PEM block is not complete", d.begun)
}

func (d *decoder) read(line string) error {
	text := strings.TrimSpace(line)
	switch {
	case text == "" || text[0] == '#':
		return nil
	case d.begun == 0 && strings.HasPrefix("-----BEGIN", line): // the file ends within the marker
		d.begun = d.line
		return nil
	}
	for text != "" {
		before := text
		mark := ""
		if at := marker.FindStringIndex(text); at != nil {
			before = text[:at[0]]
			mark = text[at[0]:at[1]]
		}
		if err := d.take(strings.TrimSpace(before), mark); err != nil {
			return err
		}
		text = text[len(before)+len(mark):]
	}
	return nil
}

// take reads a text and the marker that follows it in its line. One of them may be empty.
func (d *decoder) take(text, mark string) error {
	begins := strings.HasPrefix(mark, "-----BEGIN")
	switch {
	case d.begun == 0 && begins && text == "":
		d.begun = d.line
		d.open = []byte(mark + "\n")
	case d.begun == 0:
		if mark != "" || remains.MatchString(text) {
			return fmt.Errorf("line %d: a PEM block is corrupt, or the data is not in PEM form", d.line)
		}
		// Other text outside a block is an explanation, as openssl writes it.
	case begins:
		return d.incomplete()
	default:
		if text != "" {
			d.open = append(d.open, text+"\n"...)
		}
		if mark != "" {
			return d.end(mark)
		}
	}
	return nil
}

func (d *decoder) end(mark string) error {
	block, rest := pem.Decode(append(d.open, mark+"\n"...))
	if block == nil || len(rest) > 0 {
		return fmt.Errorf("lines %d to %d: a PEM block is corrupt", d.begun, d.line)
	}
	d.blocks = append(d.blocks, block)
	d.begun = 0
	return nil
}

// CheckPlain returns an error unless encoding/pem reads a file whole. It is for files that
// etcd's packages open by their names.
func CheckPlain(file []byte) error {
	all, err := decode(file)
	if err != nil {
		return err
	}
	var found []*pem.Block
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		found = append(found, block)
	}
	if slices.EqualFunc(all, found, func(a, b *pem.Block) bool { return bytes.Equal(a.Bytes, b.Bytes) }) {
		return nil
	}
	return errors.New("a PEM block would be skipped, because the file has a byte order mark (BOM), indented lines or missing line ends. " +
		"Save the file as plain ASCII, with each BEGIN and END marker at the start of its own line")
}
