// The page of a cluster (sp-web(7)): the token, the frame around the views, and which one is shown.
import { may, seesCluster, whoFeed, withReasonForLack } from './access.js';
import { ask, keepDrawing, member, redraw, session } from './api.js';
import { auditLog } from './audit.js';
import { careOverview, oneEntity } from './care.js';
import { oneDisk, overview } from './cluster.js';
import { closeDialog, drawDialog, forgetOutcome, lastOutcome } from './dialog.js';
import { h, update } from './dom.js';
import { span, time } from './format.js';
import { health, layoutFeed, statusFeed } from './health.js';
import { hostList } from './hosts.js';
import { oneNode } from './node.js';
import { badge, command, empty, place } from './parts.js';
import { snapshotList } from './snapshots.js';
import { trashList } from './trash.js';
import { oneVolume, slowVolumes, volumeList } from './volumes.js';

// Those that the token may see. The page opens with the first.
const allowedTabs = () => [
  seesCluster() && ['', 'Overview'],
  may('GET SpVolumesPage') && ['volumes', 'Volumes'],
  may('GET SnapshotsList') && ['snapshots', 'Snapshots'],
  may('GET SpVolumesDeleted') && ['trash', 'Trash'],
  may('GET SpHostsList') && ['hosts', 'Hosts'],
  seesCluster() && ['slow', 'Slow volumes'],
  may('GET SpCare') && ['care', 'Backup'],
  may('GET SpAudit') && ['audit', 'Audit log'],
].filter(Boolean);
// Each with the tab that it belongs to.
const views = new Map([
  ['', [overview, '']], ['disk', [oneDisk, '']], ['node', [oneNode, '']], ['volumes', [volumeList, 'volumes']],
  ['volume', [oneVolume, 'volumes']], ['slow', [slowVolumes, 'slow']], ['care', [careOverview, 'care']],
  ['entity', [oneEntity, 'care']], ['snapshots', [snapshotList, 'snapshots']], ['trash', [trashList, 'trash']],
  ['audit', [auditLog, 'audit']], ['hosts', [hostList, 'hosts']],
]);
const nowhere = () => empty('The page has no such view.');
const notAllowed = () => empty(whoFeed().data ? 'This token may not see this view.' : 'Asking…');

function viewAndTab(name, tabs) {
  const [view, tab] = views.get(name || (tabs[0]?.[0] ?? '')) ?? [];
  if (!view) return [nowhere];
  return tabs.some(([to]) => to === tab) ? [view, tab] : [notAllowed];
}

const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const theme = () => localStorage.getItem('theme') ?? (prefersDark.matches ? 'dark' : 'light');

// Back at what the system prefers, the page follows that again.
function changeTheme() {
  const other = theme() === 'dark' ? 'light' : 'dark';
  (other === 'dark') === prefersDark.matches ? localStorage.removeItem('theme') : localStorage.setItem('theme', other);
  redraw();
}

const logo = () => h('img', { src: 'web/icon.svg', alt: '', width: 28, height: 28 });
const encryptedPage = () => `https://${location.hostname}:${location.port || 80}${location.pathname}${location.search}${location.hash}`;
const notEncrypted = () => !isSecureContext &&
  h('p.dim', { id: 'plain' }, 'This connection is not encrypted: the network sees the token. ',
    h('a', { href: encryptedPage() }, 'Use HTTPS'), '.');

// A cluster that requires TLS would refuse the token, but only after the network has seen it.
async function turnsToHttps() {
  if (location.protocol !== 'http:') return false;
  const answer = await fetch('tls', { cache: 'no-store' }).catch(() => { throw new Error(`${location.host} does not answer`); });
  const { required } = await answer.json().catch(() => ({}));
  if (required) location.replace(encryptedPage());
  return required;
}

async function signIn(event) {
  event.preventDefault();
  const field = document.getElementById('token'), token = field.value.trim();
  try {
    if (await turnsToHttps()) return;
    session.complaint = /^[!-~]+$/.test(token) ? '' : 'This is not a token.';  // no header can hold it
    if (!session.complaint) session.set(await ask('SpWhoAmI', undefined, { token, patience: 15 }) && token);
  } catch (error) {
    session.complaint = `${error.name === 'notAuthorized' ? 'The cluster does not accept this token: ' : ''}${error.message}.`;
  }
  field.select();
  redraw();
}

