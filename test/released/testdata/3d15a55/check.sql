select count(*), count(distinct email), sum(n) from person;
select * from seat order by id;
select * from no_key order by a;
select id, words from notes;
select value from visits where key = 'k';
select conname, pg_get_constraintdef(oid) from pg_constraint where contype in ('f', 'u') order by 1;
select pg_get_indexdef('person_name'::regclass);
insert into seat values (1, 'p70@example.com');
begin; update person set email = 'again@example.com' where id = 70; update seat set place = place + 1; select holder, place from seat where id = 70; rollback;
