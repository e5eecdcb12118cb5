-- A star in a row constructor stands for the columns, not for a nested row.
CREATE TYPE st_size AS (w int, h int);
CREATE TABLE st_boxes (id int PRIMARY KEY, size st_size);
CREATE TABLE st_pairs (a int PRIMARY KEY, b int);
INSERT INTO st_boxes VALUES (1, (2, 3));
INSERT INTO st_pairs VALUES (2, 3), (4, NULL);
SELECT ROW(p.*), (p.*, 0), ROW(p)::text, to_json(ROW(0, p.*)) FROM st_pairs p;
SELECT ROW((size).*, id), ROW(x.*) FROM st_boxes x;
SELECT ROW(p.*) = ROW(2, 3), ROW(p.*) IS DISTINCT FROM (4, NULL::int), ROW(p.*) IS NULL, ROW(p.*) < (3, 0) FROM st_pairs p;
SELECT ROW(p.*) IN ((2, 3), (5, 5)), ROW(p.*) IN (SELECT 2, 3), ROW(p.*) = (SELECT 2, 3), ROW(p.*)::st_size FROM st_pairs p;
SELECT ROW(p.*) FROM st_boxes LEFT JOIN st_pairs p ON false;
SELECT ROW(p.*) = ROW(1) FROM st_pairs p;
SELECT ROW(q.*) FROM st_pairs p;
UPDATE st_pairs SET (a, b) = ROW(v.*) FROM (VALUES (7, 8)) v WHERE a = 4 RETURNING a, b;
UPDATE st_pairs SET (a, b) = ROW(v.*, DEFAULT) FROM (VALUES (9)) v WHERE a = 7 RETURNING a, b;
UPDATE st_pairs SET (a, b) = ROW(v.*) FROM (VALUES (1, 2, 3)) v;

-- A view keeps the columns that the star stood for when the view was created.
CREATE VIEW st_texts AS SELECT ROW(p.*)::text, ROW(p.*) = (2, 3) AS first FROM st_pairs p;
ALTER TABLE st_pairs ADD c int;
ALTER TABLE st_pairs RENAME b TO d;
TABLE st_texts;
DROP VIEW st_texts;
DROP TABLE st_boxes, st_pairs;
DROP TYPE st_size;
