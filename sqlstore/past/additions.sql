-- Copyright 2026 The keelson Authors
-- SPDX-License-Identifier: Apache-2.0

-- Tables that only some files of version 2 have. A release that ignores them may have used the file in between, and has
-- then left these tables as they were.

-- The id of the store that the versions are from.
CREATE TABLE IF NOT EXISTS owner (id TEXT NOT NULL);

-- The lowest revision that was proposed in a second. Unlike moment, it has no writes that an etcd proposed.
CREATE TABLE IF NOT EXISTS proposed (
  second   INTEGER PRIMARY KEY, -- since 1970
  revision INTEGER NOT NULL
);

-- A write of a Secret, without its content.
CREATE TABLE IF NOT EXISTS stub (
  key        BLOB    NOT NULL,
  revision   INTEGER NOT NULL,
  next       INTEGER NOT NULL, -- revision of the key's next write; 0: none
  created    INTEGER NOT NULL, -- revision that created the key
  version    INTEGER NOT NULL, -- 0: deletion
  time       INTEGER NOT NULL, -- as in the store
  compaction INTEGER NOT NULL, -- stub_run's revision
  PRIMARY KEY (key, revision)
) WITHOUT ROWID;

-- A compaction that left stubs. An older release would delete its row in run, if it has no blocks.
CREATE TABLE IF NOT EXISTS stub_run (
  revision INTEGER PRIMARY KEY,
  time     INTEGER NOT NULL, -- as in run
  size     INTEGER NOT NULL  -- of its stubs
);

-- The last compaction whose stubs are here. Only the step to version 3 reads it.
CREATE TABLE IF NOT EXISTS stub_through (revision INTEGER NOT NULL);
