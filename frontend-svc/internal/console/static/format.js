// These functions format numbers, durations, sizes and JSON for display.

export const number = n => Number(n).toLocaleString('en');

export const count = (n, noun) => `${number(n)} ${noun}${Number(n) === 1 ? '' : 's'}`;

export const shorten = (text, most) => text.length > most ? text.slice(0, most - 1) + '…' : text;

export function duration(ms) {
  const [size, unit] = [[36e5, 'h'], [6e4, 'min'], [1e3, 's']].find(([size]) => ms >= size) ?? [1, 'ms'];
  const n = Math.max(ms / size, 0);
  return `${n.toFixed(n < 1 ? 2 : n < 10 ? 1 : 0)} ${unit}`;
}

export function bytes(n) {
  const [size, unit] = [[2 ** 30, 'GiB'], [2 ** 20, 'MiB'], [2 ** 10, 'KiB']].find(([size]) => n >= size) ?? [1, 'B'];
  return `${(n / size).toFixed(size > 1 && n < 10 * size ? 1 : 0)} ${unit}`;
}

// indent pretty-prints JSON without parsing its numbers, which may exceed JavaScript's precision.
export function indent(json) {
  let depth = 0;
  const line = () => '\n' + '  '.repeat(depth);
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
    switch (token) {
      case '{': case '[': depth++; return token + line();
      case '}': case ']': depth--; return line() + token;
      case ',': return token + line();
      case ':': return ': ';
      default: return token.trim();
    }
  });
}
