// Usable space: what volumes store and can still store, without their copies.
import { may } from './access.js';
import { feed } from './api.js';
import { h } from './dom.js';
import { bytes } from './format.js';
import { bar, fillTone } from './parts.js';

export const templatesFeed = () => feed('templates', 'VolumeTemplatesStatus', undefined, 30);
export const fillOf = ({ stored }) => stored.capacity ? 100 * (1 - stored.free / stored.capacity) : 0;

// Templates on the same disks share their space, so it cannot be added up. The one that is used most
// stands for them.
export function usableTiles() {
  const { data, stale } = templatesFeed(), tilesMax = 3;
  const placeOf = row => [row.placeAll, row.placeTail, row.placeHead].join(' ');
  const rows = [...data ?? []].sort((a, b) => b.volumesSize - a.volumesSize || b.replication - a.replication)
    .filter((row, at, all) => all.findIndex(other => placeOf(other) === placeOf(row)) === at);
  const tile = (...content) => h('.tile.usable', { class: stale && 'stale' }, h('span.dim', 'Usable space'), content);
  if (rows.length === 0) return tile(h('span.figure', '–'), data && h('span.dim', 'there is no template yet'));
  return rows.slice(0, tilesMax).map(row => tile(
    h('span.figure', bytes(row.stored.free), h('small', ' free')), bar(fillOf(row), fillTone(fillOf(row))),
    h('span.dim', `of ${bytes(row.stored.capacity)} in ${row.name}`)));
}

// Returns a function that gives a member of SpVolumesStored for one of these volumes, as a text.
export function storedOf(volumes) {
  const one = volumes.length > 0 && may('GET SpVolumesStored') &&
    feed('stored', 'SpVolumesStored', { volumes: volumes.map(({ globalId }) => `~${globalId}`).sort() }, 15);
  return ({ globalId }, member) => {
    const row = !one.error && one.data?.[globalId];
    return row ? bytes(row[member]) : one.pending && !one.error ? '…' : 'not known';
  };
}

// A sentence if a volume of this size could not be filled.
export function spaceRemark(template, size) {
  const row = may('GET VolumeTemplatesStatus') && templatesFeed().data?.find(({ name }) => name === template);
  return row && size > row.stored.free && `${bytes(size)} is more than the ${bytes(row.stored.free)} that are free in ` +
    `template ${template}. That is allowed, because only written data takes space. But writes hang when the disks are full.`;
}
