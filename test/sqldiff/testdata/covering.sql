-- Reads whose columns are all in an index or in the primary key, which storage answers from the index entries.
CREATE TYPE mood AS ENUM ('sad', 'fine', 'happy');
CREATE TABLE c (k text, id int, i int, s text, v varchar(5), ch char(3), n numeric, f float8, d date, ts timestamptz, u uuid, m mood, a int[], b bytea, PRIMARY KEY (k, id));
INSERT INTO c SELECT 'k' || g % 3, g, nullif(g % 50, 7) - 20, nullif('s' || g % 40, 's3'), 'v' || g % 30, 'c' || g % 9, (g % 20 || '.' || repeat('0', g % 3 + 1))::numeric,
  CASE WHEN g % 100 = 0 THEN '-0' ELSE g % 100 END::float8, date '2024-01-01' + g % 60, timestamptz '2024-01-01 00:00+00' + g % 70 * interval '1 hour',
  md5((g % 80)::text)::uuid, (enum_range(NULL::mood))[g % 3 + 1], ARRAY[g % 25, NULL], decode('00ff0' || g % 10, 'hex') FROM generate_series(1, 1000) g;
CREATE INDEX ON c (i, s DESC);
CREATE INDEX ON c (s DESC NULLS LAST, v, ch);
CREATE INDEX ON c (n, i);
CREATE INDEX ON c (f, i);
CREATE INDEX ON c (d, ts DESC, m);
CREATE INDEX ON c (u, a, b);
CREATE INDEX ON c (lower(v), i);
CREATE INDEX ON c (ts) WHERE i > 20;
ANALYZE c;
SELECT k, id, i, s FROM c WHERE i = -17 ORDER BY id;
SELECT i, s, count(*) FROM c WHERE i IN (-20, 3, 29) GROUP BY 1, 2 ORDER BY 1, 2;
SELECT i, s FROM c ORDER BY i DESC, s LIMIT 25;
SELECT id, s, v, ch, octet_length(ch) FROM c WHERE s = 's11' ORDER BY id;
SELECT id, d, ts, m FROM c WHERE d = '2024-01-05' ORDER BY id;
SELECT id, u, a, b FROM c WHERE u = md5('5')::uuid ORDER BY id;
SELECT count(*) FROM c WHERE i BETWEEN 1 AND 2;
SELECT id, ts FROM c WHERE i > 20 AND ts = '2024-01-02 00:00+00' ORDER BY id;

-- An entry does not keep the scale of a numeric or the sign of a zero, and has no column behind an expression.
SELECT id, n, i FROM c WHERE n = 4 ORDER BY id;
SELECT id, f, i FROM c WHERE f = 0 ORDER BY id;
SELECT id, v, i FROM c WHERE lower(v) = 'v7' ORDER BY id;
SELECT id, i FROM c WHERE lower(v) = 'v7' ORDER BY id;

-- A transaction sees its own changes in the entries.
BEGIN;
DELETE FROM c WHERE id = 3;
UPDATE c SET s = 'new' WHERE id = 53;
UPDATE c SET id = -id WHERE id = 103;
SAVEPOINT before;
UPDATE c SET i = 0 WHERE id = 153;
SELECT k, id, i, s FROM c WHERE i = -17 ORDER BY id;
ROLLBACK TO before;
SELECT k, id, i, s FROM c WHERE i = -17 ORDER BY id;
COMMIT;
SELECT k, id, i, s FROM c WHERE i = -17 ORDER BY id;

-- Columns that were added or changed after the rows were written.
ALTER TABLE c ADD COLUMN late int DEFAULT 5;
CREATE INDEX ON c (v, late);
ALTER TABLE c ALTER v TYPE text;
SELECT id, v, late FROM c WHERE v = 'v7' ORDER BY id;

-- A table without a key, and one whose key is not exact.
CREATE TABLE keyless AS SELECT g % 100 AS i, g AS j FROM generate_series(1, 1000) g;
CREATE INDEX ON keyless (i, j);
CREATE TABLE inexact (n numeric, id int, i int, PRIMARY KEY (n, id));
INSERT INTO inexact SELECT g * 1.00, g, g % 100 FROM generate_series(1, 1000) g;
CREATE INDEX ON inexact (i);
ANALYZE keyless, inexact;
SELECT i, j FROM keyless WHERE i = 9 ORDER BY j;
DELETE FROM keyless WHERE j IN (SELECT j FROM keyless WHERE i = 9 ORDER BY j LIMIT 3);
SELECT i, j FROM keyless WHERE i = 9 ORDER BY j FOR UPDATE;
SELECT n, id, i FROM inexact WHERE i = 9 ORDER BY id;
SELECT id FROM inexact WHERE i = 9 ORDER BY id;
