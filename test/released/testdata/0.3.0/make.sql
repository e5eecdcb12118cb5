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
