-- Defaults are printed so that a dump restores them with the same meaning. For example, a cast to
-- character[] would cut each element to one character.
CREATE TABLE dt_forms (
  a char(2)[] DEFAULT '{ab}', b bit(2) DEFAULT '01', c bit(2)[] DEFAULT '{01}', d char(2) DEFAULT 'ab',
  e timestamp DEFAULT (now() AT TIME ZONE 'utc'), f timestamptz DEFAULT timezone('utc', now()),
  g timestamp DEFAULT (now() AT TIME ZONE 'utc') + interval '1 hour', h varchar(9) DEFAULT lower('X'),
  i text DEFAULT to_char(now(), 'YYYY'), j text DEFAULT md5(random()::text), k text DEFAULT concat('a', 1),
  l date DEFAULT current_date, m uuid DEFAULT gen_random_uuid(), n timestamptz(0) DEFAULT now(),
  CHECK (e AT TIME ZONE 'utc' IS NOT NULL), CHECK ((e + interval '1 day') AT TIME ZONE 'utc' > f));
SELECT pg_get_expr(adbin, adrelid), pg_get_expr(adbin, adrelid, true) FROM pg_attrdef WHERE adrelid = 'dt_forms'::regclass ORDER BY adnum;
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'dt_forms'::regclass;
INSERT INTO dt_forms DEFAULT VALUES RETURNING a, b, c, d, h, k;
ALTER TABLE dt_forms ADD o text DEFAULT upper('x');
SELECT o FROM dt_forms;
