-- Enums: values, order, keys, arrays, changes, and what the catalogs say of them.
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
CREATE TYPE "Odd One" AS ENUM ('', 'it''s', 'a,b', 'NULL', 'größe');
CREATE TYPE nothing AS ENUM ();
CREATE TYPE mood AS ENUM ('x');
CREATE TYPE long AS ENUM ('0123456789012345678901234567890123456789012345678901234567890123');
CREATE TABLE mood (id int);
SELECT 'ok'::mood, mood 'sad', CAST('happy' AS public.mood), NULL::mood, pg_typeof('ok'::mood)::text, pg_typeof('{}'::_mood)::text;
SELECT 'bored'::mood;
SELECT 'x'::"Odd One";
SELECT 'ok'::mood(3);
SELECT 1::mood;
SELECT 'ok'::mood::int;
SELECT 'ok'::mood = 'ok'::text;
SELECT 'ok'::mood = ''::"Odd One";
SELECT lower('ok'::mood);
SELECT 'ok'::mood < 'happy', 'ok'::mood >= 'happy', 'ok'::text::mood, 'happy'::mood::varchar(2), 'ok'::mood || '!', concat('ok'::mood, 1);
SELECT enum_first(NULL::mood), enum_last('ok'::mood), enum_range(NULL::"Odd One"), enum_range('ok'::mood, NULL), enum_range(NULL, 'ok'::mood),
  enum_range('happy'::mood, 'sad'), enum_range(NULL::nothing), enum_cmp('ok'::mood, 'sad');
SELECT enum_first(NULL::nothing);
SELECT enum_range(1);

CREATE TABLE person (id int PRIMARY KEY, m mood NOT NULL DEFAULT 'ok', past mood[] DEFAULT '{sad}', o "Odd One" DEFAULT 'it''s',
  CHECK (m IN ('ok', 'happy') OR id < 100), CONSTRAINT short CHECK (length(m::text) < 7));
CREATE INDEX ON person (m DESC);
CREATE UNIQUE INDEX one_sad ON person (o) WHERE m = 'sad';
CREATE INDEX ON person ((m::text));
INSERT INTO person VALUES (1, 'happy', '{ok,NULL,sad}', 'a,b'), (2, 'sad', ARRAY['ok']::mood[], 'NULL'), (3, DEFAULT, NULL, NULL) RETURNING *;
INSERT INTO person (id) VALUES (4);
INSERT INTO person SELECT 5, 'happy';
INSERT INTO person VALUES (6, 'ok'::text);
INSERT INTO person VALUES (100, 'sad');
INSERT INTO person VALUES (6, 'sad', NULL, 'NULL');
COPY person FROM STDIN;
7	happy	{happy,sad}	größe
\.
COPY person FROM STDIN;
8	bored	{}	\N
\.
COPY person TO STDOUT (FORMAT csv);
COPY (SELECT m FROM person ORDER BY id) TO STDOUT (FORMAT binary);
SELECT * FROM person ORDER BY m, id;
SELECT id FROM person WHERE m = 'happy';
SELECT id FROM person WHERE m > 'sad' AND m <= 'ok';
SELECT id FROM person WHERE m IN ('sad', 'happy') AND m::text LIKE '%a%';
SELECT id FROM person WHERE m = ANY ('{ok,sad}') OR 'happy' = ANY (past);
SELECT id, past[1], past[2:3], past || m, past @> '{sad}', array_position(past, 'sad'), array_remove(past, 'ok'), past::text[], array_to_string(past, '+') FROM person;
SELECT m, count(*), min(o), max(o), array_agg(o ORDER BY id) FROM person GROUP BY m ORDER BY m DESC;
SELECT min(m), max(m), array_agg(DISTINCT m), mode() WITHIN GROUP (ORDER BY m), json_agg(m ORDER BY id), jsonb_object_agg(m, 1) FROM person;
SELECT id, lag(m) OVER (ORDER BY id), rank() OVER (ORDER BY m), CASE m WHEN 'ok' THEN 'sad' ELSE m END, coalesce(o, ''), nullif(m, 'ok'), greatest(m, 'ok') FROM person;
SELECT to_json(p), to_jsonb(p), p, ROW(m, past), json_build_object(m, past) FROM person p;
SELECT * FROM json_to_record('{"a": "ok", "b": ["sad"]}') AS r (a mood, b mood[]);
SELECT e, count(id) FROM unnest(enum_range(NULL::mood)) e LEFT JOIN person ON m = e GROUP BY e ORDER BY e;
SELECT ARRAY(SELECT m FROM person UNION SELECT 'ok' ORDER BY 1), ARRAY['ok', 'sad'::mood], '{ok}'::text[]::mood[];
--! bind =happy ={sad,ok}
SELECT id, $2::mood[] FROM person WHERE m = $1 OR m = ANY ($2);
--! bind =bored
SELECT id FROM person WHERE m = $1;
--! bind text=ok
UPDATE person SET m = $1::mood WHERE id = 5 RETURNING m;
--! bind text=bored
UPDATE person SET m = $1::mood WHERE id = 5;
UPDATE person SET m = 'happy', past[2] = 'ok' WHERE id = 4 RETURNING *;
INSERT INTO person VALUES (4, 'ok') ON CONFLICT (id) DO UPDATE SET m = excluded.m, past = person.past || person.m RETURNING *;
ANALYZE person;

