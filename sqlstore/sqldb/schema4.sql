-- Copyright 2026 The keelson Authors
-- SPDX-License-Identifier: Apache-2.0

-- What version 4 of the schema adds: a row may have its value as the difference from a
-- base. The table "history" becomes a view of the same columns. No row is rewritten.

-- Views that people have added must go on to read "history", and not the renamed table.
PRAGMA legacy_alter_table = ON;
ALTER TABLE history RENAME TO stored;
PRAGMA legacy_alter_table = OFF;

-- All four are NULL if "value" is the whole value. Otherwise it has the bytes that the base lacks.
ALTER TABLE stored ADD COLUMN base INTEGER;
ALTER TABLE stored ADD COLUMN size INTEGER;
ALTER TABLE stored ADD COLUMN checksum INTEGER;
ALTER TABLE stored ADD COLUMN pieces TEXT;

CREATE TABLE base (
  id    INTEGER PRIMARY KEY, -- seq of the first row that used it
  bytes BLOB NOT NULL
);

-- Each row with its whole value, and the size of that. A plain query that does not ask for
-- the value does not compute it.
--
-- Before SQLite 3.37, group_concat ends at a zero byte. So its result counts only if it has
-- the right size. Otherwise a slower recursion joins the pieces. If that fails too, an
-- invalid JSON path ends the query with its text, because NULL would mean a deletion.
CREATE VIEW whole AS
SELECT
  seq, revision, sub, key, create_revision, version, lease,
  CAST(CASE WHEN s.base IS NULL THEN s.value ELSE coalesce(
    (SELECT joined FROM (
      SELECT CAST(group_concat(
        CASE WHEN json_extract(p.value, '$[0]') < length(b.bytes)
          THEN substr(b.bytes, json_extract(p.value, '$[0]') + 1, json_extract(p.value, '$[1]'))
          ELSE substr(s.value, json_extract(p.value, '$[0]') + 1 - length(b.bytes), json_extract(p.value, '$[1]'))
        END, '') AS BLOB) AS joined
      FROM base AS b CROSS JOIN json_each(s.pieces) AS p WHERE b.id = s.base)
    WHERE length(joined) = s.size),
    (WITH RECURSIVE step (i, joined) AS (
      SELECT 0, x''
      UNION ALL
      SELECT i + 1, CAST(joined || substr(CAST(b.bytes || s.value AS BLOB),
        json_extract(s.pieces, '$[' || i || '][0]') + 1, json_extract(s.pieces, '$[' || i || '][1]')) AS BLOB)
      FROM step, base AS b WHERE b.id = s.base AND i < json_array_length(s.pieces))
    SELECT joined FROM step WHERE i = json_array_length(s.pieces) AND length(joined) = s.size),
    json_extract('{}', 'the value of row ' || seq || ' is damaged'))
  END AS BLOB) AS value,
  time, coalesce(s.size, length(s.value)) AS size
FROM stored AS s;

CREATE VIEW history AS
SELECT seq, revision, sub, key, create_revision, version, lease, value, time FROM whole;

-- The newest write of each key that exists, in the order of keys. The key comes from the
-- grouping and not from a join, so that SQLite can index it for a join of its own.
CREATE VIEW newest AS
SELECT
  top AS seq, revision, sub, key, create_revision, version, lease,
  (SELECT value FROM whole WHERE seq = top) AS value, time, size
FROM (
  SELECT max(seq) AS top, revision, sub, key, create_revision, version, lease, time, coalesce(size, length(value)) AS size
  FROM stored GROUP BY key)
WHERE size IS NOT NULL;

DROP VIEW live;
CREATE VIEW live AS
SELECT seq, revision, key, create_revision, version, lease, value, time FROM newest;

-- The rows come in the order of the table. With ORDER BY, SQLite 3.40 would compute every
-- value for a mere count.
DROP VIEW changes;
CREATE VIEW changes AS
SELECT
  revision, sub,
  CASE WHEN size IS NULL THEN 'delete' WHEN version = 1 THEN 'create' ELSE 'update' END AS op,
  CAST(key AS TEXT) AS key, version, lease, size, value,
  strftime('%Y-%m-%dT%H:%M:%fZ', abs(time) / 1000.0, 'unixepoch') AS time, time < 0 AS approximate
FROM whole;