const tokenForm = () => h('main.gate', { key: 'gate' }, h('form.card', { onsubmit: signIn },
  h('.brand', logo(), h('h1', 'Storage cluster')),
  notEncrypted(),
  wayBack(),
  h('input', { hidden: true, autocomplete: 'username', value: 'sp' }),  // for password managers
  h('label', { for: 'token' }, 'Token of the control API'),
  h('input', { id: 'token', type: 'password', required: true, autocomplete: 'current-password', 'aria-describedby': 'complaint' }),
  h('p.outcome.critical', { id: 'complaint', role: 'alert' }, session.complaint),
  h('button.primary', 'Open'),
  h('p.dim', 'Use a token of sp-token create, or the one in the file that sp.toml names as token_file. It stays in this tab.')));

// Every management service serves the page, so the others are the way on when this one is silent
// or cut off. They are remembered, as it cannot be asked then.
function otherPages() {
  if (member) return [];
  const data = seesCluster() ? layoutFeed().data : undefined;
  const others = data?.nodes.filter(node => node.mgmt && node.id !== data.self)
    .sort((a, b) => b.mgmtUp - a.mgmtUp).map(node => [node.name, node.mgmt]);
  if (others?.length) sessionStorage.setItem('others', JSON.stringify(others));
  return JSON.parse(sessionStorage.getItem('others')) ?? [];
}

function silence() {
  const status = seesCluster() ? statusFeed() : whoFeed(), others = otherPages();
  if (!status.stale && (status.data?.cluster?.quorum !== false || others.length === 0)) return null;
  const why = !status.stale ? 'This node sees no quorum; it may be cut off' : status.error?.message ?? `${location.host} does not answer`;
  return h('.silence', { id: 'silence' },
    h('p', h('b', { role: 'alert' }, `${why}. `), status.stale && status.data && `What you see is ${span(status.age)} old. `, 'The page keeps asking.'),
    others.length === 0 ? seesCluster() && command('sp-status') : h('p', 'Open it on ', others.map(([name, address], i) =>
      [i > 0 && ', ', h('a', { href: `${location.protocol}//${address}/${location.hash}` }, name)])));
}

const wayBack = () => member &&
  h('p', { id: 'member' }, 'This is the member ', h('b', member), '. ', h('a', { href: location.pathname }, `Back to ${location.host}`));

const signedInAs = ({ name, role, expires }) =>
  h('span.dim.cut', { id: 'who', title: expires ? `The token is valid until ${time(expires)}` : null }, `${name} (${role})`);

function frame() {
  const who = whoFeed().data, tabs = allowedTabs();
  const here = place(), [view, tab] = viewAndTab(here.view, tabs);
  const { tone, word } = seesCluster() ? health() : {};
  const name = [member ?? who?.cluster, who?.tenant].filter(Boolean).join(' · ') || 'sp';
  document.title = word ? `${word} · ${name}` : name;
  const skip = event => { event.preventDefault(); document.querySelector('main').focus(); };
  return [
    h('a.skip', { href: '#/', onclick: skip }, 'To the content'),
    h('header.masthead', h('.inner',
      h('.brand', logo(), h('b.cut', name), word && h('a', { id: 'state', href: '#/' }, badge(tone, word))),
      h('nav', { 'aria-label': 'Views' }, tabs.map(([to, text]) => h('a', { href: `#/${to}`, 'aria-current': to === tab && 'page' }, text))),
      h('.tools', who && signedInAs(who),
        h('button', { id: 'theme', type: 'button', onclick: changeTheme }, theme() === 'dark' ? 'Light' : 'Dark'),
        h('button', { id: 'leave', type: 'button', onclick: () => { session.set(null); redraw(); } }, 'Sign out')))),
    silence(),
    h('main', { key: here.path, tabindex: -1 }, wayBack(), lastOutcome(), withReasonForLack(() => view(here)), notEncrypted()),
  ];
}

const page = document.getElementById('page');
let asksForToken = false;

// The next token may be of somebody who must not see these.
function forgetSession() {
  document.title = 'sp';
  sessionStorage.removeItem('others');
  closeDialog();
  forgetOutcome();
}

keepDrawing(() => {
  document.documentElement.dataset.theme = theme();
  if (!session.token) forgetSession();
  update(page, session.token ? frame() : [tokenForm()]);
  drawDialog();
  if (!session.token && !asksForToken) document.getElementById('token').focus();
  asksForToken = !session.token;
});

turnsToHttps().catch(() => {});  // signIn() asks again
prefersDark.onchange = redraw;
onhashchange = () => { closeDialog(); redraw(); scrollTo(0, 0); };
// A quick change is over before the second click of a double click, which would make another one.
addEventListener('click', event => {
  if (event.detail < 2 || !/** @type {Element} */ (event.target).closest('button.primary, button.hold, [data-offer]')) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });
onkeydown = event => {
  const field = document.getElementById('search');
  if (event.key !== '/' || !field || event.target.matches('input, dialog *')) return;
  event.preventDefault();
  field.select();
  field.focus();
};
