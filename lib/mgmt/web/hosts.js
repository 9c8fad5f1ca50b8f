// The computers that use volumes and are no nodes, and the target groups through which some of them do.
import { may } from './access.js';
import { feed } from './api.js';
import { computerName, hostsFeed } from './attach.js';
import { offer, offers } from './dialog.js';
import { h } from './dom.js';
import { count } from './format.js';
import { badge, card, commands, empty, heading, known, pageOf, pager, paging, search, table } from './parts.js';
import { addGroup, addHost, addPortal, deleteGroup, deleteHost, deletePortal, protocols, serviceHint } from './targets.js';

const actions = cell => may('POST SpTargetGroupAdd') ? [{ title: 'Actions', class: 'number actions', cell }] : [];

function blockHosts(hosts, query) {
  if (hosts.length === 0) return empty('There is none yet. The command sp-setup --add-host adds a hypervisor.');
  const page = pageOf(hosts, query, row => `${row.name} ${row.id} ${row.address} ${row.state}`);
  return page.total === 0 ? empty('No host has all of these words.') : [table([
    { title: 'Host', class: 'name', cell: row => row.name },
    { title: 'State', cell: row => badge({ up: 'ok', down: 'warning' }[row.state] ?? 'note', row.state) },
    { title: 'Address', class: 'name', cell: row => row.address || '–' },
    { title: 'Version', class: 'name', cell: row => row.version || '–' },
    { title: 'Number', class: 'number', cell: row => row.id },
    { title: 'Volumes', class: 'number', cell: row => count(row.attached) },
  ], page.rows, row => row.id), pager(page)];
}

function initiators(hosts) {
  const sessions = feed('sessions', 'SpTargetSessions', undefined, 5), counts = new Map();
  for (const { host } of sessions.data ?? []) counts.set(host, (counts.get(host) ?? 0) + 1);
  return hosts.length === 0 ? empty('There is none yet.') : table([
    { title: 'Host', class: 'wide', cell: row => [row.name, row.networks.length > 0 && h('p.dim', `from ${row.networks.join(', ')}`)] },
    { title: 'Protocol', cell: row => protocols[row.protocol] },
    { title: 'Authentication', cell: row => ({ host: 'one-way', both: 'mutual' })[row.authentication] ?? 'none' },
    { title: 'Exports', class: 'number', cell: row => count(row.exports) },
    { title: 'Sessions', class: 'number', cell: row => sessions.data && !sessions.stale ? count(counts.get(row.name) ?? 0) : '–' },
    ...actions(row => row.exports === 0 && offer('SpTargetHostDelete', 'delete-host', 'Delete', () => deleteHost(row), `Delete ${row.name}`)),
  ], hosts, row => row.name);
}

const groupState = ({ portals, servicesUp }) => portals.length === 0 ? badge('warning', 'no portal')
  : servicesUp === 0 ? badge('critical', 'not served') : badge('ok', 'served');

const groupTable = groups => groups.length === 0 ? empty('An export over NVMe/TCP or iSCSI needs a target group.') : table([
  { title: 'Group', class: 'wide', cell: row => [row.name, row.subsystem && h('p.dim', row.subsystem), serviceHint(row)] },
  { title: 'Protocol', cell: row => protocols[row.protocol] },
  { title: 'State', cell: groupState },
  { title: 'Exports', class: 'number', cell: row => count(row.exports) },
  ...actions(row => offers(
    offer('SpTargetPortalAdd', 'add-portal', 'Add a portal', () => addPortal(row.name), `Add a portal to ${row.name}`),
    row.exports === 0 && offer('SpTargetGroupDelete', 'delete-group', 'Delete', () => deleteGroup(row), `Delete ${row.name}`))),
], groups, row => row.name);

const portalTable = portals => portals.length === 0 ? empty('There is none yet.') : table([
  { title: 'Address', class: 'wide', cell: row => row.address },
  { title: 'Group', class: 'name', cell: row => row.group },
  { title: 'Home node', class: 'name', cell: row => row.homeNode ? [computerName(row.homeNode), row.fixed && ' (fixed)'] : 'any' },
  { title: 'Now on', class: 'name', cell: row => row.holderNode ? computerName(row.holderNode) : '–' },
  ...actions(row => offer('SpTargetPortalDelete', 'delete-portal', 'Delete', () => deletePortal(row), `Delete ${row.address}`)),
], portals, row => row.address);

export const hostList = ({ query }) => [
  heading('Hosts'),
  card('hosts', 'Hosts with sp-block', search('Search names, addresses, states', paging(query).match),
    known(hostsFeed(), hosts => blockHosts(hosts, query)), commands('sp-host list')),
  card('initiators', 'NVMe/TCP and iSCSI hosts', offers(offer('SpTargetHostAdd', 'add-host', 'Add a host', addHost)),
    known(feed('target hosts', 'SpTargetHosts', undefined, 5), initiators), commands('sp-target hosts', 'sp-target sessions')),
  card('groups', 'Target groups', offers(offer('SpTargetGroupAdd', 'add-group', 'Create a target group', addGroup)),
    known(feed('target groups', 'SpTargetGroups', undefined, 5), groupTable), commands('sp-target groups')),
  card('portals', 'Portals', null, known(feed('portals', 'SpTargetPortals', undefined, 5), portalTable), commands('sp-target portals')),
];
