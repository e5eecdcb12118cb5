-- GROUPING SETS, ROLLUP, CUBE and GROUPING.
CREATE TABLE gs (id int PRIMARY KEY, a int, b text, n numeric);
SELECT a, count(*), sum(n) FROM gs GROUP BY ROLLUP (a);
SELECT count(*) FROM gs GROUP BY GROUPING SETS ((), a, ());
INSERT INTO gs SELECT i, nullif(i % 4, 3), (ARRAY['x', 'y'])[i % 3], i * 1.5 FROM generate_series(1, 60) i;
SELECT a, b, grouping(a, b), grouping(b), count(*), sum(n), avg(id), min(b), sum(a) FROM gs GROUP BY ROLLUP (a, b);
SELECT a, b, count(DISTINCT n), array_agg(id ORDER BY id) FILTER (WHERE id < 9) FROM gs GROUP BY CUBE (a, b);
SELECT a, b, id % 2, count(*) FROM gs GROUP BY id % 2, GROUPING SETS ((a, b), ROLLUP (a), GROUPING SETS (b, ()));
SELECT a, b, count(*) FROM gs GROUP BY ROLLUP (a, b), ROLLUP (a);
SELECT a, b, count(*) FROM gs GROUP BY DISTINCT ROLLUP (a, b), ROLLUP (a);
SELECT a + 1 AS k, b, count(*) FROM gs GROUP BY ROLLUP ((k, 2));
SELECT ROW(a, b), count(*) FROM gs GROUP BY ROLLUP (ROW(a, b));
SELECT a, grouping(a) FROM gs GROUP BY a;
SELECT count(*) FROM gs GROUP BY GROUPING SETS (());
SELECT a, b FROM gs GROUP BY CUBE (a, b) ORDER BY grouping(a, b) DESC, a, b LIMIT 5;
SELECT id, count(*) FROM gs GROUP BY ROLLUP (id) ORDER BY id NULLS FIRST LIMIT 2;
SELECT max(id) FROM gs GROUP BY GROUPING SETS ((), ());
SELECT a, rank() OVER (PARTITION BY grouping(a) ORDER BY sum(n)) FROM gs GROUP BY ROLLUP (a);
SELECT DISTINCT grouping(a) FROM gs GROUP BY ROLLUP (a) ORDER BY grouping(a);

-- Conditions are about groups, not about their rows.
SELECT a, count(*) FROM gs GROUP BY ROLLUP (a) HAVING a IS NULL;
SELECT a, count(*) FROM gs GROUP BY ROLLUP (a) HAVING grouping(a) = 1 OR a = 1;
SELECT * FROM (SELECT id, count(*) FROM gs GROUP BY ROLLUP (id)) s WHERE id IS NULL;
SELECT 100 NOT IN (SELECT id FROM gs GROUP BY ROLLUP (id));
SELECT o.id, s.* FROM gs o, LATERAL (SELECT b, count(*) FROM gs WHERE a = o.id GROUP BY ROLLUP (b)) s WHERE o.id < 5;
SELECT a, (SELECT grouping(a) + coalesce(a, 10)) FROM gs GROUP BY ROLLUP (a);

-- A column depends on a key that is in every set.
SELECT id, b, a FROM gs WHERE id < 3 GROUP BY id, ROLLUP (a);
SELECT id, b FROM gs GROUP BY ROLLUP (id);

SELECT grouping(a) FROM gs;
SELECT grouping(a, b) FROM gs GROUP BY ROLLUP (a);
SELECT b, grouping(b) FROM gs GROUP BY id;
SELECT 1 FROM gs WHERE grouping(a) = 0 GROUP BY a;
SELECT sum(grouping(a)) FROM gs GROUP BY a;
SELECT grouping(a) FROM gs GROUP BY a, 1;
SELECT 1 FROM gs GROUP BY ROLLUP (count(*));
SELECT 1 FROM gs GROUP BY CUBE (a, a, a, a, a, a, a, a, a, a, a, a, a);
DROP TABLE gs;
