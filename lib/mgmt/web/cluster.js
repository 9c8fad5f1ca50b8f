// The overview, and one disk.
import { curves, rangeButtons } from './curves.js';
import { offers } from './dialog.js';
import { h } from './dom.js';
import { bytes, count, inUnit, several, shell, span } from './format.js';
import { findingList, health, healthCard, layoutFeed, statusFeed } from './health.js';
import { badge, bar, card, commands, empty, facts, fillTone, heading, known, link, table } from './parts.js';
import { diskRepairCard } from './repair.js';
import { fillOf, templatesFeed, usableTiles } from './space.js';
import { tenantsCard } from './tenant.js';
import { drainCard, maintenanceOffer, roomMaintenanceOffer } from './upkeep.js';

// Without a quorum a management service tells the last that it knew.
export function whileAgreed(one) {
  if (one.stale || statusFeed().data?.cluster.quorum !== false) return one;
  return { ...one, stale: true, age: NaN, error: new Error('there is no quorum') };
}

export function diskLook(disk, stale) {
  if (stale) return ['unknown', 'unknown'];
  if (disk.state !== 'up') return [{ draining: 'note', testing: 'warning' }[disk.state] ?? 'critical', disk.state];
  const tone = fillTone(disk.percent);
  if (tone !== 'critical' && ['failing', 'worn', 'hot'].includes(disk.drive?.health)) return ['warning', disk.drive.health];
  return tone ? [tone, tone === 'critical' ? 'full' : 'filling'] : ['ok', 'up'];
}

// A figure that a drive does not tell, as a hard disk its wear, is left out.
function driveFacts({ drive, serial }) {
  if (!drive) return [];
  if (['memory', 'model'].includes(drive.way)) return [['Driver', drive.way]];
  const figure = (value, unit) => value !== null ? `${value} ${unit}` : drive.health === 'unknown' && 'not known';
  const word = text => text === 'unknown' ? 'not known' : text;
  return [
    ['Drive', drive.serial !== serial && drive.serial], ['Driver', word(drive.way)], ['Health of the drive', word(drive.health)],
    ['Wear', figure(drive.wearPercent, '%')], ['Temperature', figure(drive.celsius, '°C')],
  ];
}

export function diskTile(disk, stale, remark) {
  const [tone, word] = diskLook(disk, stale);
  return h('a.disk', { key: disk.id, href: link('disk', disk.id), class: tone, 'data-disk': disk.id },
    h('span.top', h('b', String(disk.id)), badge(tone, word)), bar(disk.percent ?? 0, fillTone(disk.percent)),
    h('span.dim', remark ?? (disk.percent === undefined ? bytes(disk.capacity) : `${disk.percent} % of ${bytes(disk.capacity)}`)));
}

export const nodeLook = (node, stale) => stale ? ['unknown', 'unknown'] : 'maintenance' in node
  ? ['note', node.up ? 'maintenance' : 'down for maintenance'] : node.up ? ['ok', 'up'] : ['critical', 'down'];

function nodeRow(node, stale) {
  const active = !stale && statusFeed().data?.cluster.activeMgmt === node.id;
  const [tone, word] = nodeLook(node, stale);
  const roles = [`node ${node.id}`, node.faultSet, active && 'manages', !node.voting && 'no vote', node.maintenance];
  return h('li.node', { key: node.id, 'data-node': node.id },
    h('.about', h('.top', h('a', { href: link('node', node.id) }, h('b', node.name)), badge(tone, word)), h('span.dim', roles.filter(Boolean).join(' · '))),
    h('.disks', node.disks.length ? node.disks.map(disk => diskTile(disk, stale)) : h('span.dim', 'No disks')),
    offers(maintenanceOffer(node)));
}

function roomRow({ name, disks, space }, nodes, stale) {
  const isInMaintenance = nodes.every(node => 'maintenance' in node);
  const look = stale ? ['unknown', 'unknown'] : isInMaintenance ? ['note', disks.up === 0 ? 'down for maintenance' : 'maintenance']
    : disks.up === disks.all ? ['ok', 'up'] : disks.up === 0 ? ['critical', 'down'] : ['warning', `${disks.up} of ${disks.all} disks up`];
  return h('li.room', { key: `room ${name}`, 'data-room': name }, h('h3', `Room ${name}`), badge(...look),
    disks.up > 0 && h('span.dim', `${bytes(space.used)} of ${bytes(space.capacity)} used`),
    offers(roomMaintenanceOffer(name, nodes, isInMaintenance)));
}

// With two rooms, each stands above its nodes, and the witness comes last.
function nodeList(nodes, rooms, stale) {
  const rows = chosen => chosen.map(node => nodeRow(node, stale));
  if (!rooms) return h('ul.nodes', rows(nodes));
  const outside = nodes.filter(node => !rooms.some(({ name }) => name === node.room));
  const inside = room => nodes.filter(node => node.room === room.name);
  return h('ul.nodes',
    rooms.flatMap(room => [roomRow(room, inside(room), stale), ...rows(inside(room))]),
    outside.length > 0 && h('li.room', { key: 'outside' }, h('h3', 'In neither room')), rows(outside));
}

