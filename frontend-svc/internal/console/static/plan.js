// This module shows the output of EXPLAIN (FORMAT JSON) as a tree.
import {h} from './dom.js';
import {count, duration, number} from './format.js';
import {card, share} from './widgets.js';

const figure = /^(Node Type|Plans|Plan (Rows|Width)|(Startup|Total) Cost|Actual .*)$/;

// time returns a node's measured or else estimated time in milliseconds, including its inputs.
const time = node => 'Actual Total Time' in node ? node['Actual Total Time'] * node['Actual Loops'] : node['Total Cost'];

export function plan({Plan: root, 'Execution Time': took}) {
  return card('Plan', h('span.muted', took === undefined ? 'estimated' : `ran in ${duration(took)}`),
    h('div.plan', step(root, time(root))));
}

function rows({'Actual Rows': actual, 'Actual Loops': loops, 'Plan Rows': planned}) {
  if (actual === undefined) return planned !== undefined && count(planned, 'row');
  return [count(actual, 'row'), loops > 1 && ` × ${number(loops)}`, planned !== undefined && ` (${number(planned)} expected)`];
}

function step(node, whole) {
  const facts = Object.entries(node).filter(([name]) => !figure.test(name));
  return h('details', {open: true},
    h('summary', h('strong', node['Node Type']), h('span.muted', rows(node)),
      time(node) !== undefined && h('span.row', duration(time(node)), share(time(node), whole))),
    h('div', facts.map(([name, value]) => h('p', h('span.muted', name, ': '), h('code', String(value)))),
      node.Plans?.map(input => step(input, whole))));
}
