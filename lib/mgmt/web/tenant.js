// What tenants use of their quotas.
import { may, whoFeed } from './access.js';
import { feed } from './api.js';
import { limitsText } from './changes.js';
import { h } from './dom.js';
import { bytes, count } from './format.js';
import { bar, card, commands, fillTone, known, table } from './parts.js';

const measures = [
  { name: 'bytes', title: 'Provisioned', text: bytes },
  { name: 'volumes', title: 'Volumes', text: count },
  { name: 'snapshots', title: 'Snapshots', text: count },
];

function quotaTile({ usage, quota }, { name, title, text }) {
  const used = usage[name], limit = quota[name];
  const tile = (...content) => h('.tile', { id: `quota-${name}` }, h('span.dim', title), content);
  if (limit === null) return tile(h('span.figure', text(used)), h('span.dim', 'no limit'));
  const percent = used >= limit ? 100 : 100 * used / limit;
  return tile(
    h('span.figure', text(used), h('small', ` of ${text(limit)}`)),
    bar(percent, fillTone(percent)),
    h('span.dim', used > limit ? `${text(used - limit)} over the quota` : `${text(limit - used)} left`));
}

// For the token of a tenant.
export function quotaTiles() {
  const who = whoFeed();
  return who.data?.tenant && known(who, tenant => h('.tiles', measures.map(measure => quotaTile(tenant, measure))));
}

// For the overview, if the cluster has tenants.
export function tenantsCard() {
  if (!may('GET SpTenantsList')) return null;
  const tenants = feed('tenants', 'SpTenantsList', undefined, 30);
  const columns = [
    { title: 'Tenant', class: 'wide', cell: ({ name }) => h('a', { href: `#/volumes?match=${encodeURIComponent(name)}` }, name) },
    ...measures.map(({ name, title, text }) => ({
      title,
      class: 'number',
      cell: ({ usage, quota }) => [text(usage[name]), quota[name] !== null && ` of ${text(quota[name])}`],
    })),
    { title: 'I/O limits', cell: limitsText },
  ];
  return tenants.data?.length > 0 &&
    card('tenants', 'Tenants', null, known(tenants, rows => table(columns, rows, row => row.name)), commands('sp-tenant list'));
}
