// The changes of volumes and snapshots; dialog.js says what a change is.
// Each request names its subject by id, and so does each command that destroys something.
import { namePrefix } from './access.js';
import { ask, feed } from './api.js';
import { fullTitleOf, isUnnamed } from './clouds.js';
import { choiceField, textField } from './dialog.js';
import { h } from './dom.js';
import { bytes, count, inUnit, shell, span, time, withOptions } from './format.js';
import { Mistake, exactSize, readBytes, readCount, readDuration, readName, readSize, readTags } from './input.js';
import { known, link } from './parts.js';
import { spaceRemark } from './space.js';

export const idOf = ({ globalId }) => `~${globalId}`;

// Somebody may have renamed a volume in order to keep it, or have given it the space that it needs.
export async function checkUnchanged(kind, seen) {
  const refusal = what => new Error(`${seen.name} was ${what} meanwhile. Nothing was done. Cancel, and look again.`);
  const [present] = await ask(`${kind}/${idOf(seen)}`).catch(error => {
    throw error.name === 'objectDoesNotExist' ? refusal('deleted') : error;
  });
  if (present.name !== seen.name) throw refusal(`renamed to ${present.name}`);
  if (present.size !== seen.size) throw refusal(`resized to ${bytes(present.size)}`);
}

export const nameField = label => textField('name', label, namePrefix()
  ? `It must begin with ${namePrefix()}` : 'Letters, digits and the characters _ - . :');

const created = {
  call: 'VolumeCreate',
  done: ({ name }) => `Volume ${name} is created.`,
  next: ({ name }) => link('volume', name),
};

function templateField(...firstChoices) {
  const choice = ({ name, replication }) => [name, `${name} (copies: ${replication})`];
  return known(feed('templates to choose', 'VolumeTemplatesList', undefined, 10), templates => templates.length > 0
    ? choiceField('template', 'Template', [...firstChoices, ...templates.map(choice)])
    : h('p', 'There is no template that this token may use. Ask an administrator for one.'));
}

export const createVolume = () => ({
  title: 'Create a volume',
  verb: 'Create',
  values: { name: namePrefix(), size: '', tags: '' },
  form: () => [
    nameField('Name'),
    textField('size', 'Size', 'For example 20G'),
    templateField(),
    textField('tags', 'Tags (optional)', 'For example vmid=17 os=debian'),
  ],
  plan(values) {
    const name = readName('name', values.name);
    const size = readSize('size', values.size);
    const tags = readTags('tags', values.tags);
    const { template } = values;
    if (!template) throw new Mistake('template', 'A volume needs a template.');
    const options = { template, size: exactSize(size), tag: tags.map(pair => pair.join('=')) };
    return {
      ...created,
      json: { name, size, template, tags: Object.fromEntries(tags) },
      command: shell(withOptions('sp-volume create', options), name),
      remark: spaceRemark(template, size),
    };
  },
});

export const resizeVolume = volume => ({
  title: `Resize ${fullTitleOf(volume)}`,
  verb: 'Resize',
  values: { size: exactSize(volume.size) },
  form: () => textField('size', 'New size', `The volume has ${bytes(volume.size)}. Enter a size, or an increase such as +10G.`),
  check: () => checkUnchanged('Volume', volume),
  plan(values) {
    // The request has the sum, so that a repeated request does not add twice.
    const text = values.size.trim();
    const size = text.startsWith('+') ? volume.size + readSize('size', text.slice(1)) : readSize('size', text);
    if (size === volume.size) throw new Mistake('size', 'The volume has this size already.');
    const shrinks = size < volume.size;
    return {
      call: `VolumeUpdate/${idOf(volume)}`,
      json: { size, shrinkOk: shrinks },
      command: shell(withOptions('sp-volume resize', { yes: shrinks }), shrinks ? idOf(volume) : volume.name, exactSize(size)),
      remark: !shrinks && spaceRemark(volume.templateName, size),
      warning: shrinks && `The last ${bytes(volume.size - size)} of the volume are lost permanently. Shrink its file system first.`,
      typed: shrinks && volume.name,
      done: () => `Volume ${volume.name} has ${bytes(size)}.`,
    };
  },
});

// The member in the API, the option of the commands, and the label.
const rates = [
  ['iops', 'iops', 'Operations a second, at most'], ['bw', 'bandwidth', 'Bytes a second, at most'],
  ['readIops', 'read-iops', 'Reads a second, at most'], ['writeIops', 'write-iops', 'Writes a second, at most'],
  ['readBw', 'read-bandwidth', 'Bytes read a second, at most'], ['writeBw', 'write-bandwidth', 'Bytes written a second, at most'],
  ['burstIops', 'burst-iops', 'Operations a second in a burst'], ['burstBw', 'burst-bandwidth', 'Bytes a second in a burst'],
].map(([member, option, label]) => ({ member, option, label, isBytes: option.endsWith('bandwidth') }));

const rateText = ({ isBytes }, value) => isBytes ? inUnit['bytes/s'](value) : count(value);

