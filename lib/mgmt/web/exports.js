// The changes that export a volume over NVMe/TCP or iSCSI, and end that; see dialog.js.
import { feed } from './api.js';
import { checkUnchanged, idOf } from './changes.js';
import { choiceField, flagField, listField, offer, offers } from './dialog.js';
import { h } from './dom.js';
import { shell, withOptions } from './format.js';
import { Mistake } from './input.js';
import { copyable, known } from './parts.js';
import { addGroup, addHost, addPortal, protocols, serviceHint } from './targets.js';

const hasHosts = present => Boolean(present) && (present.allHosts || present.hosts.length > 0);

// What a Linux host runs to get the volume; see sp-targets(7).
export function connectHint({ protocol, name, addresses: [address] }) {
  if (!address) return false;
  const [, ip, port] = address.match(/^\[?(.*?)\]?:(\d+)$/);
  const lines = protocol === 'nvmf'
    ? [withOptions('nvme connect-all', { transport: 'tcp', traddr: ip, trsvcid: port, 'ctrl-loss-tmo': -1, 'reconnect-delay': 2 })]
    : [withOptions('iscsiadm', { mode: 'discovery', type: 'sendtargets', portal: address }),
      withOptions('iscsiadm', { mode: 'node', targetname: name, login: true })];
  return h('.commands', { id: 'connect' }, h('span.dim', 'On a Linux host'), lines.map(copyable),
    h('span.dim', 'For secrets and other systems, see man sp-targets.'));
}

// An export has one group and one right to write for all its hosts, so further hosts get the same.
function exportFields(present, values, allGroups, allHosts, back) {
  const groups = allGroups.filter(group => !present?.group || group.name === present.group);
  const groupOffer = !present?.group && offer('SpTargetGroupAdd', 'add-group', 'Create a target group', () => addGroup(back));
  if (groups.length === 0) {
    return [h('p', 'An export needs a target group with a portal, and a host. There is no target group yet.'),
      offers(groupOffer) || h('p', 'An administrator creates one with sp-target add-group.')];
  }
  const groupField = choiceField('group', 'Target group',
    groups.map(({ name, protocol }) => [name, `${name} (${protocols[protocol]})`]));
  const chosen = groups.find(group => group.name === values.group), { protocol } = chosen;
  const hostOffer = offer('SpTargetHostAdd', 'add-host', 'Add a host', () => addHost(back, protocol));
  const hosts = allHosts.filter(host => host.protocol === protocol && !present?.hosts.includes(host.name));
  return [
    groupField,
    chosen.portals.length === 0 && h('p.outcome.warning', 'No node has a portal of this group, so hosts cannot connect yet.'),
    hostOffer && serviceHint(chosen),
    listField('hosts', 'Hosts', hosts.map(host => host.name)),
    hosts.length === 0 && h('p.dim', `There is no further ${protocols[protocol]} host.`, !hostOffer && ' An administrator adds one with sp-target add-host.'),
    hasHosts(present) ? h('p', `Like the present hosts, these may ${present.readOnly ? 'only read' : 'read and write'}.`)
      : flagField('readOnly', 'Read-only'),
    offers(hostOffer, offer('SpTargetPortalAdd', 'add-portal', 'Add a portal', () => addPortal(chosen.name, back)), groupOffer),
  ];
}

// `earlier`: the values from before the dialog was left to set something up.
export function exportVolume(volume, earlier) {
  const [present] = volume.exports;
  return {
    title: `Export ${volume.name}`,
    verb: 'Export',
    values: { hosts: [], readOnly: Boolean(present?.readOnly), ...earlier },
    form(values) {
      const groups = feed('target groups', 'SpTargetGroups', undefined, 5);
      const hosts = feed('target hosts', 'SpTargetHosts', undefined, 5);
      const back = added => exportVolume(volume, { ...values, ...added, hosts: [...values.hosts, ...added.hosts ?? []] });
      return known(groups.data ? hosts : groups, () => exportFields(present, values, groups.data, hosts.data, back));
    },
    check: () => checkUnchanged('Volume', volume),
    plan({ group, hosts, readOnly }) {
      if (hosts.length === 0) throw new Mistake('group', 'Choose at least one host.');
      const options = { group, 'host': hosts, 'read-only': readOnly, 'read-write': !readOnly };
      return {
        call: 'SpTargetExport',
        json: { volumes: [idOf(volume)], group, hosts, readOnly },
        command: shell(withOptions('sp-target export', options), volume.name),
        warning: !readOnly && (hosts.length > 1 || hasHosts(present)) &&
          'Several hosts can write to the volume. This damages a file system that is not made for it.',
        done: () => `Volume ${volume.name} is exported to ${hosts.join(', ')}.`,
      };
    },
  };
}

export function unexportVolume(volume) {
  const [present] = volume.exports;
  // While all hosts may use the export, a host keeps it even without its name in the list.
  const single = present.allHosts || present.hosts.length < 2 ? [] : present.hosts;
  return {
    title: `End the export of ${volume.name}`,
    verb: 'End export',
    values: { host: '', force: false },
    form: () => [
      choiceField('host', 'For', [['', 'all hosts'], ...single.map(host => [host, host])]),
      flagField('force', 'Even if a host is connected'),
    ],
    check: () => checkUnchanged('Volume', volume),
    plan({ host, force }) {
      const hosts = host ? [host] : [];
      return {
        call: 'SpTargetUnexport',
        json: { volumes: [idOf(volume)], hosts, force },
        command: shell(withOptions('sp-target unexport', { host: hosts, force }), idOf(volume)),
        warning: force ? 'A connected host loses the disk immediately, with all that it has not written yet.'
          : `${host || 'Every host'} loses access to the volume. The data stays.`,
        typed: force && volume.name,
        done: () => `The export of ${volume.name} has ended for ${host || 'all hosts'}.`,
      };
    },
  };
}
