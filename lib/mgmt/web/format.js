// Figures, times and commands as people read them.

const digits = value => Number(value.toPrecision(3)).toString();

function scaled(value, base, units) {
  let at = 0;
  for (; Math.abs(value) >= 999.5 && at + 1 < units.length; at++) value /= base;
  return digits(value) + units[at];
}

export const bytes = value => scaled(value, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB', ' PiB']);
export const count = value => value.toLocaleString('en-US').replaceAll(',', '\u202f');
export const several = (n, one, more = `${one}s`) => `${count(n)} ${n === 1 ? one : more}`;

export const capital = text => text[0].toUpperCase() + text.slice(1);

// By the units of SpSeries.
export const inUnit = {
  'ops': value => scaled(value, 1000, ['', ' k', ' M']),
  'bytes': bytes,
  'bytes/s': value => `${bytes(value)}/s`,
  'share': value => `${Math.round(value * 100)} %`,
  'seconds': value => value === 0 ? '0' : scaled(value * 1e6, 1000, [' µs', ' ms', ' s']),
};

export function span(seconds) {
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([s]) => seconds >= 2 * s) ?? [1, 's'];
  return `${Math.max(0, Math.floor(seconds / size))}\u00a0${unit}`;
}

// In UTC, as all commands have it.
export const time = seconds =>
  `${new Date(seconds * 1000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

const quoted = word => /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

// `start` is ours; `operands` may be anything, and reach the program as they are.
export function shell(start, ...operands) {
  const words = operands.map(String);
  return [start, ...words.some(word => word.startsWith('-')) ? ['--'] : [], ...words.map(quoted)].join(' ');
}

// A start for `shell`. `options` has a value for each name: true for a flag, a list for an option that
// is repeated, and false or undefined for one that is left out.
export function withOptions(start, options) {
  const option = (name, value) => value === true ? `--${name}`
    : `--${name}${String(value).startsWith('-') ? '=' : ' '}${quoted(String(value))}`;
  const words = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().filter(value => value !== false && value !== undefined).map(value => option(name, value)));
  return [start, ...words].join(' ');
}
