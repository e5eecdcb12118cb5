-- What the catalogs say of roles and privileges, and what they show to whom.
CREATE ROLE c_own LOGIN CREATEDB CONNECTION LIMIT 3 VALID UNTIL '2040-01-01 00:00+00';
CREATE ROLE c_read;
CREATE ROLE c_col NOINHERIT LOGIN PASSWORD 'x' IN ROLE c_read;
CREATE ROLE "C ""odd"", é" CREATEROLE BYPASSRLS;
CREATE ROLE c_none;
GRANT c_read TO "C ""odd"", é" WITH ADMIN OPTION;
ALTER ROLE c_own SET timezone = 'UTC';
ALTER ROLE c_own SET search_path = c, public;
COMMENT ON ROLE c_read IS 'reads';
CREATE SCHEMA c AUTHORIZATION c_own;
CREATE SCHEMA c_shut;
CREATE TABLE c_shut.inside (a int);
CREATE TYPE c_shut.mood AS ENUM ('x');
GRANT USAGE ON SCHEMA c TO c_read, c_col;
SET search_path = c;
SET ROLE c_own;
CREATE DOMAIN cd AS int CHECK (VALUE > 0);
CREATE TYPE cc AS (x int);
CREATE TABLE ct (id serial PRIMARY KEY, gone int, a cd UNIQUE, b text CHECK (b <> ''));
ALTER TABLE ct DROP gone;
CREATE TABLE cu (id int REFERENCES ct, n int);
CREATE VIEW cv AS SELECT b FROM ct;
CREATE SEQUENCE cs;
GRANT SELECT ON ct, cv TO c_read WITH GRANT OPTION;
GRANT SELECT (id), UPDATE (b) ON ct TO c_col;
GRANT SELECT (b) ON ct TO c_read WITH GRANT OPTION;
GRANT INSERT ON cu TO "C ""odd"", é";
GRANT REFERENCES (n) ON cu TO PUBLIC;
GRANT USAGE ON cs TO c_read;
REVOKE USAGE ON TYPE cd, cc FROM PUBLIC;
GRANT USAGE ON TYPE cd TO c_read;
ALTER DEFAULT PRIVILEGES IN SCHEMA c GRANT SELECT ON TABLES TO c_read;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO c_col;
RESET ROLE;

-- Roles.
SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolconnlimit, rolpassword, rolvaliduntil,
  rolbypassrls, rolconfig, shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname ~* '^c[_ ]' OR rolname = 'pg_monitor' ORDER BY 1;
SELECT rolsuper, rolcreaterole, rolcreatedb, rolreplication, rolbypassrls FROM pg_roles WHERE oid = 10;
SELECT rolname, left(rolpassword, 19) FROM pg_authid WHERE rolname ~ '^c_' ORDER BY 1;
SELECT usename, usecreatedb, usesuper, passwd, valuntil, useconfig FROM pg_user WHERE usename ~ '^c_' ORDER BY 1;
SELECT usename, left(passwd, 19) FROM pg_shadow WHERE usename ~ '^c_' ORDER BY 1;
SELECT groname, cardinality(grolist) FROM pg_group WHERE groname ~ '^c_' ORDER BY 1;
SELECT roleid::regrole::text, member::regrole::text, grantor, admin_option FROM pg_auth_members WHERE roleid = 'c_read'::regrole OR member = 3373 ORDER BY 1, 2;
SELECT setdatabase, setconfig FROM pg_db_role_setting WHERE setrole = 'c_own'::regrole;
SELECT '"C ""odd"", é"'::regrole::text, pg_get_userbyid('"C ""odd"", é"'::regrole), 'pg_monitor'::regrole::oid, to_regrole('c_nobody');
SELECT 'a.b'::regrole;
SELECT 'public'::regrole;
SELECT classid::regclass::text, objsubid, refobjid::regrole::text, deptype, count(*) FROM pg_shdepend WHERE refobjid::regrole::text ~ '^c_' GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4;

