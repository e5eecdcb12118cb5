-- Many regression statements read tables that PostgreSQL's suite loads from data files,
-- which the corpus does not have. These tables have the names and columns that the
-- statements expect, and a few rows of our own.
CREATE TABLE tenk1 AS
SELECT n AS unique1, n * 37 % 200 AS unique2, n % 2 AS two, n % 4 AS four, n % 10 AS ten, n % 20 AS twenty,
    n % 100 AS hundred, n AS thousand, n AS twothousand, n AS fivethous, n AS tenthous,
    n % 100 * 2 + 1 AS odd, n % 100 * 2 AS even,
    (chr(65 + n % 26) || chr(65 + n / 26) || 'AAAA')::name AS stringu1,
    (chr(90 - n % 26) || chr(65 + n / 26) || 'AAAA')::name AS stringu2,
    (repeat(chr(65 + n % 4 * 7), 4) || 'xx')::name AS string4
FROM generate_series(0, 199) n;
CREATE TABLE tenk2 AS TABLE tenk1;
CREATE TABLE onek AS SELECT * FROM tenk1 WHERE unique1 < 60;
CREATE TABLE onek2 AS TABLE onek;
CREATE TABLE int2_tbl AS SELECT unnest('{0, 7, -7, 32767, -32767}'::int2[]) AS f1;
CREATE TABLE int4_tbl AS SELECT unnest('{0, 42, -42, 2147483647, -2147483647}'::int4[]) AS f1;
CREATE TABLE int8_tbl (q1 int8, q2 int8);
INSERT INTO int8_tbl VALUES (123, 7), (123, 5000000000), (5000000000, 123), (5000000000, 5000000000), (5000000000, -5000000000);
CREATE TABLE float4_tbl AS SELECT unnest('{0, 2.5, -40.25, 1e20, 1e-20}'::float4[]) AS f1;
CREATE TABLE float8_tbl AS SELECT unnest('{0, 2.5, -40.25, 1e200, 1e-200}'::float8[]) AS f1;
CREATE TABLE text_tbl AS SELECT unnest('{pear, quince jam}'::text[]) AS f1;
CREATE TABLE char_tbl AS SELECT unnest('{p, pe, pear}'::text[])::char(4) AS f1;
CREATE TABLE varchar_tbl AS SELECT unnest('{p, pe, pear}'::text[])::varchar(4) AS f1;
CREATE TABLE j1_tbl (i int, j int, t text);
INSERT INTO j1_tbl VALUES (1, 3, 'red'), (2, 2, 'green'), (5, 0, 'blue'), (0, NULL, 'black'), (NULL, NULL, 'white');
CREATE TABLE testjsonb (j jsonb);
INSERT INTO testjsonb VALUES ('{}'), ('{"wait": null}'), ('{"wait": "CC", "public": true}'), ('{"age": 25, "array": ["foo", "bar"]}');
CREATE TABLE timestamp_tbl (d1 timestamp(2));
ANALYZE;
