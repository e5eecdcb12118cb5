-- UNIQUE constraints and indexes.
CREATE TABLE un (id int PRIMARY KEY, email text UNIQUE, a int, b int, CONSTRAINT un_ab UNIQUE (a, b));
INSERT INTO un VALUES (1, 'ada', 1, 1), (2, 'grace', 1, 2);
INSERT INTO un VALUES (3, 'ada', 2, 2);
INSERT INTO un VALUES (3, 'edsger', 1, 2);
INSERT INTO un VALUES (1, 'ada', 1, 1);
INSERT INTO un VALUES (4, NULL, 4, NULL), (5, NULL, 4, NULL);
INSERT INTO un VALUES (6, 'twice', 6, 6), (7, 'twice', 7, 7);
SELECT * FROM un ORDER BY id;
UPDATE un SET email = 'grace' WHERE id = 1;
UPDATE un SET email = 'ada' WHERE id = 1;
UPDATE un SET email = 'ada2' WHERE id = 1;
INSERT INTO un VALUES (6, 'ada', 6, 6);
DELETE FROM un WHERE id = 2;
INSERT INTO un VALUES (2, 'grace', 1, 2);
UPDATE un SET id = 20 WHERE id = 2;
INSERT INTO un VALUES (2, 'grace', 9, 9);
INSERT INTO un VALUES (2, 'kurt', 9, 9) RETURNING email;
SELECT id, email, a, b FROM un ORDER BY id;

-- In a transaction.
BEGIN;
INSERT INTO un VALUES (30, 'tx', 30, 30);
SAVEPOINT s;
INSERT INTO un VALUES (31, 'tx', 31, 31);
ROLLBACK TO s;
DELETE FROM un WHERE id = 30;
INSERT INTO un VALUES (31, 'tx', 31, 31);
COMMIT;
BEGIN;
INSERT INTO un VALUES (32, 'gone', 32, 32);
ROLLBACK;
INSERT INTO un VALUES (33, 'gone', 32, 32);
SELECT id, email FROM un WHERE email IN ('tx', 'gone') ORDER BY id;

-- Names, and what is refused.
INSERT INTO un VALUES (40, 'x', 40, 40), (41, 'y', 40, 40);
DROP INDEX un_email_key;
ALTER TABLE un DROP CONSTRAINT un_email_key;
INSERT INTO un VALUES (42, 'tx', 42, 42);
ALTER TABLE un ADD UNIQUE (email);
ALTER TABLE un ADD CONSTRAINT mail UNIQUE (email);
DELETE FROM un WHERE id = 42;
ALTER TABLE un ADD CONSTRAINT mail UNIQUE (email);
INSERT INTO un VALUES (43, 'tx', 43, 43);
ALTER TABLE un ADD CONSTRAINT mail UNIQUE (a);
ALTER TABLE un ADD UNIQUE (nope);
ALTER TABLE un ADD UNIQUE (a, a);
CREATE TABLE uq (id int PRIMARY KEY, a int UNIQUE, b int UNIQUE, UNIQUE (a, b), UNIQUE (b, a));
INSERT INTO uq VALUES (1, 1, 1);
INSERT INTO uq VALUES (2, 1, 2);
INSERT INTO uq VALUES (2, 2, 1);
DROP TABLE uq;

-- Indexes: expressions, predicates, NULLs, keys that hold the primary key.
CREATE TABLE ui (id int PRIMARY KEY, name text, n numeric, live boolean);
INSERT INTO ui VALUES (1, 'Ada', 1.0, true), (2, 'ADA', 2, true), (3, 'Grace', 1.00, false);
CREATE UNIQUE INDEX ui_lower ON ui (lower(name));
DELETE FROM ui WHERE id = 2;
CREATE UNIQUE INDEX ui_lower ON ui (lower(name));
INSERT INTO ui VALUES (2, 'aDa', 5, true);
CREATE UNIQUE INDEX ON ui (n);
CREATE UNIQUE INDEX ui_live ON ui (n) WHERE live;
INSERT INTO ui VALUES (4, 'd', 1, false);
INSERT INTO ui VALUES (5, 'e', 1.000, true);
UPDATE ui SET live = true WHERE id = 3;
UPDATE ui SET live = false WHERE id = 1;
UPDATE ui SET live = true WHERE id = 3;
CREATE UNIQUE INDEX ui_nulls ON ui (name) NULLS NOT DISTINCT;
INSERT INTO ui (id) VALUES (6);
INSERT INTO ui (id) VALUES (7);
CREATE UNIQUE INDEX ui_pk ON ui (id, name);
INSERT INTO ui VALUES (8, 'h', 8, true);
DROP INDEX ui_lower;
INSERT INTO ui VALUES (9, 'H', 9, true);
TRUNCATE ui;
INSERT INTO ui VALUES (9, 'H', 9, true);
INSERT INTO ui VALUES (10, 'H', 10, true);

