// What becomes of a disk or a node that is down, and what the administrator can do about it.
import { feed } from './api.js';
import { h } from './dom.js';
import { capital, shell, span } from './format.js';
import { badge, card, command, facts, known } from './parts.js';

/**
 * @typedef {{severity: string, text: string}} Effect
 * @typedef {{id: number, server: number, state: string, drive?: {health: string}, serverDown?: boolean, effect?: Effect}} Disk
 * @typedef {{id: number, name: string, up: boolean, address: string, disks: Disk[], effect?: Effect}} ClusterNode
 * @typedef {{disks: number[], waitsFor: string, reason: string, secondsLeft: number}} Verdict
 * @typedef {{healing: boolean, down: Verdict, healed: number[], rebuilding: boolean}} Healing
 */

/** @param {Disk} disk */
const isDown = disk => !['up', 'draining'].includes(disk.state);

/**
 * @param {Healing} healing the answer of SpHealing
 * @param {number[]} disks
 * @returns {string}
 */
function healingText({ healing, down, healed, rebuilding }, disks) {
  if (disks.some(id => down.disks.includes(id))) {
    if (down.waitsFor === 'delay') return `begins in ${span(down.secondsLeft)}`;
    if (down.waitsFor === 'placement') return `has nowhere to rebuild: ${down.reason}`;
    return down.waitsFor ? `waits: ${down.reason}` : 'begins now';
  }
  if (disks.some(id => healed.includes(id)))
    return rebuilding ? 'rebuilds the copies on other disks' : 'has rebuilt the copies on other disks';
  return healing ? 'has no copies to rebuild' : 'is turned off';
}

/** @param {Disk[]} disks */
function healingFacts(disks) {
  const healing = feed('healing', 'SpHealing', undefined, 2);
  return known(healing, (/** @type {Healing} */ data) => facts([['Healing', healingText(data, disks.map(disk => disk.id))]]));
}

/** @param {{effect?: Effect}} subject a disk or a node */
const effectLine = ({ effect }) => effect &&
  h('p.padded.beside', { id: 'effect' }, badge(effect.severity, 'Data'), `${capital(effect.text)}.`);

/**
 * @param {Disk[]} disks
 * @param {ClusterNode} node
 * @returns {[string, string][]}
 */
const serverSteps = (disks, node) => [...new Set(disks.filter(disk => disk.serverDown).map(disk => disk.server))].flatMap(server => [
  [`The service sp-serve@${server} is down. Nothing says that a drive has failed. Start the service on ${node.name}:`, `systemctl start sp-serve@${server}`],
  ['If it stops again, its log says why:', `journalctl -u sp-serve@${server} -n 50`],
]);

/** @param {[string, string][]} steps what to do, and its command */
const advice = steps => steps.map(([text, line]) => h('.padded', h('p', text), command(line)));

/**
 * @param {ClusterNode} node
 * @param {{effect?: Effect}} subject of the view: the node, or one of its disks
 */
export function nodeRepairCard(node, subject = node) {
  const down = node.disks.filter(isDown);
  const repairCard = (/** @type {[string, string][]} */ steps) =>
    card('repair', 'Repair', null, effectLine(subject), down.length > 0 && healingFacts(down), advice(steps));
  if (node.up) return down.length > 0 && repairCard(serverSteps(down, node));
  return repairCard([
    ['If the node can start again, it returns by itself. With a new system on it, run on another node:',
      shell('sp-setup --rejoin', node.address)],
    ['If it is gone permanently, check its removal, and then give --yes in place of --dry-run:',
      shell('sp-setup --dead --dry-run --remove', node.name)],
  ]);
}

/**
 * @param {Disk} disk
 * @param {ClusterNode} node
 */
export function diskRepairCard(disk, node) {
  if (!node.up) return nodeRepairCard(node, disk);
  if (!isDown(disk) && !['failing', 'worn'].includes(disk.drive?.health ?? '')) return false;
  /** @type {[string, string][]} */
  const retest = [['If only a cable was loose, test the disk:', shell('sp-disk retest', disk.id)]];
  return card('repair', 'Repair', null, effectLine(disk), isDown(disk) && healingFacts([disk]), advice(disk.serverDown ? serverSteps([disk], node) : [
    ...disk.state === 'retired' ? retest : [],
    [`To replace the drive, install a new one in ${node.name}, and give its path in place of DRIVE:`,
      `sp-setup --replace-disk ${disk.id} DRIVE`],
    ['To go on without it, check its removal, and then give --yes in place of --dry-run:',
      shell('sp-setup --dry-run --remove-disk', disk.id)],
  ]));
}
