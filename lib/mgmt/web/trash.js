// The deleted volumes and snapshots that can be restored.
import { may } from './access.js';
import { feed } from './api.js';
import { idOf, restoreDeleted } from './changes.js';
import { offer } from './dialog.js';
import { h } from './dom.js';
import { bytes, time } from './format.js';
import { card, commands, empty, heading, known, pageOf, pager, paging, search, table } from './parts.js';

const restoreOffer = row => offer('SpVolumeUndelete', 'restore', 'Restore', () => restoreDeleted(row), `Restore ${row.name}`);

function trashTable(deleted, query) {
  const newestFirst = [...deleted].reverse().sort((a, b) => b.deletedTimestamp - a.deletedTimestamp);
  const page = pageOf(newestFirst, query, row => `${row.name} ${idOf(row)}`);
  if (page.total === 0) return empty(deleted.length > 0 ? 'Nothing in the trash has all of these words.' : 'The trash is empty.');
  const columns = [
    { title: 'Name', class: 'name', cell: row => [row.name, h('p.dim', idOf(row))] },
    { title: 'Kind', cell: row => row.snapshot ? 'snapshot' : 'volume' },
    { title: 'Size', class: 'number', cell: row => bytes(row.size) },
    { title: 'Deleted', class: 'number', cell: row => time(row.deletedTimestamp) },
    { title: 'Kept until', class: 'number', cell: row => row.keptUntil ? time(row.keptUntil) : 'not known' },
    may('POST SpVolumeUndelete') && { title: 'Actions', class: 'number', cell: restoreOffer },
  ];
  return [table(columns.filter(Boolean), page.rows, idOf), pager(page)];
}

export const trashList = ({ query }) => [
  heading('Trash'),
  card('trash', 'Deleted volumes and snapshots', search('Search names and ids', paging(query).match),
    known(feed('trash', 'SpVolumesDeleted', undefined, 10), deleted => trashTable(deleted, query)),
    commands('sp-volume deleted', 'sp-snap deleted')),
];
