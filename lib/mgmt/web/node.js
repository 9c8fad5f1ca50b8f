// One node: its state, its findings, its services and its disks.
import { feed } from './api.js';
import { diskLook, nodeLook, whileAgreed } from './cluster.js';
import { offers } from './dialog.js';
import { h } from './dom.js';
import { bytes, shell } from './format.js';
import { findingList, health, layoutFeed } from './health.js';
import { badge, card, commands, empty, facts, heading, known, link, table } from './parts.js';
import { nodeRepairCard } from './repair.js';
import { maintenanceOffer } from './upkeep.js';

/**
 * @typedef {{id: number, nodeId: number, status: string, version: string, active?: boolean, target?: string}} Service
 * @typedef {{name: string, service: Service}} ServiceRow
 * @typedef {{id: number, device: string, serial: string, capacity: number, percent?: number}} Disk
 */

/**
 * Commands that attach a volume for themselves are clients too, and are left out.
 * @param {Record<string, Record<string, Service>>} all the answer of ServicesList
 * @param {number} node
 * @returns {ServiceRow[]}
 */
function servicesOf(all, node) {
  /** @type {(kind: string, name: (service: Service) => string | undefined) => ServiceRow[]} */
  const rows = (kind, name) => Object.values(all[kind]).filter(service => service.nodeId === node)
    .map(service => ({ name: name(service) ?? '', service })).filter(row => row.name);
  return [
    ...rows('servers', ({ id }) => `sp-serve@${Math.floor(id / 1000) + 1}`),
    ...rows('mgmt', ({ active }) => active ? 'sp-mgmt (active)' : 'sp-mgmt'),
    ...rows('clients', ({ id, target }) => id === node ? 'sp-block' : target && `sp-${target}`),
  ];
}

/**
 * @param {ServiceRow[]} rows
 * @param {boolean} stale
 */
const serviceTable = (rows, stale) => rows.length === 0 ? empty('The node runs only its beacon.') : table([
  { title: 'Service', class: 'name', cell: (/** @type {ServiceRow} */ row) => row.name },
  { title: 'State', cell: (/** @type {ServiceRow} */ { service }) => stale ? badge('unknown', 'unknown')
    : badge(service.status === 'running' ? 'ok' : 'critical', service.status) },
  { title: 'Version', class: 'wide', cell: (/** @type {ServiceRow} */ { service }) => service.version },
], rows, (/** @type {ServiceRow} */ row) => row.name);

/**
 * @param {Disk[]} disks
 * @param {boolean} stale
 */
const diskTable = (disks, stale) => disks.length === 0 ? empty('The node has no disks.') : table([
  { title: 'Disk', cell: (/** @type {Disk} */ disk) => h('a', { href: link('disk', disk.id) }, `Disk ${disk.id}`) },
  { title: 'State', cell: (/** @type {Disk} */ disk) => badge(...diskLook(disk, stale)) },
  { title: 'Device', class: 'wide', cell: (/** @type {Disk} */ disk) => disk.device },
  { title: 'Serial number', class: 'name', cell: (/** @type {Disk} */ disk) => disk.serial || '–' },
  { title: 'Capacity', class: 'number', cell: (/** @type {Disk} */ disk) => bytes(disk.capacity) },
  { title: 'Used', class: 'number', cell: (/** @type {Disk} */ disk) => disk.percent === undefined ? '–' : `${disk.percent} %` },
], disks, (/** @type {Disk} */ disk) => disk.id);

/** @param {{name: string}} place */
export function oneNode({ name }) {
  const layout = whileAgreed(layoutFeed());
  const node = layout.data?.nodes.find((/** @type {{id: number}} */ one) => String(one.id) === name);
  if (!node) return card('node', `Node ${name}`, null, known(layout, () => empty('The cluster has no such node.')));
  const services = whileAgreed(feed('services', 'ServicesList', undefined, 2));
  const findings = health().findings.filter(finding => finding.nodes?.includes(node.id));
  return [
    heading(node.name, ['#/', 'Overview'], badge(...nodeLook(node, layout.stale))),
    card('node', 'The node', offers(maintenanceOffer(node)), known(layout, () => facts([
      ['Number', node.id], ['Address', node.address], ['Fault set', node.faultSet || 'its own'],
      ['Room', node.room], ['Vote', node.voting ? 'yes' : 'no'], ['Maintenance', node.maintenance],
    ])), findingList(findings), commands(shell('sp-check node', node.id), shell('sp-node check-stop', node.id))),
    !layout.stale && nodeRepairCard(node),
    card('disks', 'Disks', null, known(layout, () => diskTable(node.disks, layout.stale)), commands('sp-disk list')),
    card('services', 'Services', null,
      known(services, (/** @type {Parameters<typeof servicesOf>[0]} */ all) => serviceTable(servicesOf(all, node.id), services.stale))),
  ];
}
