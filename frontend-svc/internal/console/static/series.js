// The page that lists time-series collections and charts one of their fields.
import {query, quote, select} from './api.js';
import {lineChart} from './chart.js';
import {fill, h} from './dom.js';
import {card, choice, empty, heading, problem, table} from './widgets.js';

const hour = 3600, day = 24 * hour;
const ranges = [['Last hour', hour], ['Last day', day], ['Last week', 7 * day], ['Last 30 days', 30 * day], ['All time', null]];
const aggregates = [['Average', 'avg'], ['Minimum', 'min'], ['Maximum', 'max'], ['Sum', 'sum'], ['Count', 'count']];
// A chart uses the narrowest of these buckets, in seconds, that gives it at most mostPoints points.
const widths = [1, 5, 15, 60, 300, 900, hour, 3 * hour, 6 * hour, day, 7 * day, 30 * day, 365 * day, 3650 * day], mostPoints = 300;
const numericTypes = ['double precision', 'real', 'bigint', 'integer', 'smallint'];

const title = c => c.schema_name === 'public' ? c.collection_name : `${c.schema_name}.${c.collection_name}`;
const retention = c => c.drop_after === null ? 'forever' : c.drop_after + (c.paused === 't' ? ' (paused)' : '');

export function series({params, signal}) {
  const content = h('div.stack', empty('Loading…'));
  select(`SELECT s.relid, s.schema_name, s.collection_name, p.drop_after, p.paused,
      pg_size_pretty(pg_total_relation_size(s.relid)) AS size
    FROM pg_catalog.nodedb_series s LEFT JOIN pg_catalog.nodedb_retention_policies p USING (relid)
    WHERE has_table_privilege(s.relid, 'SELECT') ORDER BY 2, 3`, {signal}).then(list => {
    const chosen = list.find(c => c.collection_name === params.get('name') && c.schema_name === params.get('schema')) ?? list[0];
    fill(content, chosen ? [explorer(chosen, signal), overview(list, chosen)] :
      h('div.card', empty(['There are no time series that you can read. Try ',
        h('code', 'CREATE TIMESERIES cpu (time timestamptz, host text TAG, usage float8)'), ' on the SQL page.'])));
  }, error => fill(content, problem(error)));
  return [heading('Time series'), content];
}

function overview(list, chosen) {
  const link = c => h('a.link', {
    href: '#series?' + new URLSearchParams({schema: c.schema_name, name: c.collection_name}), 'aria-current': c === chosen,
  }, title(c));
  return card('Collections', null, table('Time-series collections', ['Name', {name: 'Size', numeric: true}, 'Retention'],
    list.map(c => [link(c), c.size, retention(c)])));
}

// explorer returns the card with the chart of a collection.
function explorer(c, signal) {
  const content = h('div', empty('Loading…'));
  select('SELECT column_name, role, data_type FROM pg_catalog.nodedb_series_columns WHERE relid = $1::text::oid ORDER BY column_number',
    {params: [c.relid], signal}).then(columns => {
    const fields = columns.filter(f => f.role === 'field' && numericTypes.includes(f.data_type)).map(f => f.column_name);
    const time = columns.find(f => f.role === 'time')?.column_name;
    fill(content, fields.length ? fieldChart(c, time, fields, signal) : empty('This collection has no numeric field.'));
  }, error => fill(content, problem(error)));
  return card(title(c), null, content);
}

function fieldChart(c, time, fields, signal) {
  const canvas = h('div'), chosen = {aggregate: 0, field: 0, range: 0};
  let loading;
  async function draw() {
    loading?.abort();
    const own = (loading = new AbortController()).signal;
    fill(canvas, empty('Loading…'));
    const drawn = await load(c, time, aggregates[chosen.aggregate][1], fields[chosen.field], ranges[chosen.range][1],
      AbortSignal.any([signal, own])).then(({columns, rows}) => rows.some(([, value]) => value !== null) ?
      lineChart(columns, rows) : empty('There are no values in this time range.'), problem);
    if (!own.aborted) fill(canvas, drawn);
  }
  const picker = (label, key, texts) => choice(label, texts, 0, i => { chosen[key] = i; draw(); });
  draw();
  return [h('div.row.controls', picker('Aggregate', 'aggregate', aggregates.map(([name]) => name)), 'of',
    picker('Field', 'field', fields), picker('Time range', 'range', ranges.map(([name]) => name))), canvas];
}

// load aggregates a field over all series by time bucket, for the last seconds or, if that is null, for all time.
async function load(c, time, aggregate, field, seconds, signal) {
  const from = `${quote(c.schema_name)}.${quote(c.collection_name)}`, t = quote(time);
  const where = seconds ? `WHERE ${t} >= now() - interval '${seconds} seconds' AND ${t} <= now()` : '';
  const span = seconds ?? Number((await select(`SELECT extract(epoch FROM max(${t}) - min(${t})) AS span FROM ${from}`, {signal}))[0].span);
  const width = widths.find(w => span / w <= mostPoints);
  const {results: [result]} = await query(`SELECT time_bucket(interval '${width} seconds', ${t}) AS time,
    ${aggregate}(${quote(field)}) AS ${quote(field)} FROM ${from} ${where} GROUP BY 1 ORDER BY 1`, {signal});
  return result;
}
