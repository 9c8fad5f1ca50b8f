// Curves of SpSeries, drawn by dygraphs. All that are shown have one range of time.
import { seesCluster } from './access.js';
import { feed, redraw } from './api.js';
import { h } from './dom.js';
import { inUnit, time } from './format.js';
import { command, empty } from './parts.js';

const ranges = [['5 min', 300], ['1 hour', 3600], ['7 days', 7 * 86400], ['2 years', 730 * 86400]];
let range = { seconds: Number(sessionStorage.getItem('range')) || ranges[0][1] };
let isLive = false;  // no database answers, so there are only the last minutes
const plots = new Map();  // by element
const pointed = new Map();  // by curve: the index under the pointer

// Its own legend writes HTML, and styles that the page's policy forbids.
const { Dygraph } = window;
Dygraph?.PLUGINS.splice(Dygraph.PLUGINS.indexOf(Dygraph.Plugins.Legend), 1);

function choose(wanted) {
  range = wanted;
  if (!wanted.to) sessionStorage.setItem('range', wanted.seconds);
  redraw();
}

export const rangeButtons = () => isLive ? h('span.dim', 'live, up to 5 minutes') : h('.choices', { role: 'group', 'aria-label': 'Range of time' },
  ranges.map(([text, seconds]) => h('button', {
    id: `range-${seconds}`, type: 'button', onclick: () => choose({ seconds }),
    'aria-pressed': String(!range.to && range.seconds === seconds),
  }, text)));

// The measuring begins when somebody looks. The first values would hardly show in five minutes.
function dropEmptyStart(live) {
  const stepsLeast = 30;
  const firsts = live.lines.map(({ values }) => values.findIndex(value => value !== null)).filter(at => at >= 0);
  const steps = Math.min(...firsts, live.count - stepsLeast);
  for (const { values } of live.lines) values.splice(0, steps);
  return Object.assign(live, { from: live.from + steps * live.step, count: live.count - steps });
}

export function seriesFeed(what, of, every = 3) {
  const one = feed(`${what} ${of}`, 'SpSeries', { what, of, ...range, points: 720 },
    isLive ? 2 : range.to || range.seconds > 3600 ? 60 : every, 'curves');
  if (one.data) isLive = Boolean(one.data.live);
  if (!one.data?.live) return one;
  range = { seconds: ranges[0][1] };
  return { ...one, data: dropEmptyStart(one.data.live), whyLive: one.data.missing };
}

export function liveNote({ data, whyLive }) {
  if (!whyLive || !seesCluster()) return null;
  const { silent } = data, namesMax = 5;
  const names = silent.slice(0, namesMax).join(', ') + (silent.length > namesMax ? ` and ${silent.length - namesMax} more` : '');
  return h('.live',
    silent.length > 0 && h('p.outcome.warning', `The load of ${names} is missing, because the service sp-stat does not answer there.`),
    h('.commands', h('span.dim', { title: whyLive }, 'Monitoring is not set up on this node, or is stopped. For history and alarms, see'),
      command('man sp-monitoring')));
}

// Without a value in the last steps there is none to tell.
export const latest = values => values.slice(-4).findLast(value => value !== null);

function optionsOf(data, what) {
  const colour = name => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
  const end = data.from + (data.count - 1) * data.step;
  const point = index => { pointed.set(what, index); redraw(); };
  return {
    file: Array.from({ length: data.count }, (_, i) =>
      [new Date((data.from + i * data.step) * 1000), ...data.lines.map(line => line.values[i])]),
    labels: ['time', ...data.lines.map((_, i) => `line ${i}`)],
    colors: data.lines.map((_, i) => colour(`--line-${i % 8}`)),
    dateWindow: [data.from * 1000, end * 1000], labelsUTC: true, includeZero: true, rightGap: 0,
    strokeWidth: 1.5, pointSize: 2, fillGraph: data.lines.length <= 2, fillAlpha: 0.1,
    gridLineColor: colour('--rule'), gridLineWidth: 1, axisLineColor: colour('--rule'),
    axisLabelFontSize: 11, xAxisHeight: 22, labelsKMG2: data.unit.startsWith('bytes'),
    axes: {
      x: { drawGrid: false, pixelsPerLabel: 56 },
      y: { axisLabelFormatter: value => inUnit[data.unit](value), axisLabelWidth: data.unit.startsWith('bytes') ? 64 : 44, pixelsPerLabel: 22 },
    },
    highlightCallback: (event, x, points, index) => point(index),
    unhighlightCallback: () => point(undefined),
    zoomCallback: (from, to) => !isLive && to - from < (end - data.from) * 1000 &&
      choose({ to: Math.ceil(to / 1000), seconds: Math.max(Math.ceil((to - from) / 1000), 20) }),
  };
}

