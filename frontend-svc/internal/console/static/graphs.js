// The page that runs a query over a property graph and draws its result.
import {query, select} from './api.js';
import {fill, h} from './dom.js';
import {editor} from './editor.js';
import {count} from './format.js';
import {network} from './network.js';
import {button, card, choice, empty, heading, note, problem} from './widgets.js';

const mostRows = 300;
const name = String.raw`(?:"(?:[^"]|"")*"|[^\s",()]+)`;

export function graphs({signal}) {
  const content = h('div.stack', empty('Loading…'));
  select(`SELECT oid::regclass::text AS name, pg_get_propgraphdef(oid) AS definition FROM pg_catalog.pg_class
    WHERE relkind = 'g' AND has_table_privilege(oid, 'SELECT') ORDER BY 1`, {signal}).then(list => {
    fill(content, list.length ? explorer(list, signal) :
      h('div.card', empty(['There are no property graphs that you can read. Try ', h('code', 'CREATE PROPERTY GRAPH'), ' on the SQL page.'])));
  }, error => fill(content, problem(error)));
  return [heading('Graphs'), content];
}

// firstQuery returns a query for some edges of a graph. It names each vertex by the first property of its
// table, which it takes from the lines of the graph's definition.
function firstQuery({name: graph, definition}) {
  const [vertexTables] = definition.split('\n    EDGE TABLES (');
  const properties = [...vertexTables.matchAll(new RegExp(String.raw`^ {8}.*? PROPERTIES \((${name})[,)]`, 'gmu'))].map(found => found[1]);
  const label = v => [...new Set(properties)].map(p => `${v}.${p}::text`).join(', ') || "''";
  return `SELECT * FROM GRAPH_TABLE (${graph}
  MATCH (a)-[e]->(b)
  COLUMNS (concat_ws(' ', ${label('a')}) AS source, concat_ws(' ', ${label('b')}) AS target))
LIMIT 100`;
}

function explorer(list, signal) {
  const {element, area, set} = editor(run);
  const output = h('div'), definition = h('pre.place');
  let running;
  async function run() {
    running?.abort();
    const own = (running = new AbortController()).signal;
    fill(output, empty('Running…'));
    const drawn = await query(area.value, {max_rows: mostRows, signal: AbortSignal.any([signal, own])})
      .then(({results}) => drawing(results.at(-1) ?? {}), problem);
    if (!own.aborted) fill(output, drawn);
  }
  function show(i) {
    set(firstQuery(list[i]));
    fill(definition, list[i].definition);
    run();
  }
  show(0);
  return [
    h('section.card', element, h('footer', button('Draw', run, {class: 'primary'}), choice('Graph', list.map(g => g.name), 0, show),
      h('span.muted', 'Each row is an edge from its first column to its second. A third column labels the edge.'))),
    output, card('Definition', null, definition),
  ];
}

// edgesOf returns the edges that a result describes, as [from, to, label]. The rows of shortest_path are
// the vertices of one path.
function edgesOf(columns, rows) {
  const [table, vertex, cost] = ['vertex_table', 'vertex', 'cost'].map(wanted => columns.findIndex(c => c.name === wanted));
  if (vertex < 0 || !columns.some(c => c.name === 'step')) return rows;
  const several = table >= 0 && rows.some(row => row[table] !== rows[0][table]);
  const label = row => row ? (several ? `${row[table]} ` : '') + row[vertex] : null;
  return rows.map((row, i) => [label(row), label(rows[i + 1]), rows[i + 1]?.[cost]]);
}

function drawing({columns, rows, truncated}) {
  if (!columns || columns.length < 2) return note('warn', 'The result cannot be drawn.', 'The query must return at least two columns.');
  if (rows.length === 0) return h('div.card', empty('The query returned no rows.'));
  return card((truncated ? 'The first ' : '') + count(rows.length, 'row'), null, network(edgesOf(columns, rows)));
}
