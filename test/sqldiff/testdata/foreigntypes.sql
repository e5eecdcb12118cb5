-- Foreign keys between columns of different types.
CREATE TABLE ft_parents (n numeric PRIMARY KEY, t text UNIQUE, c char(3) UNIQUE);
CREATE TABLE ft_ints (n int2 REFERENCES ft_parents ON UPDATE CASCADE);
CREATE TABLE ft_chars (t char(3) REFERENCES ft_parents (t) ON DELETE CASCADE);
CREATE TABLE ft_texts (c varchar(5));
CREATE INDEX ON ft_ints (n);
CREATE INDEX ON ft_chars (t);
CREATE INDEX ON ft_texts (c);
INSERT INTO ft_parents VALUES (1.00, 'a', 'a'), (1.5, 'a ', 'b'), (2, 'b ', 'c'), (100000, 'c', 'd'), ('NaN', 'd', 'e');

-- An integer refers to the numeric that is equal to it.
INSERT INTO ft_ints VALUES (1);
INSERT INTO ft_ints VALUES (3);
DELETE FROM ft_parents WHERE n = 1;
UPDATE ft_parents SET n = 7.0 WHERE n = 1;
UPDATE ft_parents SET n = 8.5 WHERE n = 7;
TABLE ft_ints;

-- Padding is not part of a character(n), but trailing spaces are part of a text.
INSERT INTO ft_chars VALUES ('a'), ('c');
INSERT INTO ft_chars VALUES ('b');
DELETE FROM ft_parents WHERE n IN (1.5, 100000, 'NaN');
TABLE ft_chars;
INSERT INTO ft_texts VALUES ('c  ');
ALTER TABLE ft_texts ADD FOREIGN KEY (c) REFERENCES ft_parents (c) ON UPDATE CASCADE;
INSERT INTO ft_texts VALUES ('c '), ('a');
INSERT INTO ft_texts VALUES ('x');
DELETE FROM ft_parents WHERE c = 'c';
UPDATE ft_parents SET c = upper(c);
SELECT c, length(c) FROM ft_texts;
CREATE TABLE ft_wrong (n numeric REFERENCES ft_parents (t));
CREATE TABLE ft_keys (id int PRIMARY KEY);
CREATE TABLE ft_wrong (n numeric REFERENCES ft_keys);

-- One statement adds a primary key and a foreign key that refers to it.
CREATE TABLE ft_tree (id int, up int);
INSERT INTO ft_tree VALUES (1, NULL), (2, 3);
ALTER TABLE ft_tree ADD PRIMARY KEY (id), ADD FOREIGN KEY (up) REFERENCES ft_tree;
UPDATE ft_tree SET up = 1;
ALTER TABLE ft_tree ADD FOREIGN KEY (up) REFERENCES ft_tree, ADD PRIMARY KEY (id);
INSERT INTO ft_tree VALUES (3, 4);
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'ft_tree'::regclass;
DROP TABLE ft_ints, ft_chars, ft_texts, ft_parents;