// The limits of a volume, as pairs for `facts`.
export const limitFacts = volume => [
  ...rates.map(rate => [rate.label,
    volume[rate.member] > 0 && rateText(rate, volume[rate.member]) + (volume.limitType === 'perGiB' ? ' for each GiB' : '')]),
  ['A burst lasts', volume.burstSeconds && span(volume.burstSeconds)],
  ['Temporary limits', volume.temporaryLimits && `${limitsText(volume.temporaryLimits)}, until ${time(volume.temporaryLimits.until)}`],
  ['Limits of its tenant', volume.tenantLimits && limitsText(volume.tenantLimits)],
];

export const limitsText = limits => [
  ...rates.filter(rate => limits[rate.member]).map(rate => `${rate.option} ${rateText(rate, limits[rate.member])}`),
  ...limits.burstSeconds ? [`burst-time ${span(limits.burstSeconds)}`] : [],
].join(', ') || 'none';

// Only the limits that were edited are sent. Another kind of limit replaces all upper limits.
function editedLimits(before, values) {
  const edited = name => values[name].trim() !== before[name];
  const wanted = name => edited(name) || (edited('limitType') && (before[name] !== '' || ['iops', 'bw'].includes(name)));
  const limits = {};
  if (edited('limitType')) limits.limitType = values.limitType;
  for (const { member, isBytes } of rates.filter(rate => wanted(rate.member))) {
    limits[member] = Number(values[member]) === 0 ? 0 : (isBytes ? readBytes : readCount)(member, values[member]);
  }
  if (wanted('burstSeconds')) limits.burstSeconds = Number(values.burstSeconds) === 0 ? 0 : readDuration('burstSeconds', values.burstSeconds)[0];
  if (edited('guaranteedIops')) limits.guaranteedIops = readCount('guaranteedIops', values.guaranteedIops);
  if (Object.keys(limits).length === 0) throw new Mistake('iops', 'The volume has these limits already.');
  if (values.limitsFor.trim()) [limits.limitsFor] = readDuration('limitsFor', values.limitsFor);
  return limits;
}

export function limitVolume(volume) {
  const shown = ({ member, isBytes }) => !(volume[member] > 0) ? '' : isBytes ? exactSize(volume[member]) : String(volume[member]);
  const before = {
    ...Object.fromEntries(rates.map(rate => [rate.member, shown(rate)])),
    burstSeconds: volume.burstSeconds ? `${volume.burstSeconds}s` : '',
    limitType: volume.limitType,
    guaranteedIops: String(volume.guaranteedIops ?? ''),
    limitsFor: '',
  };
  return {
    title: `Limits of ${volume.name}`,
    verb: 'Set limits',
    values: before,
    form: () => [
      ...rates.map(({ member, label, isBytes }) => textField(member, label, isBytes ? 'For example 200M; empty for none' : 'Empty for none')),
      textField('burstSeconds', 'A burst lasts', 'For example 60s'),
      choiceField('limitType', 'The limits apply to', [['total', 'the whole volume'], ['perGiB', 'each GiB of its size']]),
      textField('guaranteedIops', 'Guaranteed operations a second', 'These do not wait for other volumes; empty for none'),
      textField('limitsFor', 'Only for this time', 'For example 2h; the edited limits are then for the whole volume. Empty for a permanent change'),
    ],
    check: () => checkUnchanged('Volume', volume),
    plan(values) {
      const limits = editedLimits(before, values);
      const options = {
        ...Object.fromEntries(rates.map(({ member, option, isBytes }) =>
          [option, member in limits && (isBytes ? exactSize(limits[member]) : limits[member])])),
        'burst-time': 'burstSeconds' in limits && `${limits.burstSeconds}s`,
        'limits': { total: 'total', perGiB: 'per-gib' }[limits.limitType],
        'guaranteed-iops': limits.guaranteedIops,
        'for': 'limitsFor' in limits && `${limits.limitsFor}s`,
      };
      return {
        call: `VolumeUpdate/${idOf(volume)}`,
        json: limits,
        command: shell(withOptions('sp-volume update', options), volume.name),
        remark: volume.temporaryLimits && !limits.limitsFor && 'The temporary limits of the volume hold until they end.',
        done: () => `The limits of ${volume.name} are changed.`,
      };
    },
  };
}

export const endTemporaryLimits = volume => ({
  title: `End the temporary limits of ${volume.name}`,
  verb: 'End them',
  values: {},
  form: () => h('p', 'The volume gets its usual limits at once.'),
  plan: () => ({
    call: `VolumeUpdate/${idOf(volume)}`,
    json: { limitsFor: 0 },
    command: shell('sp-volume update --for 0', volume.name),
    done: () => `The temporary limits of ${volume.name} have ended.`,
  }),
});

// The commands clone only snapshots. `firstCommands` take the one with the name `snapshot`.
const clone = (kind, source, content, snapshot, ...firstCommands) => ({
  title: `Clone ${source.name}`,
  verb: 'Clone',
  values: { name: namePrefix() },
  form: () => [
    h('p', `The new volume has ${bytes(source.size)}, and begins with ${content}.`),
    nameField('Name of the new volume'),
    templateField(['', 'the same template']),
  ],
  check: () => checkUnchanged(kind, source),
  plan(values) {
    const name = readName('name', values.name);
    const template = values.template || undefined;
    return {
      ...created,
      json: { name, template, [kind === 'Volume' ? 'baseOn' : 'parent']: idOf(source) },
      command: [...firstCommands, shell(withOptions('sp-volume create', { snapshot, template }), name)].join(' && '),
    };
  },
});

