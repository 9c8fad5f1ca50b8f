// The changes that attach a volume to a node or host, and detach it; see dialog.js.
import { may, seesCluster } from './access.js';
import { feed } from './api.js';
import { checkUnchanged, idOf } from './changes.js';
import { fullTitleOf } from './clouds.js';
import { choiceField, flagField } from './dialog.js';
import { h } from './dom.js';
import { shell, withOptions } from './format.js';
import { layoutFeed } from './health.js';
import { Mistake } from './input.js';
import { known } from './parts.js';

const nodeNumberMax = 63;
const attachTimeout = 30;  // seconds; the page waits 40 for an answer

export const hostsFeed = () => feed('hosts', 'SpHostsList', undefined, 5);

// Of a node or a host.
export function computerName(id) {
  const isHost = id > nodeNumberMax;
  const rows = isHost ? may('GET SpHostsList') && hostsFeed().data : seesCluster() && layoutFeed().data?.nodes;
  return (rows || []).find(row => row.id === id)?.name ?? `${isHost ? 'host' : 'node'} ${id}`;
}

// Those of sp-block. Other clients, such as targets, attach and detach by themselves.
export const deviceAttachments = ({ attachments }) => attachments.filter(({ client, node }) => client === node);

function clientField(volume, { clients }) {
  const ids = Object.values(clients)
    .filter(({ id, nodeId, status }) => status === 'running' && (id === nodeId || nodeId === 0))
    .map(({ id }) => id).filter(id => !volume.attachments.some(({ client }) => client === id));
  return ids.length === 0 ? h('p', 'No further node or host runs sp-block.')
    : choiceField('client', 'Node or host', ids.map(id => [String(id), computerName(id)]));
}

export const attachVolume = volume => ({
  title: `Attach ${fullTitleOf(volume)}`,
  verb: 'Attach',
  values: { readOnly: false },
  form: () => [
    h('p', 'The volume becomes a block device of that computer.'),
    known(feed('services', 'ServicesList', undefined, 5), services => clientField(volume, services)),
    flagField('readOnly', 'Read-only'),
  ],
  check: () => checkUnchanged('Volume', volume),
  plan({ client, readOnly }) {
    if (!client) throw new Mistake('client', 'Choose a node or host.');
    const id = Number(client), name = computerName(id);
    return {
      call: 'VolumesReassignWait',
      json: { reassign: [{ volume: idOf(volume), [readOnly ? 'ro' : 'rw']: [id] }], attachTimeout },
      command: shell(withOptions('sp-attach', { client, 'read-only': readOnly }), volume.name),
      done: () => `Volume ${volume.name} is attached to ${name}.`,
    };
  },
});

export const detachVolume = volume => ({
  title: `Detach ${fullTitleOf(volume)}`,
  verb: 'Detach',
  values: { force: false },
  form: () => [
    choiceField('client', 'From', deviceAttachments(volume).map(({ client }) => [String(client), computerName(client)])),
    flagField('force', 'Even if the device is open, or the computer is down'),
  ],
  check: () => checkUnchanged('Volume', volume),
  plan({ client, force }) {
    const id = Number(client), name = computerName(id);
    return {
      call: 'VolumesReassignWait',
      json: { reassign: [{ volume: idOf(volume), detach: [id], force }], attachTimeout: force ? 0 : attachTimeout },
      command: shell(withOptions('sp-attach --detach', { client, force }), idOf(volume)),
      warning: force && `${name} loses the disk immediately, with all that it has not written yet.`,
      typed: force && volume.name,
      done: () => `Volume ${volume.name} is detached from ${name}.`,
    };
  },
});
