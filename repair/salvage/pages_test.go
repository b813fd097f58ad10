// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"slices"
	"testing"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// pageOf returns a leaf, or a branch if the elements have children. It gets its number in fileOf.
func pageOf(elements ...element) []byte {
	page := make([]byte, headerBytes+len(elements)*elementBytes)
	little.PutUint16(page[8:], leafPage)
	little.PutUint16(page[10:], uint16(len(elements)))
	for i, e := range elements {
		at := headerBytes + i*elementBytes
		header := page[at:]
		if e.child != 0 {
			little.PutUint16(page[8:], branchPage)
			little.PutUint64(header[8:], e.child)
		} else {
			if e.isBucket {
				header[0] = 1
			}
			little.PutUint32(header[12:], uint32(len(e.value)))
			header = header[4:]
		}
		little.PutUint32(header, uint32(len(page)-at))
		little.PutUint32(header[4:], uint32(len(e.key)))
		page = append(append(page, e.key...), e.value...)
	}
	return page
}

func leafOf(keys ...string) []byte {
	var elements []element
	for _, key := range keys {
		elements = append(elements, element{key: []byte(key)})
	}
	return pageOf(elements...)
}

func child(key string, page uint64) element { return element{key: []byte(key), child: page} }

// fileOf numbers some pages from 2 on.
func fileOf(nodes ...[]byte) *File {
	content := make([]byte, (metaPages+len(nodes))*blockBytes)
	for i, n := range nodes {
		page := content[(metaPages+i)*blockBytes:]
		copy(page, n)
		little.PutUint64(page, uint64(metaPages+i))
	}
	return &File{pages: pages{from: bytes.NewReader(content), size: blockBytes, count: uint64(metaPages + len(nodes))}}
}

func TestTreesThatAreNotSound(t *testing.T) {
	top := pageOf(child("a", 3), child("m", 4))
	walk := func(f *File) error { return f.walk(t.Context(), metaPages, func(element) error { return nil }) }
	must(t, walk(fileOf(top, leafOf("a", "b"), leafOf("m"))))

	twoPages := leafOf("a")
	twoPages[12] = 1
	withGap := append(leafOf("a", "b"), 'c')
	withGap[headerBytes+elementBytes+4]++
	for name, c := range map[string]struct {
		file *File
		text string
	}{
		"another first key":      {fileOf(top, leafOf("a"), leafOf("n")), "does not match its position"},
		"keys of the next leaf":  {fileOf(top, leafOf("a", "z"), leafOf("m")), "does not match its position"},
		"leaves at two depths":   {fileOf(top, leafOf("a"), pageOf(child("m", 5)), leafOf("m")), "does not match its position"},
		"a node inside another":  {fileOf(top, twoPages, leafOf("m")), "overlap"},
		"keys out of order":      {fileOf(top, leafOf("a", "c", "b"), leafOf("m")), "out of order"},
		"a gap between two keys": {fileOf(top, withGap, leafOf("m")), "out of bounds"},
	} {
		wantDamage(t, name, walk(c.file), c.text)
	}
}

func TestPagesOfAnotherBucket(t *testing.T) {
	// partsWith has empty buckets, except for one whose content is on page 3.
	partsWith := func(bucket string, isBucket bool, page []byte) (*parts, error) {
		var buckets []element
		for _, name := range slices.Sorted(slices.Values(bucketNames)) {
			value := append(bucketAt(0), leafOf()...)
			if name == bucket {
				value = bucketAt(3)
			}
			buckets = append(buckets, element{key: []byte(name), value: value, isBucket: isBucket})
		}
		return fileOf(pageOf(buckets...), page).readParts(t.Context(), metaPages)
	}
	_, err := partsWith("cluster", true, leafOf("other"))
	must(t, err)
	_, err = partsWith("cluster", false, leafOf("other"))
	wantDamage(t, "plain values", err, "should list the file's buckets")
	_, err = partsWith("cluster", true, leafOf(string(boltfile.AppendKey(nil, &sqldb.Row{Revision: 2}))))
	wantDamage(t, "rows", err, "contains a page of another bucket")
}

func TestMetaPageWithWrongChecksum(t *testing.T) {
	const rootAt = headerBytes + 16
	content := agedHistory(t).file()
	content[rootAt]++
	content[blockBytes+rootAt]++
	_, err := openBytes(t, content).Check(t.Context(), nil)
	wantDamage(t, "the whole file", err, "the file has lost its first pages")
}

func TestPageWithAnotherNumber(t *testing.T) {
	content := agedHistory(t).file()
	nodeWith(t, content, "old-10")[0]++
	_, err := openBytes(t, content).Check(t.Context(), nil)
	wantDamage(t, "the whole file", err, "contains zeros or unrelated data")
}

func TestFileThatIsCutOff(t *testing.T) {
	content := agedHistory(t).file()
	_, err := openBytes(t, content[:(openBytes(t, content).meta.pages-1)*blockBytes]).Check(t.Context(), nil)
	wantDamage(t, "the whole file", err, "is cut off")
}
