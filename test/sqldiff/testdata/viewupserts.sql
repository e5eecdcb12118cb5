-- ON CONFLICT DO UPDATE through a view fails at a row that the view hides.
-- PostgreSQL does so since 15.20.
CREATE TABLE vu_mail (id int PRIMARY KEY, box text, size int, subject text UNIQUE);
CREATE TABLE vu_open (box text);
INSERT INTO vu_mail VALUES (1, 'in', 5, 'a'), (2, 'spam', 0, 'b'), (3, NULL, 5, 'c'), (4, 'in', 500, 'd');
INSERT INTO vu_open VALUES ('in');
CREATE VIEW vu_inbox AS SELECT * FROM vu_mail WHERE box = 'in';
CREATE VIEW vu_small AS SELECT * FROM vu_inbox WHERE 1000 / size > 10;
CREATE VIEW vu_renamed (n, title) AS SELECT id, subject FROM vu_small;
CREATE VIEW vu_checked WITH (security_barrier) AS SELECT * FROM vu_mail WHERE box = 'in' WITH CHECK OPTION;
CREATE VIEW vu_none AS SELECT * FROM vu_mail WHERE false;
CREATE VIEW vu_mine AS SELECT * FROM vu_mail WHERE box = current_user;
CREATE VIEW vu_listed AS SELECT * FROM vu_mail WHERE box IN (SELECT box FROM vu_open);
CREATE VIEW vu_joined AS SELECT * FROM vu_mail m WHERE EXISTS (SELECT FROM vu_open o WHERE o.box = m.box);
INSERT INTO vu_inbox VALUES (1) ON CONFLICT (id) DO UPDATE SET size = vu_inbox.size + 1 RETURNING *;
INSERT INTO vu_inbox VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 1 RETURNING *;
INSERT INTO vu_inbox VALUES (3) ON CONFLICT (id) DO UPDATE SET size = 1;
INSERT INTO vu_inbox (id, subject) VALUES (9, 'b') ON CONFLICT (subject) DO UPDATE SET size = 1 RETURNING *;
INSERT INTO vu_checked VALUES (2, 'in') ON CONFLICT (id) DO UPDATE SET box = 'in' RETURNING *;
INSERT INTO vu_inbox VALUES (2) ON CONFLICT (id) DO NOTHING;

-- Neither WHERE nor SET is evaluated for a hidden row.
INSERT INTO vu_inbox VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 1 WHERE false;
INSERT INTO vu_inbox VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 1 WHERE 1 / vu_inbox.size = 1;
INSERT INTO vu_inbox VALUES (2) ON CONFLICT (id) DO UPDATE SET size = vu_inbox.subject::int;

-- The lowest view that hides the row is reported, and the views above it do not see the row.
INSERT INTO vu_renamed VALUES (2) ON CONFLICT (n) DO UPDATE SET title = 'x';
INSERT INTO vu_renamed VALUES (4) ON CONFLICT (n) DO UPDATE SET title = 'x';
INSERT INTO vu_renamed VALUES (1) ON CONFLICT (n) DO UPDATE SET title = 'x' RETURNING *;

-- Without a conflict the view's condition does not matter.
INSERT INTO vu_none VALUES (5) ON CONFLICT (id) DO UPDATE SET size = 1;
INSERT INTO vu_none VALUES (5) ON CONFLICT (id) DO UPDATE SET size = 1;
INSERT INTO vu_mine VALUES (6, current_user) ON CONFLICT (id) DO UPDATE SET size = 1;
INSERT INTO vu_mine VALUES (6) ON CONFLICT (id) DO UPDATE SET box = NULL;
INSERT INTO vu_mine VALUES (6) ON CONFLICT (id) DO UPDATE SET size = 2;
INSERT INTO vu_inbox VALUES (7, 'spam'), (7, 'spam') ON CONFLICT (id) DO UPDATE SET size = 1;

-- Conditions with subqueries.
INSERT INTO vu_listed VALUES (1), (8) ON CONFLICT (id) DO UPDATE SET size = 7 RETURNING id, size;
INSERT INTO vu_listed VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 7;
INSERT INTO vu_joined VALUES (1), (9) ON CONFLICT (id) DO UPDATE SET size = 8 RETURNING id, size;
INSERT INTO vu_joined VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 8;
INSERT INTO vu_joined (id, subject) VALUES (10, 'b') ON CONFLICT (subject) DO UPDATE SET size = 8;
WITH w AS (INSERT INTO vu_joined VALUES (2) ON CONFLICT (id) DO UPDATE SET size = 8 RETURNING *) TABLE w;
CREATE VIEW vu_largest AS SELECT * FROM vu_mail WHERE size >= (SELECT max(size) FROM vu_mail) WITH CHECK OPTION;
INSERT INTO vu_largest VALUES (1) ON CONFLICT (id) DO UPDATE SET size = 900;
INSERT INTO vu_largest VALUES (4) ON CONFLICT (id) DO UPDATE SET size = 900;

-- Row policies are checked before the view's condition.
CREATE ROLE vu_reader;
CREATE VIEW vu_invoked WITH (security_invoker) AS SELECT * FROM vu_mail WHERE box = 'in';
GRANT ALL ON vu_mail, vu_invoked TO vu_reader;
ALTER TABLE vu_mail ENABLE ROW LEVEL SECURITY;
CREATE POLICY vu_sized ON vu_mail USING (size > 0);
SET ROLE vu_reader;
INSERT INTO vu_invoked VALUES (2, 'in', 1) ON CONFLICT (id) DO UPDATE SET size = 9;
INSERT INTO vu_invoked VALUES (3, 'in', 1) ON CONFLICT (id) DO UPDATE SET size = 9;
INSERT INTO vu_invoked VALUES (4, 'in', 1) ON CONFLICT (id) DO UPDATE SET size = 9;
RESET ROLE;
TABLE vu_mail;
DROP VIEW vu_invoked, vu_largest, vu_joined, vu_listed, vu_mine, vu_none, vu_checked, vu_renamed, vu_small, vu_inbox;
DROP TABLE vu_mail, vu_open;
DROP ROLE vu_reader;
