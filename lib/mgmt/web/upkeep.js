// The maintenance of nodes and rooms, and the drain of disks; dialog.js says what a change is.
import { ask, feed } from './api.js';
import { flagField, offer, offers, textField } from './dialog.js';
import { h } from './dom.js';
import { bytes, count, shell, span, withOptions } from './format.js';
import { readDuration } from './input.js';
import { badge, card, commands, empty, facts, known } from './parts.js';

// What a maintenance is of. `json` and `command` name it in a request and in a command line.
const ofNode = node => ({
  kind: 'node', name: node.name, title: node.name, isUp: node.up,
  checkCall: `SpNodeCheckStop/${node.id}`, beginCall: 'MaintenanceSet', endCall: 'MaintenanceComplete',
  json: { nodeId: node.id },
  command: options => shell(withOptions('sp-node maintenance', options), node.id),
});

function ofRoom(room, nodes) {
  const path = encodeURIComponent(room);
  return {
    kind: 'room', name: room, title: `room ${room}`, isUp: nodes.every(node => node.up),
    checkCall: `SpRoomCheckStop/${path}`, beginCall: `SpRoomMaintenanceSet/${path}`, endCall: `SpRoomMaintenanceComplete/${path}`,
    json: {},
    command: options => withOptions('sp-node maintenance', { room, ...options }),
  };
}

const stopCheck = (kind, { mayStop, reasons, notes }) => [
  h('p', mayStop ? badge('ok', `It is safe to stop the ${kind}`) : badge('critical', `It is not safe to stop the ${kind}`)),
  [...reasons, ...notes].map(text => h('p.dim', text)),
];

const beginMaintenance = subject => ({
  title: `Maintenance of ${subject.title}`,
  verb: 'Begin maintenance',
  values: { duration: '30m', description: '', force: false },
  form(values) {
    const { kind, checkCall } = subject, check = feed(checkCall, checkCall, undefined, 2);
    return [
      h('p', `Maintenance announces that the ${kind} will be offline. It does not stop the ${kind}.`),
      textField('duration', 'For how long', 'For example 30m or 2h'),
      textField('description', 'Reason (optional)'),
      known(check, data => stopCheck(kind, data)),
      (values.force || check.data?.mayStop === false) && flagField('force', 'Begin although it is not safe'),
    ];
  },
  plan(values) {
    const [duration, durationWord] = readDuration('duration', values.duration);
    const description = values.description.trim() || undefined;
    const { force } = values;
    return {
      call: subject.beginCall,
      json: { ...subject.json, duration, description, force },
      command: subject.command({ for: durationWord, description, force }),
      warning: force && `If you stop the ${subject.kind}, volumes may hang until it is back.`,
      typed: force && subject.name,
      done: () => `The maintenance of ${subject.title} has begun, for ${span(duration)}.`,
    };
  },
});

const endMaintenance = subject => ({
  title: `End the maintenance of ${subject.title}`,
  verb: 'End maintenance',
  form: () => h('p', `The cluster expects the ${subject.kind} to be up again.`),
  plan: () => ({
    call: subject.endCall,
    json: subject.json,
    command: subject.command({ end: true }),
    warning: !subject.isUp && `The ${subject.kind} is not back yet. The cluster will treat what is down as failed.`,
    done: () => `The maintenance of ${subject.title} has ended.`,
  }),
});

function offerOfMaintenance(name, subject, hasBegun) {
  const [call, text, make] = hasBegun ? [subject.endCall, 'End maintenance', endMaintenance] : [subject.beginCall, 'Maintenance', beginMaintenance];
  return offer(call.split('/')[0], name, text, () => make(subject), `${text} of ${subject.title}`);
}

export const maintenanceOffer = node => offerOfMaintenance('maintenance', ofNode(node), 'maintenance' in node);
export const roomMaintenanceOffer = (room, nodes, hasBegun) => offerOfMaintenance('room-maintenance', ofRoom(room, nodes), hasBegun);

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
  const waits = !isPaused && drain.waitsFor;
  return facts([
    ['State', drain.empty ? badge('ok', 'empty') : waits ? badge('warning', 'waits') : badge('note', isPaused ? 'paused' : 'draining')],
    ['Why it waits', waits], ['Begun by', drain.healed && 'healing, which ends the drain when the disk is back'],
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
    drain && !disk.downReason && drainOffer('undrain', disk));
  return card('drain', 'Drain', buttons, known(drains, () => drainFacts(drain)), commands('sp-disk drain'));
}
