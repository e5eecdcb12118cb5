// The live tail shows the events of a change stream or a topic as they arrive.
import {post, select} from './api.js';
import {fill, h, refill} from './dom.js';
import {badge, button, card, choice, empty, problem, table} from './widgets.js';

const mostEvents = 100;

// parse keeps the digits of numbers, by turning them into strings that begin with a zero byte. No text
// from the database contains that byte. show reverses this.
const parse = json => JSON.parse(json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, t => t[0] === '"' ? t : `"\\u0000${t}"`));
const show = value => value === null ? '' : JSON.stringify(value).replace(/"\\u0000([^"]*)"/g, '$1');
const time = e => new Date(e.committed_at).toLocaleTimeString();

const layouts = {
  streams: {
    columns: ['Time', 'Table', 'Change', 'Before', 'After'],
    cells: e => [time(e), e.table, badge(e.op, {insert: 'good', update: 'warn', delete: 'bad'}[e.op]), show(e.before), show(e.after)],
  },
  topics: {columns: ['Time', 'Key', 'Payload'], cells: e => [time(e), e.key, e.payload]},
};

// tail returns a card that follows the chosen source until signal aborts.
export function tail(signal) {
  const tools = h('div.row.following'), state = h('span'), errors = h('div'), content = h('div', empty('Loading…'));
  let sources, chosen = 0, following;
  const toggle = button('Follow', () => following ? following.abort() : start());

  function start() {
    following = new AbortController();
    following.signal.onabort = () => {
      following = null;
      fill(toggle, 'Follow');
      fill(state);
    };
    fill(toggle, 'Stop');
    fill(errors);
    const own = following, ended = AbortSignal.any([signal, own.signal]);
    follow(sources[chosen], state, content, ended).catch(error => {
      if (!ended.aborted) fill(errors, problem(error));
      own.abort();
    });
  }

  select(`SELECT 'streams' AS kind, schema, name FROM pg_catalog.nodedb_change_streams nodedb_console
    UNION SELECT 'topics', schema, name FROM pg_catalog.nodedb_topics ORDER BY 1, 2, 3`, {signal}).then(all => {
    sources = all;
    if (all.length === 0) return fill(content, empty('There are no change streams or topics.'));
    fill(content, empty('Follow a change stream or a topic to see its new events.'));
    fill(tools, state, choice('Source', all.map(s => `${s.kind === 'topics' ? 'Topic' : 'Stream'} ${s.schema}.${s.name}`), 0, i => {
      chosen = i;
      following?.abort();
    }), toggle);
  }, error => fill(content, problem(error)));
  return card('Live tail', tools, errors, content);
}

// follow draws the newest events until signal aborts. It fails if the server ends the subscription.
async function follow({kind, schema, name}, state, content, signal) {
  const path = `${kind}/${encodeURIComponent(name)}`, {columns, cells} = layouts[kind];
  // An EventSource does not reveal why a request has failed, so a poll checks the source first.
  const {position} = await post(`${path}/poll?${new URLSearchParams({schema})}`, {after: 'now'}, signal);
  const source = new EventSource(`/v1/${path}/events?${new URLSearchParams({schema, after: position})}`);
  let newest = [], drawing;
  fill(content, empty('Waiting for events…'));
  source.onopen = () => fill(state, badge('Following', 'good'));
  source.onmessage = ({data}) => {
    newest = [data, ...newest.slice(0, mostEvents - 1)];
    drawing ??= setTimeout(() => {
      drawing = null;
      refill(content, h('div.data', table('Live tail', columns, newest.map(parse).map(cells))));
    }, 100);
  };
  await new Promise((resolve, reject) => {
    signal.onabort = resolve;
    source.addEventListener('closing', ({data}) => {
      const why = JSON.parse(data);
      if (why.status !== 503) reject(Object.assign(new Error(why.detail), why));
    });
    source.onerror = () => source.readyState === EventSource.CLOSED ?
      reject(new Error('The server has refused to continue.')) : fill(state, badge('Reconnecting', 'warn'));
  }).finally(() => {
    source.close();
    clearTimeout(drawing);
  });
}
