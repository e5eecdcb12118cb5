-- Values at the edges of functions, types and window frames.

-- The sign of to_number counts only where the template has it.
SELECT to_number('7 -', '9 S'), to_number('7-', '9S'), to_number('-2,500.25', '9G999D99'), to_number('88-', '99MI');
SELECT to_number('<12>', '99PR'), to_number('+3', 'PL9'), to_number('-3', 'SG9'), to_number('$-4.5', 'L9D9'), to_number('3.-', '9D9S');
SELECT to_number('21st 4', '99TH 9'), to_number('ab12', '"xy"99'), to_number('1  2', '999'), to_number('- 6', 'S 9');

-- An offset of less than one hour keeps its sign.
SET TIME ZONE INTERVAL '-00:45' HOUR TO MINUTE;
SELECT to_char(timestamptz '2022-05-05 12:00+00', 'TZH:TZM OF');
SET timezone = '00:15';
SELECT to_char(timestamptz '2022-05-05 12:00+00', 'TZH:TZM');
RESET timezone;

-- Some abbreviations had other offsets in the past.
SELECT timestamptz '2012-06-01 12:00 MSK', timestamptz '2005-06-01 12:00 MSK', timestamptz '2020-06-01 12:00 MSK';
SELECT timestamptz '2011-03-27 02:30 MSK', timestamptz '2014-10-26 01:30 MSK', timetz '2012-06-01 12:00 MSK';
SELECT timestamp '2013-01-01' AT TIME ZONE 'msk', timestamptz '2013-01-01 00:00+00' AT TIME ZONE 'MSK';
SELECT timestamptz '2010-01-01 00:00 VET', timestamp '1975-01-01' AT TIME ZONE 'SGT', make_timestamptz(2012, 1, 1, 0, 0, 0, 'YEKT');
SELECT date_trunc('day', timestamptz '2012-06-01 12:00+00', 'MSK');

-- Numbers, escapes and variables in a jsonpath.
SELECT jsonb_path_query('{"n": 30}', '$.n ? (@ > 2.e1)'), '2.e2.k'::jsonpath, '(2).type()'::jsonpath, '.5'::jsonpath;
SELECT 'x'::text, '012'::text::jsonpath;
SELECT '2.type()'::text::jsonpath;
SELECT '"\u{41}\x42\u0043\q\ud83d\ude00"'::jsonpath, '$.a\u{62}\tc'::jsonpath;
SELECT '"\ud83d!"'::text::jsonpath;
SELECT '"\u0000"'::text::jsonpath;
SELECT '"\u{}"'::text::jsonpath;
SELECT jsonb_path_query('{"n": 1}', '$ ? (@.n < $top)');
SELECT jsonb_path_exists('{"n": 1}', '$ ? (exists($top))', silent => true);
SELECT '["a", 4]'::jsonb @? '-$[*]', '["a", 4]'::jsonb @? 'strict -$[*]', '["a"]'::jsonb @? '+$[*]';

-- The type json stores escapes that text cannot represent.
SELECT '{"k": "a\u0000b"}'::json ->> 'k';
SELECT '{"k": 1, "other": "\udc00"}'::json -> 'k';
SELECT '["\ud800x"]'::json #>> '{0}';
SELECT * FROM json_each_text('{"\u0000": 1}');
SELECT * FROM json_to_record('{"k": "\u0000"}') AS r (k text);
SELECT json_strip_nulls('["\u0000"]');
SELECT '{"k": "\\u0000 \ud83d\ude00"}'::json ->> 'k', json_typeof('"\u0000"'), json_array_length('["\u0000"]');
SELECT json_populate_recordset(NULL::record, '[]');

-- RANGE frames whose edges are infinite or overflow.
SELECT x, count(*) OVER (ORDER BY x RANGE BETWEEN 'inf' PRECEDING AND 'inf' FOLLOWING),
    count(*) OVER (ORDER BY x RANGE BETWEEN 'inf' PRECEDING AND 'inf' PRECEDING),
    count(*) OVER (ORDER BY x DESC RANGE BETWEEN 'inf' FOLLOWING AND 'inf' FOLLOWING),
    count(*) OVER (ORDER BY x DESC RANGE BETWEEN 1e308 PRECEDING AND 1e308 FOLLOWING)
FROM unnest('{-inf, -1e308, 2, 1e308, inf, NaN, NULL}'::float8[]) x ORDER BY x;
SELECT x, count(*) OVER (ORDER BY x RANGE BETWEEN 'inf' PRECEDING AND 'inf' FOLLOWING),
    count(*) OVER (ORDER BY x DESC RANGE BETWEEN 'inf' PRECEDING AND 'inf' PRECEDING)
FROM unnest('{-inf, 2, inf, NaN}'::numeric[]) x ORDER BY x;
SELECT x, count(*) OVER (ORDER BY x RANGE BETWEEN 9 PRECEDING AND 9 FOLLOWING),
    count(*) OVER (ORDER BY x DESC RANGE BETWEEN 2 FOLLOWING AND 9 FOLLOWING),
    count(*) OVER (ORDER BY x RANGE BETWEEN 9 PRECEDING AND 2 PRECEDING)
FROM unnest('{-9223372036854775808, -9223372036854775805, 9223372036854775804, 9223372036854775807, NULL}'::int8[]) x ORDER BY x;
SELECT x, count(*) OVER (ORDER BY x RANGE 0.99999999 PRECEDING) FROM unnest('{1, 2}'::float4[]) x ORDER BY x;
SELECT count(*) OVER (ORDER BY x RANGE 'NaN' PRECEDING) FROM unnest('{1}'::float8[]) x;
SELECT count(*) OVER (ORDER BY x RANGE 'NaN' PRECEDING) FROM unnest('{1}'::numeric[]) x;

-- The longest interval can be read back.
SELECT interval '2562047788:00:54.775807', interval '-2562047788:00:54';
SELECT '2562047788:00:54.775808'::text::interval;

-- Casts and type names.
SELECT pg_advisory_xact_lock(5)::text = '', pg_sleep(0)::varchar;
SELECT '23 25'::oidvector::regtype[], '1 2'::int2vector::int8[];
SELECT format_type(t, -1), format_type(t, NULL) FROM unnest('{bpchar, bit, _bpchar, _bit, varchar}'::regtype[]) t;
SELECT 'a.b'::text::regnamespace;

-- A custom setting stays known after RESET, and its name consists of identifiers.
SET till.number = '4';
RESET till.number;
SELECT current_setting('till.number', true) = '';
SET till.number = '5';
RESET ALL;
SHOW till.number;
SET till."no-dash" = 1;
SELECT set_config('till.', '1', false);
SET default_toast_compression = 'zip';
SET default_table_access_method = 'pile';
SET vacuum_cost_delay = '1s';
SET min_parallel_table_scan_size = 0;
SHOW min_parallel_table_scan_size;

-- READ UNCOMMITTED behaves like READ COMMITTED, but it keeps its name.
BEGIN ISOLATION LEVEL READ UNCOMMITTED;
SHOW transaction_isolation;
SET transaction_isolation = 'read committed';
SHOW transaction_isolation;
SET transaction_isolation = 'read uncommitted';
COMMIT AND CHAIN;
SELECT current_setting('transaction_isolation');
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
ROLLBACK;
SET default_transaction_isolation = 'read uncommitted';
SHOW transaction_isolation;
RESET default_transaction_isolation;
