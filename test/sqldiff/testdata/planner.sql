-- Statements on which planners that use keys go wrong.
CREATE TABLE pc (id int PRIMARY KEY, town varchar(9), boss int);
CREATE TABLE po (id bigint PRIMARY KEY, customer bigint, day int, state int NOT NULL, note text);
CREATE INDEX ON pc (town);
CREATE INDEX ON po (customer, day DESC);
CREATE INDEX ON po (day, id);
CREATE INDEX ON po (note) WHERE state > 7;
INSERT INTO pc SELECT g, nullif('t' || g % 7, 't0'), nullif(g / 10, 0) FROM generate_series(1, 300) g;
INSERT INTO po SELECT g, nullif(g * 7 % 250, 0), nullif(g % 97, 5), g % 10, CASE WHEN g % 250 = 1 THEN '1' ELSE 'n' || g % 3 END FROM generate_series(1, 3000) g;
ANALYZE pc, po;

-- A list gives no order of the next column.
SELECT day FROM po WHERE customer IN (9, 3, 200) ORDER BY day DESC LIMIT 7;
SELECT customer, day FROM po WHERE customer IN (9, 3, 3, NULL) ORDER BY customer DESC, day LIMIT 15;

-- Comparisons of rows, with NULL on either side, and values beyond the column's type.
SELECT day, id FROM po WHERE (day, id) > (95, 2800) ORDER BY day, id LIMIT 5;
SELECT day, id FROM po WHERE (day, id) <= (6, 103) ORDER BY day DESC, id DESC LIMIT 5;
SELECT count(*) FROM po WHERE (day, id) > (95, NULL);
SELECT count(*) FROM po WHERE (day, id) > (NULL, 1);
SELECT count(*) FROM po WHERE (customer, day) >= (35, 40);
SELECT count(*) FROM po WHERE (customer, day) < (35, 9999999999);
SELECT id FROM po WHERE (customer, day) IN ((7, 1), (14, 2), (35, NULL)) ORDER BY id;
SELECT count(*) FROM po WHERE day < 3 OR day BETWEEN 1 AND 6 OR day = 2;

-- The ends of an index, and its first groups.
SELECT min(day), max(day), max(id), min(customer) FROM po;
SELECT min(day), max(day) FROM po WHERE customer = 35;
SELECT min(day), max(day) FROM po WHERE customer = 999;
SELECT customer, count(*), sum(day) FROM po GROUP BY customer ORDER BY customer DESC LIMIT 3 OFFSET 1;
SELECT customer, count(*) FROM po GROUP BY customer HAVING min(day) > 8 ORDER BY customer LIMIT 3;
SELECT n FROM (SELECT count(*) n FROM po GROUP BY customer LIMIT 4) s;
SELECT day, note FROM po ORDER BY day, note DESC LIMIT 33;

-- An aggregate has a row where its table has none.
SELECT count(*) FROM pc WHERE EXISTS (SELECT count(*) FROM po WHERE customer = pc.id);
SELECT count(*) FROM pc WHERE EXISTS (SELECT FROM po WHERE customer = pc.id HAVING count(*) = 0);
SELECT count(*) FROM pc WHERE EXISTS (SELECT FROM po WHERE customer = pc.id GROUP BY state LIMIT 1);
SELECT count(*) FROM pc WHERE 0 IN (SELECT count(*) FROM po WHERE customer = pc.id);
SELECT count(*) FROM pc WHERE (SELECT count(*) FROM po WHERE customer = pc.id) BETWEEN 0 AND 1;
SELECT id, (SELECT count(*) + 1 FROM po WHERE customer = pc.id), (SELECT coalesce(max(day), -pc.id) FROM po WHERE customer = pc.boss) FROM pc WHERE id IN (1, 249, 250) ORDER BY id;
SELECT id, (SELECT count(day) FROM po WHERE customer = pc.id), (SELECT max(day) FROM po WHERE customer = pc.boss) FROM pc ORDER BY id DESC LIMIT 3 OFFSET 49;

-- Subqueries fail for the rows that ask, and for no others.
SELECT (SELECT day FROM po WHERE customer = pc.id) FROM pc WHERE id = 3;
SELECT (SELECT day FROM po WHERE customer = pc.id) FROM pc WHERE id > 297;
SELECT count(CASE WHEN id > 260 THEN (SELECT day FROM po WHERE customer = pc.id) END) FROM pc;
SELECT (SELECT sum(note::int) FROM po WHERE customer = pc.id) FROM pc WHERE id + 0 = 7;

-- So do their CTEs, which need not end.
WITH s AS (SELECT state, 9 / state n FROM po) SELECT (SELECT sum(n) FROM s WHERE state = pc.id) FROM pc WHERE id + 0 = 7;
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT (SELECT n FROM r WHERE n = pc.id LIMIT 1) FROM pc WHERE id < 3;

