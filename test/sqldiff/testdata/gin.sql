-- GIN indexes: their definitions, and queries and writes that use them.
CREATE TABLE g (id int PRIMARY KEY, n int, s varchar(20), tags text[], nums numeric[], doc jsonb, words tsvector, j json);
INSERT INTO g VALUES
  (1, 1, 'raft log', '{a,b}', '{1.0,2}', '{"a": 1, "b": {"c": [1, 2, {"d": "x"}]}}', 'raft:1 log:2'),
  (2, 1, 'Raft%', '{b,b,NULL}', '{1.00}', '{"a": 1.0, "b": {}}', 'raft:1A'),
  (3, 2, '', '{}', '{}', '{}', ''),
  (4, NULL, NULL, NULL, NULL, NULL, NULL),
  (5, 2, 'a_b\c', '{{a,c},{d,e}}', '{NaN}', '["a", ["b"], 1, null]', 'log:1 raft:2'),
  (6, 3, 'paxos', ARRAY[repeat('x', 200), ''], '{0.5}', '"a"', 'paxos'),
  (7, 3, 'rafting', '{NULL}', '{-0}', '{"a": null, "": [], "e": [{"f": 1}, {"g": 2}]}', 'rafting');
CREATE INDEX ON g USING gin (tags);
CREATE INDEX ON g USING gin (nums array_ops) WITH (fastupdate = off);
CREATE INDEX g_doc ON g USING gin (doc);
CREATE INDEX g_inner ON g USING gin ((doc -> 'b') jsonb_path_ops) WHERE n = 1;
CREATE INDEX ON g USING gin (words);
CREATE INDEX ON g USING gin (n);
CREATE INDEX ON g USING gin (s gin_trgm_ops);
CREATE INDEX ON g USING gin (j);
CREATE INDEX ON g USING gin (tags jsonb_ops);
CREATE INDEX ON g USING gin (tags nothing_ops);
CREATE INDEX ON g USING gin (tags) WITH (fillfactor = 50);
CREATE INDEX ON g USING gin (tags DESC);
CREATE INDEX ON g USING gin (tags NULLS FIRST);
CREATE INDEX ON g USING gin (tags array_ops (siglen = 100));
CREATE INDEX ON g USING gist (words tsvector_ops (siglen = 100, foo = 'bar'));
CREATE INDEX ON g USING gist (words tsvector_ops (siglen = 100, siglen = 200));
CREATE INDEX ON g USING gist (words tsvector_ops (siglen = 0));
CREATE INDEX g_gist ON g USING gist (words tsvector_ops (siglen = '100'));
DROP INDEX g_gist;
CREATE UNIQUE INDEX ON g USING gin (tags);
CREATE SCHEMA gin_ext;
CREATE EXTENSION btree_gin;
CREATE EXTENSION pg_trgm;
CREATE INDEX g_both ON g USING gin (n, tags);
CREATE INDEX g_text ON g USING gin (s gin_trgm_ops, n, doc jsonb_path_ops);
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'g' AND indexname <> 'g_nums_idx' ORDER BY 1;
SELECT c.relname, a.amname, o.opcname, o.opcdefault FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am a ON a.oid = c.relam
  JOIN pg_opclass o ON o.oid = i.indclass[0] WHERE i.indrelid = 'g'::regclass ORDER BY 1;
