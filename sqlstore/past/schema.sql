-- Copyright 2026 The keelson Authors
-- SPDX-License-Identifier: Apache-2.0

-- Version 2 of the catalogue. A new file also gets additions.sql and schema3.sql.

-- A compaction.
CREATE TABLE run (
  id       INTEGER PRIMARY KEY,
  revision INTEGER NOT NULL, -- at which the store was compacted
  time     INTEGER NOT NULL  -- when it began, in seconds since 1970; moves with a jump of the clock
);

-- Neighbouring versions of one run and one resource, in the order of keys and revisions.
CREATE TABLE block (
  id        INTEGER PRIMARY KEY,
  run       INTEGER NOT NULL,
  first_key BLOB    NOT NULL,
  last_key  BLOB    NOT NULL,
  resource  TEXT    NOT NULL,
  oldest    INTEGER NOT NULL, -- lowest revision
  size      INTEGER NOT NULL, -- of the row, with its keys in the index
  hashes    BLOB    NOT NULL, -- of the keys, see appendHash
  data      BLOB    NOT NULL  -- compressed, see block.go
);
CREATE INDEX block_key ON block (run, last_key, first_key, resource, oldest, size);

-- The highest revision that was written in a second.
CREATE TABLE moment (
  second   INTEGER PRIMARY KEY, -- since 1970
  revision INTEGER NOT NULL
);

-- The revision from which on no version of a resource is missing. An empty resource stands for all.
CREATE TABLE complete (
  resource TEXT PRIMARY KEY,
  revision INTEGER NOT NULL
) WITHOUT ROWID;

-- The last compaction whose versions are here.
CREATE TABLE through (revision INTEGER NOT NULL);
