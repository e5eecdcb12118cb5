-- Definitions that a dump carries are PostgreSQL's text, character by character.
CREATE TABLE df (id int PRIMARY KEY, c char(3) DEFAULT 'abc' CHECK (c <> 'xyz'), b bit(3) DEFAULT B'101' CHECK (b <> '000'),
    m int DEFAULT -1, at timestamptz DEFAULT now() + interval '1 day', t text, v varchar(5) DEFAULT 'x');
CREATE INDEX df_class ON df (t text_pattern_ops, v varchar_pattern_ops DESC, m int4_ops);
CREATE INDEX ON df (m text_pattern_ops);
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'df'::regclass ORDER BY adnum;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'df'::regclass ORDER BY conname;
SELECT indexdef FROM pg_indexes WHERE tablename = 'df' ORDER BY indexname;
SELECT indclass FROM pg_index WHERE indexrelid = 'df_class'::regclass;

-- Constants are not computed, and COLLATE stays.
CREATE TABLE dk (a int DEFAULT 1 + 2, b bigint DEFAULT 2 * (3 - 1), v varchar(4) DEFAULT 'a' || 'b',
    t text CHECK (t COLLATE "C" > 'a') CHECK ((t || 'x') COLLATE "POSIX" <> 'b'), g bool GENERATED ALWAYS AS (t < 'm' COLLATE "C") STORED);
CREATE INDEX dk_1 ON dk (lower(t COLLATE "C")) WHERE t COLLATE "C" < 'z';
ALTER TABLE dk RENAME t TO u;
INSERT INTO dk (u) VALUES ('c') RETURNING *;
ALTER TABLE dk ADD n numeric DEFAULT 1 + 0.5;
SELECT pg_get_expr(adbin, adrelid), pg_get_expr(adbin, adrelid, true) FROM pg_attrdef WHERE adrelid = 'dk'::regclass ORDER BY adnum;
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'dk'::regclass ORDER BY conname;
SELECT pg_get_indexdef('dk_1'::regclass), pg_get_indexdef('dk_1'::regclass, 0, true), n FROM dk;

-- Collations and access methods.
CREATE TABLE dc (a text COLLATE "POSIX", b varchar(3), n int);
CREATE INDEX dc_1 ON dc (a, b COLLATE "C" varchar_pattern_ops, a COLLATE "default", a COLLATE "POSIX");
CREATE INDEX dc_2 ON dc USING hash (n);
SELECT pg_get_indexdef(indexrelid), indcollation, indclass FROM pg_index WHERE indrelid = 'dc'::regclass ORDER BY 1;
SELECT amname FROM pg_class c JOIN pg_am a ON a.oid = relam WHERE relname = 'dc_2';
SELECT attcollation FROM pg_attribute WHERE attrelid = 'dc'::regclass AND attnum > 0 ORDER BY attnum;
SELECT collation_name::text FROM information_schema.columns WHERE table_name = 'dc' ORDER BY ordinal_position;
INSERT INTO dc VALUES ('a', 'b', 1), ('c', 'd', 2);
SELECT a FROM dc WHERE n = 2;
