// These functions build DOM elements. Strings become text or attribute values, and never markup.

const present = x => x !== null && x !== undefined && x !== false;

// fill replaces an element's children. It flattens arrays, and omits null, undefined and false.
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

// h('tag.class', {attribute, onevent}, ...children) creates an element. The attributes are optional.
export const h = maker('http://www.w3.org/1999/xhtml');
export const svg = maker('http://www.w3.org/2000/svg');

// refill is fill for content that is redrawn repeatedly. Elements with the same aria-label keep their
// focus and scroll position.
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
