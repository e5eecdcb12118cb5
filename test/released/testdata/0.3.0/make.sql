create role reader login password 'reader';
grant create on schema public to reader;
create table person (id int primary key, name text not null);
insert into person select i, 'p' || i from generate_series(1, 100) i;
create table no_key (a int, b text);
insert into no_key values (1, 'one'), (777, 'nobody');
alter table person owner to reader;
alter table no_key owner to reader;

create extension vector;
create extension pg_trgm;
create table passages (id int primary key, body text, tags text[], doc jsonb, embedding vector(3), small halfvec(2), words tsvector generated always as (to_tsvector('english', body)) stored);
-- With more than 1,000 rows, the vector index links them into a graph.
insert into passages select i, 'note ' || i || ' about ' || (array['running dogs', 'sleeping cats', 'tall trees'])[i % 3 + 1], array['t' || i % 100], jsonb_build_object('n', i % 200), array[i, i % 7, i % 11]::vector, array[i % 5, 1]::halfvec from generate_series(1, 1100) i;
create index on passages using hnsw (embedding vector_l2_ops);
create index on passages using search (body) with (config = 'english');
create index on passages using gin (words);
create index on passages using gin (body gin_trgm_ops);
create index on passages using gin (tags);
create index on passages using gin (doc jsonb_path_ops);
create table saved_queries (query tsquery, config regconfig);
insert into saved_queries values ('rewritten <-> note & river:*', 'english');

create table stations (id int primary key, name text);
create collection tracks type document strict (origin int, destination int, minutes int, primary key (origin, destination)) partition by (origin) placed with stations;
create property graph railway vertex tables (stations) edge tables (tracks source key (origin) references stations destination key (destination) references stations);
insert into stations values (1, 'Basel'), (2, 'Olten'), (3, 'Bern');
insert into tracks values (1, 2, 25), (2, 3, 27), (1, 3, 58);

create function twice(n int default 21) returns int language sql immutable return 2 * n;
create function countdown(n int) returns setof int language plpgsql as $$ begin for i in reverse n..1 loop return next i; end loop; end $$;
create function add_square(total bigint, n int) returns bigint language sql immutable as 'select total + n * n';
create aggregate sum_of_squares(int) (sfunc = add_square, stype = bigint, initcond = '0');
create table orders (id int primary key, total int default twice() check (twice(total) >= 0));
create index on orders (twice(total));
create table order_log (id int, operation text);
create function log_order() returns trigger language plpgsql security definer as $$ begin insert into order_log values (new.id, tg_op); return null; end $$;
create trigger logged after insert or update of total on orders for each row when (new.total > 10) execute function log_order();
create procedure add_order(n int) language sql as 'insert into orders (id) values (n)';
call add_order(1);
grant select on passages, saved_queries, stations, tracks, orders, order_log to reader;
grant insert on orders to reader;
grant select on property graph railway to reader;
-- This function fires the trigger and then undoes its writes, so that check.sql can run repeatedly.
create function try_order() returns text language plpgsql as $$ begin call add_order(2); raise exception '%', (select string_agg(id || ' ' || operation, ', ' order by id) from order_log); exception when raise_exception then return sqlerrm; end $$;

-- The role reader owns one event object of each kind, so that it can see their states.
grant create on database nodedb to reader;
grant pg_use_webhooks to reader;
create extension pg_cron;
grant usage on schema cron to reader;
set role reader;
create table parcels (id int primary key, city text, kg int, at timestamptz default '2026-01-01 00:00+00');
create table parcel_log (id int);
create timeseries depot_visits (time timestamptz, door text tag, people int);
create change stream parcel_changes on parcels with (retention = '100 years');
create consumer group couriers on parcel_changes;
create topic notices with (retention = '100 years');
create consumer group clerks on notices;
create function log_parcel() returns trigger language plpgsql as $$ begin insert into parcel_log values (new.id); return null; end $$;
create trigger logged_later after insert on parcels for each row with (execution = async) execute function log_parcel();
create materialized view parcel_weights streaming as select city, count(*), sum(kg) from parcels group by city;
create materialized view hourly_visits streaming as select time_bucket('1 hour', time) as hour, sum(people) from depot_visits group by 1;
create alert overloaded on parcels when sum(kg) > 1000 over '1 hour' using at group by city then notify depot;
create retention policy keep on parcels (at) drop after '100 years';
create schedule never cron '0 0 30 2 *' with (time_zone = 'Europe/Zurich') as delete from parcel_log;
select cron.schedule('0 0 31 4 *', 'vacuum');
-- This webhook never sends anything: its topic stays empty, and the server allows no destination.
create topic unused;
create consumer group hook on unused with (webhook_url = 'https://hooks.invalid/', webhook_secret = 'whsec_c2VjcmV0IG9mIHRoZSByZWxlYXNlZCBkYXRh');
insert into parcels (id, city, kg) values (1, 'Basel', 3), (2, 'Bern', 4), (3, 'Basel', 5);
insert into depot_visits values ('2026-01-01 07:10+00', 'front', 3), ('2026-01-01 07:40+00', 'back', 4);
publish to notices key 'k' 'first';
publish to notices key 'k' 'second';
begin;
select payload from topic notices consumer group clerks limit 1;
commit offsets on notices consumer group clerks;
commit;
refresh materialized view parcel_weights;
refresh materialized view hourly_visits;
do $$ begin while (select count(*) from parcel_log) < 3 loop perform pg_sleep(0.1); end loop; end $$;
