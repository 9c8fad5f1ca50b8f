// What a volume is to the cloud that has created it. Drivers give tags, and often no name.
import { h } from './dom.js';

const proxmoxTags = ['virt', 'pve', 'pve-loc', 'pve-vm', 'pve-disk', 'pve-type', 'pve-snap'];
const machineTags = [['nvm', 'OpenNebula VM'], ['cvm', 'CloudStack VM'], ['osvm', 'OpenStack instance']];
const isOfProxmox = tags => tags.virt === 'pve' && 'pve-vm' in tags;

// Like "Proxmox VM 100, disk 0 (lab)", or empty.
export function purposeOf({ tags = {} }) {
  if (isOfProxmox(tags)) {
    const part = (word, tag) => tag in tags ? `, ${word} ${tags[tag]}` : '';
    const place = tags['pve-loc'] ? ` (${tags['pve-loc']})` : '';
    return `Proxmox VM ${tags['pve-vm']}${part('disk', 'pve-disk')}${part('snapshot', 'pve-snap')}${place}`;
  }
  const [tag, kind] = machineTags.find(([name]) => name in tags) ?? [];
  return tag ? `${kind} ${tags[tag]}` : '';
}

export const isUnnamed = ({ name }) => name.startsWith('~');
export const titleOf = row => (isUnnamed(row) && purposeOf(row)) || row.name;
// For sentences, and for a search.
export const fullTitleOf = row => [row.name, purposeOf(row)].filter(Boolean).join(' – ');
// What the title does not say.
export const subtitleOf = row => purposeOf(row) && h('p.dim', isUnnamed(row) ? row.name : purposeOf(row));

export const tagList = pairs => pairs.length > 0 &&
  h('span.tags', pairs.map(([name, value]) => h('span.tag', `${name}=${value}`)));

// Those that purposeOf() has not put into words.
export const otherTags = ({ tags = {} }) =>
  Object.entries(tags).filter(([name]) => !isOfProxmox(tags) || !proxmoxTags.includes(name));
