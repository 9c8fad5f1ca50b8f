// What several views are made of.
import { member, redraw } from './api.js';
import { h } from './dom.js';
import { count, span } from './format.js';

// The address of a view: "#/volume/NAME?offset=100".
export function place() {
  const [path, query] = location.hash.slice(2).split('?');
  const [view, name = ''] = path.split('/');
  let decoded = name;
  try { decoded = decodeURIComponent(name); } catch { /* then it is meant as it stands */ }
  return { view, name: decoded, path, query: new URLSearchParams(query) };
}

export const link = (view, name) => `#/${view}/${encodeURIComponent(name)}`;

export function setQuery(changes) {
  const { path, query } = place();
  for (const [name, value] of Object.entries(changes)) value ? query.set(name, value) : query.delete(name);
  history.replaceState(history.state, '', `#/${path}?${query}`.replace(/\?$/, ''));
  redraw();
}

export const paging = query => ({
  match: query.get('match') ?? '',
  offset: Math.min(Math.max(parseInt(query.get('offset'), 10) || 0, 0), 1e9),
});

// One page of a list that the API returns whole, in the form that `pager` takes.
export function pageOf(all, query, textOf) {
  const { match, offset: wanted } = paging(query), words = match.toLowerCase().split(/\s+/);
  const rows = all.filter(row => words.every(word => textOf(row).toLowerCase().includes(word)));
  const offset = wanted < rows.length ? wanted : Math.floor(Math.max(rows.length - 1, 0) / 100) * 100;
  return { offset, total: rows.length, rows: rows.slice(offset, offset + 100) };
}

let sayingEnds;
export function say(text) {
  const said = document.getElementById('said');
  said.textContent = text;
  clearTimeout(sayingEnds);
  sayingEnds = setTimeout(() => { said.textContent = ''; }, 2500);
}

// The clipboard of the navigator is only there for pages that came encrypted.
async function copy({ currentTarget: button }) {
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code);
  const done = document.execCommand('copy') ||
    await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false);
  say(done ? 'Copied' : 'Selected: copy it with Ctrl+C');
}

// A command that is copied from the page of another member must not act on this cluster.
function atMember(text) {
  if (!member) return text;
  const program = text.match(/^sp-(attach|disk|node|snap|status|template|tenant|volume)\b/)?.[0];
  return program && !/[&|;]/.test(text) ? `${program} --in=${member}${text.slice(program.length)}` : `# on a node of ${member}: ${text}`;
}

export const copyable = text =>
  h('.command', h('code', text), h('button', { type: 'button', onclick: copy, 'aria-label': `Copy ${text}` }, 'Copy'));

// For a command that runs on a node of the cluster.
export const command = text => copyable(atMember(text));

export const commands = (...texts) => h('.commands', h('span.dim', 'As a command'), texts.filter(Boolean).map(command));

// Tones: ok, note, warning, critical, unknown. Each has a shape of its own, and a word.
export const badge = (tone, text) => h('span.badge', { class: tone }, text);

export const bar = (percent, tone) => h('span.bar', { class: tone, fill: percent, 'aria-hidden': 'true' });
export const fillTone = percent => percent >= 95 ? 'critical' : percent >= 85 ? 'warning' : '';

export const card = (id, title, aside, ...content) =>
  h('section.card', { id, 'aria-labelledby': `${id}-title` },
    h('header', h('h2', { id: `${id}-title` }, title), aside), content);

export const empty = (...content) => h('.empty', content);

export const heading = (title, back, ...beside) =>
  h('.heading', back && h('a.back', { href: back[0] }, back[1]), h('.title', h('h1', title), beside));

export const facts = pairs => h('dl.facts', pairs.filter(pair => pair?.[1] || pair?.[1] === 0)
  .map(([name, value]) => h('', { key: name }, h('dt', name), h('dd', value))));

// What a feed has, made by `make`; what is old is grey, and says so.
export function known(one, make) {
  const why = one.error?.message ?? 'no answer has come since';
  if (!one.data || one.error?.name === 'objectDoesNotExist')
    return empty(one.error ? [badge('unknown', 'Not known'), h('p', why)] : 'Asking…');
  return h('.known', { class: one.stale && 'stale', 'aria-busy': String(one.pending) },
    one.stale && h('p.old', `This is ${one.age >= 0 ? `${span(one.age)} old` : 'the last that was known'}: ${why}.`), make(one.data));
}

// Columns: {title, cell(row), class, sort}. On a narrow screen each row becomes a block.
export function table(columns, rows, keyOf, order) {
  const head = ({ title, sort, class: kind }) => {
    const active = sort && order.sort === sort;
    const onclick = () => setQuery({ sort, descending: active && !order.descending ? '1' : '', offset: '' });
    return h('th', { scope: 'col', class: kind, 'aria-sort': active && (order.descending ? 'descending' : 'ascending') },
      sort ? h('button', { type: 'button', id: `sort-${sort}`, onclick }, title) : title);
  };
  return h('table', { class: order && 'sorted' }, h('thead', h('tr', columns.map(head))),
    h('tbody', rows.map(row => h('tr', { key: keyOf(row) },
      columns.map(column => h('td', { class: column.class, 'data-title': column.title }, column.cell(row)))))));
}

export const search = (label, match) => h('input', {
  id: 'search', type: 'search', placeholder: label, 'aria-label': label, value: match, maxlength: 250,
  autocomplete: 'off', spellcheck: 'false', 'aria-keyshortcuts': '/',
  oninput: event => setQuery({ match: event.target.value, offset: '' }),
});

// Buttons that cannot be used stay in reach, so that the focus does not get lost at the last page.
export function pager({ offset, total, rows }) {
  const end = offset + rows.length;
  const step = (id, text, to, may) => h('button', {
    id, type: 'button', 'aria-disabled': String(!may), onclick: () => may && setQuery({ offset: to }),
  }, text);
  return total > rows.length && h('nav.pager', { 'aria-label': 'Pages' },
    h('span.dim', `${count(offset + 1)} to ${count(end)} of ${count(total)}`),
    step('previous', 'Previous', Math.max(offset - 100, 0), offset > 0), step('next', 'Next', end, end < total));
}
