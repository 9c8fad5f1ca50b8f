// Whether all is well: the findings of SpStatus and of SpCare, each with the command to begin with.
import { feed } from './api.js';
import { h } from './dom.js';
import { firstCommands } from './findings.js';
import { capital, several, shell, span } from './format.js';
import { badge, command, link, place } from './parts.js';

export const statusFeed = () => feed('status', 'SpStatus', undefined, 1, 'health');
export const layoutFeed = () => feed('layout', 'SpLayout', undefined, 1, 'health');

export const isOverdue = (plan, now) => plan.state === 'standby' &&
  (plan.tested ? !plan.passed || (plan.testEvery && now - plan.tested > plan.testEvery) : plan.testEvery > 0);

export function careFindings(care) {
  const found = [], { states = {}, lastRun } = care;
  const add = (when, severity, text, fix) => when && found.push({ severity, text, fix });
  add(care.fault, 'critical', `the policies of VolumeCare have faults: ${care.fault}`, 'sp-vcctl config check');
  add(lastRun?.braked, 'critical', 'VolumeCare has deleted nothing, as far more would go than usual', 'sp-vcctl plan');
  add(lastRun?.error, 'warning', `the last run of VolumeCare failed: ${lastRun?.error}`, 'sp-vcctl status');
  for (const [state, text] of [['late', 'late recovery points'], ['misconfigured', 'no recovery points, by mistake']])
    add(states[state], 'warning', `${several(states[state] ?? 0, 'machine or volume has', 'machines or volumes have')} ${text}`, 'sp-vcctl status');
  for (const site of care.sites) {
    const fix = shell(site.store ? 'sp-backup status' : 'sp-replicate status', site.name);
    const who = `${site.store ? 'store' : 'site'} ${site.name}`;
    add(site.damaged, 'critical', `${who} has damaged backups`, fix);
    add(site.error, 'warning', `${who}: ${site.error}`, fix);
    add(site.late, 'warning', `${who} has ${several(site.late ?? 0, 'point')} older than the objective`, fix);
  }
  for (const plan of care.plans) {
    add(plan.state === 'superseded', 'critical', `site ${plan.owner} has taken plan ${plan.name} over, and this one has not given it up`, shell('sp-dr show', plan.name));
    add(isOverdue(plan, care.time), 'warning', `plan ${plan.name} has not passed a test in time`, shell('sp-dr check', plan.name));
  }
  return found;
}

// In a maintenance, that is no warning.
const lacksCopies = ({ sets, bands }) => sets.degraded > 0 || bands?.degraded > 0;

// {tone, word, sentence, findings}; never "ok" of what is not known.
export function health() {
  const status = statusFeed(), care = feed('care of health', 'SpCare', { limit: 1 }, 30);
  const findings = [
    ...(status.data?.warnings ?? []).map(one => ({ ...one, fix: firstCommands[one.code] ?? 'sp-status' })),
    ...care.data ? careFindings(care.data) : [],
  ];
  if (care.error && status.data?.cluster.quorum && !status.stale)
    findings.push({ severity: 'unknown', text: `the state of recovery points and replication is not known: ${care.error.message}`, fix: 'sp-vcctl status' });
  const order = ['critical', 'warning', 'unknown', 'note'];
  findings.sort((a, b) => order.indexOf(a.severity) - order.indexOf(b.severity));
  const worst = findings[0]?.severity, asking = !status.data || (!care.data && !care.error);
  const [tone, word, sentence] =
    status.stale ? ['unknown', 'Unknown', 'How the cluster is doing is not known']
      : worst === 'critical' ? ['critical', 'Critical', 'Something needs you at once']
        : worst === 'warning' ? ['warning', 'Warning', 'Volumes are available, but something needs a look']
          : asking ? ['unknown', 'Unknown', 'Asking…']
            : worst === 'unknown' ? ['unknown', 'Unknown', 'Volumes are available, but not all is known']
              : ['ok', 'Healthy', lacksCopies(status.data) ? 'Volumes are available, but lack copies for now' : 'All is well'];
  return { tone, word, sentence, findings };
}

const linksMax = 8;

// To the nodes and disks that a finding is about, but not to the view that is open.
function linksOf({ nodes = [], disks = [] }) {
  const known = layoutFeed().data?.nodes ?? [];
  const links = [
    ...known.filter(({ id }) => nodes.includes(id)).map(({ id, name }) => [link('node', id), name]),
    ...known.flatMap(node => node.disks).filter(({ id }) => disks.includes(id)).map(({ id }) => [link('disk', id), `disk ${id}`]),
  ].filter(([href]) => href !== `#/${place().path}`);
  return links.length > 0 && h('span.links', links.slice(0, linksMax).map(([href, text]) => h('a', { href }, text)),
    links.length > linksMax && h('span.dim', `and ${links.length - linksMax} more`));
}

export const findingList = findings => findings.length > 0 && h('ul.findings', findings.map(one =>
  h('li', { key: one.code ?? one.fix }, badge(one.severity, capital(one.severity)),
    h('p', capital(one.text), ' ', one.code && h('span.code', { title: 'The section of man sp-recovery' }, one.code),
      one.nodes && linksOf(one)),
    command(one.fix))));

export function healthCard() {
  const { tone, sentence, findings } = health(), status = statusFeed();
  return h('section.card.health', { id: 'health', class: tone },
    h('header', h('span.sign', { 'aria-hidden': 'true' }), h('h1', { 'aria-live': 'polite' }, sentence),
      status.data && h('span.dim', { id: 'age' }, status.age < 2 && !status.stale ? 'as of this moment' : `as of ${span(status.age)} ago`)),
    h('.known', { class: status.stale && 'stale' }, findingList(findings)));
}
