// The page that searches a table by text or by vector, and shows the memory and progress of search indexes.
import {post, select} from './api.js';
import {fill, h, refill} from './dom.js';
import {bytes, count, duration, number} from './format.js';
import {badge, card, choice, empty, heading, live, problem, share, table} from './widgets.js';

const title = c => c.schema_name === 'public' ? c.collection_name : `${c.schema_name}.${c.collection_name}`;
const numeric = name => ({name, numeric: true});
const tones = {ready: 'good', building: 'warn', failed: 'bad'};

export function search({signal}) {
  const finder = h('div', h('div.card', empty('Loading…'))), indexes = h('div.stack');
  select(`SELECT * FROM (SELECT n.nspname AS schema_name, c.relname AS collection_name,
      EXISTS (SELECT FROM pg_catalog.pg_index x JOIN pg_catalog.pg_class i ON i.oid = x.indexrelid JOIN pg_catalog.pg_am m ON m.oid = i.relam
        WHERE x.indrelid = c.oid AND m.amname = 'search') AS text,
      ARRAY(SELECT a.attname FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
        WHERE a.attrelid = c.oid AND t.typname IN ('vector', 'halfvec') AND NOT a.attisdropped ORDER BY a.attnum) AS columns
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'm') AND n.nspname NOT IN ('pg_catalog', 'information_schema') AND has_table_privilege(c.oid, 'SELECT')) c
    WHERE text OR cardinality(columns) > 0 ORDER BY 1, 2`, {signal, format: 'json'}).then(list => fill(finder, list.length ? searcher(list, signal) :
    h('div.card', empty(['You can read no table with a vector column or a search index. Try ',
      h('code', 'CREATE INDEX ON articles USING search (body)'), ' on the SQL page.']))), error => fill(finder, problem(error)));
  const {state, errors} = live(signal, async () => refill(indexes, await indexCards(signal)));
  return [heading('Search', state), errors, finder, indexes];
}

// searcher returns the card with the search form and its hits.
function searcher(list, signal) {
  const input = (name, placeholder) => h('input', {name, placeholder, 'aria-label': placeholder, autocomplete: 'off', spellcheck: 'false'});
  const text = input('text', 'Words, "a phrase", -without, prefix*'), vector = input('vector', 'A vector, such as [0.1, 0.9]');
  const filter = input('filter', 'A filter, such as {"lang": "en"}'), columnChoice = h('span'), hits = h('div');
  let chosen, column, loading;
  function choose(i) {
    loading?.abort();
    chosen = list[i];
    column = chosen.columns[0];
    text.hidden = !chosen.text;
    vector.hidden = !column;
    fill(columnChoice, chosen.columns.length > 1 && choice('Vector column', chosen.columns, 0, j => { column = chosen.columns[j]; }));
    fill(hits);
  }
  async function onsubmit(event) {
    event.preventDefault();
    loading?.abort();
    const own = (loading = new AbortController()).signal, started = performance.now();
    try {
      const query = {limit: 20, text: text.hidden ? '' : text.value.trim(), filter: parse(filter, 'filter'), vector: parse(vector, 'vector')};
      if (query.vector) query.vector_column = column;
      const found = await post(`search/${encodeURIComponent(chosen.collection_name)}?${new URLSearchParams({schema: chosen.schema_name})}`,
        query, AbortSignal.any([signal, own]));
      fill(hits, hitTable(found.hits, performance.now() - started));
    } catch (error) {
      if (!own.aborted) fill(hits, problem(error));
    }
  }
  choose(0);
  return card('Try a search', [choice('Table', list.map(title), 0, choose), columnChoice],
    h('form.row.controls.query', {onsubmit}, text, vector, filter, h('button.primary', 'Search')), hits);
}

function parse(input, what) {
  try {
    return input.hidden || !input.value.trim() ? undefined : JSON.parse(input.value);
  } catch {
    throw new Error(`The ${what} is not valid JSON.`);
  }
}

function hitTable(hits, ms) {
  if (!hits.length) return empty('No row matches.');
  const measures = ['score', 'distance'].filter(name => name in hits[0]);
  const fields = [...new Set(hits.flatMap(hit => Object.keys(hit.document)))];
  const cell = value => value === undefined ? '' : value === null || typeof value === 'string' ? value : JSON.stringify(value);
  return [table('Hits', [...measures.map(numeric), ...fields],
    hits.map(hit => [...measures.map(name => hit[name]?.toPrecision(4) ?? null), ...fields.map(name => cell(hit.document[name]))])),
  h('footer.muted', `${count(hits.length, 'hit')} in ${duration(ms)}`)];
}

async function indexCards(signal) {
  const [all, builds] = await Promise.all([
    select('SELECT * FROM pg_catalog.nodedb_index_memory ORDER BY schema_name, collection_name, index_name, node', {signal}),
    select(`SELECT relid::regclass::text AS table_name, index_relid::regclass::text AS index_name, phase, tuples_done, tuples_total
      FROM pg_catalog.pg_stat_progress_create_index ORDER BY 1, 2`, {signal})]);
  const nodes = [...new Map(all.map(x => [x.node, x])).values()];
  return [
    builds.length > 0 && card('Being built', null, table('Index builds', ['Index', 'Table', 'Phase', 'Progress', numeric('Rows')],
      builds.map(b => [b.index_name, b.table_name, b.phase, share(Number(b.tuples_done), Number(b.tuples_total)),
        `${number(b.tuples_done)} of ${number(b.tuples_total)}`]))),
    card('Indexes in memory', null, all.length ?
      table('Indexes', ['Index', 'Table', 'Process', 'State', numeric('Rows'), numeric('Deleted rows'), numeric('Memory')],
        all.map(x => [x.index_name, title(x), x.node, badge(x.state, tones[x.state]), number(x.rows), number(x.dead_rows), bytes(x.bytes)])) :
      empty('There are no vector, text or trigram indexes.')),
    nodes.length > 0 && card('Index memory', null, table('Index memory', ['Process', 'Share', numeric('Used'), numeric('Limit')],
      nodes.map(x => [x.node, share(Number(x.node_bytes), Number(x.node_limit)), bytes(x.node_bytes), bytes(x.node_limit)]))),
  ];
}
