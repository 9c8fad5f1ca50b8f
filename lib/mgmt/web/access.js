// What the token may do, as SpWhoAmI reports it. This only decides what the page offers: the
// management service checks each request itself.
import { feed, lastAnswer } from './api.js';
import { h } from './dom.js';

export const whoFeed = () => feed('who', 'SpWhoAmI', undefined, 3, 'health');

let hasWithheld = false;

// `call` is like "POST VolumeDelete". Nothing is allowed before the first answer.
export function may(call) {
  const isAllowed = lastAnswer('who')?.calls.includes(call) ?? false;
  if (!isAllowed && call.startsWith('POST ')) hasWithheld = true;
  return isAllowed;
}

// The view that `make` returns, after the reason why it lacks buttons, if it does.
export function withReasonForLack(make) {
  hasWithheld = false;
  const view = make(), who = lastAnswer('who');
  return [who && hasWithheld && h('p.dim', { id: 'withheld' },
    `Buttons are hidden here: the token ${who.name} has the role ${who.role}${who.tenant ? ` in tenant ${who.tenant}` : ''}, `,
    'which may not make those changes. Ask an administrator for another token.'), view];
}

// Nodes, disks and health. The token of a tenant does not see them.
export const seesCluster = () => may('GET SpStatus') && may('GET SpLayout');

export const maySetLimits = () => lastAnswer('who')?.maySetLimits ?? false;

// What the names of a tenant's volumes must begin with.
export const namePrefix = () => lastAnswer('who')?.prefix ?? '';

// A tenant also sees the images that are shared with it, but may only clone them.
export const owns = ({ tenant }) => !lastAnswer('who')?.tenant || lastAnswer('who').tenant === tenant;