function draw(element, data, what) {
  for (const [other, { plot }] of plots) {
    if (other.isConnected) continue;
    plot.destroy();
    plots.delete(other);
  }
  const { theme } = document.documentElement.dataset, shown = plots.get(element);
  if (shown?.data === data && shown.theme === theme) return;
  const { file, ...options } = optionsOf(data, what);
  shown?.plot.updateOptions({ file, ...options });
  plots.set(element, { data, theme, plot: shown?.plot ?? new Dygraph(element, file, options) });
}

function stepByKey(event, data, what) {
  const way = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  if (!way || event.altKey) return;
  event.preventDefault();
  const index = (pointed.get(what) ?? data.count) + way * (event.shiftKey ? 20 : 1);
  pointed.set(what, Math.min(Math.max(index, 0), data.count - 1));
  plots.get(event.currentTarget.firstChild).plot.setSelection(pointed.get(what));
  redraw();
}

// Why a feed of `seriesFeed` has no curves, or nothing.
export function whyNone({ data, error }) {
  if (error) return empty(h('p', `No graphs: ${error.message}.`));
  if (data?.missing && !seesCluster()) return empty('No graphs are available here.');
  return data?.missing && empty(h('p', `No graphs: ${data.missing}.`),
    h('p', 'Set up monitoring, or open this page on a node that has it.'), command('man sp-monitoring'));
}

export const noDygraphs = () => !Dygraph &&
  empty(h('p', 'No graphs: dygraphs is not installed on the node of this page.'), command('apt-get install libjs-dygraphs'));

export function figure(title, what, one) {
  const { data } = one, index = pointed.get(what);
  const drawn = data?.lines.some(line => line.values.some(value => value !== null));
  const valueOf = line => {
    const value = index === undefined ? !one.stale && latest(line.values) : line.values[index];
    return typeof value === 'number' ? inUnit[data.unit](value) : '–';
  };
  return h('figure', { key: what, 'data-curve': what, 'aria-busy': String(one.pending) },
    h('figcaption', h('h3', title), drawn && index !== undefined && h('span.dim', time(data.from + index * data.step))),
    h('.legend', drawn && data.lines.map((line, i) =>
      h('span', { class: `line-${i % 8}` }, h('span.cut', line.name), h('b', valueOf(line))))),
    !drawn ? h('.blank', !data ? 'Asking…' : one.whyLive ? 'No I/O measured yet' : 'Nothing was measured in this time') : h('.plot', {
      tabindex: 0, role: 'img', 'aria-label': `${title}; the arrow keys go through the values`,
      onkeydown: event => stepByKey(event, data, what),
      onblur: () => pointed.delete(what),
    }, h('', { mount: element => draw(element, data, what) })));
}

const titles = {
  iops: 'Operations a second', bytes: 'Throughput', latency: 'Mean latency', space: 'Space',
  routes: 'Local reads and direct writes', shared: 'Through shared memory',
  limits: 'Share of the latency that is waiting for a limit',
};

// The curves `subject.KIND` of one volume, one disk, or the cluster. `quiet`: others on the page say
// why there are none.
export function curves(subject, of, kinds, quiet) {
  if (!Dygraph) return !quiet && noDygraphs();
  const all = kinds.map(kind => [titles[kind], `${subject}.${kind}`, seriesFeed(`${subject}.${kind}`, of)]);
  const why = all.map(([, , one]) => whyNone(one)).find(Boolean);
  const [[, , first]] = all;
  if (quiet && (why || first.whyLive || !first.data)) return null;
  return why || [h('.curves', { class: `of-${kinds.length}` }, all.map(one => figure(...one))), liveNote(first)];
}