SET search_path = gin_ext;
SELECT pg_get_indexdef('public.g_text'::regclass);
RESET search_path;
-- Arrays.
SELECT id FROM g WHERE tags @> '{b}' ORDER BY 1;
SELECT id FROM g WHERE tags @> '{b,a,b}' ORDER BY 1;
SELECT id FROM g WHERE '{a}' <@ tags ORDER BY 1;
SELECT id FROM g WHERE tags @> '{}' ORDER BY 1;
SELECT id FROM g WHERE tags @> '{NULL}' ORDER BY 1;
SELECT id FROM g WHERE tags @> NULL ORDER BY 1;
SELECT id FROM g WHERE tags && '{a,b,NULL}' ORDER BY 1;
SELECT id FROM g WHERE tags && '{}' ORDER BY 1;
SELECT id FROM g WHERE tags <@ '{a,b}' ORDER BY 1;
SELECT id FROM g WHERE tags = '{b,b,NULL}' OR tags = '{NULL}' OR tags = '{}' ORDER BY 1;
SELECT id FROM g WHERE tags @> ARRAY[repeat('x', 200)] AND tags @> '{""}' ORDER BY 1;
SELECT id FROM g WHERE tags @> ARRAY[repeat('x', 201)] ORDER BY 1;
SELECT id FROM g WHERE nums && '{1,NaN,0}' ORDER BY 1;
SELECT id FROM g WHERE tags @> '{a,b}' OR tags @> '{c,d,e}' OR tags && '{}' ORDER BY 1;
SELECT id FROM g WHERE n IN (1, 2) AND tags && '{a}' ORDER BY 1;
SELECT id FROM g WHERE n = 4294967297 OR n = 3::int8 ORDER BY 1;
SELECT a.id, b.id FROM g a JOIN g b ON b.tags && a.tags ORDER BY 1, 2;
SELECT id, (SELECT count(*) FROM g b WHERE b.tags @> a.tags) FROM g a ORDER BY 1;
SELECT id FROM g WHERE tags && (SELECT tags FROM g WHERE id = 1) ORDER BY 1;
-- jsonb.
SELECT id FROM g WHERE doc @> '{"a": 1}' ORDER BY 1;
SELECT id FROM g WHERE doc @> '{"b": {"c": [{"d": "x"}, 2.0]}}' ORDER BY 1;
SELECT id FROM g WHERE doc @> '{"b": {"c": 1}}' ORDER BY 1;
SELECT id FROM g WHERE doc @> '{"b": {}}' ORDER BY 1;
SELECT id FROM g WHERE doc @> '{"e": [{"f": 1, "g": 2}]}' ORDER BY 1;
SELECT id FROM g WHERE doc @> '"a"' ORDER BY 1;
SELECT id FROM g WHERE doc @> '[null, ["b"]]' ORDER BY 1;
SELECT id FROM g WHERE doc @> '{}' ORDER BY 1;
SELECT id FROM g WHERE doc ? 'a' ORDER BY 1;
SELECT id FROM g WHERE doc ? 'c' OR doc ? '' ORDER BY 1;
SELECT id FROM g WHERE doc ?| '{b,e,NULL}' ORDER BY 1;
SELECT id FROM g WHERE doc ?& '{a,b,NULL}' ORDER BY 1;
SELECT id FROM g WHERE doc ?& '{}' ORDER BY 1;
SELECT id FROM g WHERE doc ?| '{}' ORDER BY 1;
SELECT id FROM g WHERE doc -> 'b' @> '{"c": [1]}' AND n = 1 ORDER BY 1;
SELECT id FROM g WHERE doc @? '$.b.c[*] ? (@ == 2)' ORDER BY 1;
-- Words and trigrams.
SELECT id FROM g WHERE words @@ 'raft <-> log' ORDER BY 1;
SELECT id FROM g WHERE words @@ 'raft:* & !log' ORDER BY 1;
SELECT id FROM g WHERE 'raft:A | paxos'::tsquery @@ words ORDER BY 1;
SELECT id FROM g WHERE words @@ '!raft' ORDER BY 1;
SELECT id FROM g WHERE s LIKE '%aft%' ORDER BY 1;
SELECT id FROM g WHERE s ILIKE 'raft\%' OR s LIKE 'a\_b\\c' OR s = 'paxos' ORDER BY 1;
SELECT id FROM g WHERE s LIKE '%' ORDER BY 1;
SELECT id FROM g WHERE s ILIKE '%RAFT%' AND n = 1 AND doc @> '{"a": 1}' ORDER BY 1;
SELECT id FROM g WHERE s % 'raft' OR 'paxo' <% s ORDER BY 1;
-- Writes change each row once, and a transaction finds its own changes.
BEGIN;
UPDATE g SET tags = tags || '{z,y}' WHERE tags && '{a,b,z}' AND id <> 5 RETURNING id, tags;
SELECT id FROM g WHERE tags @> '{z,b}' ORDER BY 1;
SAVEPOINT s;
DELETE FROM g WHERE doc ? 'b';
SELECT id FROM g WHERE tags && '{a,z}' ORDER BY 1;
ROLLBACK TO s;
SELECT id FROM g WHERE tags && '{a,z}' ORDER BY 1 FOR UPDATE;
UPDATE g SET words = 'new' WHERE words @@ 'raft';
SELECT id FROM g WHERE words @@ 'new | raft' ORDER BY 1;
COMMIT;
INSERT INTO g (id, tags) VALUES (1, '{q}') ON CONFLICT (id) DO UPDATE SET tags = excluded.tags;
SELECT id FROM g WHERE tags && '{q,z}' ORDER BY 1;
ALTER TABLE g ALTER nums TYPE text[];
SELECT id FROM g WHERE nums @> '{1.00}' ORDER BY 1;
ALTER TABLE g ALTER words TYPE json USING '1';
CREATE TABLE g2 (LIKE g INCLUDING INDEXES);
SELECT count(*) FROM pg_indexes WHERE tablename = 'g2' AND indexdef LIKE '%USING gin%';
DROP TABLE g2;
DROP EXTENSION btree_gin;
SET client_min_messages = warning;
DROP EXTENSION btree_gin, pg_trgm CASCADE;
RESET client_min_messages;
SELECT indexname FROM pg_indexes WHERE tablename = 'g' ORDER BY 1;
DROP TABLE g;
DROP SCHEMA gin_ext;
