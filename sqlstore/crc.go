// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import "hash/crc32"

// This file computes the CRC-32C of a text from those of its parts, which need not be read in order, or again.

// ConcatenateCRC returns the CRC-32C of two texts from their CRCs, and the size of the second.
func ConcatenateCRC(first, second, size uint32) uint32 {
	for place := 0; size > 0; place++ {
		if n := byte(size); n > 0 {
			first = multiplyCRC(first, crcShifts[place][n])
		}
		size >>= 8
	}
	return first ^ second
}

// shifts[p][n] is the polynomial by which n * 256^p further bytes multiply a CRC.
var crcShifts = func() (table [4][256]uint32) {
	const one = 1 << 31 // the highest bit has the lowest power
	step := uint32(one >> 8)
	for p := range table {
		power := uint32(one)
		for n := range table[p] {
			table[p][n] = power
			power = multiplyCRC(power, step)
		}
		step = power
	}
	return table
}()

// multiplyCRC returns the product of two polynomials, modulo that of CRC-32C.
func multiplyCRC(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
