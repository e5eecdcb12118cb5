// This module implements the dialog that creates, edits and deletes a document.
import {request} from './api.js';
import {h} from './dom.js';
import {indent, shorten} from './format.js';
import {action, ask, button, dialog, problem, toast} from './widgets.js';

// address returns the API path of a document, or of its collection if key is empty.
export function address({schema, name}, key, params) {
  const path = [name, ...key];
  // A browser would normalize such a segment, and request a different resource.
  if (path.some(part => /^\.{0,2}$/.test(part))) throw new Error('A name or key that is empty, "." or ".." cannot be part of a URL. Use SQL instead.');
  return `collections/${path.map(encodeURIComponent).join('/')}?${new URLSearchParams({schema, ...params})}`;
}

// edit opens the document with the given key, or a new one. It saves with If-Match, so that it does not
// overwrite a concurrent change.
export async function edit(collection, key, changed) {
  const title = key ? shorten(key.join(', '), 80) : 'New document';
  let json = JSON.stringify(Object.fromEntries(collection.key.map(name => [name, '']))), headers;
  try {
    if (key) {
      const response = await request('GET', address(collection, key));
      json = await response.text();
      headers = {'If-Match': response.headers.get('ETag')};
    }
  } catch (error) {
    dialog(title, problem(error));
    return;
  }
  async function send(method, body, done) {
    await request(method, address(collection, key ?? []), {headers, body}).catch(error => {
      throw error.status === 412 ? new Error('This document has changed since you opened it. Open it again.') : error;
    });
    box.close();
    toast(done);
    changed();
  }
  const errors = h('div');
  const area = h('textarea', {
    'aria-label': 'Document', rows: 14, spellcheck: 'false', autocapitalize: 'off',
    onkeydown: e => e.key === 'Enter' && (e.ctrlKey || e.metaKey) && save.click(),
  }, indent(json));
  const save = action('Save', 'primary', errors, () => send(key ? 'PUT' : 'POST', area.value, 'Saved.'));
  const remove = () => ask('Delete this document?', title, 'Delete', () => send('DELETE', null, 'Deleted.'));
  const box = dialog(title, [area, errors], key && button('Delete…', remove, {class: 'danger'}), save);
}
