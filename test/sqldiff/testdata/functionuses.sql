-- User-defined functions in defaults, checks, domains, indexes, generated columns, views and policies.
CREATE SCHEMA uses;
SET search_path = uses;
CREATE SEQUENCE counter;
CREATE FUNCTION next_code() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN 'c' || nextval('counter'); END $$;
CREATE FUNCTION is_even(n int) RETURNS bool LANGUAGE plpgsql AS $$ DECLARE r int := n % 2; BEGIN RETURN r = 0; END $$;
CREATE FUNCTION norm(s text) RETURNS text LANGUAGE sql IMMUTABLE STRICT AS 'SELECT lower(trim(s))';
CREATE FUNCTION full_name(a text, b text) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT concat_ws(' ', a, b) $$;
CREATE FUNCTION limit_of() RETURNS int LANGUAGE sql STABLE AS 'SELECT max(x) FROM generate_series(1, 4) x';
CREATE DOMAIN even AS int DEFAULT limit_of() CHECK (is_even(VALUE));
CREATE TABLE account (
  id int PRIMARY KEY CHECK (is_even(id)), code text DEFAULT next_code(), email text, size even,
  shown text GENERATED ALWAYS AS (full_name(code, email)) STORED
);
CREATE UNIQUE INDEX ON account (norm(email));
CREATE INDEX ON account (is_even(id));
INSERT INTO account (id, email) VALUES (2, ' Ann'), (4, 'Bob');
INSERT INTO account (id, code, email) VALUES (3, 'x', 'Cy');
INSERT INTO account (id, code, email, size) VALUES (6, 'x', 'Cy', 1);
INSERT INTO account (id, code, email) VALUES (6, 'x', 'ANN');
INSERT INTO account (id, code, email) VALUES (6, 'x', 'ANN') ON CONFLICT (norm(email)) DO UPDATE SET code = next_code() RETURNING id, code, shown;
UPDATE account SET id = id + 1;
UPDATE account SET size = 3;
UPDATE account SET code = DEFAULT, size = size + limit_of() WHERE norm(email) = 'bob' RETURNING *;
SELECT * FROM account WHERE id < limit_of();
SELECT 2::even, 3::even;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'account'::regclass ORDER BY adnum;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c' AND connamespace = 'uses'::regnamespace ORDER BY conname;
SELECT indexdef FROM pg_indexes WHERE schemaname = 'uses' ORDER BY 1;

-- Existing rows are checked and filled.
CREATE TABLE plain (n int);
INSERT INTO plain VALUES (1), (2);
ALTER TABLE plain ADD CONSTRAINT evens CHECK (is_even(n));
ALTER TABLE plain ADD CONSTRAINT evens CHECK (is_even(n)) NOT VALID;
ALTER TABLE plain VALIDATE CONSTRAINT evens;
DELETE FROM plain WHERE NOT is_even(n);
ALTER TABLE plain VALIDATE CONSTRAINT evens;
ALTER TABLE plain ADD COLUMN code text NOT NULL UNIQUE DEFAULT next_code(), ADD COLUMN most int DEFAULT limit_of(), ADD COLUMN size even;
ALTER TABLE plain ADD COLUMN odd even DEFAULT 1;
ALTER TABLE plain ADD COLUMN loud text DEFAULT ' X';
ALTER TABLE plain ALTER COLUMN loud TYPE varchar USING norm(loud);
SELECT * FROM plain;
INSERT INTO plain (n, code) VALUES (4, NULL);
ALTER DOMAIN even ADD CONSTRAINT halves CHECK (is_even(VALUE / 4));
CREATE TABLE copied (LIKE account INCLUDING ALL);
SELECT indexdef FROM pg_indexes WHERE tablename = 'copied' ORDER BY 1;
DROP TABLE copied;

-- A view keeps its functions, whatever is renamed or created later.
CREATE FUNCTION wide(n bigint) RETURNS text LANGUAGE sql AS $$ SELECT 'bigint' $$;
CREATE FUNCTION accounts() RETURNS SETOF account LANGUAGE sql STABLE AS 'SELECT * FROM uses.account';
CREATE VIEW listed AS SELECT wide(a.id) AS width, norm(a.email) FROM accounts() a;
CREATE MATERIALIZED VIEW kept AS SELECT id FROM account WHERE is_even(id / 2);
CREATE FUNCTION wide(n int) RETURNS text LANGUAGE sql AS $$ SELECT 'int' $$;
ALTER FUNCTION norm RENAME TO tidy;
RESET search_path;
SELECT * FROM uses.listed ORDER BY 2;
REFRESH MATERIALIZED VIEW uses.kept;
TABLE uses.kept;
SELECT indexdef FROM pg_indexes WHERE indexname = 'account_norm_idx';
SET search_path = uses;
ALTER TABLE account ENABLE ROW LEVEL SECURITY;
CREATE POLICY small ON account USING (id < limit_of());
SELECT btrim(qual, '()') FROM pg_policies WHERE tablename = 'account';

-- Dropping a function.
DROP FUNCTION next_code;
DROP FUNCTION tidy;
DROP FUNCTION wide(bigint);
DROP FUNCTION wide(int);
SET client_min_messages = warning;
DROP FUNCTION tidy, full_name CASCADE;
ALTER DOMAIN even DROP DEFAULT;
DROP FUNCTION is_even, limit_of CASCADE;
INSERT INTO account (id, email) VALUES (3, 'Bob') RETURNING *;
SELECT relname FROM pg_class WHERE relnamespace = 'uses'::regnamespace ORDER BY 1;
SELECT count(*) FROM pg_policies WHERE tablename = 'account';

-- A table and a function can depend on each other.
CREATE FUNCTION oldest() RETURNS int BEGIN ATOMIC SELECT min(id) FROM account; END;
ALTER TABLE account ALTER COLUMN size SET DEFAULT oldest();
ALTER TABLE plain ALTER COLUMN n SET DEFAULT oldest();
DROP TABLE account CASCADE;
SELECT proname FROM pg_proc WHERE pronamespace = 'uses'::regnamespace ORDER BY 1;
INSERT INTO plain (code) VALUES ('z') RETURNING n;
RESET search_path;
DROP SCHEMA uses CASCADE;
RESET client_min_messages;
