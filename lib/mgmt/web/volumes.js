// The list of volumes, one volume, and those that are slow.
import { may, maySetLimits, seesCluster } from './access.js';
import { askAllAgain, feed, lastAnswer, post } from './api.js';
import { attachVolume, computerName, detachVolume, deviceAttachments } from './attach.js';
import {
  cloneSnapshot, cloneVolume, createVolume, deleteSnapshot, deleteVolume, endTemporaryLimits, idOf, limitFacts,
  limitVolume, resizeVolume, revertVolume, snapshotName,
} from './changes.js';
import { otherTags, purposeOf, subtitleOf, tagList, titleOf } from './clouds.js';
import { diskTile } from './cluster.js';
import { curves, figure, latest, liveNote, noDygraphs, rangeButtons, seriesFeed, whyNone } from './curves.js';
import { Action, offer, offers } from './dialog.js';
import { h } from './dom.js';
import { connectHint, exportVolume, unexportVolume } from './exports.js';
import { bytes, count, inUnit, several, shell, span, time } from './format.js';
import { layoutFeed } from './health.js';
import {
  badge, card, commands, empty, facts, heading, known, link, pager, paging, search, setQuery, table,
} from './parts.js';
import { cancelMove, moveVolume, renameVolume } from './placing.js';
import { storedOf } from './space.js';
import { quotaTiles } from './tenant.js';

const tones = { 'up': 'ok', 'moving': 'note', 'degraded': 'warning', 'read-only': 'critical', 'down': 'critical' };
const stateOf = (volume, stale) => stale ? badge('unknown', 'unknown') : badge(tones[volume.state], volume.state);
const volumeLink = (name, text = name) => h('a', { href: link('volume', name) }, text);

export function volumeList({ query }) {
  const order = { sort: query.get('sort') || 'name', descending: query.has('descending') };
  const list = feed('volumes', 'SpVolumesPage', { ...paging(query), ...order }, 3);
  const hasTenants = seesCluster() && list.data?.rows.some(row => row.tenant);
  const stored = storedOf(list.data?.rows ?? []);
  const columns = [
    { title: 'Name', sort: 'name', class: 'wide', cell: row => [volumeLink(row.name, titleOf(row)), tagList(otherTags(row)), subtitleOf(row)] },
    { title: 'State', sort: 'state', cell: row => stateOf(row, list.stale) },
    { title: 'Size', sort: 'size', class: 'number', cell: row => bytes(row.size) },
    { title: 'Stored', class: 'number', cell: row => stored(row, 'storedSize') },
    { title: 'In snapshots', class: 'number', cell: row => stored(row, 'snapshotsStoredSize') },
    { title: 'Template', sort: 'template', class: 'name', cell: row => row.templateName },
    ...hasTenants ? [{ title: 'Tenant', class: 'name', cell: row => row.tenant || '–' }] : [],
    { title: 'Attached', sort: 'attached', class: 'name', cell: row => row.attachments.map(one => computerName(one.node)).join(', ') || '–' },
    { title: 'Created', sort: 'created', class: 'number', cell: row => time(row.creationTimestamp).slice(0, 10) },
  ];
  const { total, all } = list.data ?? {};
  return [
    heading('Volumes', null, offers(offer('VolumeCreate', 'create', 'Create a volume', createVolume))),
    quotaTiles(),
    card('volumes', !list.data ? 'Volumes' : total === all ? several(all, 'volume') : `${count(total)} of ${several(all, 'volume')}`,
      search('Search names, tags, templates', paging(query).match),
      known(list, page => page.total === 0 ? empty(all ? 'No volume has all of these words.' : 'There is no volume yet.')
        : [table(columns, page.rows, row => row.globalId, order), pager(page)]),
      commands('sp-volume list', 'sp-volume space')),
  ];
}