function tiles({ cluster, nodes, disks, drives, volumes, space, sets, bands }) {
  const tile = (title, value, rest, remark) =>
    h('.tile', h('span.dim', title), h('span.figure', value, h('small', rest)), h('span.dim', remark));
  const intact = ({ all, degraded }) => all === 0 ? 100 : Math.floor(100 * (all - degraded) / all);
  const missing = ({ up, all }) => up === all ? 'all are up' : `${all - up} down`;
  return h('.tiles',
    usableTiles(),
    tile('Volumes', count(volumes.all), ` (${count(volumes.attached)} attached)`,
      [h('p', `${bytes(volumes.size)} provisioned`), h('p', several(volumes.snapshots, 'snapshot'))]),
    tile('Raw space', cluster.quorum ? bytes(space.used) : '?', ' used', `of ${bytes(space.capacity)}, all copies counted`),
    tile('Nodes', count(nodes.up), ` of ${nodes.all}`, missing(nodes)),
    tile('Disks', count(disks.up), ` of ${count(disks.all)}`, missing(disks)),
    drives?.all > 0 && tile('Drives', count(drives.all), `, ${count(drives.direct)} direct`,
      drives.disksUnknown ? `health not known for ${several(drives.disksUnknown, 'disk')}`
        : drives.highestWearPercent === null ? 'wear not reported' : `highest wear ${drives.highestWearPercent} %`),
    tile('Fully replicated', intact(sets), ' %',
      sets.waiting ? 'some data is unavailable' : 'all data is available'),
    bands?.all > 0 && tile('With full parity', intact(bands), ' %',
      bands.down ? 'some data is unavailable'
        : bands.stands ? `tolerates ${several(bands.stands, 'more failure')}` : 'tolerates no more failure'));
}

// When each recovery was first seen, and how far it was then.
let begun = new Map();

// Each server that fills a disk tells its own part. The objects of columns are stripes.
function recoveriesByDisk(tasks) {
  const sums = new Map();
  for (const task of tasks.filter(({ kind }) => kind === 'recovery' || kind === 'columns')) {
    const sum = sums.get(task.disk) ?? { disk: task.disk, objectsAll: 0, objectsCompleted: 0, bytesMoved: 0 };
    for (const name of ['objectsAll', 'objectsCompleted', 'bytesMoved']) sum[name] += task[name];
    sums.set(task.disk, sum);
  }
  return [...sums.values()].sort((a, b) => a.disk - b.disk);
}

function tasksCard(status) {
  const recoveries = recoveriesByDisk(status.data?.tasks ?? []);
  const moves = status.data?.tasks.filter(task => task.kind === 'move') ?? [];
  begun = new Map(recoveries.map(({ disk, objectsCompleted: done }) =>
    [disk, begun.get(disk)?.done <= done ? begun.get(disk) : { done, at: Date.now() }]));
  const left = ({ disk, objectsAll, objectsCompleted }) => {
    const { done, at } = begun.get(disk), pace = (objectsCompleted - done) / (Date.now() - at) * 1000;
    return pace > 0 ? `about ${span((objectsAll - objectsCompleted) / pace)}` : 'not known yet';
  };
  return recoveries.length + moves.length > 0 && card('tasks', 'Recoveries and moves', null, known(status, () => [
    recoveries.length > 0 && table([
      { title: 'Disk', cell: task => h('a', { href: link('disk', task.disk) }, `Disk ${task.disk}`) },
      { title: 'Progress', class: 'wide', cell: task => bar(100 * task.objectsCompleted / (task.objectsAll || 1)) },
      { title: 'Objects', class: 'number', cell: task => `${count(task.objectsCompleted)} of ${count(task.objectsAll)}` },
      { title: 'Copied', class: 'number', cell: task => bytes(task.bytesMoved) },
      { title: 'Time left', class: 'number', cell: left },
    ], recoveries, task => task.disk),
    moves.length > 0 && h('p.padded', 'Moving: ', moves.map(({ volume }, i) =>
      [i > 0 && ', ', h('a', { href: link('volume', volume) }, volume)])),
  ]), commands('sp-status', moves.length > 0 && 'sp-volume moving'));
}

function erasureTable(templates) {
  const figure = (title, name, text) =>
    ({ title, class: 'number', cell: ({ erasure }) => erasure[name] === null ? 'not known' : text(erasure[name]) });
  return table([
    { title: 'Template', cell: row => row.name },
    { title: 'Scheme', cell: ({ erasure }) => erasure.scheme.replace('>none', ', being undone') },
    figure('Coded', 'codedPercent', percent => `${percent} %`),
    figure('Raw per byte', 'rawPerByte', String),
    figure('Recently written', 'warm', bytes),
    figure('Wasted', 'wasted', bytes),
    figure('Tolerates', 'stands', losses => several(losses, 'failure')),
    { title: 'Waits for', class: 'wide', cell: ({ erasure }) => erasure.waits || 'nothing' },
  ], templates, row => row.name);
}