-- Many rows at once change keys with each other's.
CREATE TABLE um (id int PRIMARY KEY, n int UNIQUE);
INSERT INTO um SELECT i, i FROM generate_series(1, 5000) i;
INSERT INTO um VALUES (0, 4711);
DELETE FROM um WHERE id % 2 = 0;
INSERT INTO um SELECT i, i FROM generate_series(2, 5000, 2) i;
SELECT count(*), sum(n) FROM um;
INSERT INTO um VALUES (0, 4712);

-- Columns go, and their constraints with them.
ALTER TABLE un DROP COLUMN a;
INSERT INTO un VALUES (50, 'z', 1), (51, 'zz', 1);
DROP TABLE un;

-- ON CONFLICT on any of them.
CREATE TABLE uc (id serial PRIMARY KEY, email text UNIQUE, n int CONSTRAINT uc_n UNIQUE, hits int DEFAULT 1);
CREATE UNIQUE INDEX uc_lower ON uc (lower(email)) WHERE hits > 0;
INSERT INTO uc (email, n) VALUES ('a', 1), ('b', 2) ON CONFLICT (email) DO NOTHING RETURNING id, email;
INSERT INTO uc (email, n) VALUES ('a', 3), ('c', 3) ON CONFLICT (email) DO NOTHING RETURNING id, email;
INSERT INTO uc (email, n) VALUES ('a', 9) ON CONFLICT (email) DO UPDATE SET hits = uc.hits + 1, n = excluded.n RETURNING *;
INSERT INTO uc (email, n) VALUES ('a', 9) ON CONFLICT (email) DO UPDATE SET hits = uc.hits + 1 WHERE uc.hits > 5 RETURNING *;
INSERT INTO uc (email, n) VALUES ('z', 9) ON CONFLICT (email) DO UPDATE SET hits = 0;
INSERT INTO uc (email, n) VALUES ('z', 9) ON CONFLICT ON CONSTRAINT uc_n DO UPDATE SET email = excluded.email RETURNING email, n;
INSERT INTO uc (email, n) VALUES ('q', 9) ON CONFLICT DO NOTHING;
INSERT INTO uc VALUES (1, 'q', 10) ON CONFLICT DO NOTHING;
INSERT INTO uc VALUES (1, 'q', 10) ON CONFLICT (email) DO NOTHING;
INSERT INTO uc VALUES (100, 'q', 10) ON CONFLICT DO NOTHING RETURNING id;
INSERT INTO uc (email, n) VALUES ('s', 20), ('s', 21) ON CONFLICT (email) DO UPDATE SET hits = 7;
INSERT INTO uc (email, n) VALUES ('s', 20), ('s', 21) ON CONFLICT (email) DO NOTHING RETURNING n;
INSERT INTO uc (email, n) VALUES ('S', 30) ON CONFLICT (lower(email)) WHERE hits > 0 DO UPDATE SET hits = 8 RETURNING email, hits;
INSERT INTO uc (email, n) VALUES ('S', 30) ON CONFLICT (lower(email)) DO NOTHING;
INSERT INTO uc (email) VALUES (NULL), (NULL) ON CONFLICT (email) DO NOTHING;
INSERT INTO uc (email) VALUES ('a') ON CONFLICT (hits) DO NOTHING;
INSERT INTO uc (email) VALUES ('a') ON CONFLICT ON CONSTRAINT uc_lower DO NOTHING;
INSERT INTO uc (email) VALUES ('a') ON CONFLICT (email, n) DO NOTHING;
SELECT email, n, hits FROM uc ORDER BY email, n;

-- DO UPDATE changes the key that a later row proposes.
CREATE TABLE uk (id int PRIMARY KEY, k text UNIQUE);
INSERT INTO uk VALUES (1, 'a');
INSERT INTO uk VALUES (2, 'a'), (3, 'a') ON CONFLICT (k) DO UPDATE SET k = 'b';
INSERT INTO uk VALUES (4, 'a'), (5, 'c') ON CONFLICT (k) DO UPDATE SET k = 'c';
SELECT * FROM uk ORDER BY id;
DROP TABLE uk;
