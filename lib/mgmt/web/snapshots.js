// All snapshots. Only this view has those whose volume is deleted, and the images of a tenant.
import { may, owns } from './access.js';
import { feed } from './api.js';
import { cloneSnapshot, deleteSnapshot, idOf } from './changes.js';
import { fullTitleOf, subtitleOf, titleOf } from './clouds.js';
import { offer, offers } from './dialog.js';
import { h } from './dom.js';
import { bytes, time } from './format.js';
import { card, commands, empty, heading, known, link, pageOf, pager, paging, search, table } from './parts.js';

const members = ['name', 'globalId', 'size', 'creationTimestamp', 'onVolume', 'tags', 'tenant'];

// VolumeCare deletes the snapshots of a recovery point together.
const isOfPoint = row => 'vc-entity' in row.tags;

const snapshotOffers = row => offers(
  offer('VolumeCreate', 'clone-snapshot', 'Clone', () => cloneSnapshot(row), `Clone ${row.name}`),
  owns(row) && !isOfPoint(row) && offer('SnapshotDelete', 'delete-snapshot', 'Delete', () => deleteSnapshot(row), `Delete ${row.name}`));

// A volume that is deleted or has no name is given by its id.
function volumeOf(row) {
  if (!owns(row)) return 'a shared image';
  return /^(~|-?$)/.test(row.onVolume) ? row.onVolume : h('a', { href: link('volume', row.onVolume) }, row.onVolume);
}

function snapshotTable(snapshots, query) {
  const page = pageOf([...snapshots].reverse(), query, row => `${fullTitleOf(row)} ${idOf(row)} ${row.onVolume}`);
  if (page.total === 0) return empty(snapshots.length > 0 ? 'No snapshot has all of these words.' : 'There is no snapshot.');
  const columns = [
    { title: 'Name', class: 'wide', cell: row => [titleOf(row), subtitleOf(row), isOfPoint(row) && h('p.dim', 'part of a recovery point')] },
    { title: 'Volume', class: 'name', cell: volumeOf },
    { title: 'Size', class: 'number', cell: row => bytes(row.size) },
    { title: 'Taken', class: 'number', cell: row => time(row.creationTimestamp) },
    may('POST VolumeCreate') && { title: 'Actions', class: 'number actions', cell: snapshotOffers },
  ];
  return [table(columns.filter(Boolean), page.rows, idOf), pager(page)];
}

export const snapshotList = ({ query }) => [
  heading('Snapshots'),
  card('all-snapshots', 'Snapshots of all volumes', search('Search names, ids, volumes', paging(query).match),
    known(feed('snapshots', 'SnapshotsList', { members }, 30), snapshots => snapshotTable(snapshots, query)),
    commands('sp-snap list')),
];
