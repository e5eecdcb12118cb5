// These functions call the HTTP API. On failure they throw an Error with the fields of the server's
// error response.

// request sends body, which is already encoded as JSON, and returns the response if it is successful.
export async function request(method, path, {body, headers, signal} = {}) {
  let response;
  try {
    response = await fetch('/v1/' + path, {
      method, body, signal, headers: {'Content-Type': 'application/json', ...headers},
    });
  } catch (error) {
    throw signal?.aborted ? error : new Error('The server is not responding.');
  }
  if (response.ok) return response;
  if (response.status === 401) dispatchEvent(new Event('unauthorized'));
  const problem = await response.json().catch(() => ({}));
  throw Object.assign(new Error(problem.detail ?? response.statusText), problem, {status: response.status});
}

export const get = async (path, signal) => (await request('GET', path, {signal})).json();

export const post = async (path, value, signal) =>
  (await request('POST', path, {body: JSON.stringify(value), signal})).json();

// query runs SQL. Values are returned as text, as psql shows them, so that numbers lose no digits.
export const query = (sql, {signal, ...more} = {}) =>
  post('query', {sql, format: 'text', max_rows: 1000, settings: {application_name: 'console'}, ...more}, signal);

// records returns the rows of a result as objects.
export const records = ({columns, rows}) =>
  rows.map(row => Object.fromEntries(row.map((value, i) => [columns[i].name, value])));

export const select = async (sql, options) => records((await query(sql, options)).results[0]);

export const quote = name => `"${name.replaceAll('"', '""')}"`;