function usersCard(one) {
  const rowsOf = ({ attachments, exports, share }) => [
    ...attachments.map(row => ({
      how: `Client ${row.client}, ${row.rights === 'ro' ? 'read-only' : 'read and write'}`, node: computerName(row.node),
      where: row.device, state: badge({ ready: 'ok', gone: 'warning' }[row.state] ?? 'note', row.state),
    })),
    ...exports.map(row => ({
      how: `Export by ${row.protocol || 'no group'} to ${row.allHosts ? 'all hosts' : row.hosts.join(', ') || 'no host'}`,
      node: row.owner && computerName(row.node), where: `${row.protocol === 'nvmf' ? `Namespace ${row.number} of ` : ''}${row.name} at ${row.addresses.join(', ') || 'no address'}`,
      state: row.serving ? badge('ok', 'served') : badge('critical', 'not served'),
    })),
    ...share ? [{ how: 'Share by NFS', where: share }] : [],
  ];
  const mayAttach = may('GET ServicesList');
  const buttons = offers(
    mayAttach && offer('VolumesReassignWait', 'attach', 'Attach', () => attachVolume(one.data)),
    mayAttach && deviceAttachments(one.data).length > 0 && offer('VolumesReassignWait', 'detach', 'Detach', () => detachVolume(one.data)),
    !one.data.share && offer('SpTargetExport', 'export', 'Export to hosts', () => exportVolume(one.data)),
    one.data.exports.length > 0 && offer('SpTargetUnexport', 'unexport', 'End export', () => unexportVolume(one.data)));
  return card('users', 'Attachments and exports', buttons, known(one, volume => {
    const rows = rowsOf(volume);
    return rows.length === 0 ? empty('It is neither attached nor exported.') : table([
      { title: 'Access', class: 'name', cell: row => row.how }, { title: 'Computer', class: 'name', cell: row => row.node || '–' },
      { title: 'Device or address', class: 'name', cell: row => row.where || '–' }, { title: 'State', cell: row => row.state ?? '–' },
    ], rows, row => row.how);
  }), one.data.exports.map(connectHint), commands('sp-attach --list', one.data.exports.length > 0 && 'sp-target exports', one.data.share && 'sp-share list'));
}

// VolumeCare deletes the snapshots of a recovery point together.
const snapshotOffers = (volume, row) => offers(
  offer('VolumeCreate', 'clone-snapshot', 'Clone', () => cloneSnapshot(row), `Clone ${row.name}`),
  offer('VolumeRevert', 'revert', 'Revert', () => revertVolume(volume, row), `Revert to ${row.name}`),
  !row.entity && offer('SnapshotDelete', 'delete-snapshot', 'Delete', () => deleteSnapshot(row, volume.keepDeletedSeconds), `Delete ${row.name}`));

let taking;

function snapshotsCard(one) {
  const { name, globalId } = one.data;
  if (taking?.subject !== globalId) taking = new Action(globalId);
  const wanted = taking.text.trim() && `${name}@${taking.text.trim()}`;
  const onsubmit = event => {
    event.preventDefault();
    taking.run(async () => {
      const taken = await post(`VolumeSnapshot/~${globalId}`, wanted ? { name: snapshotName(wanted) } : {});
      askAllAgain();
      return `Snapshot ${snapshotName(wanted) || taken.autoName} is taken.`;
    });
  };
  const point = (row, text) => may('GET SpCarePoints') ? h('a', { href: link('entity', row.entity) }, text) : text;
  const mayTake = may('POST VolumeSnapshot');
  const remark = row => row.entity ? point(row, row.held ? 'a recovery point, held' : 'a recovery point')
    : row.targetDeleteDate ? `until ${time(row.targetDeleteDate)}` : 'until it is deleted';
  return card('snapshots', 'Snapshots',
    mayTake && h('form', { onsubmit }, taking.field('snapshot-name', 'Name (optional)'), h('button.primary', { id: 'take' }, 'Take a snapshot')),
    known(one, ({ snapshots }) => snapshots.total === 0 ? empty('It has no snapshot.') : [table([
      { title: 'Name', class: 'wide', cell: row => row.name },
      { title: 'Size', class: 'number', cell: row => bytes(row.size) },
      { title: 'Taken', class: 'number', cell: row => time(row.creationTimestamp) },
      { title: 'Kept', class: 'number', cell: remark },
      ...may('POST VolumeCreate') ? [{ title: 'Actions', class: 'number actions', cell: row => snapshotOffers(one.data, row) }] : [],
    ], snapshots.rows, row => row.globalId ?? row.name), pager(snapshots)]),
    commands(shell('sp-snap list', name), mayTake && shell('sp-snap create', wanted || name)));
}

