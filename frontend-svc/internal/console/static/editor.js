// The SQL editor is a text area on top of a syntax-highlighted copy of its text, with a completion list.
import {fill, h} from './dom.js';
import {complete, tokens} from './words.js';

// A text with more characters than this gets no highlighting and no completion.
const longest = 20000;

export const coloured = sql =>
  sql.length > longest ? sql : tokens(sql).map(t => t.kind ? h(`span.${t.kind}`, t.text) : t.text);

// editor returns its element and text area, a function set that replaces the text, and a function know
// that supplies the columns for completion.
export function editor(onrun) {
  const copy = h('pre', {'aria-hidden': true});
  const list = h('ul', {id: 'offers', role: 'listbox', 'aria-label': 'Completions'});
  const area = h('textarea', {
    'aria-label': 'SQL', 'aria-autocomplete': 'list', 'aria-controls': 'offers', 'data-first': true,
    spellcheck: 'false', autocapitalize: 'off', placeholder: 'SELECT …',
    oninput, onkeydown, onblur: close, onclick: close, onscroll: () => { copy.scrollTop = area.scrollTop; },
  });
  const element = h('div.editor', copy, area, list);
  let columns = [], word = '', offers = [], chosen = 0, typing = false;

  // paint redraws the highlighted copy, and returns a marker at the start of the word at the caret.
  function paint() {
    const at = offers.length ? area.selectionStart - word.length : 0, mark = h('span');
    fill(copy, coloured(area.value.slice(0, at)), mark, coloured(area.value.slice(at)), '\n');
    copy.scrollTop = area.scrollTop;
    return mark;
  }

  function draw() {
    fill(list, offers.map((offer, i) => h('li', {
      id: `offer-${i}`, role: 'option', 'aria-selected': i === chosen,
      onmousedown: event => { event.preventDefault(); accept(offer); },
    }, h('span', offer.text), h('small', offer.about))));
    area.setAttribute('aria-activedescendant', offers.length ? `offer-${chosen}` : '');
    const mark = paint();
    list.style.left = `clamp(0px, ${mark.offsetLeft - 12}px, 100% - ${list.offsetWidth}px)`;
    list.style.top = `${mark.offsetTop - area.scrollTop + 22}px`;
  }

  function close() {
    offers = [];
    typing = false;
    draw();
  }

  function open(asked) {
    const found = area.value.length <= longest && complete(area.value, area.selectionStart, columns);
    if (!found || !asked && (found.word.length < 2 || found.whole)) return close();
    ({word, offers} = found);
    chosen = 0;
    typing = true;
    draw();
  }

  function accept(offer) {
    area.selectionStart -= word.length;
    document.execCommand('insertText', false, offer.text); // unlike setRangeText, this can be undone
    close();
  }

  function oninput(event) {
    if (event.inputType === 'insertText' || offers.length) open(false); else close();
  }

  function onkeydown(event) {
    const {key} = event, command = event.ctrlKey || event.metaKey, step = {ArrowDown: 1, ArrowUp: -1}[key];
    if (command && key === 'Enter') {
      close();
      onrun(event.shiftKey);
    } else if (command && key === ' ') {
      open(true);
    } else if (offers.length && step) {
      chosen = (chosen + step + offers.length) % offers.length;
      draw();
    } else if (offers.length && (key === 'Tab' || key === 'Enter')) {
      accept(offers[chosen]);
    } else {
      if (/^(Escape|Arrow|Home|End|Page)/.test(key) && typing) close();
      return;
    }
    event.preventDefault();
  }

  function set(text) {
    area.value = text;
    close();
  }

  function know(all) {
    columns = all;
    if (typing) open(false);
  }
  return {element, area, set, know};
}
