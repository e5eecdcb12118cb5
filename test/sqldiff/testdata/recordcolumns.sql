-- A composite column of a column definition list stays one column.
CREATE TYPE rc_point AS (x int, y text);
CREATE DOMAIN rc_count AS int CHECK (VALUE >= 0);
SELECT * FROM json_to_record('{"p": {"x": 1, "y": "a"}, "n": 2}') AS r (p rc_point, n int);
SELECT (p).y, (r.p).*, r FROM jsonb_to_record('{"p": {"x": 1, "y": "a"}}') AS r (p rc_point);
SELECT * FROM jsonb_to_recordset('[{"p": {"x": 1}}, {"p": "(2,b)"}, {}]') AS r (p rc_point, q rc_point[]);
SELECT * FROM ROWS FROM (json_to_recordset('[{"p": {"x": 1}}]') AS (p rc_point), unnest(ARRAY[(2, 'b')::rc_point])) WITH ORDINALITY;
SELECT r FROM jsonb_to_record('{"n": 1}') AS r (n int);
SELECT * FROM jsonb_to_record('{"n": 1}') AS r (n int, n text);
SELECT n + 0 FROM jsonb_to_record('{"n": 1}') AS r (n rc_count);
SELECT n + 0 FROM jsonb_to_record('{"n": -1}') AS r (n rc_count);
CREATE VIEW rc_points AS SELECT * FROM jsonb_to_recordset('[{"p": {"x": 1}}]') AS r (p rc_point);
TABLE rc_points;
DROP VIEW rc_points;
DROP TYPE rc_point;
DROP DOMAIN rc_count;
