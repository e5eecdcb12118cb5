// This module tokenizes SQL, as far as syntax highlighting and completion require.
import {quote, select} from './api.js';

const keywords = new Set(`ALL ALTER ANALYZE AND ANY ARRAY AS ASC BEGIN BETWEEN BY CASCADE CASE CAST CHECK COLLECTION
  COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS DEFAULT DELETE DESC DISTINCT DO DROP ELSE END EXCEPT EXISTS EXPLAIN
  FALSE FILTER FOR FOREIGN FROM FULL GROUP HAVING IF ILIKE IN INDEX INNER INSERT INTERSECT INTERVAL INTO IS JOIN KEY
  LATERAL LEFT LIKE LIMIT MERGE NOT NOTHING NOTIFY NULL OFFSET ON OR ORDER OUTER OVER PARTITION PRIMARY RECURSIVE
  REFERENCES RETURNING RIGHT ROLLBACK SCHEMA SELECT SET SHOW TABLE THEN TO TRUE TRUNCATE UNION UNIQUE UPDATE UPSERT
  USER USING VALUES VIEW WHEN WHERE WITH`.split(/\s+/));

const token = new RegExp([
  /(?<comment>--.*|\/\*[^]*?(?:\*\/|$))/,
  /(?<string>[eE]'(?:[^'\\]|\\[^])*'?|'[^']*'?|(?<tag>\$(?:[A-Za-z_]\w*)?\$)[^]*?(?:\k<tag>|$))/,
  /(?<number>\$?\d[\d.]*)/,
  /(?<name>[\p{L}_][\p{L}\d_$]*|"[^"]*"?)/u,
  /\s+|[^]/,
].map(part => part.source).join('|'), 'gu');

// tokens splits a text into {text, kind}. White space and punctuation have no kind.
export const tokens = sql => [...sql.matchAll(token)].map(({0: text, groups}) => ({
  text, kind: keywords.has(text.toUpperCase()) ? 'keyword' : Object.keys(groups).find(kind => groups[kind]),
}));

const spell = name => /^[a-z_][a-z\d_]*$/.test(name) && !keywords.has(name.toUpperCase()) ? name : quote(name);

// loadColumns returns the columns of all user tables.
export const loadColumns = () => select(`
  SELECT table_schema AS schema, table_name AS relation, column_name AS name, data_type AS type
  FROM information_schema.columns nodedb_console WHERE table_schema NOT IN ('pg_catalog', 'information_schema')`,
{max_rows: 10000});

// complete returns the word that ends at the caret, and its possible completions as {text, about}.
export function complete(sql, caret, columns) {
  const before = tokens(sql.slice(0, caret));
  const word = before.at(-1)?.kind ? before.pop().text : '';
  const previous = before.findLast(t => t.text.trim())?.text ?? '';
  const named = new Set(tokens(sql).flatMap(t => [t.text, t.text.toLowerCase()]));
  const used = columns.filter(c => named.has(spell(c.relation)));
  const fields = (used.length ? used : columns).map(c => ({name: c.name, text: spell(c.name), about: c.type}));
  const schema = c => c.schema === 'public' || previous === '.' ? '' : spell(c.schema) + '.';
  const tables = columns.map(c => ({name: c.relation, text: schema(c) + spell(c.relation), about: 'table'}));
  const words = previous === '.' ? [] : [...keywords].map(name => ({name, text: name, about: ''}));
  const all = /^(from|join|into|update|table)$/i.test(previous) ? tables : [...fields, ...tables, ...words];
  const start = word.replace(/^"/, '').toLowerCase();
  const fitting = new Map(all.filter(c => c.name.toLowerCase().startsWith(start)).map(c => [c.text, c]));
  const whole = keywords.has(word.toUpperCase()) || fitting.has(word);
  return {word, whole, offers: [...fitting.values()].slice(0, 8)};
}
