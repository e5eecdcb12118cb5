// This module draws a directed graph with a force-directed layout (Fruchterman and Reingold, 1991).
import {svg} from './dom.js';
import {shorten} from './format.js';

const width = 900, height = 480, margin = 44, radius = 7, rounds = 150;
// A drawing with more vertices or edges than this shows their labels only as tooltips.
const mostLabels = 80;

// network returns the drawing of rows of the form [from, to, label]. A row with a null end is a lone vertex.
export function network(rows) {
  const vertices = new Map();
  const vertex = name => name === null ? null : vertices.get(name) ?? vertices.set(name, {name}).get(name);
  const edges = rows.map(([from, to, label]) => ({from: vertex(from), to: vertex(to), label})).filter(e => e.from && e.to);
  const all = [...vertices.values()];
  arrange(all, edges);
  const parallel = new Map();
  return svg('svg.network', {viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': `${all.length} vertices and ${edges.length} edges`},
    svg('marker', {id: 'arrow', viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 6, markerHeight: 6, orient: 'auto'}, svg('path', {d: 'M0 0L8 4L0 8z'})),
    edges.map(e => {
      const pair = JSON.stringify([e.from.name, e.to.name]);
      parallel.set(pair, (parallel.get(pair) ?? 0) + 1);
      return drawEdge(e, parallel.get(pair), edges.length <= mostLabels);
    }),
    all.map(v => svg('g.vertex', svg('circle', {cx: v.x, cy: v.y, r: radius}, svg('title', v.name)),
      all.length <= mostLabels && svg('text', {x: v.x, y: v.y - radius - 5}, shorten(v.name, 18)))));
}

// drawEdge bends the nth edge between two vertices further than the one before it, so that all are visible.
function drawEdge({from, to, label}, n, labeled) {
  let path, x, y;
  if (from === to) {
    const size = 22 + 12 * n;
    [x, y] = [from.x, from.y + size];
    path = `M${from.x - 4} ${from.y + 6}c${-size} ${size} ${size + 8} ${size} 8 0`;
  } else {
    const length = Math.hypot(to.x - from.x, to.y - from.y) || 1, bend = (22 * n - 10) / length;
    const cx = (from.x + to.x) / 2 + (to.y - from.y) * bend, cy = (from.y + to.y) / 2 - (to.x - from.x) * bend;
    const gap = (radius + 2) / Math.hypot(to.x - cx, to.y - cy);
    [x, y] = [cx, cy + 4];
    path = `M${from.x} ${from.y}Q${cx} ${cy} ${to.x + (cx - to.x) * gap} ${to.y + (cy - to.y) * gap}`;
  }
  return svg('g.edge', svg('path', {d: path, 'marker-end': 'url(#arrow)'}, svg('title', `${from.name} → ${to.name}${label ? `: ${label}` : ''}`)),
    labeled && label && svg('text', {x, y}, shorten(label, 18)));
}

// arrange sets x and y of each vertex. Vertices repel each other, edges pull them together, and a weak pull
// toward the center keeps unconnected parts close. The same input always gives the same layout.
function arrange(vertices, edges) {
  vertices.forEach((v, i) => Object.assign(v, {x: Math.sqrt(i + 1) * Math.cos(2.4 * i), y: Math.sqrt(i + 1) * Math.sin(2.4 * i)}));
  const push = (a, b, force) => {
    const dx = a.x - b.x, dy = a.y - b.y, f = force(dx * dx + dy * dy + 1e-4);
    a.dx += dx * f; a.dy += dy * f; b.dx -= dx * f; b.dy -= dy * f;
  };
  const repel = square => 1 / square, attract = square => -Math.sqrt(square);
  for (let round = 0; round < rounds; round++) {
    for (const v of vertices) Object.assign(v, {dx: -0.15 * v.x, dy: -0.4 * v.y});
    vertices.forEach((a, i) => { for (let j = 0; j < i; j++) push(a, vertices[j], repel); });
    for (const e of edges) push(e.from, e.to, attract);
    const most = Math.sqrt(vertices.length) / 4 * (1 - round / rounds) ** 2;
    for (const v of vertices) {
      const step = Math.min(1, most / Math.hypot(v.dx, v.dy)) || 0;
      v.x += v.dx * step;
      v.y += v.dy * step;
    }
  }
  for (const [axis, size] of [['x', width], ['y', height]]) {
    const low = Math.min(...vertices.map(v => v[axis])), span = Math.max(...vertices.map(v => v[axis])) - low;
    const scale = Math.min(120, (size - 2 * margin) / span);
    for (const v of vertices) v[axis] = size / 2 + (v[axis] - low - span / 2) * scale;
  }
}