export const cloneSnapshot = snapshot =>
  clone('Snapshot', snapshot, `the content of ${time(snapshot.creationTimestamp)}`, snapshot.name);

// The name of the snapshot that `sp-snap create VOLUME@NAME` takes.
export const snapshotName = target => target.replace(/^[#~]/, '');

export function cloneVolume(volume) {
  const nameBytesMax = 199;
  const ending = `@clone-${Date.now().toString(36)}`;
  const target = (volume.name.length + ending.length <= nameBytesMax ? volume.name : idOf(volume)) + ending;
  return clone('Volume', volume, 'the present content of this volume', snapshotName(target),
    shell('sp-snap create --delete-after 10m', target));
}

const whileInUse = ({ attachments, exports, share }) => (attachments.length > 0 || exports.length > 0 || share) &&
  h('p', 'The volume is attached, exported or shared. The cluster refuses this change until that has ended.');

export const revertVolume = (volume, snapshot) => ({
  title: `Revert ${fullTitleOf(volume)}`,
  verb: 'Revert',
  form: () => [
    h('p', `The volume gets the content of snapshot ${snapshot.name}, and its size of ${bytes(snapshot.size)}. All snapshots stay.`),
    whileInUse(volume),
  ],
  check: () => Promise.all([checkUnchanged('Volume', volume), checkUnchanged('Snapshot', snapshot)]),
  plan: () => ({
    call: `VolumeRevert/${idOf(volume)}`,
    json: { toSnapshot: idOf(snapshot) },
    command: shell('sp-snap rollback --yes', idOf(volume), idOf(snapshot)),
    warning: `The volume permanently loses what was written since ${time(snapshot.creationTimestamp)}. To keep that, take a snapshot first.`,
    typed: volume.name,
    done: () => `Volume ${volume.name} is reverted to ${snapshot.name}.`,
  }),
});

function trashWarning(keptSeconds, { disksNearlyFull }) {
  if (keptSeconds === undefined) return 'It goes to the trash. If the trash is turned off, or disks are nearly full, its data is lost permanently.';
  if (keptSeconds === 0) return 'The trash is turned off, so its data is lost permanently.';
  if (disksNearlyFull) return 'Its disks are nearly full, so do not count on the trash: the cluster may delete it permanently within seconds.';
  return `You can restore it from the trash for ${span(keptSeconds)}, unless the cluster needs the space earlier.`;
}

export const deleteVolume = volume => ({
  title: `Delete ${fullTitleOf(volume)}`,
  verb: 'Delete',
  form: () => [
    h('p', `The volume has ${bytes(volume.size)}, and was created at ${time(volume.creationTimestamp)}. Its clones stay.`),
    whileInUse(volume),
  ],
  check: () => checkUnchanged('Volume', volume),
  plan: () => ({
    call: `VolumeDelete/${idOf(volume)}`,
    json: {},
    command: shell('sp-volume delete --yes', idOf(volume)),
    warning: trashWarning(volume.keepDeletedSeconds, volume),
    typed: volume.name,
    done: () => `Volume ${volume.name} is deleted.`,
    next: () => '#/volumes',
  }),
});

export const deleteSnapshot = (snapshot, keptSeconds) => ({
  title: `Delete ${snapshot.name}`,
  verb: 'Delete',
  form: () => h('p', `The snapshot was taken at ${time(snapshot.creationTimestamp)}. Its volume and its clones stay.`),
  check: () => checkUnchanged('Snapshot', snapshot),
  plan: () => ({
    call: `SnapshotDelete/${idOf(snapshot)}`,
    json: {},
    command: shell('sp-snap delete --yes', idOf(snapshot)),
    warning: trashWarning(keptSeconds, snapshot),
    typed: (!keptSeconds || snapshot.disksNearlyFull) && snapshot.name,
    done: () => `Snapshot ${snapshot.name} is deleted.`,
  }),
});

export const restoreDeleted = deleted => ({
  title: `Restore ${fullTitleOf(deleted)}`,
  verb: 'Restore',
  values: { name: deleted.name },
  form: () => [
    h('p', `It has ${bytes(deleted.size)}, and was deleted at ${time(deleted.deletedTimestamp)}.`),
    !isUnnamed(deleted) && textField('name', 'Name', 'Enter another name if this one is in use again'),
  ],
  plan(values) {
    const name = readName('name', values.name);
    const newName = name === deleted.name ? undefined : name;
    return {
      call: `SpVolumeUndelete/${idOf(deleted)}`,
      json: { name: newName },
      command: shell(withOptions(deleted.snapshot ? 'sp-snap undelete' : 'sp-volume undelete', { as: newName }), idOf(deleted)),
      done: () => `${deleted.snapshot ? 'Snapshot' : 'Volume'} ${name} is restored.`,
    };
  },
});
