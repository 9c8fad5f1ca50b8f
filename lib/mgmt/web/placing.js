// The changes that rename a volume and move it to another template; see dialog.js.
import { feed } from './api.js';
import { checkUnchanged, idOf, nameField } from './changes.js';
import { fullTitleOf, isUnnamed, purposeOf } from './clouds.js';
import { choiceField } from './dialog.js';
import { h } from './dom.js';
import { shell, withOptions } from './format.js';
import { Mistake, readName } from './input.js';
import { known, link } from './parts.js';

export const renameVolume = volume => ({
  title: `Rename ${fullTitleOf(volume)}`,
  verb: 'Rename',
  values: { name: isUnnamed(volume) ? '' : volume.name },
  form: () => nameField('New name'),
  check: () => checkUnchanged('Volume', volume),
  plan(values) {
    const name = readName('name', values.name);
    if (name === volume.name) throw new Mistake('name', 'The volume has this name already.');
    const isOfCloud = isUnnamed(volume) || 'virt' in volume.tags || purposeOf(volume);
    return {
      call: `VolumeUpdate/${idOf(volume)}`,
      json: { rename: name },
      command: shell('sp-volume rename', idOf(volume), name),
      warning: isOfCloud ? 'A cloud manages this volume, and may not find it under the new name.'
        : volume.attachments.length > 0 && 'The volume is attached. Update each configuration that has its name.',
      typed: isOfCloud && volume.name,
      done: () => `Volume ${volume.name} is now ${name}.`,
      next: () => link('volume', name),
    };
  },
});

const allTemplates = () => feed('templates to choose', 'VolumeTemplatesList', undefined, 10);

export const moveVolume = volume => ({
  title: `Move ${fullTitleOf(volume)}`,
  verb: 'Move',
  form: () => known(allTemplates(), all => {
    const others = all.filter(({ name }) => name !== volume.templateName);
    return others.length === 0 ? h('p', 'There is no other template. An administrator creates one with sp-template.') : [
      h('p', `The cluster copies the volume to the disks of another template. It stays in use. Its snapshots stay in ${volume.templateName}.`),
      choiceField('template', 'Template', others.map(({ name, replication }) => [name, `${name} (copies: ${replication})`])),
    ];
  }),
  check: () => checkUnchanged('Volume', volume),
  plan({ template }) {
    const target = allTemplates().data?.find(({ name }) => name === template);
    if (!target) throw new Mistake('template', 'Choose a template.');
    return {
      call: `SpVolumeMove/${idOf(volume)}`,
      json: { template },
      command: shell(withOptions('sp-volume move', { template }), volume.name),
      warning: target.replication < volume.replication && `The number of copies falls from ${volume.replication} to ${target.replication}.`,
      done: () => `Volume ${volume.name} is moving to ${template}.`,
    };
  },
});

export const cancelMove = volume => ({
  title: `Stop the move of ${volume.name}`,
  verb: 'Stop the move',
  form: () => h('p', `The volume stays in ${volume.templateName}.`),
  plan: () => ({
    call: `SpVolumeMoveCancel/${idOf(volume)}`,
    json: {},
    command: shell('sp-volume move --cancel', volume.name),
    done: () => `The move of ${volume.name} is cancelled.`,
  }),
});
