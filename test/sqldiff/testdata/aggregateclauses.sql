-- DISTINCT with ORDER BY matches a column that is converted to the type of the aggregate's parameter.
CREATE TABLE ac_parts (name varchar(9), code char(2), cost numeric(4,1), made timestamp(0), n int2);
INSERT INTO ac_parts VALUES ('nut', 'b', 3, '2020-01-02', 1), ('bolt', 'a', 0.5, '2020-01-01', 5), ('nut', 'b', 3, '2020-01-02', 9);
SELECT string_agg(DISTINCT name, '/' ORDER BY name), string_agg(DISTINCT code, '/' ORDER BY code DESC) FROM ac_parts;
SELECT array_agg(DISTINCT cost ORDER BY cost DESC), array_agg(DISTINCT made ORDER BY made), jsonb_agg(DISTINCT name ORDER BY name) FROM ac_parts;
SELECT string_agg(DISTINCT name::text, '/' ORDER BY name::text), corr(DISTINCT n, n ORDER BY n) FROM ac_parts;
SELECT string_agg(DISTINCT n::text, '/' ORDER BY n) FROM ac_parts;
SELECT string_agg(DISTINCT name, '/' ORDER BY code) FROM ac_parts;

-- FILTER and ORDER BY count when the query that an aggregate belongs to is determined.
SELECT (SELECT count(*) FILTER (WHERE n > 2) FROM (VALUES (0)) v) FROM ac_parts;
SELECT name, (SELECT count(*) FILTER (WHERE n > 2)) FROM ac_parts GROUP BY name;
SELECT (SELECT sum(n) FILTER (WHERE x > 1) FROM (VALUES (1), (2), (3)) v (x)) FROM ac_parts;
SELECT (SELECT array_agg(n ORDER BY x) FROM (VALUES (1), (2)) v (x)) FROM ac_parts;
SELECT (SELECT array_agg(1 ORDER BY n)) FROM ac_parts;
SELECT (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY n)) FROM ac_parts;
SELECT n, (SELECT count(*) FILTER (WHERE n > 2) OVER ()) FROM ac_parts;
SELECT n FROM ac_parts WHERE (SELECT count(*) FILTER (WHERE n > 2)) > 0;
SELECT count(*) FILTER (WHERE max(n) > 2) FROM ac_parts;
