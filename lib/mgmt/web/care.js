// Recovery points, other sites and plans; and the points of one machine or volume.
import { may } from './access.js';
import { askAgain, feed, post } from './api.js';
import { Action, offer } from './dialog.js';
import { h } from './dom.js';
import { count, shell, span, time } from './format.js';
import { careFindings, findingList, isOverdue } from './health.js';
import {
  badge, card, commands, empty, facts, heading, known, link, pager, paging, search, table,
} from './parts.js';
import { pointName, restorePoint } from './restore.js';

const tones = { misconfigured: 'critical', unprotected: 'warning', late: 'warning', ok: 'ok' };
const stateOf = state => badge(tones[state] ?? 'note', state);
const ago = (then, now) => then ? h('span', { title: time(then) }, `${span(now - then)} ago`) : 'never';

function entities(care) {
  if (care.fault) return empty('Nothing is known until the policies are corrected.');
  return [
    h('p.padded.states', Object.entries(care.states).map(([state, n]) => badge(tones[state] ?? 'note', `${count(n)} ${state}`)),
      h('span.dim', care.configured ? ['Last run: ', ago(care.lastRun?.time, care.time)] : 'There are no policies yet.')),
    care.total === 0 ? empty('No machine or volume is to be shown.') : table([
      { title: 'Machine or volume', class: 'wide', cell: row => [h('a', { href: link('entity', row.entity) }, row.name), row.problem && h('p.dim', row.problem)] },
      { title: 'State', cell: row => stateOf(row.state) },
      { title: 'Policy', class: 'name', cell: row => row.policy || '–' },
      { title: 'Volumes', class: 'number', cell: row => row.volumeCount },
      { title: 'Points', class: 'number', cell: row => count(row.pointCount) },
      { title: 'Newest', class: 'number', cell: row => ago(row.newest, care.time) },
    ], care.rows, row => row.entity),
    pager(care),
  ];
}

function sites(care) {
  const state = site => site.damaged ? badge('critical', 'damaged') : site.error ? badge('warning', 'failing')
    : site.late ? badge('warning', `${count(site.late)} late`)
    : site.sent > 0 && site.heard ? badge('ok', 'in time') : site.sent === 0 ? badge('note', 'nothing to send')
      : badge('unknown', 'unknown');
  return care.sites.length === 0 ? empty('This cluster knows no other site.') : table([
    { title: 'Site', class: 'wide', cell: site => [site.name, site.store && ' (store)', site.error && h('p.dim', site.error)] },
    { title: 'State', cell: state },
    { title: 'Greatest lag', class: 'number', cell: site => site.sent ? span(site.lag) : '–' },
    { title: 'Sent there', class: 'number', cell: site => site.sent ?? '–' },
    { title: 'Received', class: 'number', cell: site => site.received ?? '–' },
    { title: 'Last contact', class: 'number', cell: site => ago(site.heard, care.time) },
  ], care.sites, site => site.name);
}

function plans(care) {
  const tone = ({ state }) => ({ running: 'ok', superseded: 'critical', unknown: 'unknown' })[state] ?? 'note';
  const test = plan => badge(isOverdue(plan, care.time) ? 'warning' : plan.passed ? 'ok' : 'unknown',
    plan.tested ? [plan.passed ? 'passed ' : 'failed ', ago(plan.tested, care.time)] : 'never');
  return care.plans.length === 0 ? empty('There is no plan of disaster recovery.') : table([
    { title: 'Plan', class: 'wide', cell: plan => plan.name },
    { title: 'State here', cell: plan => badge(tone(plan), plan.state) },
    { title: 'Owner', class: 'name', cell: plan => plan.owner },
    { title: 'Term', class: 'number', cell: plan => plan.term },
    { title: 'Tested here', class: 'number', cell: test },
  ], care.plans, plan => plan.name);
}

export function careOverview({ query }) {
  const care = feed('care', 'SpCare', paging(query), 15);
  const findings = care.data ? careFindings(care.data) : [];
  return [
    heading('Backup'),
    findings.length > 0 && card('findings', 'Problems', null, known(care, () => findingList(findings))),
    card('entities', 'Recovery points', search('Search names, policies, states', paging(query).match), known(care, entities),
      commands(care.data?.configured === false ? 'sp-vcctl config edit' : 'sp-vcctl status')),
    card('sites', 'Other sites and backup stores', null, known(care, sites), commands('sp-replicate status', 'sp-backup status')),
    card('plans', 'Failover plans', null, known(care, plans), commands('sp-dr list')),
  ];
}

const restoreOffer = (entity, point) => point.whole &&
  offer('SpPointRevert', 'restore-point', 'Restore', () => restorePoint(entity, point), `Restore the point of ${time(point.time)}`);

let holding;

export function oneEntity({ name: entity, query }) {
  const slot = `points ${entity}`, one = feed(slot, 'SpCarePoints', { entity, ...paging(query) }, 10);
  if (holding?.subject !== entity) holding = new Action(entity);
  const reason = holding.text.trim(), newest = one.data?.rows[0];
  const hold = point => holding.run(async () => {
    await post('SpPointHold', { entity, point: point.slot, reason });
    askAgain(slot);
    return `The point of ${time(point.time)} is held until it is released.`;
  });
  const mayHold = may('POST SpPointHold');
  const held = one.data?.rows.find(point => point.hold);
  return [
    heading(one.data?.name ?? entity, ['#/care', 'Backup'],
      one.data && (one.stale ? badge('unknown', 'unknown') : stateOf(one.data.state))),
    card('entity', 'Protection', null, known(one, data => facts([
      ['Policy', data.policy], ['Newest point', ago(data.newest, data.time)], ['What is wrong', data.problem],
      ['Volumes', data.volumes.length > 0 && data.volumes.map((name, i) => [i > 0 && ', ', h('a', { href: link('volume', name) }, name)])],
    ])), commands(shell('sp-vcctl status', entity))),
    one.data && card('points', 'Recovery points', newest && mayHold && holding.field('reason', 'Reason for a hold'),
      known(one, data => data.total === 0 ? empty('It has no point.') : [table([
        { title: 'Point', cell: point => [h('span.whole', time(point.time)), !point.whole && badge('warning', 'incomplete'),
          Boolean(point.unfrozen) && badge('warning', 'not frozen'), h('p.dim', point.slot)] },
        { title: 'From', class: 'name', cell: point => point.from || 'here' },
        { title: 'Also at', class: 'name', cell: point => point.alsoAt.join(', ') || '–' },
        { title: 'Kept as', class: 'name', cell: point => point.kept || '–' },
        { title: 'Hold', class: 'name', cell: point => point.hold ? h('span.reason', point.hold) : !mayHold ? '–'
          : h('button.hold', { type: 'button', onclick: () => hold(point), 'aria-label': `Hold the point of ${time(point.time)}` }, 'Hold') },
        ...may('POST SpPointRevert') ? [{ title: 'Actions', class: 'number actions', cell: point => restoreOffer(data, point) }] : [],
      ], data.rows, point => `${point.from} ${point.slot}`), pager(data)]),
      commands(newest ? shell('sp-vcctl hold', entity, newest.slot, ...reason ? [reason] : []) : shell('sp-vcctl take', entity),
        held && shell('sp-vcctl release', entity, held.slot),
        newest && shell('sp-vcctl revert --dry-run', entity, pointName(newest)))),
  ];
}
