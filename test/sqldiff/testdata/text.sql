-- Text, bytes and patterns.
SELECT length('héllo'), char_length('héllo'), octet_length('héllo'), bit_length('abc'), upper('straße'), lower('ÀB'), initcap('hello wORLD foo-bar'), reverse('abç');
SELECT substring('abcdef' FROM 2 FOR 3), substring('abcdef', 3), substr('abcdef', -1, 4), substring('abcdef' FROM 'b.d'), substring('abcdef' SIMILAR '%#"c_e#"%' ESCAPE '#'), left('abc', 2), left('abc', -1), right('abc', 2), right('abc', -2);
SELECT position('c' IN 'abc'), strpos('abc', 'd'), overlay('Txxxxas' PLACING 'hom' FROM 2 FOR 4), replace('aXbX', 'X', 'yy'), translate('12345', '143', 'ax'), split_part('a,b,c', ',', 2), split_part('a,b,c', ',', -1);
SELECT trim('  x '), trim(LEADING 'x' FROM 'xxaxx'), trim(TRAILING FROM 'a  '), trim(BOTH 'xy' FROM 'xyaxy'), btrim('xxaxx', 'x'), ltrim('  a'), rtrim('a  '), lpad('a', 4), lpad('abc', 2), rpad('a', 4, 'xy'), repeat('ab', 3), repeat('a', -1);
SELECT ascii('a'), ascii('é'), chr(233), chr(97), to_hex(255), to_hex(-1), md5('abc'), encode('abc', 'base64'), decode('YWJj', 'base64'), encode('\x001122', 'hex'), encode('a\b'::bytea, 'escape'), sha256('abc'), sha224('abc'), sha512('abc');
SELECT concat('a', NULL, 1, true), concat_ws(',', 'a', NULL, 'b'), format('%s %I %L %%', 'x', 'a b', 'it''s'), format('%2$s %1$s', 'a', 'b'), format('%10s|%-10s|', 'x', 'y'), quote_ident('a b'), quote_literal('it''s'), quote_nullable(NULL), quote_ident('select');
SELECT starts_with('abc', 'ab'), 'abc' ^@ 'ab', string_to_array('a,b,,c', ','), string_to_array('a,b', NULL), string_to_array('a,b,*', ',', '*'), array_to_string(ARRAY['a', NULL, 'b'], ','), array_to_string(ARRAY['a', NULL], ',', '?');
SELECT regexp_replace('foobar', 'o+', 'X'), regexp_replace('foobar', 'o', 'X', 'g'), regexp_replace('abc', '(b)', '<\1>'), regexp_replace('abc', 'B', 'x', 'i'), regexp_match('foobar', '(o+)(b)'), regexp_match('abc', 'x'), regexp_split_to_array('a1b2c', '\d'), regexp_count('abab', 'a'), regexp_instr('abab', 'b'), regexp_like('abc', 'B', 'i'), regexp_substr('abcd', 'b.');
SELECT regexp_matches('foo bar', '(\w)(\w)', 'g');
SELECT regexp_split_to_table('a,b,c', ',');
SELECT string_to_table('a,b,c', ',');
SELECT 'abc' < 'abd', 'a' < 'B', 'abc' || NULL, 'Z' < 'a', '' < 'a', 'a' = 'a ', 'a'::char(3) = 'a', 'a'::char(3) = 'a  '::text, 'a '::varchar = 'a';
SELECT 'a'::char(3), length('a'::char(3)), 'abc'::varchar(2), 'abc'::char(2), 'x'::"char", 'abcdef'::name, ('a'::char(3) || 'b'), octet_length('a'::char(3));
SELECT '\x616263'::bytea, 'abc'::bytea, '\x616263'::bytea || '\x64', length('\x616263'::bytea), substring('\x616263'::bytea FROM 2 FOR 1), get_byte('\x616263', 1), set_byte('\x616263', 1, 0), position('\x62'::bytea IN '\x616263'::bytea), convert_from('\xc3a9', 'UTF8'), convert_to('é', 'UTF8'), md5('\x61'::bytea), get_bit('\x01'::bytea, 0);
SET bytea_output = 'escape';
SELECT '\x00616263ff'::bytea, 'a\\b'::bytea;
RESET bytea_output;
SELECT 'a_c' LIKE 'a\_c', 'abc' LIKE 'a\_c', 'abc' LIKE '%%', '' LIKE '%', 'abc' LIKE 'abc%', 'ab%' LIKE 'ab!%' ESCAPE '!', 'ABC' ILIKE '%b%', 'abc' ~~ 'a%', 'abc' !~~ 'a%', 'abc' ~~* 'A%', 'é' LIKE '_', 'a
b' LIKE 'a%b';
SELECT 'abc' ~ 'b', 'abc' ~ '^b', 'foo.bar' ~ '\.', 'a1' ~ '^[[:alpha:]]\d$', 'ab' ~ '(?i)AB', 'aaa' ~ 'a{2,}', 'x' ~ '^(a|x)$', 'a
b' ~ '^b', 'a
b' ~ '(?n)^b', 'word' ~ '\mword\M';
SELECT 'abc' SIMILAR TO 'abc', 'abc' SIMILAR TO '_b_', 'abc' SIMILAR TO '%(b|d)%', 'abc' SIMILAR TO 'a', 'abc' NOT SIMILAR TO 'a%';
SELECT true::text, 'yes'::bool, 'off'::bool, 't'::bool, '1'::bool, 1::bool, 0::bool, true::int, 'TRUE'::bool, ' f '::bool;
SELECT 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid, '{A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11}'::uuid, 'a0eebc999c0b4ef8bb6d6bb9bd380a11'::uuid < 'b0eebc999c0b4ef8bb6d6bb9bd380a11'::uuid, gen_random_uuid() IS NOT NULL;
SELECT 'abc' COLLATE "C" < 'ABC', 'ä' > 'z' COLLATE "C", normalize('é', NFD) = 'é', unistr('\0041');
SELECT 'x' IS NORMALIZED;
SELECT num_nulls(1, NULL, 'a'), num_nonnulls(1, NULL, 'a'), pg_column_size(1), parse_ident('a.ÄB'), string_agg(x, ',' ORDER BY x) FROM (VALUES ('b'), ('a')) v(x);
CREATE TABLE tx1 (id int PRIMARY KEY, t text, v varchar(10), c char(6), b bytea, u uuid, bo bool);
INSERT INTO tx1 SELECT g, repeat(chr(97 + g % 26), g % 5 + 1), 'v' || g, 'c' || g % 10, decode(lpad(to_hex(g), 4, '0'), 'hex'), md5(g::text)::uuid, g % 2 = 0 FROM generate_series(1, 120) g;
SELECT * FROM tx1 ORDER BY id LIMIT 5;
SELECT t, count(*) FROM tx1 GROUP BY t ORDER BY t DESC LIMIT 6;
SELECT c, count(*), max(v), min(b), max(b) FROM tx1 GROUP BY c ORDER BY c;
SELECT id FROM tx1 WHERE t LIKE 'b%' ORDER BY id;
SELECT id FROM tx1 WHERE v ILIKE 'V1_' ORDER BY id;
SELECT id FROM tx1 WHERE c = 'c3' AND bo ORDER BY id;
SELECT id FROM tx1 WHERE c = 'c3    '::text ORDER BY id;
SELECT id FROM tx1 WHERE b = '\x0010' OR b > '\x0075' ORDER BY id;
SELECT id FROM tx1 WHERE u < '10000000-0000-0000-0000-000000000000' ORDER BY u;
SELECT id FROM tx1 WHERE t ~ '^(a|c)+$' AND length(t) > 3 ORDER BY id;
SELECT id FROM tx1 WHERE t = ANY (ARRAY['aa', 'bbb', 'c']) ORDER BY id;
SELECT id FROM tx1 WHERE bo IS NOT TRUE AND id < 6 ORDER BY id;
SELECT id, t || ':' || v AS tv FROM tx1 WHERE (t || v) > 'z' ORDER BY tv;
SELECT upper(t), sum(id) FROM tx1 GROUP BY upper(t) HAVING sum(id) > 150 ORDER BY 2, 1;
SELECT DISTINCT left(t, 1) FROM tx1 ORDER BY 1 LIMIT 4;
SELECT string_agg(v, '' ORDER BY id DESC) FROM tx1 WHERE id < 9;
SELECT min(t), max(v), min(c), max(c) FROM tx1;
--! bind text=b% varchar=v1 bpchar=c1 bytea=\x0010 uuid=c4ca4238-a0b9-2382-0dcc-509a6f75849b bool=t
SELECT id FROM tx1 WHERE t LIKE $1 OR v = $2 OR c = $3 AND bo = $6 OR b = $4 OR u = $5 ORDER BY id;
--! bind =abc
SELECT $1;
--! bind =abc =5
SELECT $1 || 'x', $2::int + 1;
--! bind text=x
SELECT $1::varchar(3), $1::char(3), $1 COLLATE "C", pg_typeof($1)::text;
--! bind =1
SELECT $1 IS NULL;
--! bind =5 =6
SELECT $1 + $2;
--! bind int4=x
SELECT $1;
--! bind _int4={1,2,3} _text='{a,NULL,"b c"}'
SELECT $1, $2, $1[2], array_length($2, 1), 2 = ANY($1);
--! bind _int4={3,5,900}
SELECT id FROM tx1 WHERE id = ANY ($1) ORDER BY id;
--! bind text=name
SELECT id FROM tx1 LIMIT $1;
--! bind int8=2 int8=1
SELECT id FROM tx1 ORDER BY id LIMIT $1 OFFSET $2;
DROP TABLE tx1;
SELECT substring('abcdefg' SIMILAR 'a*#"%#"g*' ESCAPE '#'), regexp_matches('llmmmfff', '^(l*){1,1}?(.*)(f*)$');
SELECT format('Hello', VARIADIC NULL::int[]), concat(VARIADIC NULL::int[]);

-- In a character class of SIMILAR TO a leading ] stands for itself, % and _ too.
SELECT '%' SIMILAR TO '[]%]', '_' SIMILAR TO '[^]_]', '%' SIMILAR TO '[[:alpha:]_%]', ']' SIMILAR TO '[^^]]', 'x' SIMILAR TO '[^^]%';
SELECT similar_to_escape('[]%]'), similar_to_escape('[^]_]%'), similar_to_escape('[^^]_]%'), similar_to_escape('[#]%]_', '#'), similar_to_escape('[a[b%]c%]_');
SELECT similar_to_escape('[^a^]%]_'), similar_to_escape('[[^]%]_]'), similar_to_escape('[#^]%]_', '#'), similar_to_escape('[#"]%#"a#"', '#');

-- A long template takes no longer than its length.
SELECT length(to_char(1, repeat('9', 400000)));