-- ACLs.
SELECT relname, relacl::text FROM pg_class WHERE relnamespace = 'c'::regnamespace ORDER BY 1;
SELECT attname, attacl::text FROM pg_attribute WHERE attrelid IN ('ct'::regclass, 'cu'::regclass) AND attacl IS NOT NULL ORDER BY 1;
SELECT typname, typacl::text FROM pg_type WHERE typnamespace = 'c'::regnamespace ORDER BY 1;
SELECT nspname, nspowner::regrole::text, nspacl::text FROM pg_namespace WHERE nspname = 'c';
SELECT defaclrole::regrole::text, defaclnamespace::regnamespace::text, defaclobjtype, defaclacl::text FROM pg_default_acl WHERE defaclrole = 'c_own'::regrole ORDER BY 3;
SELECT relname, e.grantor, e.grantee, e.privilege_type FROM pg_class, aclexplode(relacl) e WHERE relname IN ('pg_class', 'pg_authid') ORDER BY 1, 3, 4;
SELECT relname, e.grantor::regrole::text, e.grantee::regrole::text, e.privilege_type, e.is_grantable
  FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) e WHERE relnamespace = 'c'::regnamespace AND relkind = 'r' ORDER BY 1, 3, 4;
SELECT k, acldefault(k::"char", 'c_own'::regrole)::text FROM unnest(string_to_array('c r s d f l L n t F S T p', ' ')) k ORDER BY 1;
SELECT acldefault('r', 4000000)::text, acldefault('r', NULL)::text;
SELECT acldefault('?', 10)::text;
SELECT makeaclitem('c_read'::regrole, 'c_own'::regrole, 'select', true)::text, makeaclitem(0, 'c_own'::regrole, 'TEMP', false)::text;
SELECT makeaclitem(0, 10, 'fly', false)::text;
SELECT aclcontains(relacl, 'c_read=r*/c_own'), aclcontains(relacl, 'c_read=rw/c_own'::aclitem) FROM pg_class WHERE oid = 'ct'::regclass;
SELECT privilege_type, is_grantable FROM aclexplode('{c_read=r*wsA/c_own,=U/c_own}'::aclitem[]);
SELECT * FROM aclexplode(lower('{c_read=z/c_own}')::aclitem[]);
SELECT * FROM aclexplode(lower('{c_nobody=r/c_own}')::aclitem[]);
SELECT * FROM aclexplode(lower('{c_read=r/}')::aclitem[]);
BEGIN;
REVOKE EXECUTE ON FUNCTION pg_sleep(float8) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION pg_sleep(float8) TO c_read;
SELECT e.grantee::regrole::text FROM pg_proc, aclexplode(proacl) e WHERE proname = 'pg_sleep' AND e.grantee <> 10;
SELECT has_function_privilege('c_read', 'pg_sleep(float8)', 'execute'), has_function_privilege('c_own', 'pg_sleep(float8)', 'execute');
SELECT grantee, privilege_type, is_grantable FROM information_schema.routine_privileges WHERE routine_name = 'pg_sleep' AND grantee ~ '^c_';
ROLLBACK;

-- Questions.
SELECT r, t, p, has_table_privilege(r::name, t, p), has_any_column_privilege(r::name, t, p)
  FROM unnest('{c_own,c_read,c_col,public,pg_read_all_data}'::text[]) r, unnest('{ct,cu,cv,cs,ct_pkey,cc,pg_class}'::text[]) t,
    unnest('{select,"UPDATE , references","select with grant option"}'::text[]) p ORDER BY 1, 2, 3;
SELECT r, n, has_column_privilege(r::name, 'ct', n::int2, 'select'), has_column_privilege(r::name, 'ct'::regclass, n::int2, 'update')
  FROM unnest('{c_own,c_read,c_col}'::text[]) r, generate_series(0, 5) n ORDER BY 1, 2;
SELECT r, has_sequence_privilege(r, 'cs', 'usage'), has_sequence_privilege(r, 'cs', 'update'), has_schema_privilege(r, 'c', 'usage'),
  has_schema_privilege(r, 'c', 'create with grant option'), has_schema_privilege(r, 'pg_catalog', 'usage'), has_schema_privilege(r, 11, 'create'),
  has_type_privilege(r, 'cd', 'usage'), has_type_privilege(r, 'cd[]', 'usage'), has_type_privilege(r, 'int', 'usage'), has_type_privilege(r, 'ct', 'usage'),
  has_database_privilege(r, current_database(), 'create'), has_database_privilege(r, current_database(), 'temp, connect'),
  has_language_privilege(r, 'sql', 'usage'), has_tablespace_privilege(r, 'pg_default', 'create'), has_parameter_privilege(r, 'work_mem', 'set'),
  has_table_privilege(r, 'pg_authid', 'select'), has_column_privilege(r, 'ct', 'b', 'update')
  FROM unnest('{c_own,c_read,c_col,c_none}'::name[]) r ORDER BY 1;
