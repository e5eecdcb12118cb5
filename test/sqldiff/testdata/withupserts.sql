-- Other parts of a statement leave the rows alone that ON CONFLICT has changed.
CREATE TABLE tags (id int PRIMARY KEY, v int, u int UNIQUE);
INSERT INTO tags SELECT g, g, g FROM generate_series(1, 5) g;
WITH d AS (DELETE FROM tags) INSERT INTO tags VALUES (1, 0), (2, 0), (3, 0), (9, 0) ON CONFLICT (id) DO UPDATE SET v = 10 WHERE tags.v <> 2;
SELECT * FROM tags ORDER BY id;
WITH a AS (INSERT INTO tags VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = 100 RETURNING id) UPDATE tags SET v = v + 1 FROM a;
SELECT * FROM tags ORDER BY id;
WITH d AS (DELETE FROM tags) INSERT INTO tags VALUES (7, 0, 3) ON CONFLICT (u) DO UPDATE SET v = 20 RETURNING *;
SELECT * FROM tags ORDER BY id;
WITH d AS (DELETE FROM tags) INSERT INTO tags VALUES (3, 0) ON CONFLICT DO NOTHING;
SELECT * FROM tags ORDER BY id;
