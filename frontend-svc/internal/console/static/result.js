// This module shows the result of one statement as a table, a chart or a plan.
import {chart} from './chart.js';
import {fill, h} from './dom.js';
import {count} from './format.js';
import {plan} from './plan.js';
import {button, card, note, table} from './widgets.js';

const numeric = /^((small|big)int|int(eger|\d)|float\d|real|double precision|numeric(\(.*\))?)$/;

export function result({columns, rows, tag, truncated}) {
  if (!columns) return note('good', tag || 'Done.');
  if (tag === 'EXPLAIN') {
    if (columns[0].type === 'json') return plan(JSON.parse(rows[0][0])[0]);
    return card('Plan', null, h('pre.place', rows.join('\n')));
  }
  columns = columns.map(c => ({...c, numeric: numeric.test(c.type)}));
  const views = {Table: () => table('Result', columns, rows), Chart: () => chart(columns, rows)};
  const content = h('div.data'), tabs = Object.keys(views).map(name => button(name, () => show(name)));
  function show(name) {
    for (const tab of tabs) tab.setAttribute('aria-pressed', tab.textContent === name);
    fill(content, views[name]());
  }
  show('Table');
  return card((truncated ? 'The first ' : '') + count(rows.length, 'row'),
    rows.length > 0 && columns.some(c => c.numeric) && h('div.tabs', tabs), content);
}