SELECT a.rolname, b.rolname, pg_has_role(a.oid, b.oid, 'usage'), pg_has_role(a.rolname, b.rolname, 'member'), pg_has_role(a.oid, b.rolname, 'member with admin option')
  FROM pg_roles a, pg_roles b WHERE a.rolname ~* '^c[_ ]' AND b.rolname IN ('c_read', 'c_col') ORDER BY 1, 2;
SELECT has_table_privilege(4000000, 'select'), has_table_privilege(4000000, 'ct', 'select'), has_table_privilege(4000000, 'pg_class', 'select'),
  has_schema_privilege(4000000, 'usage'), has_database_privilege(4000000, 'connect'), has_function_privilege(4000000, 'execute'),
  has_type_privilege(4000000, 'usage'), has_sequence_privilege(4000000, 'usage'), has_column_privilege(4000000, 'a', 'select'),
  has_server_privilege(4000000, 'usage'), pg_has_role(4000000, 'usage'), pg_has_role('c_own', 0, 'usage'), has_table_privilege('ct', 'rule');
SELECT has_table_privilege('c_nobody', 'ct', 'select');
SELECT has_table_privilege('nothing', 'select');
SELECT has_table_privilege('ct', 'usage');
SELECT has_table_privilege('ct', 'select,');
SELECT has_column_privilege('ct', 'nothing', 'select');
SELECT has_column_privilege('ct', 'a', 'delete');
SELECT has_sequence_privilege('ct', 'usage');
SELECT has_schema_privilege('C', 'usage');
SELECT has_database_privilege('nowhere', 'connect');
SELECT has_function_privilege('nothing()', 'execute');
SELECT has_type_privilege('nothing', 'usage');
SELECT has_language_privilege('cobol', 'usage');
SELECT has_tablespace_privilege('nowhere', 'create');
SELECT has_server_privilege('s', 'usage');
SELECT has_foreign_data_wrapper_privilege('w', 'usage');
SELECT pg_has_role('public', 'c_own', 'member');
SELECT pg_has_role('c_own', 'select');

-- information_schema, as each role sees it.
CREATE VIEW public.c_seen AS
  SELECT 'schemata' AS place, concat_ws(' ', schema_name, schema_owner) AS what FROM information_schema.schemata WHERE schema_name = 'c'
  UNION ALL SELECT 'shut', table_name FROM information_schema.tables WHERE table_schema = 'c_shut' OR table_name IN ('pg_authid', 'pg_class')
  UNION ALL SELECT 'tables', table_name FROM information_schema.tables WHERE table_schema = 'c'
  UNION ALL SELECT 'columns', concat_ws(' ', table_name, column_name) FROM information_schema.columns WHERE table_schema = 'c'
  UNION ALL SELECT 'views', concat_ws(' ', table_name, view_definition IS NULL) FROM information_schema.views WHERE table_schema = 'c'
  UNION ALL SELECT 'view usage', table_name FROM information_schema.view_table_usage WHERE table_schema = 'c'
  UNION ALL SELECT 'sequences', sequence_name FROM information_schema.sequences WHERE sequence_schema = 'c'
  UNION ALL SELECT 'domains', domain_name FROM information_schema.domains WHERE domain_schema = 'c'
  UNION ALL SELECT 'domain usage', column_name FROM information_schema.column_domain_usage WHERE domain_schema = 'c'
  UNION ALL SELECT 'attributes', attribute_name FROM information_schema.attributes WHERE udt_schema = 'c'
  UNION ALL SELECT 'constraints', constraint_name FROM information_schema.table_constraints WHERE table_schema = 'c' AND constraint_name !~ 'null'
  UNION ALL SELECT 'checks', constraint_name FROM information_schema.check_constraints WHERE constraint_schema = 'c' AND constraint_name !~ 'null'
  UNION ALL SELECT 'references', constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = 'c'
  UNION ALL SELECT 'keys', constraint_name FROM information_schema.key_column_usage WHERE table_schema = 'c'
  UNION ALL SELECT 'constraint tables', constraint_name FROM information_schema.constraint_table_usage WHERE table_schema = 'c'
  UNION ALL SELECT 'constraint columns', constraint_name FROM information_schema.constraint_column_usage WHERE table_schema = 'c'
  UNION ALL SELECT 'enabled', role_name FROM information_schema.enabled_roles
  UNION ALL SELECT 'applicable', concat_ws(' ', grantee, role_name, is_grantable) FROM information_schema.applicable_roles
  UNION ALL SELECT 'administrable', concat_ws(' ', grantee, role_name) FROM information_schema.administrable_role_authorizations
  UNION ALL SELECT 'on tables', concat_ws(' ', table_name, grantor, grantee, privilege_type, is_grantable, with_hierarchy) FROM information_schema.table_privileges WHERE table_schema = 'c'
  UNION ALL SELECT 'own on tables', concat_ws(' ', table_name, grantee, privilege_type) FROM information_schema.role_table_grants WHERE table_schema = 'c'
  UNION ALL SELECT 'on columns', concat_ws(' ', table_name, column_name, grantor, grantee, privilege_type, is_grantable) FROM information_schema.column_privileges WHERE table_schema = 'c'
  UNION ALL SELECT 'own on columns', concat_ws(' ', table_name, column_name, grantee, privilege_type) FROM information_schema.role_column_grants WHERE table_schema = 'c'
  UNION ALL SELECT 'usage', concat_ws(' ', object_type, object_name, grantor, grantee, is_grantable) FROM information_schema.usage_privileges WHERE object_schema = 'c'
  UNION ALL SELECT 'own usage', concat_ws(' ', object_name, grantee) FROM information_schema.role_usage_grants WHERE object_schema = 'c'
  UNION ALL SELECT 'on types', concat_ws(' ', udt_name, grantee, privilege_type, is_grantable) FROM information_schema.udt_privileges WHERE udt_schema = 'c'
  UNION ALL SELECT 'last values', concat_ws(' ', sequencename, last_value) FROM pg_sequences WHERE schemaname = 'c';
