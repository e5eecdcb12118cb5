-- Volatile columns are computed after sorting, and not for rows after the limit.
CREATE TABLE vo_bids (id int PRIMARY KEY, amount int);
CREATE TABLE vo_ranks (rank bigint, id int);
CREATE SEQUENCE vo_numbers;
INSERT INTO vo_bids SELECT g, g * 7 % 10 FROM generate_series(1, 9) g;
SELECT id, nextval('vo_numbers') FROM vo_bids ORDER BY amount LIMIT 2;
SELECT id, nextval('vo_numbers') * 100 + amount FROM vo_bids ORDER BY -amount LIMIT 2 OFFSET 3;
SELECT DISTINCT ON (amount % 2) id, nextval('vo_numbers') FROM vo_bids ORDER BY amount % 2, amount DESC;
SELECT amount % 3, nextval('vo_numbers') + sum(id) FROM vo_bids GROUP BY 1 ORDER BY sum(id), 1;
SELECT id, nextval('vo_numbers'), rank() OVER (ORDER BY id) FROM vo_bids ORDER BY amount LIMIT 3;
SELECT nextval('vo_numbers') FROM vo_bids LIMIT 2;
SELECT * FROM (SELECT nextval('vo_numbers') FROM vo_bids) n LIMIT 2 OFFSET 1;
SELECT nextval('vo_numbers') FROM vo_bids ORDER BY amount LIMIT 0;
INSERT INTO vo_ranks SELECT nextval('vo_numbers'), id FROM vo_bids ORDER BY amount DESC;
SELECT * FROM vo_ranks ORDER BY rank;

-- A sort key is computed for all rows.
SELECT nextval('vo_numbers') FROM vo_bids ORDER BY 1 DESC LIMIT 1;
SELECT DISTINCT nextval('vo_numbers') FROM vo_bids ORDER BY 1 LIMIT 1;
SELECT currval('vo_numbers');