-- As keys.
CREATE TABLE colour (m mood PRIMARY KEY, name text);
INSERT INTO colour VALUES ('happy', 'yellow'), ('sad', 'blue'), ('ok', 'grey');
INSERT INTO colour VALUES ('ok', 'again');
ALTER TABLE person ADD FOREIGN KEY (m) REFERENCES colour;
ALTER TABLE person ADD FOREIGN KEY (o) REFERENCES colour;
DELETE FROM colour WHERE m = 'sad';
SELECT id, name FROM person JOIN colour USING (m);
SELECT name FROM colour WHERE m = 'ok';

-- Labels come and change their names; rows, indexes, defaults and plans follow.
CREATE VIEW calm AS SELECT id, mood 'ok' AS a, '{ok}'::_mood AS b, m::text::mood AS c, CASE WHEN id = 3 THEN 'ok' ELSE m END AS d FROM person
  WHERE m IN ('ok', 'sad') AND 'ok' IN (m, 'sad') OR m BETWEEN 'ok' AND 'ok' UNION SELECT 0, 'ok', ARRAY['ok']::mood[], NULL, NULL;
CREATE VIEW calmer AS SELECT *, 'ok' AS word FROM calm WHERE a = 'ok';
PREPARE of_mood (mood) AS SELECT id, m FROM person WHERE m = $1;
PREPARE fine AS SELECT enum_range(NULL::mood);
EXECUTE fine;
ALTER TYPE mood ADD VALUE 'ecstatic';
ALTER TYPE mood ADD VALUE 'meh' BEFORE 'ok';
ALTER TYPE mood ADD VALUE 'glad' AFTER 'ok';
ALTER TYPE mood ADD VALUE 'grim' BEFORE 'sad';
ALTER TYPE mood ADD VALUE IF NOT EXISTS 'meh';
ALTER TYPE mood ADD VALUE 'meh';
ALTER TYPE mood ADD VALUE 'x' AFTER 'y';
ALTER TYPE nothing ADD VALUE 'something';
SELECT name FROM colour WHERE m = 'ok';
SELECT name FROM colour WHERE m = 'ok';
ALTER TYPE mood RENAME VALUE 'ok' TO 'so so';
SELECT name FROM colour WHERE m = 'ok';
ALTER TYPE mood RENAME VALUE 'ok' TO 'x';
ALTER TYPE mood RENAME VALUE 'sad' TO 'meh';
EXECUTE fine;
EXECUTE of_mood ('so so');
DEALLOCATE ALL;
INSERT INTO colour VALUES ('glad'), ('meh'), ('grim'), ('ecstatic');
SELECT m FROM colour WHERE m > 'grim' ORDER BY m;
UPDATE person SET m = 'ecstatic' WHERE id = 1;
UPDATE person SET m = 'glad' WHERE id = 1;
ALTER TABLE colour ADD later mood NOT NULL DEFAULT 'meh';
SELECT DISTINCT later FROM colour;

