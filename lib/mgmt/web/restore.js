// The change that restores a virtual machine; see dialog.js. The management service makes all decisions,
// with the code of sp-vcctl revert.
import { ask, redraw } from './api.js';
import { forgetComplaint } from './dialog.js';
import { h } from './dom.js';
import { shell, time } from './format.js';
import { link } from './parts.js';

export const pointName = ({ from, slot }) => from ? `${from}:${slot}` : slot;

const effects = ({ volumes, missing, warnings }) => [
  volumes.length > 0 && h('p', 'These volumes get the content of that time: ', h('b', volumes.join(', '))),
  missing.length > 0 && h('p', 'These deleted volumes are created again: ', h('b', missing.join(', ')),
    '. They get new ids. To keep the ids, first restore them from the trash.'),
  warnings.map(text => h('p.outcome.warning', text)),
];

const report = ({ name, before, created, warnings }, point) => [
  `${name} is restored to ${time(point.time)}.`,
  ...created.map(({ oldId, newId }) => `Volume ~${oldId} is now ~${newId}.`),
  ...warnings.map(text => `Note: ${text}.`),
  before && `For 7 days, restoring the point ${before} undoes this.`,
].filter(Boolean).join(' ');

export function restorePoint({ entity, name }, point) {
  const json = { entity, point: pointName(point) };
  let seen = {};
  // It reads all volumes, so it is not repeated by itself.
  const look = async () => {
    seen = await ask('SpPointRevertCheck', json).then(data => ({ data }), error => ({ error }));
    redraw();
  };
  look();
  return {
    title: `Restore ${name}`,
    verb: 'Restore',
    form: () => [
      h('p', `The recovery point was taken at ${time(point.time)}.`),
      seen.data ? effects(seen.data) : !seen.error ? h('p.dim', 'Asking…') : [
        h('p.outcome.critical', { id: 'obstacle' }, seen.error.message),
        h('.offers', h('button', { id: 'check-again', type: 'button', onclick: () => { forgetComplaint(); look(); } }, 'Check again')),
      ],
    ],
    async check() {
      const confirmed = JSON.stringify(seen.data);
      await look();
      if (seen.error) throw new Error('Nothing was done, for the reason above.');
      if (JSON.stringify(seen.data) !== confirmed) throw new Error('The effects have changed meanwhile. Nothing was done. Read them again.');
    },
    plan: () => ({
      call: 'SpPointRevert',
      json,
      command: shell('sp-vcctl revert --yes', entity, json.point),
      warning: 'The volumes lose what was written since then. Their present content is kept in snapshots for 7 days.',
      typed: name,
      done: answer => report(answer, point),
      next: answer => link('entity', answer.entity),
    }),
  };
}
