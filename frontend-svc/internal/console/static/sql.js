// The SQL page runs statements and shows their results.
import {query} from './api.js';
import {coloured, editor} from './editor.js';
import {fill, h} from './dom.js';
import {duration, shorten} from './format.js';
import {result} from './result.js';
import {button, dialog, empty, heading, note, notices, problem} from './widgets.js';
import {loadColumns, tokens} from './words.js';

// desk holds the editor, history and results, which survive switching pages and an expired login. It is
// kept only in memory, because statements may contain secrets.
let desk;

export function forget() {
  desk?.stop();
  desk = null;
}

export function sql({user}) {
  if (desk?.user !== user.user) {
    forget();
    desk = {user: user.user, ...newDesk()};
  }
  desk.learn();
  return desk.elements;
}

function newDesk() {
  let history = [], running;
  const {element, area, set, know} = editor(explains => run(explains ? 'FORMAT JSON' : ''));
  const learn = () => loadColumns().then(know, () => {}); // on failure, keywords are still completed
  const status = h('span.muted', {role: 'status'});
  const output = h('div.stack', empty('Ctrl+Enter runs the text or the selection. Ctrl+Space completes names. ' +
    'Each run uses a new session.'));
  const stop = () => running?.abort();
  const go = button('Run', () => running ? stop() : run(''), {class: 'primary'});

  // run executes the text. If options is not empty, it runs EXPLAIN with those options instead.
  async function run(options) {
    const selected = area.value.slice(area.selectionStart, area.selectionEnd);
    const text = selected || area.value;
    if (running || !text.trim()) return;
    const prefix = options && `EXPLAIN (${options}) `, began = performance.now();
    history = [text, ...history.filter(old => old !== text)].slice(0, 50);
    running = new AbortController();
    fill(go, 'Cancel');
    fill(status, 'Running…');
    try {
      const answer = await (prefix ? explain : query)(prefix + text, {signal: running.signal});
      fill(output, notices(answer.notices), answer.results.map(result));
      if (answer.results.some(r => /^(CREATE|ALTER|DROP)/.test(r.tag))) learn();
    } catch (error) {
      const at = error.position > prefix.length && [...text].slice(0, error.position - prefix.length - 1).join('').length;
      if (running.signal.aborted) fill(output, note('warn', 'Canceled.', 'Changes that were already committed are kept.'));
      else fill(output, problem(error), at !== false && place(text, at));
      if (at !== false && !selected) area.setSelectionRange(at, at);
    }
    running = null;
    fill(go, 'Run');
    fill(status, duration(performance.now() - began));
  }

  function recall() {
    const box = dialog('History', history.length === 0 ? empty('Nothing has run yet.') :
      h('div.history', history.map(text => button(h('code', coloured(shorten(text, 200))), () => {
        box.close();
        set(text);
        area.focus();
      }))));
  }

  return {learn, stop, elements: [
    heading('SQL', status, button('History', recall)),
    h('section.card', element, h('footer', go,
      button('Explain', () => run('FORMAT JSON'), {title: 'Ctrl+Shift+Enter'}),
      button('Run and explain', () => run('ANALYZE, FORMAT JSON')))),
    output,
  ]};
}

// explain rejects a text with several statements, because all but the first would be executed.
function explain(sql, options) {
  const all = tokens(sql).filter(t => t.kind !== 'comment' && t.text.trim());
  if (all.some((t, i) => t.text !== ';' && all[i - 1]?.text === ';')) {
    throw new Error('Select a single statement to explain.');
  }
  return query(sql, options);
}

// place shows the line that contains an error, and highlights the word at the error's position.
function place(text, at) {
  const lines = text.slice(0, at).split('\n'), [, word, rest] = text.slice(at).match(/^(\w+|.?)(.*)/u);
  return h('pre.card.place', h('span.muted', `Line ${lines.length}: `),
    lines.at(-1).slice(-80), h('mark', word || ' '), shorten(rest, 80));
}
