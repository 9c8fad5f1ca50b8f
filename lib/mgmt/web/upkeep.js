// The maintenance of nodes, and the drain of disks; dialog.js says what a change is.
import { ask, feed } from './api.js';
import { flagField, offer, offers, textField } from './dialog.js';
import { h } from './dom.js';
import { bytes, count, shell, span, withOptions } from './format.js';
import { readDuration } from './input.js';
import { badge, card, commands, empty, facts, known } from './parts.js';

const stopCheck = ({ mayStop, reasons, notes }) => [
  h('p', mayStop ? badge('ok', 'It is safe to stop the node') : badge('critical', 'It is not safe to stop the node')),
  [...reasons, ...notes].map(text => h('p.dim', text)),
];

const beginMaintenance = node => ({
  title: `Maintenance of ${node.name}`,
  verb: 'Begin maintenance',
  values: { duration: '30m', description: '', force: false },
  form(values) {
    const check = feed(`stop ${node.id}`, `SpNodeCheckStop/${node.id}`, undefined, 2);
    return [
      h('p', 'Maintenance announces that the node will be offline. It does not stop the node.'),
      textField('duration', 'For how long', 'For example 30m or 2h'),
      textField('description', 'Reason (optional)'),
      known(check, stopCheck),
      (values.force || check.data?.mayStop === false) && flagField('force', 'Begin although it is not safe'),
    ];
  },
  plan(values) {
    const [duration, durationWord] = readDuration('duration', values.duration);
    const description = values.description.trim() || undefined;
    const { force } = values;
    return {
      call: 'MaintenanceSet',
      json: { nodeId: node.id, duration, description, force },
      command: shell(withOptions('sp-node maintenance', { for: durationWord, description, force }), node.id),
      warning: force && 'If you stop the node, volumes may hang until it is back.',
      typed: force && node.name,
      done: () => `${node.name} is in maintenance for ${span(duration)}.`,
    };
  },
});

const endMaintenance = node => ({
  title: `End the maintenance of ${node.name}`,
  verb: 'End maintenance',
  form: () => h('p', 'The cluster expects the node to be up again.'),
  plan: () => ({
    call: 'MaintenanceComplete',
    json: { nodeId: node.id },
    command: shell('sp-node maintenance --end', node.id),
    warning: !node.up && 'The node is still down. The cluster will treat it as failed.',
    done: () => `The maintenance of ${node.name} has ended.`,
  }),
});

export const maintenanceOffer = node => 'maintenance' in node
  ? offer('MaintenanceComplete', 'maintenance', 'End maintenance', () => endMaintenance(node), `End maintenance of ${node.name}`)
  : offer('MaintenanceSet', 'maintenance', 'Maintenance', () => beginMaintenance(node), `Maintenance of ${node.name}`);

const drainSteps = {
  drain: {
    call: 'DiskSoftEject', verb: 'Drain', command: 'sp-disk drain', result: 'is being drained',
    text: 'The cluster moves all copies from this disk to other disks. Volumes stay in use.',
    warning: 'The other disks get fuller, and the copying adds to their load.',
  },
  pause: {
    call: 'DiskSoftEjectPause', verb: 'Pause the drain', command: 'sp-disk drain --pause', result: 'has paused its drain',
    text: 'The copies that have not moved yet stay on the disk.',
  },
  undrain: {
    call: 'DiskSoftEjectCancel', verb: 'Use again', command: 'sp-disk drain --cancel', result: 'is in use again',
    text: 'The drain is cancelled, and the cluster moves copies back to this disk.',
  },
};

// A new drive may get the number of a disk that was forgotten.
async function checkSameDrive(seen) {
  const { nodes } = await ask('SpLayout');
  const present = nodes.flatMap(node => node.disks).find(disk => disk.id === seen.id);
  if (present?.serial !== seen.serial || present.device !== seen.device) {
    throw new Error(`Disk ${seen.id} was removed or replaced meanwhile. Nothing was done. Cancel, and look again.`);
  }
}

function drainOffer(name, disk) {
  const { call, verb, command, result, text, warning } = drainSteps[name];
  return offer(call, name, verb, () => ({
    title: `${verb}: disk ${disk.id}`,
    verb,
    form: () => h('p', text),
    check: () => checkSameDrive(disk),
    plan: () => ({
      call: `${call}/${disk.id}`, json: {}, command: shell(command, disk.id), warning,
      done: () => `Disk ${disk.id} ${result}.`,
    }),
  }));
}

function drainFacts(drain) {
  if (!drain) return empty('The disk is not being drained.');
  const isPaused = drain.softEject === 'paused';
  return facts([
    ['State', drain.empty ? badge('ok', 'empty') : badge('note', isPaused ? 'paused' : 'draining')],
    ['Replicated parts left', count(drain.setsLeft)],
    ['Erasure-coded parts left', drain.columnsLeft > 0 && count(drain.columnsLeft)],
    ['Data left', bytes(drain.bytesLeft)],
    ['Time left', !isPaused && drain.secondsLeft > 0 && `about ${span(drain.secondsLeft)}`],
  ]);
}

export function drainCard(disk) {
  const drains = feed('drains', 'SpDisksDraining', undefined, 2);
  const drain = drains.data?.find(row => row.id === disk.id);
  const isOn = drain?.softEject === 'on';
  const buttons = drains.data && offers(
    !isOn && drainOffer('drain', disk),
    isOn && !drain.empty && drainOffer('pause', disk),
    drain && drainOffer('undrain', disk));
  return card('drain', 'Drain', buttons, known(drains, () => drainFacts(drain)), commands('sp-disk drain'));
}
