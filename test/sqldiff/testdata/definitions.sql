-- Definitions that a dump carries are PostgreSQL's text, character by character.
CREATE TABLE df (id int PRIMARY KEY, c char(3) DEFAULT 'abc' CHECK (c <> 'xyz'), b bit(3) DEFAULT B'101' CHECK (b <> '000'),
    m int DEFAULT -1, at timestamptz DEFAULT now() + interval '1 day', t text, v varchar(5) DEFAULT 'x');
CREATE INDEX df_class ON df (t text_pattern_ops, v varchar_pattern_ops DESC, m int4_ops);
CREATE INDEX ON df (m text_pattern_ops);
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'df'::regclass ORDER BY adnum;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'df'::regclass ORDER BY conname;
SELECT indexdef FROM pg_indexes WHERE tablename = 'df' ORDER BY indexname;
SELECT indclass FROM pg_index WHERE indexrelid = 'df_class'::regclass;
