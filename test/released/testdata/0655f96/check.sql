\setenv PGPASSWORD bar
\connect nodedb nodedb
select count(*), sum(id), sum(height), min(born), max(seen), count(distinct email) from person;
select id, name, height, tags, doc, email from person where name in ('p14', 'p1999', 'in a block') order by id;
select id from person where doc->>'n' = '777';
select * from every_type order by k;
select * from no_key order by a, b;
select id, doc from notes order by id;
select id from notes where doc->>'title' = 'second';
select value from sessions where key = 's42';
select rolname, rolcanlogin from pg_roles where rolname not like 'pg_%' order by 1;
select table_name from information_schema.tables where table_schema = 'public' order by 1;
begin;
insert into person (id, name) values (14, 'again') on conflict (id) do update set name = excluded.name returning id, name, email;
rollback;
\d person
-- Refused statements print their SQLSTATE.
\set VERBOSITY sqlstate
\set QUIET on
select nextval('shop.tickets') > 105 as goes_on, nextval('shop.tickets') % 5 as step;
select last_value, is_called from shop.resting;
select sequencename, start_value, increment_by, max_value, cycle from pg_sequences order by 1;
select enum_range(null::shop.mood);
select mood, count(*), sum(sure), sum((w).rain), min(shout) from shop.customer group by 1 order by 1;
select id, mood, w, shout from shop.customer where email = 'moved@example.com';
select count(*), min(id), max(id), sum(amount), count(*) filter (where email = 'moved@example.com') as moved from shop.orders;
select id, place from shop.orders where customer = 2 order by id;
select * from shop.large order by id;
select count(*), sum(total) from shop.spending;
select total from shop.spending where customer = 2;
select obj_description('shop.orders'::regclass);
insert into shop.customer (email) values ('c5@example.com');
\echo unique :SQLSTATE
insert into shop.customer (email, mood) values ('C5@example.com', 'happy');
\echo partial unique :SQLSTATE
insert into shop.customer (email, sure) values ('new@example.com', 101);
\echo domain :SQLSTATE
insert into shop.orders (customer, tenant) values (13, 'other');
\echo foreign key :SQLSTATE
insert into shop.orders (customer, email, tenant) values (1, 'nobody', 'other');
\echo deferred foreign key :SQLSTATE
update shop.orders set place = 2 where place = 1;
\echo deferrable unique :SQLSTATE
update shop.large set total = 1;
\echo check option :SQLSTATE
begin;
insert into shop.customer (email) values ('new@example.com') returning id > 100 as serial_goes_on, sure, shout;
insert into shop.orders (customer, tenant) values (1, 'other') returning id >= 1400 as identity_goes_on;
delete from shop.customer where id = 5;
select count(*) as after_cascade from shop.orders;
refresh materialized view shop.spending;
select count(*), sum(total) from shop.spending;
rollback;
select conname, contype, condeferrable, condeferred from pg_constraint where connamespace = 'shop'::regnamespace and contype in ('p', 'u', 'f', 'c') order by 1;
select policyname, permissive, roles, cmd from pg_policies order by 1;
select rolconnlimit, rolconfig, pg_has_role('clerk', 'staff', 'member') from pg_roles where rolname = 'clerk';
select has_table_privilege('reader', 'person', 'select') as reads, has_table_privilege('reader', 'person', 'insert') as writes, has_column_privilege('clerk', 'shop.customer', 'mood', 'select') as mood, has_column_privilege('clerk', 'shop.customer', 'email', 'select') as email, has_table_privilege('reader', 'shop.test_key', 'select') as by_default;
select defaclobjtype, defaclacl from pg_default_acl;
show login rules;
show denied \gset
\echo denied :kind :name
-- The keys of make.redis; of a stream not the times.
select key, kind, case when length(value) > 16 then md5(value) else value::text end as value, items, expires from db0 where key not like 'big:%' and kind <> 'stream' and kind <> 'set' order by key;
select key, (select string_agg(m, ',' order by m) from jsonb_array_elements_text(items) m) as members from db0 where key in ('set', 'intset') order by key;
select items->'entries' as entries, items->>'last_id' as last, items->>'max_deleted_id' as deleted, items#>>'{groups,workers,last_id}' as read, items#>>'{groups,workers,pending,0,id}' as pending, items#>>'{groups,workers,pending,0,consumer}' as consumer from db0 where key = 'stream';
select key, kind, length(value), md5(coalesce(encode(value, 'hex'), (items->'entries')::text, items::text)) from db0 where key like 'big:%' and kind <> 'set' order by key;
select count(*), md5(string_agg(m, ',' order by m)) from db0, jsonb_array_elements_text(items) m where key = 'big:set';
select key, value from db3;
select count(*), count(value), max(items->>'name') from spread;
select value from spread where key = 'k42';
-- Logins by the stored verifiers: a password, and the API key. Policies and grants bind them.
select key from shop.test_key \gset
\setenv PGPASSWORD clerk
\connect nodedb clerk
select current_user, current_setting('statement_timeout'), count(*), min(tenant), max(tenant) from shop.orders;
select email from shop.customer;
\echo column privilege :SQLSTATE
insert into shop.orders (customer, tenant, amount) values (1, 'clerk', 5000);
\echo restrictive policy :SQLSTATE
\setenv PGPASSWORD :key
\connect nodedb key.ci
select current_user, count(*) from shop.orders;
