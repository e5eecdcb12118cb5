// Elements. Strings become text or values of attributes, never markup.

const present = x => x !== null && x !== undefined && x !== false;

// fill replaces an element's children: lists are flattened, null and false left out.
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter(present));
  return element;
}

const maker = namespace => (selector, ...children) => {
  const [tag, ...classes] = selector.split('.');
  const element = document.createElementNS(namespace, tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(children[0]?.constructor === Object ? children.shift() : {})) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (present(value)) element.setAttribute(name, value);
  }
  return fill(element, children);
};

// h('tag.class', {attribute, onevent}, ...children) makes an element; the attributes may be left out.
export const h = maker('http://www.w3.org/1999/xhtml');
export const svg = maker('http://www.w3.org/2000/svg');

// refill is fill for what is drawn again and again: elements with the same name keep focus and
// scroll position.
export function refill(element, ...children) {
  const named = () => [...element.querySelectorAll('[aria-label]')].map(e => [e.getAttribute('aria-label'), e]);
  const was = new Map(named().map(([name, e]) => [name, [e.scrollLeft, e.scrollTop, e === document.activeElement]]));
  fill(element, children);
  for (const [name, e] of named()) {
    const [left, top, focused] = was.get(name) ?? [];
    if (left || top) e.scrollTo(left, top);
    if (focused) e.focus({preventScroll: true});
  }
}
