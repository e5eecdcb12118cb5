-- A set-returning function over a large value does not copy that value for each row that it returns.
-- With such copies each statement would move more than 50 GB, and would exceed the timeout.
CREATE TABLE ws_lists (id int PRIMARY KEY, d jsonb, a text[]);
INSERT INTO ws_lists SELECT 1, jsonb_build_object('name', 'x', 'items', jsonb_agg(repeat('y', 30) || g)), array_agg(repeat('y', 30) || g)
  FROM generate_series(1, 40000) g;
INSERT INTO ws_lists VALUES (2, '{"name": "z", "items": [1]}', '{a}'), (3, '{}', NULL);
SET statement_timeout = '10s';
SELECT id, count(*) FROM ws_lists, jsonb_array_elements(d -> 'items') GROUP BY id;
SELECT id, count(e) FROM ws_lists LEFT JOIN LATERAL unnest(a) e ON e LIKE '%1' GROUP BY id;
SELECT count(*), max(e) FROM (SELECT unnest(a) e FROM ws_lists) s;

-- The large value is also read above the function. The concatenation keeps PostgreSQL from
-- decompressing the stored value for each row.
SELECT count(*) FROM (SELECT d || '{}' AS d, a FROM ws_lists OFFSET 0) l, unnest(a) e WHERE d ? e OR e LIKE '%7';
SELECT count(*), count(*) FILTER (WHERE d ? 'name') FROM (SELECT d, unnest(a) e FROM (SELECT d || '{}' AS d, a FROM ws_lists OFFSET 0) l) s;
RESET statement_timeout;
