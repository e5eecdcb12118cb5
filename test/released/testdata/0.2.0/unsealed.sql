-- These statements run after the rows of make.sql are sealed. They are too few to be sealed within a minute.
-- The first row is late: it belongs in the middle of a block. The second overwrites one field of a sealed row.
insert into metrics (time, host, f8, note) values ('2024-05-06 00:00:45Z', 'a', -1, 'late');
insert into metrics (time, host, i4) values ('2024-05-06 00:01:00Z', 'a', -4);
alter timeseries metrics add column rack text tag, add column added float8;
insert into metrics values ('2024-05-07 12:00Z', 'a', 'NaN', '-Infinity', -9223372036854775808, 2147483647, -32768, false, '', '1999-12-31 23:59:59.999999Z', 'r1', '-0');
grant select on probes to reader;
