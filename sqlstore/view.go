// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import "keelson.io/keelson/sqlstore/mvcc"

// Index returns the keys and their writes as of now, without values. The result never changes, and reading it holds up
// no write.
func (s *Store) Index() *mvcc.View { return s.view.Load() }
