-- Copyright 2026 The keelson Authors
-- SPDX-License-Identifier: Apache-2.0

-- Kubernetes objects. Keys are /PREFIX/RESOURCE/[NAMESPACE/]NAME, or
-- /PREFIX/GROUP/RESOURCE/[NAMESPACE/]NAME with a dot in GROUP. Other keys have
-- only a name. Keys are split as bytes, at x'2f', the slash: substr of a text ends at a zero byte.
CREATE VIEW objects AS
WITH
  rest AS (
    SELECT *,
      CASE WHEN substr(key, 1, 1) = x'2f' AND instr(substr(key, 2), x'2f') > 0
        THEN substr(key, 2 + instr(substr(key, 2), x'2f')) ELSE x'' END AS r1
    FROM newest WHERE key <> x''), -- without the mark of a raised revision
  first AS (
    SELECT *, instr(r1, x'2f') > 0 AS is_object,
      CAST(substr(r1, 1, instr(r1, x'2f') - 1) AS TEXT) AS s1, substr(r1, instr(r1, x'2f') + 1) AS r2
    FROM rest),
  second AS (
    SELECT *,
      CAST(CASE WHEN instr(r2, x'2f') > 0 THEN substr(r2, 1, instr(r2, x'2f') - 1) ELSE r2 END AS TEXT) AS s2,
      CASE WHEN instr(r2, x'2f') > 0 THEN substr(r2, instr(r2, x'2f') + 1) ELSE x'' END AS r3
    FROM first),
  split AS (
    SELECT *,
      CASE WHEN instr(s1, '.') > 0 THEN s1 END AS api_group,
      CASE
        WHEN s1 = 'minions' THEN 'nodes'
        WHEN s1 = 'ingress' THEN 'ingresses'
        WHEN s1 = 'controllers' THEN 'replicationcontrollers'
        WHEN s1 = 'services' AND s2 = 'endpoints' THEN 'endpoints'
        WHEN instr(s1, '.') > 0 THEN s2
        ELSE s1
      END AS resource,
      CASE
        WHEN instr(s1, '.') > 0 OR s1 = 'services' AND s2 IN ('specs', 'endpoints') THEN r3
        ELSE r2
      END AS object
    FROM second)
SELECT
  CASE WHEN is_object THEN api_group END AS api_group,
  CASE WHEN is_object THEN resource END AS resource,
  CASE WHEN is_object AND instr(object, x'2f') > 0 THEN CAST(substr(object, 1, instr(object, x'2f') - 1) AS TEXT) END AS namespace,
  CAST(CASE WHEN is_object THEN substr(object, instr(object, x'2f') + 1) ELSE key END AS TEXT) AS name,
  revision, create_revision, version, lease, size, value,
  strftime('%Y-%m-%dT%H:%M:%fZ', abs(time) / 1000.0, 'unixepoch') AS time
FROM split;
