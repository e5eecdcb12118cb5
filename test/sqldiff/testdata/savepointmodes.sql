-- READ ONLY that is set after a savepoint ends with that savepoint.
CREATE TABLE sm_log (n int);
BEGIN;
SAVEPOINT a;
SET TRANSACTION READ ONLY;
INSERT INTO sm_log VALUES (1);
ROLLBACK TO a;
SHOW transaction_read_only;
INSERT INTO sm_log VALUES (2);
SET transaction_read_only = on;
RELEASE a;
INSERT INTO sm_log VALUES (3);
SET TRANSACTION READ ONLY;
SAVEPOINT b;
ROLLBACK TO b;
SHOW transaction_read_only;
COMMIT;
TABLE sm_log;