function templateTable(templates) {
  return templates.length === 0 ? empty('There is no template yet.') : table([
    { title: 'Template', cell: row => h('a', { href: `#/volumes?match=${encodeURIComponent(row.name)}` }, row.name) },
    { title: 'Fill', class: 'wide', cell: row => bar(fillOf(row), fillTone(fillOf(row))) },
    { title: 'Copies', class: 'number', cell: row => row.replication },
    { title: 'Volumes', class: 'number', cell: row => count(row.volumesCount) },
    { title: 'Provisioned', class: 'number', cell: row => bytes(row.volumesSize) },
    { title: 'Stored', class: 'number', cell: row => bytes(row.storedSize) },
    { title: 'Free', class: 'number', cell: row => bytes(row.stored.free) },
  ], templates, row => row.name);
}

// The summary of a member that does not answer is old, so none of it is shown.
function systemCard({ members }, stale) {
  const looks = { ok: ['ok', 'Healthy'], warning: ['warning', 'Warning'], critical: ['critical', 'Critical'] };
  const summaryOf = row => !stale && row.state === 'active' && row.summary;
  const figure = (title, text) => ({ title, class: 'number', cell: row => summaryOf(row) ? text(row.summary) : '' });
  const look = row => stale ? ['unknown', 'Unknown'] : looks[summaryOf(row)?.severity] ?? ['unknown', row.state];
  return card('system', 'Clusters of the system', null, table([
    { title: 'Member', cell: row => row.own ? `${row.name} (this one)` : h('a', { href: `?in=${encodeURIComponent(row.name)}` }, row.name) },
    { title: 'Health', cell: row => badge(...look(row)) },
    { title: 'Worst finding', class: 'wide', cell: row => summaryOf(row)?.warnings?.[0]?.text ?? '' },
    figure('Nodes up', ({ nodes }) => `${nodes.up} of ${nodes.all}`),
    figure('Raw space used', ({ space }) => `${bytes(space.used)} of ${bytes(space.capacity)}`),
    figure('Volumes', ({ volumes }) => count(volumes.all)),
  ], members, row => row.clusterId), commands('sp-system list'));
}

export function overview() {
  const status = whileAgreed(statusFeed()), layout = whileAgreed(layoutFeed());
  const templates = templatesFeed();
  const coded = templates.data?.filter(row => row.erasure) ?? [];
  return [
    healthCard(),
    status.data && h('.known', { class: status.stale && 'stale' }, tiles(status.data)),
    status.data?.system && systemCard(status.data.system, status.stale),
    card('load', 'Load', rangeButtons(), curves('cluster', '', ['iops', 'bytes', 'latency', 'routes', 'shared'])),
    card('space', 'Usable space by template', h('span.dim', 'templates on the same disks share their free space'),
      known(templates, templateTable),
      curves('cluster', '', ['space'], true), commands('sp-template list', 'sp-volume space')),
    card('nodes', 'Nodes and disks', null,
      known(layout, ({ nodes }) => nodeList(nodes, status.data?.rooms, layout.stale)),
      commands('sp-node list', 'sp-disk list')),
    tasksCard(status),
    tenantsCard(),
    coded.length > 0 && card('erasure', 'Erasure coding', null, known(templates, () => erasureTable(coded)),
      commands('sp-template status')),
  ];
}

export function oneDisk({ name }) {
  const layout = whileAgreed(layoutFeed());
  const node = layout.data?.nodes.find(one => one.disks.some(disk => String(disk.id) === name));
  const disk = node?.disks.find(one => String(one.id) === name);
  const serves = disk?.percent !== undefined;
  return [
    heading(`Disk ${name}`, ['#/', 'Overview'], disk && badge(...diskLook(disk, layout.stale))),
    card('disk', 'The disk', null, known(layout, () => !disk ? empty('The cluster has no such disk.') : facts([
      ['Node', [h('a', { href: link('node', node.id) }, node.name), `, server ${disk.server}`]], ['Device', disk.device], ['Model', disk.model],
      ['Serial number', disk.serial], ['Description', disk.description], ['Why it is out', disk.downReason ?? disk.stateReason],
      ['Capacity', bytes(disk.capacity)], ['Used', serves ? bytes(disk.used) : 'not known'],
      ['Latency', disk.latencyUs > 0 && inUnit.seconds(disk.latencyUs / 1e6)],
      ['Errors', serves && count(disk.ioErrors)], ['Blocks repaired', serves && count(disk.blocksRepaired)],
      ['Blocks lost', serves && count(disk.blocksLost)], ...driveFacts(disk),
    ])), disk && [findingList(health().findings.filter(finding => finding.disks?.includes(disk.id))), commands(shell('sp-disk show', name))]),
    disk && !layout.stale && diskRepairCard(disk, node),
    disk && drainCard(disk),
    disk && card('load', 'Load', rangeButtons(), curves('disk', name, ['iops', 'bytes', 'latency', 'space'])),
  ];
}
