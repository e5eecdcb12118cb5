-- Numbers.
SELECT 1.10 + 2.205, 1.10 * 2.20, 10.0 / 3, 10 / 4.0, 1.0 / 3.0, 100000000000000000000 / 7, 7.5 % 2, -7.5 % 2, 2 ^ 0.5::numeric, 2.0 ^ -3;
SELECT 0.1 + 0.2, 0.1::float8 + 0.2::float8, 0.1::real + 0.2::real, 1e-7, 1e-7::float8, 123456789.123456789::float8, 1e15::float8, 1e16::float8, 1.5e-5::real, 3.4e38::real;
SELECT round(2.5), round(3.5), round(-2.5), round(2.5::float8), round(3.5::float8), round(1234.5678, 2), round(1234.5678, -2), trunc(1.999, 2), trunc(-1.9), ceil(1.1), ceil(-1.1), floor(-1.1), ceiling(1.5::float8);
SELECT abs(-1.5), sign(-2.5), sign(0::float8), mod(10, 3), mod(-10.5, 3), div(10.5, 3), gcd(12, 18), lcm(4, 6), factorial(20), power(2, 10), power(2::numeric, 0.5), sqrt(2), sqrt(2::numeric), round(cbrt(27)::numeric, 9), exp(1), exp(1::numeric), ln(10), ln(10::numeric), log(100), log(2, 64), log10(1000);
-- The last digit of these depends on the C library.
SELECT round(f::numeric, 12) FROM unnest(ARRAY[pi(), degrees(pi()), radians(180), sin(1), cos(1), tan(1), asin(0.5), acos(0.5), atan(1), atan2(1, 2), sinh(1), cosh(1), tanh(1), cot(1), sind(30), cosd(60), tand(45)]) f;
SELECT 5 & 3, 5 | 3, 5 # 3, ~5, 1 << 4, 256 >> 2, 5::bigint & 3, |/ 16, round((||/ 27)::numeric, 9), @ -5;
SELECT width_bucket(5.35, 0.024, 10.06, 5), width_bucket(3, 1, 10, 4), width_bucket(5, ARRAY[1, 3, 4, 10]), scale(8.410), min_scale(8.4100), trim_scale(8.4100), numeric_inc(1);
SELECT 'NaN'::numeric, 'Infinity'::numeric, '-Infinity'::numeric, 'NaN'::numeric = 'NaN'::numeric, 'Infinity'::numeric > 1e100, 'NaN'::float8 > 'Infinity'::float8, 1 / 'Infinity'::numeric;
SELECT 12345.678::numeric(7,2), 0.005::numeric(3,2), 1e10::numeric(12), -0.0, -0.0::float8, 0.000::numeric, 1.000000, 5e-324::float8, 1.7976931348623157e308::float8;
--! simple
SELECT 1::smallint + 1::smallint, pg_typeof(1::smallint + 1), pg_typeof(1 + 1::bigint), pg_typeof(1 + 1.0), pg_typeof(1 + 1::float8), pg_typeof(1::real + 1), pg_typeof(1.0 + 1::float8), pg_typeof(1::smallint / 2::smallint);
SELECT 2.5::int, 3.5::int, -2.5::int, 2.5::float8::int, 3.5::float8::int, 1e3::int, '12'::smallint, ' 12 '::int, 1.5::numeric::bigint, 123.456::float8::numeric, 0.1::real::float8, 0.1::real::numeric, 16777217::real;
SELECT to_char(1234.5, '9,999.99'), to_char(-1234.5, 'S9999.9'), to_char(0.5, '0.99'), to_char(1234, 'FM9999'), to_char(12, '000'), to_char(485, 'RN'), to_char(1e6, '9.99EEEE'), to_char(-5, '999PR'), to_char(42, '99th'), to_char(1.5::float8, '99.99'), to_char(12.34, 'L99.99');
SELECT to_number('1,234.56', '9,999.99'), to_number('-12', 'S99'), to_number('$12', 'L99'), to_number('12-', '99S');
SELECT 1 = 1.0, 1 = 1.0::float8, 1.0 = '1.00', 2::bigint > 1::smallint, 0.1 = 0.1::float8, 0.1::real = 0.1::float8;
SELECT greatest(1, 2.5, 3::float8), least(1::bigint, 2), coalesce(NULL, 1, 2.5), CASE WHEN true THEN 1 ELSE 2.5 END;
SELECT random() BETWEEN 0 AND 1, setseed(0.5) IS NOT NULL;
SELECT 9223372036854775807, -9223372036854775808, -32768::smallint;
SELECT (-32768)::smallint, (-2147483648)::int, -2147483648, 9223372036854775808, 0.1e1, 1_000;
SELECT int2 '1', int4 '2', int8 '3', float4 '1.5', float8 '2.5', numeric '3.50', decimal '1.2', dec '3', real '1', double precision '2', integer '5', smallint '6', bigint '7';
SELECT 10 / 3 * 3, 10 % 3 ^ 2, -5 / 2, -(5 / 2), 5 / -2, 2 * 3 % 4, 1 - -1, - - 5, +5;
SELECT 3.0::float8, 100::float8, 1e100::float8, 1.0e-10::float8, 12345678901234567890::float8, (1/3.0)::float8, (2/3.0)::real, 1e21::numeric, 1e-20::numeric;
SELECT sum(x), avg(x), stddev(x), variance(x) FROM (VALUES (1), (2), (4)) v(x);
SELECT sum(x), avg(x), stddev(x), variance(x) FROM (VALUES (1.1), (2.22), (4.333)) v(x);
SELECT sum(x), avg(x), stddev(x), variance(x) FROM (VALUES (1.1::float8), (2.22), (4.333)) v(x);
SELECT sum(x), avg(x), max(x), min(x) FROM (VALUES ('NaN'::float8), (1), ('Infinity')) v(x);
SELECT sum(x), avg(x), max(x), min(x) FROM (VALUES ('NaN'::numeric), (1)) v(x);
SELECT sum(x) FROM (VALUES (9223372036854775807), (1)) v(x);
SELECT sum(x) FROM (VALUES (2147483647), (2147483647)) v(x);
CREATE TABLE nu (id int PRIMARY KEY, i2 smallint, i8 bigint, r real, f float8, n numeric, np numeric(10,3));
INSERT INTO nu SELECT g, g - 50, g::bigint * 92233720368547758, g / 7.0, exp(g / 10.0), g / 3.0, g * 1.0005 FROM generate_series(1, 100) g;
SELECT * FROM nu ORDER BY id LIMIT 8;
SELECT sum(i2), sum(i8), sum(n), avg(i2), avg(i8), avg(np), max(n), min(r) FROM nu;
SELECT round(sum(f)::numeric, 5), round(avg(r)::numeric, 3), round(stddev(f)::numeric, 4) FROM nu;
SELECT id FROM nu WHERE n = 2 OR np = 3.002 OR i2 = -49 ORDER BY id;
SELECT id FROM nu WHERE f > 10000 AND r < 14 ORDER BY n DESC LIMIT 4;
SELECT id, n FROM nu WHERE n BETWEEN 1.5 AND 3 ORDER BY n;
SELECT id % 3 AS m, sum(n), avg(n), count(*) FROM nu GROUP BY m ORDER BY m;
SELECT id FROM nu WHERE i8 > 9000000000000000000 ORDER BY 1;
SELECT id FROM nu WHERE i2 < '-45' ORDER BY 1;
SELECT id FROM nu WHERE i2 = 1.5;
SELECT id FROM nu WHERE i2 = 1.0;
SELECT id FROM nu WHERE id = 3000000000;
SELECT id FROM nu WHERE id > -3000000000 AND id < 3.5 ORDER BY 1;
SELECT id FROM nu WHERE id = 5::numeric OR id = 6.0::float8 ORDER BY 1;
SELECT id FROM nu WHERE id IN (1, 2.0, 3.5) ORDER BY 1;
UPDATE nu SET i2 = 40000 WHERE id = 1;
UPDATE nu SET i8 = i8 * 1000 WHERE id = 100;
UPDATE nu SET np = 12345678.9 WHERE id = 1;
UPDATE nu SET np = 'NaN', n = 'Infinity' WHERE id = 1 RETURNING n, np;
UPDATE nu SET np = 'Infinity' WHERE id = 1;
SELECT max(n), max(np), sum(np) FROM nu;
SELECT id FROM nu ORDER BY np DESC, id LIMIT 2;
--! bind int2=5 int8=7 float8=2.5 numeric=12.340 float4=1.5
SELECT $1, $2, $3, $4, $5, $1 + $2, $3 * $5, $4 / $1;
--! bind int4=10 numeric=3.0
SELECT id, n FROM nu WHERE id < $1 AND n < $2 ORDER BY id;
--! bind =10
SELECT id FROM nu WHERE id = $1 + 1;
--! bind =1.5
SELECT id FROM nu WHERE id = $1;
--! bind int4=NULL
SELECT $1 IS NULL, $1 + 1, coalesce($1, 5);
--! bind numeric=NaN numeric=-0.000123 numeric=123456789012345678901234567890.123
SELECT $1, $2, $3;
DROP TABLE nu;
SELECT round(4.5e131071, -131072), trunc(5e-16383, 16383) = 5e-16383, round(567.8, -3), round(567.8, -4), scale(round(1.5, 3000));
SELECT width_bucket(0, -1e100::float8, 1, 10), width_bucket(5::float8, 10, 0, 3);
SELECT float8send(1.5), int4send(-1), numeric_send(1.5), textsend('a'), uuid_send('2b4d5c6e-0000-4000-8000-000000000000');

-- EEEE rounds a numeric and a bigint half away from zero, and keeps all digits.
SELECT to_char(1.25, '9.9EEEE'), to_char(2.5, '9EEEE'), to_char(1.2345e-5, '9.999EEEE'), to_char(-9.99, '9.9EEEE'), to_char(0.0, '9.9EEEE');
SELECT to_char(25::int4, '9EEEE'), to_char(25::int8, '9EEEE'), to_char(1.25::float8, '9.9EEEE'), to_char(9223372036854775807, '9.999999999999999999EEEE');
SELECT to_char('1e400'::numeric, '9.9EEEE'), to_char(1e-400::numeric, '9.9EEEE'), to_char('nan'::numeric, '9.9EEEE'), to_char('-inf'::float8, '9.9EEEE');
SELECT to_number(' . 0 1-', ' 9 9 . 9 9 S');