function placesCard(one) {
  const layout = layoutFeed();
  const tilesOf = volume => (layout.data?.nodes ?? []).flatMap(node => node.disks.map(disk => {
    const there = volume.disks.find(({ id }) => id === disk.id);
    return there && diskTile(disk, layout.stale || one.stale, node.name);
  }));
  return card('places', 'Disks', null, known(one, volume => h('.disks.padded', tilesOf(volume))),
    commands(shell('sp-volume info', one.data.name)));
}

// The state is also "moving" while the cluster balances its disks.
const moveOf = volume => volume.state !== 'up' && may('GET SpVolumesMoving') &&
  feed('moves', 'SpVolumesMoving', undefined, 2).data?.find(({ globalId }) => globalId === volume.globalId);
const moveText = move => move &&
  [`${move.templateName}, ${Math.floor(100 * move.copied / move.size)} % copied`, move.waitsFor && h('p.dim', move.waitsFor)];

const volumeOffers = volume => offers(
  offer('VolumeUpdate', 'resize', 'Resize', () => resizeVolume(volume)),
  maySetLimits() && offer('VolumeUpdate', 'limits', 'Set limits', () => limitVolume(volume)),
  maySetLimits() && volume.temporaryLimits && offer('VolumeUpdate', 'end-limits', 'End temporary limits', () => endTemporaryLimits(volume)),
  offer('VolumeUpdate', 'rename', 'Rename', () => renameVolume(volume)),
  moveOf(volume) ? offer('SpVolumeMoveCancel', 'cancel-move', 'Stop the move', () => cancelMove(volume))
    : offer('SpVolumeMove', 'move', 'Move', () => moveVolume(volume)),
  offer('VolumeCreate', 'clone', 'Clone', () => cloneVolume(volume)),
  offer('VolumeDelete', 'delete', 'Delete', () => deleteVolume(volume)));

// The view stays with the volume that had the name at first, even if another one gets that name.
// The browser's history keeps its id, so that Back and a reload find it under a new name.
function volumeFeed(name, query) {
  const slot = `volume ${name}`, first = lastAnswer(slot), id = first ? idOf(first) : history.state?.volume;
  const one = feed(slot, `SpVolumeOverview/${id ?? encodeURIComponent(name)}`, paging(query), 2);
  if (first && !history.state) history.replaceState({ volume: id }, '');
  if (first || !id || one.error?.name !== 'objectDoesNotExist') return one;
  history.replaceState(null, '');
  return volumeFeed(name, query);
}

// The last curve appears only if the volume has waited for a limit in the range of time.
function loadCurves(id) {
  const hasWaited = seriesFeed('volume.limits', id).data?.lines.some(line => line.values.some(value => value > 0));
  return curves('volume', id, ['iops', 'bytes', 'latency', 'routes', ...hasWaited ? ['limits'] : []]);
}

