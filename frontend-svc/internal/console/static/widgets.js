// These are the widgets that all pages share.
import {fill, h, svg} from './dom.js';
import {shorten} from './format.js';

const icons = {
  cluster: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h0M8 17h0',
  sql: 'M5 7l5 5-5 5M13 17h6',
  collections: 'M4 5h16v14H4zM4 10h16M10 10v9',
  activity: 'M3 12h4l3-7 4 14 3-7h4',
  series: 'M4 4v16h16M8 15l4-5 3 3 5-7',
  graphs: 'M4 7a2 2 0 1 0 4 0a2 2 0 1 0-4 0M16 6a2 2 0 1 0 4 0a2 2 0 1 0-4 0M11 18a2 2 0 1 0 4 0a2 2 0 1 0-4 0M8 7l8-1M7 9l5 7M17.3 8l-3.6 8',
  search: 'M4 10.5a6.5 6.5 0 1 0 13 0a6.5 6.5 0 1 0-13 0M15.5 15.5L20 20',
  events: 'M13 3L5 14h6l-1 7 8-11h-6z',
  theme: 'M19 14.5A8 8 0 1 1 9.5 5a7 7 0 0 0 9.5 9.5z',
  out: 'M10 5H5v14h5M15 8l4 4-4 4M19 12H9',
};

export const icon = name => svg('svg.icon', {viewBox: '0 0 24 24', 'aria-hidden': true}, svg('path', {d: icons[name]}));

export const brand = () => h('div.brand', h('img', {src: '/console/logo.svg', alt: ''}), 'NodeDB');

export const button = (text, onclick, more) => h('button', {type: 'button', onclick, ...more}, text);

// A tone is good, warn, bad, or none.
export const badge = (text, tone = '') => h(`span.badge.${tone}`, text);

export const note = (tone, title, ...lines) =>
  h(`div.note.${tone}`, {role: tone === 'bad' && 'alert'},
    h('strong', title), lines.filter(Boolean).map(line => h('p', line)));

export const problem = e =>
  note('bad', e.message, e.details, e.advice, e.sqlstate && `SQLSTATE ${e.sqlstate}`);

export const notices = (all = []) => all.map(n => note(n.severity === 'WARNING' ? 'warn' : '', n.message));

export const empty = text => h('p.empty', text);

export const heading = (title, ...tools) => h('header.heading', h('h1', title), tools);

export const card = (title, tools, ...content) => h('section.card', h('header', h('h2', title), tools), content);

export const figures = all =>
  h('dl.figures', Object.entries(all).map(([name, value]) => h('div.card', h('dt', name), h('dd', value))));

export function share(part, whole) {
  const bar = h('i');
  bar.style.width = `${whole > 0 ? Math.min(100, 100 * part / whole) : 0}%`;
  return h('span.share', bar);
}

// choice returns a drop-down list. onchange receives the index of the selected text.
export const choice = (label, texts, chosen, onchange) =>
  h('select', {'aria-label': label, onchange: e => onchange(e.target.selectedIndex)},
    texts.map((text, i) => h('option', {selected: i === chosen}, text)));

// table returns a table of rows. A column is a name or {name, type, numeric}. Long values open in a dialog.
export function table(label, columns, rows) {
  const cell = value => {
    if (value === null) return h('span.null', 'NULL');
    if (typeof value !== 'string' || value.length <= 80) return value;
    return button(shorten(value, 80), () => dialog('Value', h('pre', value)), {class: 'link plain'});
  };
  const side = column => ({class: column.numeric && 'numeric'});
  return h('div.scroll', {tabindex: 0, role: 'region', 'aria-label': label}, h('table',
    h('thead', h('tr', columns.map(c => h('th', side(c), c.name ?? c, c.type && h('small', c.type))))),
    h('tbody', rows.map(row => h('tr', row.map((value, i) => h('td', side(columns[i]), cell(value))))))));
}

// dialog opens and returns a modal dialog, which has a Close button followed by the given buttons.
export function dialog(title, content, ...buttons) {
  const box = h('dialog', {'aria-label': title, onclose: () => box.remove()},
    h('h2', title), content, h('footer', button('Close', () => box.close()), buttons));
  document.querySelector('main').append(box);
  box.showModal();
  return box;
}

// action returns a button that calls work, and shows any failure in the element errors.
export function action(text, kind, errors, work) {
  let busy = false;
  return button(text, async () => {
    if (busy) return;
    busy = true;
    fill(errors);
    await work().catch(error => fill(errors, problem(error)));
    busy = false;
  }, {class: kind});
}

// ask requests confirmation before it calls work, for actions that cannot be undone.
export function ask(question, text, verb, work) {
  const errors = h('div');
  const box = dialog(question, [h('p', text), errors],
    action(verb, 'danger', errors, () => work().then(() => box.close())));
}

export function toast(text) {
  const message = h('p', text);
  fill(document.getElementById('toasts'), message);
  setTimeout(() => message.remove(), 3000);
}

// live calls load now and every two seconds until signal aborts. It pauses while the page is hidden
// or the user is interacting with it. It returns a status badge, an element for errors, and a function
// that reloads immediately.
export function live(signal, load) {
  const state = h('span'), errors = h('div');
  let timer;
  const held = () => document.hidden || !getSelection().isCollapsed || document.querySelector('dialog, main :active');
  const later = () => {
    clearTimeout(timer);
    timer = setTimeout(() => signal.aborted || (held() ? later() : now()), 2000);
  };
  async function now() {
    try {
      await load();
      fill(state, badge('Live', 'good'));
      fill(errors);
    } catch (error) {
      fill(state, badge('Out of date', 'bad'));
      fill(errors, problem(error));
    }
    later();
  }
  now();
  return {state, errors, now};
}
