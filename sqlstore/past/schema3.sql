-- Copyright 2026 The keelson Authors
-- SPDX-License-Identifier: Apache-2.0

-- Version 3 keeps the blocks in files. Those of version 2 stay in this table until upgrade.go has moved them.
ALTER TABLE block RENAME TO inline_block;

-- Neighbouring versions of one run and one resource, in the order of keys and revisions.
CREATE TABLE block (
  id        INTEGER PRIMARY KEY AUTOINCREMENT, -- never reused, so that a reader notices a deletion
  run       INTEGER NOT NULL,
  first_key BLOB    NOT NULL,
  last_key  BLOB    NOT NULL,
  resource  TEXT    NOT NULL,
  oldest    INTEGER NOT NULL, -- lowest revision
  size      INTEGER NOT NULL, -- in its file and in the catalogue
  unpacked  INTEGER NOT NULL, -- size before compression
  shared    INTEGER NOT NULL, -- 1: in the run's shared file, 0: in the file of its resource
  position  INTEGER NOT NULL, -- in that file
  length    INTEGER NOT NULL,
  crc       INTEGER NOT NULL, -- CRC-32C of those bytes
  hashes    BLOB    NOT NULL  -- of the keys, see appendHash
);
CREATE INDEX block_range ON block (run, last_key, first_key, resource, oldest, size, unpacked, shared, position, length);

-- A block that moves keeps its id.
INSERT INTO sqlite_sequence SELECT 'block', coalesce(max(id), 0) FROM inline_block;

CREATE INDEX moment_revision ON moment (revision);

-- Every compaction of version 3 leaves stubs. If the last one before the upgrade has left none, the stubs begin after it.
INSERT INTO complete
  SELECT 'secrets/stubs', revision FROM through WHERE revision NOT IN (SELECT revision FROM stub_through)
  ON CONFLICT DO UPDATE SET revision = max(revision, excluded.revision);
