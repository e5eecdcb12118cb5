// The Collections page lists the collections, and shows the documents of the selected one.
import {get, query, quote, request, select} from './api.js';
import {address, edit} from './document.js';
import {fill, h, refill} from './dom.js';
import {count, shorten} from './format.js';
import {button, card, empty, heading, problem, table} from './widgets.js';

const pageSize = 50, mostFields = 30;
const title = c => c.schema === 'public' ? c.name : `${c.schema}.${c.name}`;
const qualified = c => `${quote(c.schema)}.${quote(c.name)}`;

export function collections({params, signal}) {
  const content = h('div', empty('Loading…'));
  all(signal).then(list => {
    const chosen = list.find(c => c.name === params.get('name') && c.schema === params.get('schema')) ?? list[0];
    fill(content, chosen ? h('div.split', index(list, chosen), browser(chosen, signal)) :
      h('div.card', empty(['There are no collections yet. Try ', h('code', 'CREATE COLLECTION users'), ' on the SQL page.'])));
    if (params.size) content.querySelector('[aria-current]')?.focus();
  }, error => fill(content, problem(error)));
  return [heading('Collections'), content];
}

async function all(signal, cursor = '') {
  const {collections, next} = await get('collections?' + new URLSearchParams({limit: 1000, cursor}), signal);
  return next ? collections.concat(await all(signal, next)) : collections;
}

function index(list, chosen) {
  const links = h('nav', {'aria-label': 'Collections'});
  const draw = part => fill(links, list.filter(c => title(c).toLowerCase().includes(part.toLowerCase())).map(c =>
    h('a', {href: '#collections?' + new URLSearchParams({schema: c.schema, name: c.name}), 'aria-current': c === chosen},
      h('span', title(c)), h('small', c.kind.replace('_', '-')))));
  draw('');
  return h('div.card.index',
    h('input', {type: 'search', placeholder: 'Filter', 'aria-label': 'Filter', oninput: e => draw(e.target.value)}), links);
}

function browser(c, signal) {
  const size = h('span.muted'), content = h('div.data', empty('Loading…'));
  const failed = error => fill(content, problem(error));
  select('SELECT pg_size_pretty(pg_total_relation_size($1::text::regclass)) AS size', {params: [qualified(c)], signal})
    .then(([row]) => fill(size, row.size), () => {}); // loading the rows reports any error
  const keyspace = c.kind === 'keyspace'; // its values may be huge, so they are not loaded
  if (keyspace || !c.key?.length) {
    query(`SELECT ${keyspace ? 'key, kind, expires' : '*'} FROM ${qualified(c)} LIMIT ${pageSize}`, {signal}).then(({results: [r]}) => fill(content,
      table('Rows', r.columns, r.rows),
      h('footer.muted', keyspace ? `Up to ${pageSize} keys. Use SQL or a Redis client to read and change them.` :
        `Up to ${pageSize} rows. The table has no primary key, so use SQL to change them.`)), failed);
    return card(title(c), size, content);
  }

  let shown; // the cursors of all pages up to the current one
  const open = key => edit(c, key, () => load(shown));
  const turn = (text, to) => button(text, () => load(to), {disabled: !to, 'aria-label': text + ' page'});
  const load = cursors => page(c, (shown = cursors).at(-1), signal).then(({documents, next}) => refill(content,
    documents.length ? grid(c, documents, open) : empty('No documents.'),
    h('footer', turn('Previous', cursors.length > 1 && cursors.slice(0, -1)), turn('Next', next && [...cursors, next]),
      h('span.muted', `Page ${cursors.length}, ${count(documents.length, 'document')}`))), failed);
  load(['']);
  const parts = c.key.map(name => h('input', {placeholder: name, 'aria-label': `Key: ${name}`, required: true}));
  const onsubmit = event => {
    event.preventDefault();
    open(parts.map(part => part.value));
  };
  return card(title(c), [size, h('form.row.find', {onsubmit}, parts, h('button', 'Open')),
    button('New', () => open(null), {class: 'primary'})], content);
}

// page loads one page of documents. Numbers keep all their digits if the browser supports JSON.rawJSON.
async function page(c, cursor, signal) {
  const response = await request('GET', address(c, [], {limit: pageSize, cursor}), {signal});
  return JSON.parse(await response.text(),
    (_, value, context) => typeof value === 'number' && context ? JSON.rawJSON(context.source) : value);
}

function grid(c, documents, open) {
  const fields = [...new Set(documents.flatMap(d => Object.keys(d.document)))]
    .filter(name => !c.key.includes(name)).slice(0, mostFields);
  const text = value => value === null || typeof value === 'string' ? value : JSON.stringify(value);
  return table('Documents', [c.key.join(', '), ...fields], documents.map(({key, document}) => [
    button(shorten(key.join(', '), 40) || '""', () => open(key), {class: 'link', 'aria-label': `Edit ${key.join(', ')}`}),
    ...fields.map(name => Object.hasOwn(document, name) ? text(document[name]) : ''),
  ]));
}
