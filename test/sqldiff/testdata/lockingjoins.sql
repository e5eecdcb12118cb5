-- Statements that lock one table of a join and read no column of the other table.
CREATE TABLE lj_doors (id int PRIMARY KEY, shut bool);
CREATE TABLE lj_alarms (level int);
INSERT INTO lj_doors VALUES (1, false), (2, false);
INSERT INTO lj_alarms VALUES (3), (3), (4);
UPDATE lj_doors SET shut = true FROM lj_alarms WHERE level = 3 RETURNING id, shut;
UPDATE lj_alarms SET level = level + 1 FROM lj_doors WHERE shut;
DELETE FROM lj_doors USING lj_alarms WHERE level = 0;
SELECT d.id FROM lj_doors d, lj_alarms a WHERE a.level = 5 FOR UPDATE OF d;
SELECT d.id FROM lj_doors d JOIN lj_alarms a ON a.level = 5 ORDER BY 1 LIMIT 1 FOR SHARE OF d;
DELETE FROM lj_doors USING lj_alarms WHERE level = 4;
TABLE lj_doors;
TABLE lj_alarms;