CREATE SCHEMA heart;
ALTER TYPE mood RENAME TO person;
ALTER TYPE mood RENAME TO feeling;
ALTER TYPE feeling SET SCHEMA heart;
ALTER SCHEMA heart RENAME TO soul;
ALTER TYPE soul.feeling OWNER TO CURRENT_USER;
COMMENT ON TYPE soul.feeling IS 'how it goes';
SELECT 'sad'::feeling;
SELECT * FROM calmer;
SELECT enumlabel, enumsortorder FROM pg_enum WHERE enumtypid = 'soul.feeling'::regtype ORDER BY 2;
SELECT typname, typtype, typcategory, typlen, typbyval, typalign, typstorage, typinput::text, typsend::text, typelem::regtype::text,
  typarray::regtype::text, pg_type_is_visible(oid), obj_description(oid, 'pg_type') FROM pg_type WHERE typname ~ 'feeling|Odd';
SELECT column_name, data_type, udt_schema, udt_name, column_default FROM information_schema.columns WHERE table_name = 'person';
SELECT attname, format_type(atttypid, atttypmod), attlen FROM pg_attribute WHERE attrelid = 'person'::regclass AND attnum > 0;
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'person'::regclass;
SELECT indexdef FROM pg_indexes WHERE tablename = 'person';

DROP TYPE "Odd One";
DROP TYPE mood;
DROP TYPE IF EXISTS mood, nowhere.mood, nothing;
DROP TYPE person;
DROP TABLE colour CASCADE;
ALTER TABLE person ADD blank bool GENERATED ALWAYS AS (o = '') STORED;
CREATE VIEW odd AS SELECT o FROM person;
DROP TYPE "Odd One" CASCADE;
SELECT * FROM odd;
DROP SCHEMA soul CASCADE;
SELECT * FROM person;
DROP TABLE person;

-- What migrations do: text becomes an enum, and an enum loses a label.
CREATE TABLE task (id int PRIMARY KEY, state text NOT NULL DEFAULT 'open', seen text[]);
INSERT INTO task VALUES (1, 'open', '{done}'), (2, 'done', '{open,done}');
CREATE INDEX ON task (state);
BEGIN;
CREATE TYPE state AS ENUM ('open');
ALTER TABLE task ALTER state DROP DEFAULT, ALTER state TYPE state USING state::state;
ROLLBACK;
CREATE TYPE state AS ENUM ('open', 'stuck', 'done');
ALTER TABLE task ALTER state TYPE state;
ALTER TABLE task ALTER state TYPE state USING state::state;
ALTER TABLE task ALTER state DROP DEFAULT, ALTER state TYPE state USING state::state, ALTER state SET DEFAULT 'open',
  ALTER seen TYPE state[] USING seen::state[];
BEGIN;
CREATE TYPE state_new AS ENUM ('done', 'open');
ALTER TABLE task ALTER state DROP DEFAULT;
ALTER TABLE task ALTER state TYPE state_new USING (state::text::state_new), ALTER seen TYPE state_new[] USING seen::text::state_new[];
ALTER TYPE state RENAME TO state_old;
ALTER TYPE state_new RENAME TO state;
DROP TYPE state_old;
ALTER TABLE task ALTER state SET DEFAULT 'open';
INSERT INTO task VALUES (3) RETURNING *;
COMMIT;
SELECT * FROM task ORDER BY state, id;
BEGIN;
ALTER TYPE state RENAME VALUE 'open' TO 'due';
SELECT * FROM task WHERE state = 'due';
ALTER TABLE task ALTER state DROP DEFAULT, ALTER state TYPE text, DROP seen;
DROP TYPE state;
SELECT * FROM task;
ROLLBACK;
SELECT * FROM task WHERE state = 'due';
BEGIN;
DECLARE tasks CURSOR FOR SELECT state, seen FROM task ORDER BY id;
FETCH 2 FROM tasks;
COMMIT;
BEGIN;
ALTER TABLE task DROP state, DROP seen;
DROP TYPE state;
DROP TABLE task;
COMMIT;
