-- ON CONFLICT infers a partial index if its WHERE clause implies the index's predicate.
CREATE TABLE pa_jobs (worker int, state varchar(9), urgent bool, tries int);
INSERT INTO pa_jobs VALUES (1, 'run', true, 5);

-- These indexes are written as pg_dump writes them.
CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE ((state)::text = 'run'::text);
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'run' DO NOTHING;
INSERT INTO pa_jobs AS j VALUES (1, 'run') ON CONFLICT (worker) WHERE 'run' = j.state AND urgent DO NOTHING;
--! bind int4=1
INSERT INTO pa_jobs VALUES ($1, 'run') ON CONFLICT (worker) WHERE state = 'run' DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'wait' DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'run' OR urgent DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) DO NOTHING;
DROP INDEX pa_one;
CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE ((state)::text = ANY ((ARRAY['run'::character varying, 'wait'::character varying])::text[]));
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state IN ('wait', 'run') DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'run' DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state IN ('run', 'done') DO NOTHING;
DROP INDEX pa_one;
CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE ((state)::text <> ALL ((ARRAY['done'::character varying, 'lost'::character varying])::text[]));
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state NOT IN ('lost', 'done') DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'run' DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state <> 'done' DO NOTHING;
DROP INDEX pa_one;
CREATE UNIQUE INDEX pa_one ON pa_jobs (lower((state)::text));
--! bind text=RUN
INSERT INTO pa_jobs AS j VALUES (2, $1) ON CONFLICT (lower(j.state)) DO NOTHING;
DROP INDEX pa_one;

CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE state IS NOT NULL;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE state = 'run' DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE NOT state IS NULL DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run') ON CONFLICT (worker) WHERE coalesce(state, '') = '' DO NOTHING;
DROP INDEX pa_one;
CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE urgent = true;
INSERT INTO pa_jobs VALUES (1, 'run', true) ON CONFLICT (worker) WHERE urgent DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run', true) ON CONFLICT (worker) WHERE urgent <> false DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run', true) ON CONFLICT (worker) WHERE NOT urgent DO NOTHING;
DROP INDEX pa_one;
CREATE UNIQUE INDEX pa_one ON pa_jobs (worker) WHERE tries > 2 AND tries <= 8;
INSERT INTO pa_jobs VALUES (1, 'run', true, 5) ON CONFLICT (worker) WHERE tries BETWEEN 3 AND 8 DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run', true, 5) ON CONFLICT (worker) WHERE tries = 5::int8 DO UPDATE SET tries = 6;
INSERT INTO pa_jobs VALUES (1, 'run', true, 5) ON CONFLICT (worker) WHERE tries BETWEEN 2 AND 8 DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run', true, 5) ON CONFLICT (worker) WHERE 3 < tries DO NOTHING;
INSERT INTO pa_jobs VALUES (1, 'run', true, 5) ON CONFLICT (worker) WHERE absent DO NOTHING;
TABLE pa_jobs;
