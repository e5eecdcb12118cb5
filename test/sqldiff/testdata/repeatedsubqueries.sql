-- A subquery that is written twice is one expression for GROUP BY, DISTINCT and ORDER BY.
CREATE TABLE rs_books (id int PRIMARY KEY, shelf text);
CREATE TABLE rs_shelves (shelf text PRIMARY KEY, floor int);
INSERT INTO rs_books VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'a');
INSERT INTO rs_shelves VALUES ('a', 2), ('b', 1);
SELECT (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf), count(*) FROM rs_books b GROUP BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf);
SELECT 1 + (SELECT s.floor FROM rs_shelves s WHERE shelf = b.shelf) FROM rs_books b GROUP BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf)
  HAVING (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf) > 0 ORDER BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf);
SELECT DISTINCT (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf) FROM rs_books b ORDER BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf);
SELECT DISTINCT ON ((SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf)) id FROM rs_books b ORDER BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf), id;
SELECT EXISTS (SELECT FROM rs_shelves s WHERE s.shelf = b.shelf), count(*) FROM rs_books b GROUP BY EXISTS (SELECT FROM rs_shelves s WHERE s.shelf = b.shelf);
SELECT id IN (SELECT floor FROM rs_shelves), count(*) FROM rs_books GROUP BY ROLLUP (id IN (SELECT floor FROM rs_shelves));
SELECT (SELECT id % 2), sum((SELECT id % 2)) FROM rs_books WHERE (SELECT id % 2) >= 0 GROUP BY (SELECT id % 2);
SELECT array_agg(DISTINCT (SELECT id % 3) ORDER BY (SELECT id % 3) DESC) FROM rs_books;
CREATE VIEW rs_floors AS SELECT (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf), count(*) FROM rs_books b
  GROUP BY (SELECT floor FROM rs_shelves s WHERE s.shelf = b.shelf);
ALTER TABLE rs_shelves RENAME floor TO storey;
TABLE rs_floors;
DROP VIEW rs_floors;

-- Subqueries that differ do not match.
SELECT (SELECT id + 1) FROM rs_books GROUP BY (SELECT id + 2);
SELECT (SELECT x.id AS n) FROM rs_books x, rs_books y GROUP BY (SELECT y.id AS n);
SELECT id IN (SELECT 1) FROM rs_books GROUP BY id NOT IN (SELECT 2);
SELECT DISTINCT ARRAY(SELECT id) FROM rs_books ORDER BY (SELECT id);
