select count(*) from person;
select * from no_key order by a;
select key, kind, value, items, extract(epoch from expires) from db0 where key not like 'large%' and key <> 'sketch' order by key;
select key, kind, length(items::text), md5(items::text), md5(value) from db0 where key like 'large%' or key = 'sketch' order by key;
select key, value from sessions where key in ('a', 'b', '{a}c', 'd') order by key;
select key, value from db0 where key in ('string', 'deleted', 'expired');