GRANT SELECT ON public.c_seen TO PUBLIC;
SELECT nextval('cs'), nextval('ct_id_seq');
SET ROLE c_own;
SELECT place, what::text FROM public.c_seen ORDER BY 1, 2;
SET ROLE c_read;
SELECT place, what::text FROM public.c_seen ORDER BY 1, 2;
SET ROLE c_col;
SELECT place, what::text FROM public.c_seen ORDER BY 1, 2;
SET ROLE "C ""odd"", é";
SELECT place, what::text FROM public.c_seen ORDER BY 1, 2;
SET ROLE c_none;
SELECT place, what::text FROM public.c_seen ORDER BY 1, 2;

-- What is closed.
SELECT rolpassword FROM pg_authid;
SELECT count(*) FROM pg_shadow;
SELECT count(*) FROM pg_statistic;
SELECT 'c_shut.inside'::regclass;
SELECT to_regclass('c_shut.nothing');
SELECT to_regtype('c_shut.mood');
SELECT has_table_privilege('c_shut.inside', 'select');
SELECT * FROM pg_sequence_parameters((SELECT oid FROM pg_class WHERE relname = 'cs'));
SELECT pg_tablespace_size('pg_global');
SELECT query, state FROM pg_stat_activity WHERE pid = pg_backend_pid();
SET ROLE pg_monitor;
SELECT query, state FROM pg_stat_activity WHERE pid = pg_backend_pid();
SET ROLE c_own;
CREATE VIEW c.secrets AS SELECT rolpassword FROM pg_authid;
SELECT * FROM c.secrets;
RESET ROLE;
SELECT count(*) > 0 FROM c.secrets;

-- The names in a view were looked up when it was made.
CREATE VIEW c.named AS SELECT 'c_shut.inside'::regclass::text;
GRANT SELECT ON c.named TO c_read;
SET ROLE c_read;
SELECT * FROM c.named;
RESET ROLE;

-- Who gets the database is pg_database_owner at once.
ALTER DATABASE nodedb OWNER TO c_none;
SELECT datdba::regrole::text, pg_has_role('c_none', 'pg_database_owner', 'usage') FROM pg_database WHERE datname = current_database();
ALTER DATABASE nodedb OWNER TO CURRENT_USER;
SELECT pg_has_role('c_none', 'pg_database_owner', 'usage');

RESET search_path;
DROP VIEW c_seen;
SET client_min_messages = warning;
DROP SCHEMA c, c_shut CASCADE;
DROP OWNED BY c_own;
DROP ROLE c_own, c_read, c_col, "C ""odd"", é", c_none;
