// This module plots a numeric column against another column, as a bar chart or a line chart.
import {fill, h, svg} from './dom.js';
import {shorten} from './format.js';
import {choice} from './widgets.js';

const height = 280, margin = {left: 56, right: 24, top: 12, bottom: 32};
const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});
const timed = column => /^(date|timestamp)/.test(column.type);

export function chart(columns, rows) {
  const numbers = columns.filter(c => c.numeric), names = all => all.map(c => c.name), canvas = h('div.chart');
  let x = columns[0], y = numbers.at(-1), line = timed(x) || rows.length > 50;
  const draw = () => paint(canvas, columns, rows, x, y, line);
  new ResizeObserver(draw).observe(canvas);
  return [h('div.row.controls',
    choice('Kind of chart', ['Bars', 'Line'], Number(line), i => { line = i === 1; draw(); }), 'of',
    choice('Values', names(numbers), numbers.length - 1, i => { y = numbers[i]; draw(); }), 'by',
    choice('Labels', names(columns), 0, i => { x = columns[i]; draw(); })), canvas];
}

// lineChart plots the second column against the first, without controls.
export function lineChart(columns, rows) {
  const canvas = h('div.chart');
  new ResizeObserver(() => paint(canvas, columns, rows, columns[0], columns[1], true)).observe(canvas);
  return canvas;
}

function paint(canvas, columns, rows, x, y, line) {
  const points = rows.map(row => ({label: row[columns.indexOf(x)] ?? 'NULL', text: row[columns.indexOf(y)]}))
    .map(p => ({...p, value: parseFloat(p.text), at: position(x, p.label)})).filter(p => Number.isFinite(p.value));
  const width = Math.max(canvas.clientWidth, 200);
  fill(canvas, svg('svg', {width, height, role: 'img', 'aria-label': `${y.name} by ${x.name}`}, plot(points, line, width)));
}

// position returns a label's numeric position on the x axis, or NaN if its column is not a number or time.
const position = (column, label) => column.numeric ? Number(label) :
  timed(column) ? Date.parse(label.replace(' ', 'T').replace(/T.*[+-]\d\d$/, '$&:00')) : NaN;

// ticks returns round numbers for the y axis, which span all values and 0.
function ticks(values) {
  const low = Math.min(0, ...values), high = Math.max(0, ...values) || (low ? 0 : 1);
  const rough = Math.max(high / 5 - low / 5, 1e-300), power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map(n => n * power).find(n => n >= rough), first = Math.floor(low / step);
  return Array.from({length: Math.ceil(high / step) - first + 1}, (_, i) => (first + i) * step);
}

function plot(points, line, width) {
  const scale = (from, to, start, end) => n => start + (end - start) * (to === from ? 0.5 : (n - from) / (to - from));
  if (line && points.every(p => Number.isFinite(p.at))) points.sort((a, b) => a.at - b.at);
  else points.forEach((p, i) => { p.at = i; });
  const marks = ticks(points.map(p => p.value)), right = width - margin.right, band = (right - margin.left) / points.length;
  const x = scale(points[0]?.at, points.at(-1)?.at, margin.left + band / 2, right - band / 2);
  const y = scale(marks[0], marks.at(-1), height - margin.bottom, margin.top);
  const title = p => svg('title', `${p.label}: ${p.text}`), thick = Math.min(band * 0.7, 64);
  const letters = !line && band > 35 ? Math.floor(band / 7) : 20;
  let free = 0; // the leftmost x at which the next label may start
  return [
    marks.map(n => [
      svg('line', {x1: margin.left, x2: right, y1: y(n), y2: y(n)}),
      svg('text', {x: margin.left - 8, y: y(n) + 4, 'text-anchor': 'end'}, compact.format(n)),
    ]),
    line && svg('polyline', {points: points.map(p => `${x(p.at)},${y(p.value)}`).join(' ')}),
    points.map(p => line ? svg('circle', {cx: x(p.at), cy: y(p.value), r: band > 8 ? 3 : 1}, title(p)) : svg('rect', {
      x: x(p.at) - thick / 2, y: y(Math.max(p.value, 0)), width: thick, height: Math.abs(y(p.value) - y(0)), rx: 3,
    }, title(p))),
    points.map(p => {
      const text = shorten(p.label, letters), half = text.length * 3.4;
      if (x(p.at) - half < free || x(p.at) + half > width) return null;
      free = x(p.at) + half + (letters === 20 ? 16 : 0);
      return svg('text', {x: x(p.at), y: height - 12, 'text-anchor': 'middle'}, text);
    }),
  ];
}
