select count(*) from person;
select * from shop.cheap;
select tablename, tableowner from pg_tables where schemaname in ('public', 'shop') order by 1;
select rolname, rolcanlogin from pg_roles where rolname in ('ada', 'reader') order by 1;
insert into shop.item values (7, 'small', 0);
begin; update shop.item set price = 3; truncate no_key; alter table person add column n int; drop view shop.cheap; rollback;
begin; create table public.mine (a shop.size); create table shop.mine (a int); create schema mine; rollback;
create user eve;
