// The page of a cluster (sp-web(7)): the token, the frame around the views, and which one is shown.
import { ask, keepDrawing, redraw, session } from './api.js';
import { careOverview, oneEntity } from './care.js';
import { oneDisk, overview } from './cluster.js';
import { h, update } from './dom.js';
import { span } from './format.js';
import { health, layoutFeed, statusFeed } from './health.js';
import { badge, command, empty, place } from './parts.js';
import { oneVolume, slowVolumes, volumeList } from './volumes.js';

const tabs = [['', 'Overview'], ['volumes', 'Volumes'], ['slow', 'Slow volumes'], ['care', 'Care and sites']];
// Each with the tab that it belongs to.
const views = new Map([
  ['', [overview, '']], ['disk', [oneDisk, '']], ['volumes', [volumeList, 'volumes']],
  ['volume', [oneVolume, 'volumes']], ['slow', [slowVolumes, 'slow']], ['care', [careOverview, 'care']],
  ['entity', [oneEntity, 'care']],
]);
const nowhere = () => empty('The page has no such view.');

const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const theme = () => localStorage.getItem('theme') ?? (prefersDark.matches ? 'dark' : 'light');

// Back at what the system prefers, the page follows that again.
function changeTheme() {
  const other = theme() === 'dark' ? 'light' : 'dark';
  (other === 'dark') === prefersDark.matches ? localStorage.removeItem('theme') : localStorage.setItem('theme', other);
  redraw();
}

const logo = () => h('img', { src: 'web/icon.svg', alt: '', width: 28, height: 28 });
const notEncrypted = () => !isSecureContext &&
  h('p.dim', { id: 'plain' }, 'This connection is not encrypted: the network sees the token. See man sp-web.');

let complaint = '';

async function signIn(event) {
  event.preventDefault();
  const field = document.getElementById('token'), token = field.value.trim();
  try {
    session.refused = !/^[!-~]+$/.test(token);  // no header can hold it
    complaint = '';
    if (!session.refused) session.set(await ask('SpLayout', undefined, { token, patience: 15 }) && token);
  } catch (error) {
    session.refused = error.name === 'notAuthorized';
    complaint = `${error.message}.`;
  }
  field.select();
  redraw();
}

const tokenForm = () => h('main.gate', { key: 'gate' }, h('form.card', { onsubmit: signIn },
  h('.brand', logo(), h('h1', 'Storage cluster')),
  h('input', { hidden: true, autocomplete: 'username', value: 'sp' }),  // for password managers
  h('label', { for: 'token' }, 'Token of the control API'),
  h('input', { id: 'token', type: 'password', required: true, autocomplete: 'current-password', 'aria-describedby': 'complaint' }),
  h('p.outcome.critical', { id: 'complaint', role: 'alert' }, session.refused ? 'This is not the token of this cluster.' : complaint),
  h('button.primary', 'Open'),
  h('p.dim', 'It is in the file that sp.toml names as token_file, and stays in this tab.'),
  notEncrypted()));

// Every management service serves the page, so the others are the way on when this one is silent
// or cut off. They are remembered, as it cannot be asked then.
function otherPages() {
  const { data } = layoutFeed();
  const others = data?.nodes.filter(node => node.mgmt && node.id !== data.self)
    .sort((a, b) => b.mgmtUp - a.mgmtUp).map(node => [node.name, node.mgmt]);
  if (others?.length) sessionStorage.setItem('others', JSON.stringify(others));
  return JSON.parse(sessionStorage.getItem('others')) ?? [];
}

function silence() {
  const status = statusFeed(), others = otherPages();
  if (!status.stale && (status.data?.cluster.quorum !== false || others.length === 0)) return null;
  const why = !status.stale ? 'This node sees no quorum; it may be cut off' : status.error?.message ?? `${location.host} does not answer`;
  return h('.silence', { id: 'silence' },
    h('p', h('b', { role: 'alert' }, `${why}. `), status.stale && status.data && `What you see is ${span(status.age)} old. `, 'The page keeps asking.'),
    others.length === 0 ? command('sp-status') : h('p', 'Open it on ', others.map(([name, address], i) =>
      [i > 0 && ', ', h('a', { href: `http://${address}/${location.hash}` }, name)])));
}

function frame() {
  const here = place(), [view, tab] = views.get(here.view) ?? [nowhere];
  const { tone, word } = health(), name = statusFeed().data?.cluster.name ?? 'sp';
  document.title = `${word} · ${name}`;
  const skip = event => { event.preventDefault(); document.querySelector('main').focus(); };
  return [
    h('a.skip', { href: '#/', onclick: skip }, 'To the content'),
    h('header.masthead', h('.inner',
      h('.brand', logo(), h('b.cut', name), h('a', { id: 'state', href: '#/' }, badge(tone, word))),
      h('nav', { 'aria-label': 'Views' }, tabs.map(([to, text]) => h('a', { href: `#/${to}`, 'aria-current': to === tab && 'page' }, text))),
      h('.tools', h('button', { id: 'theme', type: 'button', onclick: changeTheme }, theme() === 'dark' ? 'Light' : 'Dark'),
        h('button', { id: 'leave', type: 'button', onclick: () => { session.set(null); redraw(); } }, 'Sign out')))),
    silence(),
    h('main', { key: here.path, tabindex: -1 }, view(here), notEncrypted()),
  ];
}

const page = document.getElementById('page');
let asksForToken = false;

keepDrawing(() => {
  document.documentElement.dataset.theme = theme();
  if (!session.token) document.title = 'sp';
  update(page, session.token ? frame() : [tokenForm()]);
  if (!session.token && !asksForToken) document.getElementById('token').focus();
  asksForToken = !session.token;
});

prefersDark.onchange = redraw;
onhashchange = () => { redraw(); scrollTo(0, 0); };
onkeydown = event => {
  const field = document.getElementById('search');
  if (event.key !== '/' || !field || event.target.matches('input')) return;
  event.preventDefault();
  field.select();
  field.focus();
};
