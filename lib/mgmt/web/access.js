// What the token may do, as SpWhoAmI reports it. This only decides what the page offers: the
// management service checks each request itself.
import { feed, lastAnswer } from './api.js';

export const whoFeed = () => feed('who', 'SpWhoAmI', undefined, 3, 'health');

// `call` is like "POST VolumeDelete". Nothing is allowed before the first answer.
export const may = call => lastAnswer('who')?.calls.includes(call) ?? false;

// Nodes, disks and health. The token of a tenant does not see them.
export const seesCluster = () => may('GET SpStatus') && may('GET SpLayout');

export const maySetLimits = () => lastAnswer('who')?.maySetLimits ?? false;

// What the names of a tenant's volumes must begin with.
export const namePrefix = () => lastAnswer('who')?.prefix ?? '';

// A tenant also sees the images that are shared with it, but may only clone them.
export const owns = ({ tenant }) => !lastAnswer('who')?.tenant || lastAnswer('who').tenant === tenant;
