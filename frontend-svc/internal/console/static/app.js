// The application shell handles the login, and shows the page that the URL's fragment selects.
import {activity} from './activity.js';
import {get, post, request} from './api.js';
import {cluster} from './cluster.js';
import {collections} from './collections.js';
import {fill, h} from './dom.js';
import {events} from './events.js';
import {graphs} from './graphs.js';
import {search} from './search.js';
import {series} from './series.js';
import {forget, sql} from './sql.js';
import {brand, button, icon, note, toast} from './widgets.js';

// A page's draw function receives the user, the URL parameters, and a signal that aborts when the user
// leaves the page. It returns the page's elements.
const pages = [
  {name: 'cluster', title: 'Cluster', draw: cluster, superuser: true},
  {name: 'sql', title: 'SQL', draw: sql},
  {name: 'collections', title: 'Collections', draw: collections},
  {name: 'activity', title: 'Activity', draw: activity},
  {name: 'series', title: 'Time series', draw: series},
  {name: 'graphs', title: 'Graphs', draw: graphs},
  {name: 'search', title: 'Search', draw: search},
  {name: 'events', title: 'Events', draw: events},
];

const app = document.getElementById('app'), root = document.documentElement;
let user, shown;

function show() {
  shown?.abort();
  shown = new AbortController();
  if (user) frame(); else login();
  (app.querySelector('[data-first]') ?? app.querySelector('main')).focus({preventScroll: true});
}

function become(who) {
  user = who;
  show();
}

function frame() {
  const [name, parameters] = location.hash.slice(1).split('?');
  const offered = pages.filter(p => user.superuser || !p.superuser);
  const page = offered.find(p => p.name === name) ?? offered[0];
  const tool = (name, title, onclick) => button(icon(name), onclick, {title, 'aria-label': title});
  document.title = `${page.title} · NodeDB`;
  fill(app,
    h('aside', brand(),
      h('nav', {'aria-label': 'Pages'}, offered.map((p, i) =>
        h('a', {href: '#' + p.name, accesskey: i + 1, 'aria-current': p === page && 'page'}, icon(p.name), p.title))),
      h('div.account', h('span', user.user), tool('theme', 'Light or dark', flip), tool('out', 'Log out', logout))),
    h('main', {tabindex: -1}, page.draw({user, params: new URLSearchParams(parameters), signal: shown.signal})));
}

function login() {
  const name = h('input', {name: 'user', required: true, autocomplete: 'username', autocapitalize: 'off', value: 'nodedb'});
  const password = h('input', {name: 'password', type: 'password', autocomplete: 'current-password', 'data-first': true});
  const errors = h('div');
  const onsubmit = event => {
    event.preventDefault();
    post('login', {user: name.value, password: password.value, cookie: true}).then(become, error => {
      fill(errors, note('bad', error.message));
      password.select();
    });
  };
  document.title = 'Log in · NodeDB';
  fill(app, h('main.login', h('form.card', {onsubmit},
    h('h1', brand()), h('label', 'User', name), h('label', 'Password', password), errors, h('button.primary', 'Log in'),
    h('p.muted', 'If you set no password at the first start, the server generated one and wrote it to the file ', h('code', 'password'),
      ' in its data directory.'))));
}

function logout() {
  request('POST', 'logout').then(() => {
    forget();
    become(null);
  }, error => toast(error.message));
}

// flip switches between the system's colour scheme and the opposite one.
function flip() {
  const other = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  root.style.colorScheme = root.style.colorScheme === other ? '' : other;
  localStorage.setItem('theme', root.style.colorScheme);
}

root.style.colorScheme = localStorage.getItem('theme') ?? '';
become(await get('session').catch(() => null));
addEventListener('hashchange', show);
addEventListener('unauthorized', () => user && become(null));
