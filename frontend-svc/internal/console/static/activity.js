// The Activity page shows the open sessions and the statement statistics.
import {query, records, select} from './api.js';
import {fill, h, refill} from './dom.js';
import {coloured} from './editor.js';
import {duration, number, shorten} from './format.js';
import {
  ask, badge, button, card, choice, dialog, empty, figures, heading, live, notices, share, table, toast,
} from './widgets.js';

const orders = {
  'By mean time': 'mean_exec_time', 'By total time': 'total_exec_time', 'By longest time': 'max_exec_time', 'By calls': 'calls',
};

// The alias nodedb_console marks the console's own statements, so that they can be filtered out.
const statements = order => `
  SELECT pid, usename, application_name, state, query, query_start, backend_start, protocol, frontend,
    extract(epoch FROM clock_timestamp() - state_change) * 1000 AS age
  FROM pg_stat_activity nodedb_console LEFT JOIN nodedb_sessions USING (pid)
  WHERE pid <> pg_backend_pid() AND state IS NOT NULL ORDER BY state = 'idle', state, state_change;
  SELECT userid, query, calls, rows, mean_exec_time, max_exec_time, total_exec_time
  FROM pg_stat_statements nodedb_console
  WHERE queryid IS NOT NULL AND query NOT LIKE '%nodedb_console%' ORDER BY ${order} DESC LIMIT 50`;

const numeric = name => ({name, numeric: true});

export function activity({user, signal}) {
  const top = h('div.stack'), running = h('div', empty('Loading…')), slow = h('div');
  const idle = h('input', {type: 'checkbox', onchange: () => now()});
  let order = Object.values(orders)[0];
  const {state, errors, now} = live(signal, async () => {
    const answer = await query(statements(order), {signal, max_rows: 10000});
    const [sessions, tallies] = answer.results.map(records);
    const how = state => number(sessions.filter(s => state.test(s.state)).length);
    fill(top, notices(answer.notices),
      figures({Sessions: how(/./), Running: how(/active/), 'Idle in transaction': how(/transaction/), Idle: how(/idle$/)}));
    refill(running, sessionTable(sessions.filter(s => idle.checked || s.state !== 'idle'), now));
    refill(slow, tallyTable(tallies, order));
  });
  const reset = () => ask('Reset the statistics?', 'This clears the statement statistics on all gateways.', 'Reset',
    () => query('SELECT pg_stat_statements_reset() AS nodedb_console').then(now));
  return [
    heading('Activity', state), errors, top,
    card('Sessions', h('label.row', idle, 'Show idle sessions'), running),
    card('Slow statements', h('div.row',
      choice('Order', Object.keys(orders), 0, i => { order = Object.values(orders)[i]; now(); }),
      user.superuser && button('Reset…', reset),
    ), slow),
  ];
}

const statement = (sql, of) => sql && button(h('code', coloured(shorten(sql, 130))),
  () => dialog('Statement', h('pre', coloured(sql))),
  {class: 'link plain statement', 'aria-label': `${shorten(sql, 130)} (${of})`});

function sessionTable(sessions, changed) {
  if (sessions.length === 0) return empty('Nothing is running.');
  // The session may have moved on since it was displayed. Comparing the start time ensures that only
  // the displayed statement or session is interrupted.
  async function interrupt(s, verb, since, done) {
    const [row] = await select(`SELECT pg_${verb}_backend(pid) AS done FROM pg_stat_activity nodedb_console
      WHERE pid = $1 AND ${since} = $2`, {params: [Number(s.pid), s[since]]});
    toast(row?.done === 't' ? done : 'It had already finished.');
    changed();
  }
  const cancel = s => interrupt(s, 'cancel', 'query_start', 'Canceled.').catch(error => toast(error.message));
  const end = s => ask(`End session ${s.pid}?`, `${s.usename} will be disconnected, and any open transaction will be rolled back.`,
    'End session', () => interrupt(s, 'terminate', 'backend_start', 'Ended.'));
  return h('div.sessions', table('Sessions', ['Session', 'State', 'Statement', numeric('Actions')], sessions.map(s => [
    [h('strong', s.usename), ' ', s.application_name, h('small', `${s.pid} · ${s.protocol ?? ''} · ${s.frontend ?? ''}`)],
    [badge(s.state, {active: 'good', idle: ''}[s.state] ?? 'warn'), h('small', `for ${duration(s.age)}`)],
    statement(s.query, s.pid),
    [s.state === 'active' && button('Cancel', () => cancel(s), {'aria-label': `Cancel the statement of ${s.pid}`}), ' ',
      button('End…', () => end(s), {class: 'danger', 'aria-label': `End session ${s.pid}`})],
  ])));
}

function tallyTable(tallies, order) {
  if (tallies.length === 0) return empty('No statement has run yet.');
  return table('Slow statements', ['Statement', ...['Mean', 'Longest', 'Total', 'Calls', 'Rows'].map(numeric), ''],
    tallies.map(t => [
      statement(t.query, t.userid), duration(t.mean_exec_time), duration(t.max_exec_time), duration(t.total_exec_time),
      number(t.calls), number(t.rows), share(t[order], tallies[0][order]),
    ]));
}
