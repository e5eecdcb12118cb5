-- All that a database has: its objects, and a checksum of the rows of each.
\set ours '(SELECT oid FROM pg_namespace WHERE nspname !~ ''^(pg_|information_schema)'')'
SELECT nspname, obj_description(oid, 'pg_namespace') FROM pg_namespace WHERE oid IN :ours ORDER BY 1;
SELECT extname, extnamespace::regnamespace FROM pg_extension WHERE extname <> 'plpgsql' ORDER BY 1;
SELECT format_type(oid, NULL), typtype, typnotnull, obj_description(oid, 'pg_type'),
  ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)
FROM pg_type t WHERE typnamespace IN :ours AND typtype IN ('e', 'd') ORDER BY 1;
SELECT oid::regclass::text, relkind, relispopulated, reloptions, obj_description(oid, 'pg_class'), pg_get_indexdef(oid)
FROM pg_class WHERE relnamespace IN :ours ORDER BY 1;
SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity, attgenerated, col_description(attrelid, attnum)
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE relnamespace IN :ours AND relkind IN ('r', 'v', 'm', 'c') AND attnum > 0 AND NOT attisdropped ORDER BY 1, attnum;
SELECT conname, contype, convalidated, obj_description(oid, 'pg_constraint'), CASE WHEN contype <> 'c' THEN pg_get_constraintdef(oid) END
FROM pg_constraint WHERE connamespace IN :ours ORDER BY 1;
SELECT * FROM pg_sequences ORDER BY 1, 2;
SELECT format('SELECT %L, count(*), md5(string_agg(whole::text, E''\n'' ORDER BY whole::text)) FROM %s whole', relname, oid::regclass)
FROM pg_class WHERE relnamespace IN :ours AND relkind IN ('r', 'v', 'm') AND relispopulated ORDER BY 1 \gexec
