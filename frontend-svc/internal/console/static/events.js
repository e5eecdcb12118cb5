// The Events page shows consumer groups, schedules, streaming views, alerts and webhooks, and a live tail.
import {query, records, select} from './api.js';
import {fill, h, refill} from './dom.js';
import {duration, number} from './format.js';
import {tail} from './tail.js';
import {badge, button, card, dialog, empty, figures, heading, live, problem, table} from './widgets.js';

// The alias nodedb_console keeps these statements off the Activity page. Times are in milliseconds.
const statements = `
  SELECT schema, source, name, owner, count(*) AS partitions, extract(epoch FROM max(lag)) * 1000 AS lag,
    CASE WHEN bool_or(state = 'lost') THEN 'lost' WHEN bool_or(state = 'snapshot') THEN 'snapshot'
      WHEN bool_or(state = 'leased') THEN 'reading' ELSE 'idle' END AS state
  FROM pg_catalog.nodedb_consumer_groups nodedb_console GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3;
  SELECT id, name, schedule, time_zone, state, last_status, error, extract(epoch FROM next_run - now()) * 1000 AS next
  FROM pg_catalog.nodedb_schedules nodedb_console ORDER BY name;
  SELECT schema_name AS schema, view_name AS name, state, error, extract(epoch FROM lag) * 1000 AS lag
  FROM pg_catalog.nodedb_streaming_views nodedb_console ORDER BY 1, 2;
  SELECT schema, name, source, condition, state, firing, pending, last_error AS error
  FROM pg_catalog.nodedb_alerts nodedb_console ORDER BY firing = 0, 1, 2;
  SELECT schema, source, name, receiver, state, dead_letters, last_error AS error
  FROM pg_catalog.nodedb_webhooks nodedb_console ORDER BY 1, 2, 3`;

const tones = {
  active: 'good', reading: 'good', succeeded: 'good', running: 'good', resolved: 'good',
  paused: 'warn', pending: 'warn', skipped: 'warn', unknown: 'warn', lost: 'bad', failing: 'bad', failed: 'bad', firing: 'bad',
};
const status = text => text === null ? '' : badge(text, tones[text]);
const numeric = name => ({name, numeric: true});
const qualified = (schema, name) => schema === 'public' ? name : `${schema}.${name}`;
const lag = ms => ms === null ? '' : Number(ms) === 0 ? 'none' : duration(ms);

export function events({signal}) {
  const top = h('div'), [consumers, schedules, views, alerts, webhooks] = Array.from({length: 5}, () => h('div', empty('Loading…')));
  const {state, errors} = live(signal, async () => {
    const [groupRows, scheduleRows, viewRows, alertRows, webhookRows] = (await query(statements, {signal})).results.map(records);
    fill(top, figures({
      'Consumer groups': number(groupRows.length), 'Greatest lag': lag(Math.max(0, ...[...groupRows, ...viewRows].map(r => r.lag))),
      Schedules: number(scheduleRows.length), 'Firing alerts': number(alertRows.filter(a => a.firing > 0).length),
    }));
    refill(consumers, list('Consumer groups', 'CREATE CONSUMER GROUP', groupRows,
      ['Group', 'Source', 'State', numeric('Partitions'), numeric('Lag')],
      g => [[g.name, h('small', g.owner)], qualified(g.schema, g.source), status(g.state), number(g.partitions), lag(g.lag)]));
    refill(schedules, list('Schedules', 'CREATE SCHEDULE', scheduleRows, ['Name', 'When', 'State', 'Last run', 'Next run', 'Error'], s => [
      button(s.name, () => showRuns(s, signal), {class: 'link', 'aria-label': `Runs of ${s.name}`}),
      [h('code', s.schedule), h('small', s.time_zone)], status(s.state), status(s.last_status),
      s.next === null ? '' : s.next > 0 ? `in ${duration(s.next)}` : 'due', s.error ?? '']));
    refill(views, list('Streaming views', 'CREATE MATERIALIZED VIEW … STREAMING', viewRows, ['Name', 'State', numeric('Lag'), 'Error'],
      v => [qualified(v.schema, v.name), status(v.state), lag(v.lag), v.error ?? '']));
    refill(alerts, list('Alerts', 'CREATE ALERT', alertRows, ['Name', 'Condition', 'State', numeric('Firing'), numeric('Pending'), 'Error'], a => [
      [qualified(a.schema, a.name), h('small', a.source)], a.condition, status(a.state), number(a.firing), number(a.pending), a.error ?? '']));
    refill(webhooks, list('Webhooks', 'WITH (webhook_url = …)', webhookRows, ['Name', 'Receiver', 'State', numeric('Dead letters'), 'Error'],
      w => [[w.name, h('small', qualified(w.schema, w.source))], w.receiver, status(w.state), number(w.dead_letters), w.error ?? '']));
  });
  return [
    heading('Events', state), errors, top, card('Consumer groups', null, consumers), card('Schedules', null, schedules),
    card('Streaming views', null, views), card('Alerts', null, alerts), card('Webhooks', null, webhooks), tail(signal),
  ];
}

const list = (label, statement, rows, columns, cells) =>
  rows.length ? table(label, columns, rows.map(cells)) : empty(['There are none that you can see. Try ', h('code', statement), '.']);

async function showRuns(schedule, signal) {
  const content = h('div', empty('Loading…'));
  dialog(`Latest runs of ${schedule.name}`, content);
  fill(content, await select(`SELECT date_trunc('second', due_at) AS due, status, message,
      extract(epoch FROM ended_at - started_at) * 1000 AS took
    FROM pg_catalog.nodedb_schedule_runs nodedb_console WHERE schedule_id = $1 ORDER BY due_at DESC LIMIT 50`,
  {params: [schedule.id], signal}).then(runs => runs.length === 0 ? empty('This schedule has not run yet.') :
    table('Runs', ['Due', 'Status', numeric('Duration'), 'Message'],
      runs.map(r => [r.due, status(r.status), r.took === null ? '' : duration(r.took), r.message ?? ''])), problem));
}
