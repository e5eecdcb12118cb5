-- Something of each kind. Names are such that their order is not the one in which things can be made.
CREATE SCHEMA "Back office";
CREATE SCHEMA empty;
COMMENT ON SCHEMA "Back office" IS 'it''s ours';
CREATE EXTENSION "uuid-ossp";
CREATE EXTENSION pgcrypto SCHEMA "Back office";

CREATE TYPE state AS ENUM ('new', 'sent');
ALTER TYPE state ADD VALUE 'it''s paid' BEFORE 'sent';
CREATE DOMAIN price AS numeric(8,2) NOT NULL DEFAULT 1 CHECK (VALUE >= 0);
CREATE TYPE "Back office".address AS (street text, last state);
COMMENT ON TYPE state IS 'of orders';
COMMENT ON DOMAIN price IS 'in euros';
CREATE SEQUENCE tickets AS int INCREMENT -2 MAXVALUE 100 START 50 CYCLE;
CREATE SEQUENCE unused;

CREATE TABLE users (
  id serial PRIMARY KEY,
  gone int,
  mail varchar(40) COLLATE "C" NOT NULL UNIQUE CHECK (mail LIKE '%@%'),
  kind varchar(8) DEFAULT 'guest' CHECK (kind IN ('guest', 'member')),
  token uuid DEFAULT uuid_generate_v4(),
  hash bytea GENERATED ALWAYS AS ("Back office".digest(mail, 'sha1')) STORED,
  boss int REFERENCES users ON DELETE SET NULL,
  home "Back office".address,
  tags text[] DEFAULT '{}',
  seen timestamptz DEFAULT CURRENT_TIMESTAMP,
  CONSTRAINT sane CHECK (CASE WHEN boss IS DISTINCT FROM id THEN tags[1] <> ALL (ARRAY['root', mail]) ELSE false END),
  CONSTRAINT short CHECK (length(concat(mail, nullif(kind, 'guest'))) BETWEEN 1 AND 40 AND trim(mail) = mail)
);
ALTER TABLE users DROP gone;
ALTER TABLE users RENAME mail TO "E-mail";
CREATE UNIQUE INDEX users_lower ON users (lower("E-mail") DESC NULLS LAST) WHERE kind <> 'guest';
CREATE TABLE "Back office".orders (
  id bigint GENERATED ALWAYS AS IDENTITY (START 1000) PRIMARY KEY,
  buyer varchar(40) NOT NULL REFERENCES users ("E-mail") ON UPDATE CASCADE DEFERRABLE INITIALLY DEFERRED,
  ticket int DEFAULT nextval('tickets'),
  state state DEFAULT 'new' CHECK (state <> 'sent' OR total > 0),
  history state[],
  total price,
  UNIQUE NULLS NOT DISTINCT (buyer, ticket) DEFERRABLE
);
CREATE INDEX open_orders ON "Back office".orders (buyer text_pattern_ops) WHERE state = 'new';
CREATE TABLE keyless (
  b bool DEFAULT true, s smallint DEFAULT -1, r real, d float8 DEFAULT 0.5, n numeric DEFAULT 1 + 2, c char(3), t text DEFAULT E'a\\b',
  y bytea, day date DEFAULT CURRENT_DATE CHECK (extract(year FROM day) > 1900), at time(3), ts timestamp DEFAULT (now() AT TIME ZONE 'utc'),
  i interval DEFAULT '1 day', j json DEFAULT '{}', jb jsonb, bits varbit, grid int[]
);
CREATE INDEX ON keyless ((jb->>'a'), (s + 1));
CREATE TABLE nothing ();
COMMENT ON TABLE users IS E'two\nlines';
COMMENT ON COLUMN users.boss IS 'who pays';
COMMENT ON CONSTRAINT sane ON users IS 'a check';
COMMENT ON CONSTRAINT users_pkey ON users IS 'the key';
COMMENT ON CONSTRAINT users_boss_fkey ON users IS 'a reference';
COMMENT ON INDEX users_lower IS 'an index';
COMMENT ON SEQUENCE tickets IS 'downwards';

INSERT INTO users ("E-mail", token, boss, home, seen)
  SELECT 'u' || g || '@example.org', md5(g::text)::uuid, nullif(g / 10, 0), ROW('"No" ' || g, 'sent')::"Back office".address, '2020-02-03 04:05:06.7+02'
  FROM generate_series(1, 200) g;
INSERT INTO "Back office".orders (buyer, state, history, total)
  SELECT 'u' || g % 7 + 1 || '@example.org', 'it''s paid', '{new,NULL}', g * 1.25 FROM generate_series(1, 50) g;
INSERT INTO keyless VALUES
  (true, -32768, 0.1, 1e-300, 'NaN', 'é', E'tab\t\\N\n\\.\n😀', '\x00ff', 'infinity', '23:59:59.999', '0044-03-15 BC', '-1 mon 2 days 00:00:01.5',
   '{"b": 1,  "b": 2}', '{"a": [1.0, null]}', '101', '[0:1][1:1]={{1},{NULL}}'),
  (NULL, NULL, '-Infinity', '-0', 1.500, '', '', '', NULL, NULL, NULL, NULL, 'null', 'null', '', '{}');
INSERT INTO keyless SELECT * FROM keyless;
INSERT INTO nothing DEFAULT VALUES;
ALTER TABLE keyless ADD CONSTRAINT later CHECK (s > 0) NOT VALID;

CREATE VIEW guests AS SELECT id, "E-mail", kind FROM users WHERE kind = 'guest' WITH CHECK OPTION;
CREATE VIEW buyers AS
  SELECT u.id, u."E-mail", sum(total), uuid_generate_v5(uuid_nil(), u."E-mail") AS known
  FROM users u JOIN "Back office".orders ON buyer = u."E-mail" WHERE state > 'new'::state GROUP BY u.id;
CREATE VIEW "Back office".a_few (n) AS WITH x AS (SELECT id FROM guests) SELECT id FROM x WHERE id < 3 UNION SELECT 0;
CREATE MATERIALIZED VIEW best AS SELECT id, sum, rank() OVER (ORDER BY sum DESC) FROM buyers;
CREATE UNIQUE INDEX ON best (id);
CREATE MATERIALIZED VIEW a_winner AS SELECT id FROM best WHERE rank = 1;
CREATE MATERIALIZED VIEW unfilled AS SELECT 1 AS one WITH NO DATA;
COMMENT ON VIEW guests IS 'a view';
COMMENT ON MATERIALIZED VIEW best IS 'kept';
