-- CASE x WHEN and NULLIF evaluate a volatile operand once.
CREATE SCHEMA volatileoperand;
SET search_path = volatileoperand;
CREATE SEQUENCE s;
SELECT NULLIF(nextval('s'), 0);
SELECT CASE nextval('s') WHEN 3 THEN 'three' WHEN 2 THEN 'two' ELSE 'other' END;
SELECT NULLIF(nextval('s'), NULLIF(nextval('s'), 0));
SELECT CASE nextval('s') WHEN NULLIF(nextval('s'), 0) THEN 'next' WHEN 5.0 THEN 'five' END;
SELECT count(*) FROM generate_series(1, 200) WHERE CASE floor(random() * 2) WHEN 0 THEN 'a' WHEN 1 THEN 'b' END IS NULL;
CREATE TABLE t (id int PRIMARY KEY, side text NOT NULL DEFAULT CASE floor(random() * 2) WHEN 0 THEN 'a' WHEN 1 THEN 'b' END);
INSERT INTO t (id) SELECT generate_series(1, 100);
UPDATE t SET side = CASE floor(random() * 2) WHEN 0 THEN 'c' WHEN 1 THEN 'd' END;
SELECT count(CASE floor(random() * 2) WHEN 0 THEN id WHEN 1 THEN -id END) FROM t;
SELECT count(CASE floor(random() * 2) WHEN (SELECT 0) THEN (SELECT u.side FROM t u WHERE u.id = t.id) WHEN 1 THEN (SELECT max(side) FROM t) END) FROM t;
SELECT count(*) FROM t WHERE CASE floor(random() * 2) WHEN 0 THEN EXISTS (SELECT FROM t u WHERE u.id = t.id) WHEN 1 THEN id IN (SELECT id FROM t) END;
SELECT CASE floor(random()) WHEN 1 THEN 0 WHEN 0 THEN count(*) END FROM t;
SELECT CASE floor(random()) WHEN 1 THEN 1 / (id - id) WHEN 0 THEN 7 END, count(*) FROM t GROUP BY 1;
