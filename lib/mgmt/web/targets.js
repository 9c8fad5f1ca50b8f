// The changes of target groups, portals and initiators; see dialog.js.
// `back` is optional. It gets the values that were set up, and returns the change that needed them.
import { choiceField, flagField, secretField, textField } from './dialog.js';
import { h } from './dom.js';
import { capital, shell, withOptions } from './format.js';
import { layoutFeed } from './health.js';
import { Mistake, readName } from './input.js';
import { command, known } from './parts.js';

export const protocols = { nvmf: 'NVMe/TCP', iscsi: 'iSCSI' };

export const serviceHint = ({ name, protocol, portals, servicesUp }) => portals.length > 0 && servicesUp === 0 && [
  h('p.dim', `No target service of ${name} runs. On each node with a portal, run:`),
  command(`systemctl enable --now sp-${protocol}@1`),
];

export const addGroup = back => ({
  title: 'Create a target group',
  verb: 'Create',
  values: { name: '' },
  form: () => [
    h('p', 'A target group is a set of portals (addresses) that serve the same exports. The next step adds a portal.'),
    textField('name', 'Name', 'For example san'),
    choiceField('protocol', 'Protocol', Object.entries(protocols)),
  ],
  plan(values) {
    const name = readName('name', values.name), { protocol } = values;
    return {
      call: 'SpTargetGroupAdd',
      json: { name, protocol },
      command: shell(withOptions('sp-target add-group', { protocol }), name),
      done: () => `Target group ${name} is created.`,
      follow: () => addPortal(name, back),
    };
  },
});

export const addPortal = (group, back) => ({
  title: `Add a portal to ${group}`,
  verb: 'Add',
  values: { address: '', fixed: false },
  form: values => [
    h('p', 'A portal is an address where hosts connect. With portals on several nodes, exports survive the failure of a node.'),
    textField('address', 'Address', 'IP[/PREFIX][:PORT], for example 10.0.5.11/24'),
    known(layoutFeed(), ({ nodes }) => choiceField('node', 'Node',
      [...nodes.map(({ id, name }) => [String(id), name]), ['', 'none: an address of the whole group']])),
    values.node && flagField('fixed', 'The node has this IP already'),
    !(values.node && values.fixed) && h('p.dim', 'Nothing else may use this IP. The cluster sets it, and moves it to another node after a failure.'),
  ],
  plan(values) {
    const address = values.address.trim(), node = Number(values.node) || undefined, fixed = Boolean(node) && values.fixed;
    if (!address) throw new Mistake('address', 'Enter an address.');
    if (values.node === undefined) throw new Mistake('node', 'Choose a node.');
    return {
      call: 'SpTargetPortalAdd',
      json: { group, address, node, fixed },
      command: shell(withOptions('sp-target add-portal', { node, fixed }), group, address),
      done: () => `Portal ${address} is added to ${group}.`,
      follow: () => back?.({ group }),
    };
  },
});

const isNvme = name => name.trim().startsWith('nqn.');

// `protocol` is optional: that of the target group for which the host is added.
export const addHost = (back, protocol) => ({
  title: `Add an ${protocols[protocol] ?? 'NVMe/TCP or iSCSI'} host`,
  verb: 'Add',
  values: { name: '', networks: '', user: '', secret: '' },
  form: values => [
    textField('name', 'NQN or iSCSI name', 'On Linux, see /etc/nvme/hostnqn or /etc/iscsi/initiatorname.iscsi'),
    textField('networks', 'Networks that it may connect from (optional)', 'For example 10.0.5.0/24'),
    !isNvme(values.name) && textField('user', 'CHAP user (optional)'),
    secretField('secret', isNvme(values.name) ? 'Secret from nvme gen-dhchap-key (optional)' : 'CHAP secret (optional)',
      'Without a secret, any computer can claim this name'),
  ],
  plan(values) {
    const name = readName('name', values.name.replace(/^\s*InitiatorName=/, ''));
    if (protocol && isNvme(name) !== (protocol === 'nvmf')) {
      throw new Mistake('name', `The target group uses ${protocols[protocol]}. Enter the host's ${isNvme(name) ? 'iSCSI name' : 'NQN'}.`);
    }
    const network = values.networks.split(/[\s,]+/).filter(Boolean);
    const user = (!isNvme(name) && values.user.trim()) || undefined, secret = values.secret.trim() || undefined;
    return {
      call: 'SpTargetHostAdd',
      json: { name, addNetworks: network, user, secret },
      command: shell(withOptions('sp-target add-host', { network, user, 'secret-file': secret && 'FILE' }), name),
      remark: secret && !isSecureContext && 'This connection is not encrypted, so the network sees the secret.',
      done: () => `Host ${name} is added.`,
      follow: () => back?.({ hosts: [name] }),
    };
  },
});

const removal = (kind, name, call, json, warning, typed) => ({
  title: `Delete ${kind} ${name}`,
  verb: 'Delete',
  form: () => null,
  plan: () => ({ call, json, warning, typed, command: shell(`sp-target delete-${kind}`, name), done: () => `${name} is deleted.` }),
});

export const deleteGroup = ({ name }) =>
  removal('group', name, `SpTargetGroupDelete/${encodeURIComponent(name)}`, {}, 'The portals of the group are deleted too.');
export const deletePortal = ({ address, ifDeleted }) => removal('portal', address, 'SpTargetPortalDelete', { address },
  ifDeleted ? `${capital(ifDeleted)}.` : 'Hosts lose their connections to this address.', ifDeleted && address);
export const deleteHost = ({ name }) =>
  removal('host', name, 'SpTargetHostDelete', { name }, 'The cluster forgets the networks and secrets of this host.');
