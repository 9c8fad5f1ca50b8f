// The audit log of the node that serves the page; see sp-audit(8).
import { feed } from './api.js';
import { h } from './dom.js';
import { count, several, time, withOptions } from './format.js';
import { badge, card, commands, empty, heading, known, setQuery, table } from './parts.js';

const textFilters = [['volume', 'Volume'], ['token', 'Name of a token'], ['tenant', 'Tenant'], ['call', 'Call, or a part of it']];
const dayMs = 86400 * 1000;

// The start of a day like 2026-12-28 in milliseconds, or undefined for any other text.
function startOf(day) {
  const ms = Date.parse(`${day}T00:00:00Z`);
  return ms >= 0 && new Date(ms).toISOString().slice(0, 10) === day ? ms : undefined;
}

function filterFields(query) {
  const set = (name, value) => setQuery({ [name]: value, cursor: '' });
  const field = ([name, label]) => h('input', {
    'id': `filter-${name}`, 'type': 'search', 'placeholder': label, 'aria-label': label, 'value': query.get(name) ?? '',
    'maxlength': 200, 'autocomplete': 'off', 'spellcheck': 'false', 'oninput': event => set(name, event.target.value),
  });
  const choice = (id, text, refused) => h('button', {
    id, 'type': 'button', 'aria-pressed': String(query.has('refused') === refused),
    'onclick': () => set('refused', refused && '1'),
  }, text);
  return h('.filters', textFilters.map(field), field(['day', 'Day (YYYY-MM-DD)']),
    h('.choices', { 'role': 'group', 'aria-label': 'Outcome' }, choice('filter-all', 'All', false), choice('filter-refused', 'Refused', true)));
}

function outcomeOf(record) {
  if (record.kind === 'lost') return badge('critical', `${count(record.count)} lost`);
  const tone = { ok: 'ok', begun: 'note', unknown: 'unknown' }[record.outcome] ?? 'warning';
  return [badge(tone, record.outcome), record.count > 1 && h('p.dim', `${count(record.count)} times`)];
}

const whoOf = ({ token, service, tenant }) => [token || service || '–', tenant && h('p.dim', `tenant ${tenant}`)];
const sourceOf = ({ source, relay }) => [source || '–', relay && h('p.dim', `through ${relay}`)];

// A link leads to all records of that volume, under any name.
function subjectOf(record) {
  const { volumes = [] } = record;
  const isRepeated = ({ name, id }) => !name && volumes.some(other => other.name && other.id === id);
  const links = volumes.filter(volume => !isRepeated(volume)).map(({ name, id }, at, all) =>
    [at > 0 && (id && id === all[at - 1].id ? ' → ' : ', '), h('a', { href: `#/audit?volume=${encodeURIComponent(id ? `~${id}` : name)}` }, name || `~${id}`)]);
  return [links.length > 0 ? links : record.object, record.arguments !== '{}' && h('p.dim', record.arguments)];
}

const columns = [
  { title: 'Time', cell: record => h('span.whole', time(record.timeMs / 1000)) },
  { title: 'Who', class: 'word', cell: whoOf },
  { title: 'From', class: 'word', cell: sourceOf },
  { title: 'Call', class: 'call', cell: record => record.call },
  { title: 'Subject', class: 'wide', cell: subjectOf },
  { title: 'Outcome', class: 'actions', cell: outcomeOf },
];

// What a service has done without a request to the API, such as the report that a device is gone.
const isInternal = ({ kind, request, outcome }) => kind === 'command' && !request && outcome === 'ok';

function recordList({ node, records: all, next }, isNewest, isPending, showsInternal) {
  const records = all.filter(record => showsInternal || !isInternal(record));
  const hidden = all.length - records.length;
  const step = (id, text, cursor, isPossible) => h('button', {
    id, 'type': 'button', 'aria-disabled': String(!isPossible), 'onclick': () => isPossible && setQuery({ cursor }),
  }, text);
  return [
    records.length > 0 ? table(columns, records, record => record.hash)
      : empty(hidden > 0 ? 'Only records of services match in this part of the log.' : next ? 'No record in this part of the log matches. Older records may.' : 'No record matches. Volumes, tokens and tenants need their whole names.'),
    h('nav.pager', { 'aria-label': 'Pages' },
      h('span.dim', `This is the log of node ${node}. The command also shows what other nodes have refused.`),
      (showsInternal || hidden > 0) && h('button', { id: 'internal', type: 'button', onclick: () => setQuery({ internal: !showsInternal && '1' }) },
        showsInternal ? 'Hide records of services' : `Show ${several(hidden, 'record')} of services`),
      step('newest', 'Newest', '', !isNewest), step('older', 'Older', next, next && !isPending)),
  ];
}

export function auditLog({ query }) {
  const given = name => query.get(name)?.trim() || undefined;
  const filters = Object.fromEntries(textFilters.map(([name]) => [name, given(name)]));
  filters.call = filters.call?.toLowerCase();  // so a part of the name is enough
  filters.refused = query.has('refused');
  const cursor = given('cursor');
  const sinceMs = startOf(given('day'));
  const untilMs = sinceMs === undefined ? undefined : sinceMs + dayMs;
  const word = ms => ms !== undefined && new Date(ms).toISOString().slice(0, 10);
  const log = feed('audit', 'SpAudit', { ...filters, sinceMs, untilMs, cursor }, cursor ? 30 : 5);
  return [
    heading('Audit log'),
    card('audit', 'Changes and refusals', null, filterFields(query),
      given('day') && sinceMs === undefined ? empty('Enter the day as YYYY-MM-DD.')
        : known(log, page => recordList(page, !cursor, log.pending, query.has('internal'))),
      commands(withOptions('sp-audit list', { ...filters, since: word(sinceMs), until: word(untilMs) }))),
  ];
}