-- CTEs about an outer row.
SELECT (WITH RECURSIVE r(n) AS (SELECT c.id UNION ALL SELECT boss FROM pc JOIN r ON id = n) SELECT sum(n) FROM r) FROM pc c WHERE id > 297;
SELECT sum(n) FROM pc c, LATERAL (WITH RECURSIVE r(n) AS (SELECT c.id UNION SELECT n / 2 FROM r) TABLE r) l WHERE id > 297;
SELECT (WITH a AS (SELECT c.id), b AS (TABLE a) SELECT id FROM b) FROM pc c WHERE id > 297;
SELECT id, (WITH a AS (SELECT c.id) SELECT (SELECT id FROM (TABLE a) x)) FROM pc c WHERE id > 297;

-- Volatile functions are called once for each row.
CREATE SEQUENCE ps;
WITH s AS (SELECT nextval('ps') n, id FROM pc) SELECT count(n) FROM s WHERE id = 3;
SELECT currval('ps');
SELECT count(*) FROM pc WHERE id + 0 * nextval('ps') IN (SELECT state FROM po WHERE id < 5);
SELECT currval('ps');
SELECT (SELECT nextval('ps') + 0 * pc.id) > 0 FROM (SELECT id FROM pc WHERE id < 6) pc ORDER BY id OFFSET 3;
SELECT currval('ps');
DROP SEQUENCE ps;
SELECT count((SELECT town FROM pc WHERE o.note = '1' AND id = o.note::int)) FROM po o;

-- NOT IN and NULL.
SELECT count(*) FROM pc WHERE id NOT IN (SELECT customer FROM po);
SELECT count(*) FROM pc WHERE id NOT IN (SELECT customer FROM po WHERE customer > 0);
SELECT count(*) FROM pc WHERE boss NOT IN (SELECT state FROM po);
SELECT count(*) FROM pc WHERE boss NOT IN (SELECT state FROM po WHERE id < 0);
SELECT count(*) FROM pc WHERE id NOT IN (SELECT day FROM po WHERE customer = pc.id);
SELECT count(*) FROM pc a LEFT JOIN pc b ON b.id = a.boss WHERE b.id NOT IN (SELECT state FROM po);

-- What is said of one side of an outer join is not said of the other.
SELECT count(*), count(o.id) FROM pc c LEFT JOIN po o ON o.customer = c.id AND o.customer = 7;
SELECT count(*), count(o.id) FROM pc c LEFT JOIN po o ON o.customer = c.id AND c.id = 7;
SELECT c.id FROM pc c LEFT JOIN po o ON o.customer = c.id WHERE o.id IS NULL ORDER BY c.id LIMIT 2;
SELECT c.id, o.customer FROM pc c LEFT JOIN po o ON o.customer = c.id ORDER BY c.id DESC LIMIT 3 OFFSET 50;
SELECT o.id, c.town FROM po o JOIN pc c ON o.customer = c.id WHERE c.town = 't1' ORDER BY o.day DESC, o.id DESC LIMIT 4;
SELECT c.id, l.day FROM pc c LEFT JOIN LATERAL (SELECT day FROM po WHERE customer = c.id ORDER BY day DESC LIMIT 2) l ON l.day < 96 WHERE c.id IN (35, 36, 299) ORDER BY 1, 2;

-- A partial index behind a plan that is kept.
PREPARE noted(int) AS SELECT count(*) FROM po WHERE note = 'n1' AND state >= $1;
EXECUTE noted(9);
EXECUTE noted(8);
EXECUTE noted(7);
EXECUTE noted(NULL);
EXECUTE noted(9);
DEALLOCATE noted;
SELECT count(*) FROM po WHERE state = 9;
SELECT count(*) FROM po WHERE state = 8;
SELECT count(*) FROM po WHERE state = 9;
SELECT count(*) FROM po WHERE state = 1;

-- Writes find their rows in the same ways, and each once.
UPDATE po SET customer = customer + 1 WHERE customer IN (3, 4, 5);
UPDATE po o SET note = c.town FROM pc c WHERE c.id = o.customer AND c.id = 6;
DELETE FROM po WHERE customer IN (SELECT id FROM pc WHERE town = 't2');
DELETE FROM po WHERE (day, id) > (96, 1000);
SELECT count(*), sum(customer), count(DISTINCT note) FROM po;

-- A left join whose right side does not fit into memory, with an index and without.
UPDATE po SET note = repeat('x', 2000);
SET work_mem = '1MB';
SELECT count(*), sum(length(o.note || c.id)) FROM pc c LEFT JOIN po o ON o.customer = c.id;
SELECT count(*), sum(length(o.note || c.id)) FROM pc c LEFT JOIN po o ON o.state = c.id WHERE c.town IN ('t1', 't2');
RESET work_mem;
DROP TABLE pc, po;