export function oneVolume({ name: asked, query }) {
  const one = volumeFeed(asked, query), name = one.data?.name ?? asked;
  const there = one.data && one.error?.name !== 'objectDoesNotExist';
  if (one.data && !there) {
    const sameName = h('a', { href: `#/volumes?match=${encodeURIComponent(name)}` }, 'Search for its name');
    return [heading(name, ['#/volumes', 'Volumes']), card('volume', 'The volume', null, empty('This volume was deleted.', sameName))];
  }
  const stored = storedOf(there ? [one.data] : []);
  return [
    heading(there ? titleOf(one.data) : name, ['#/volumes', 'Volumes'], there && stateOf(one.data, one.stale), there && volumeOffers(one.data)),
    card('volume', 'The volume', null, known(one, volume => facts([
      ['Size', bytes(volume.size)], ['Stored', stored(volume, 'storedSize')], ['Stored in snapshots', stored(volume, 'snapshotsStoredSize')],
      ['Used by', purposeOf(volume)], ['Template', volume.templateName], ['Moving to', moveText(moveOf(volume))], ['Copies', volume.replication],
      ['Created', time(volume.creationTimestamp)], ['Id', idOf(volume)], ['Tenant', volume.tenant],
      ...limitFacts(volume),
      ['Operations a second, at least', volume.guaranteedIops && count(volume.guaranteedIops)], ['Tags', tagList(Object.entries(volume.tags))],
    ])), there && commands(shell('sp-volume show', name))),
    there && [
      may('GET SpSeries') && card('load', 'Load', rangeButtons(), loadCurves(idOf(one.data))),
      usersCard(one), snapshotsCard(one), seesCluster() && placesCard(one),
    ],
  ];
}

// The last stretch of values over the threshold, as [first, last] index. Up to three steps without
// a value do not end it: nothing has ended in them.
export function slowStretch(values, threshold) {
  const last = values.findLastIndex(value => value > threshold);
  let first = last;
  for (let i = last - 1; i >= 0 && i >= first - 4 && (values[i] === null || values[i] > threshold); i--)
    if (values[i] !== null) first = i;
  return last < 0 ? null : [first, last];
}

function slowTable(data, threshold, stale) {
  const at = index => data.from + index * data.step;
  const rows = data.lines.map(({ name, values }) => ({
    name, last: latest(values), peak: Math.max(...values), stretch: slowStretch(values, threshold),
  })).sort((a, b) => (b.last ?? 0) - (a.last ?? 0) || b.peak - a.peak);
  const state = row => stale ? ['unknown', 'unknown'] : row.last > threshold ? ['warning', 'slow']
    : row.stretch ? ['note', 'was slow'] : row.last === undefined ? ['unknown', 'no operations'] : ['ok', 'not slow'];
  const when = ({ stretch, last }) => {
    if (!stretch) return '–';
    const [first, end] = stretch, length = span((end - first + 1) * data.step);
    if (first === 0) return `since before ${time(at(0))}: choose a longer time`;
    return `${last > threshold ? 'since' : 'from'} ${time(at(first))}, for ${length}`;
  };
  return rows.length > 0 && table([
    { title: 'Volume', class: 'name', cell: row => volumeLink(row.name) },
    { title: 'State', cell: row => badge(...state(row)) },
    { title: 'When', class: 'name', cell: when },
    { title: 'Last', class: 'number', cell: row => row.last === undefined ? '–' : inUnit.seconds(row.last) },
    { title: 'Peak', class: 'number', cell: row => inUnit.seconds(row.peak) },
  ], rows, row => row.name);
}

export function slowVolumes({ query }) {
  const one = seriesFeed('volumes.slowest', '', 10), over = Number(query.get('over')) || 10;
  one.data?.lines.sort((a, b) => a.name.localeCompare(b.name));  // so each keeps its colour
  const choices = h('.choices', { role: 'group', 'aria-label': 'Slow is more than' }, [1, 10, 100, 1000].map(ms =>
    h('button', { id: `over-${ms}`, type: 'button', 'aria-pressed': String(ms === over), onclick: () => setQuery({ over: ms }) },
      inUnit.seconds(ms / 1000))));
  return [
    heading('Slow volumes'),
    card('load', 'The slowest at the end, and the highest peaks', rangeButtons(),
      whyNone(one) || noDygraphs() || h('.curves.tall', figure('Mean latency of reads and writes', 'volumes.slowest', one)), liveNote(one)),
    !whyNone(one) && card('slow', 'Since when', h('.beside', h('span.dim', 'Slow is more than'), choices),
      known(one, data => slowTable(data, over / 1000, one.stale) || empty('No volume has read or written in this time.')),
      commands('sp-top volumes --sort latency')),
  ];
}
