// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
)

// randomValues makes values that do not shrink. Each has a prefix, and between least and most random bytes. Each
// doubling of the size is equally frequent.
func randomValues(resource, prefix string, least, most float64) func(context.Context, int) (maker, error) {
	return func(context.Context, int) (maker, error) {
		return func(buffer []byte, n, version int) ([]byte, []byte, error) {
			rng := rand.New(rand.NewPCG(uint64(n), 1))
			key := fmt.Appendf(nil, "/registry/%s/team-%02d/app-%s-%d", resource, n%podNamespaces, digits(rng, 6), n)
			size := len(prefix) + int(least*math.Pow(most/least, rng.Float64()))
			value := append(buffer[:0], prefix...)
			source := rand.NewPCG(uint64(n), uint64(2+version))
			for len(value) < size {
				value = binary.LittleEndian.AppendUint64(value, source.Uint64())
			}
			return key, value[:size], nil
		}, nil
	}
}
