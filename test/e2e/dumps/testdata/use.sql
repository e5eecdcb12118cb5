-- Defaults, sequences and constraints of shop.sql at work.
INSERT INTO users ("E-mail") VALUES ('new@example.org') RETURNING id, kind, token IS NULL, hash, tags, seen = now();
INSERT INTO "Back office".orders (buyer) VALUES ('new@example.org') RETURNING *;
INSERT INTO keyless (s) VALUES (1) RETURNING b, d, n, t, day = CURRENT_DATE, ts = localtimestamp, i, j;
UPDATE guests SET "E-mail" = 'first@example.org' WHERE id = 1;
SELECT * FROM buyers WHERE id = 1;
SELECT pg_get_serial_sequence('users', 'id');
\unset ON_ERROR_STOP
UPDATE users SET boss = id WHERE id = 1;
\echo :LAST_ERROR_MESSAGE
UPDATE users SET kind = 'other' WHERE id = 1;
\echo :LAST_ERROR_MESSAGE
UPDATE users SET tags = '{root}' WHERE id = 1;
\echo :LAST_ERROR_MESSAGE
UPDATE users SET "E-mail" = ' a@b' WHERE id = 1;
\echo :LAST_ERROR_MESSAGE
UPDATE guests SET kind = 'member' WHERE id = 1;
\echo :LAST_ERROR_MESSAGE
UPDATE "Back office".orders SET total = -1;
\echo :LAST_ERROR_MESSAGE
DELETE FROM users WHERE id = 2;
\echo :LAST_ERROR_MESSAGE
INSERT INTO keyless DEFAULT VALUES;
\echo :LAST_ERROR_MESSAGE
