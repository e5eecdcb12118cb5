-- Corners that random statements reach once in thousands.

-- Rows differ if one field does, and are compared field by field.
SELECT (1, 2) <> ALL (SELECT 1, 3), (1, 2) <> ANY (SELECT 1, NULL::int), (1, 2) != ANY (SELECT 1, 3);
SELECT g FROM generate_series(1, 2) g WHERE (g, 2) <> ANY (SELECT 1, 2);
SELECT (NULL::int, 1) BETWEEN (0, 0) AND (2, 2), (1, 2) < (SELECT 1, 3);

-- An aggregate of the outer query is a constant to one of the inner.
SELECT (SELECT sum(y + max(x)) FROM generate_series(1, 2) y) FROM generate_series(1, 3) x;
SELECT (SELECT sum(max(x)) FROM generate_series(1, 2) y) FROM generate_series(1, 3) x;
SELECT sum(1 + max(x)) FROM generate_series(1, 3) x;

-- A regular expression is greedy as a whole, or not.
SELECT regexp_match('abc01234xyz', '(.*?)(\d+)(.*)'), substring('aab' FROM 'a*[ab]*?'), substring('ab' FROM 'a*?|ab');
SELECT regexp_substr('aaa', 'a+$', 2), regexp_replace('a', 'a*$', '-', 'g'), 'a' SIMILAR TO 'a#' ESCAPE '#';

-- Pictures of dates.
SELECT to_date('2024 10 Fri', 'IYYY IW Dy'), to_date('2021', 'IYYY'), to_date('24th 03', 'YYth MM'), to_date('2403', 'YY""MM');
SELECT to_timestamp('2024 020.001230', 'YYYY MS.US'), to_char(timestamptz '2024-01-01', 'FMOF TZHth');
SELECT to_char(interval '-12 hours', 'HH'), to_char(interval '-20 days', 'WW');
SELECT to_date('2023 366', 'YYYY DDD');
SELECT to_date('100', 'DDD');
SELECT to_timestamp('24', 'HH24');
SELECT to_timestamp('PM', 'AM');
SELECT to_timestamp('+16', 'TZH');
SELECT interval '5 ago';

-- Numbers.
SELECT sum(s) FROM (SELECT stddev(g * k) FROM generate_series(100, 400) g, generate_series(1, 4) k GROUP BY g) x (s);
SELECT md5(exp(4700::numeric)::text), cotd(180), cotd(-180), cotd('-0'), cotd(360), cotd(-360);
SELECT 1844674407370975453::numeric / 1000000000000011;

-- Documents.
SELECT json_strip_nulls('["\u00e4\/"]');
SELECT '[]'::jsonb - '{{a},{b}}'::text[];
