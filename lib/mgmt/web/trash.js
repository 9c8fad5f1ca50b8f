// The deleted volumes and snapshots that can be restored.
import { may } from './access.js';
import { feed } from './api.js';
import { idOf, restoreDeleted } from './changes.js';
import { fullTitleOf, isUnnamed, otherTags, purposeOf, tagList, titleOf } from './clouds.js';
import { offer } from './dialog.js';
import { h } from './dom.js';
import { bytes, time } from './format.js';
import { card, commands, empty, heading, known, pageOf, pager, paging, search, table } from './parts.js';

const restoreOffer = row => offer('SpVolumeUndelete', 'restore', 'Restore', () => restoreDeleted(row), `Restore ${row.name}`);

// Those of recovery points are many, and tell a person nothing.
const tagsOf = row => otherTags(row).filter(([name]) => !name.startsWith('vc-'));
const textOf = row => [fullTitleOf(row), idOf(row), ...Object.entries(row.tags).map(pair => pair.join('='))].join(' ');
const nameCell = row => [titleOf(row), tagList(tagsOf(row)), h('p.dim', idOf(row), ' ', !isUnnamed(row) && purposeOf(row))];

function trashTable(deleted, query) {
  const newestFirst = [...deleted].reverse().sort((a, b) => b.deletedTimestamp - a.deletedTimestamp);
  const page = pageOf(newestFirst, query, textOf);
  if (page.total === 0) return empty(deleted.length > 0 ? 'Nothing in the trash has all of these words.' : 'The trash is empty.');
  const columns = [
    { title: 'Name', class: 'name', cell: nameCell },
    { title: 'Kind', cell: row => row.snapshot ? 'snapshot' : 'volume' },
    { title: 'Size', class: 'number', cell: row => bytes(row.size) },
    { title: 'Stored', class: 'number', cell: row => 'storedSize' in row ? bytes(row.storedSize) : 'not known' },
    { title: 'Deleted', class: 'number', cell: row => time(row.deletedTimestamp) },
    { title: 'Kept until', class: 'number', cell: row => row.keptUntil ? time(row.keptUntil) : 'not known' },
    may('POST SpVolumeUndelete') && { title: 'Actions', class: 'number', cell: restoreOffer },
  ];
  return [table(columns.filter(Boolean), page.rows, idOf), pager(page)];
}

export const trashList = ({ query }) => [
  heading('Trash'),
  card('trash', 'Deleted volumes and snapshots', search('Search names, ids, tags', paging(query).match),
    known(feed('trash', 'SpVolumesDeleted', undefined, 10), deleted => trashTable(deleted, query)),
    commands('sp-volume deleted', 'sp-snap deleted')),
];
