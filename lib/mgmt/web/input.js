// Reads what people type into fields, in the forms that the commands accept.

// A value that is missing or not valid. `field` names the field that gets the focus.
export class Mistake extends Error {
  constructor(field, message) {
    super(message);
    this.field = field;
  }
}

const sizeLetters = ['', 'K', 'M', 'G', 'T', 'P'];
const blockBytes = 4096;

export function readName(field, text) {
  if (!text.trim()) throw new Mistake(field, 'Enter a name.');
  return text.trim();
}

// In bytes. A unit is required, since "10" is hardly ever meant as ten bytes. "Gb" could mean bits.
export function readBytes(field, text) {
  const match = /^(\d+(?:\.\d+)?) *(?:([kmgtp])i?b?|b)$/i.exec(text.trim());
  if (!match || /[KMGTP\d ]b$/.test(match[0])) {
    throw new Mistake(field, 'Enter a number with a unit, such as 500M, 20G or 1.5T.');
  }
  const [, number, letter = ''] = match;
  const bytes = Math.ceil(Number(number) * 1024 ** sizeLetters.indexOf(letter.toUpperCase()));
  if (!Number.isSafeInteger(bytes)) throw new Mistake(field, `${match[0]} is too large.`);
  return bytes;
}

// The size of a volume in bytes, rounded up to whole blocks.
export function readSize(field, text) {
  const bytes = readBytes(field, text);
  if (bytes === 0) throw new Mistake(field, 'Enter a size above 0.');
  return Math.ceil(bytes / blockBytes) * blockBytes;
}

// The shortest text that means exactly this number of bytes, to `readBytes` and to the commands.
export function exactSize(bytes) {
  if (bytes === 0) return '0';
  const power = sizeLetters.map((_, at) => bytes % 1024 ** at).lastIndexOf(0);
  return `${bytes / 1024 ** power}${sizeLetters[power] || 'B'}`;
}

// An empty field is 0.
export function readCount(field, text) {
  if (!/^\d{0,10}$/.test(text.trim())) {
    throw new Mistake(field, 'Enter a whole number without separators, such as 5000.');
  }
  return Number(text);
}

// Returns the seconds, and the same as a word for a command.
export function readDuration(field, text) {
  const match = /^([1-9]\d{0,8}) *(s|m|min|h|d)$/.exec(text.trim());
  if (!match) throw new Mistake(field, 'Enter a whole number with a unit, such as 30m, 2h or 1d.');
  const [, number, unit] = match;
  return [Number(number) * { s: 1, m: 60, min: 60, h: 3600, d: 86400 }[unit], number + unit];
}

// Words of the form NAME=VALUE, as pairs.
export function readTags(field, text) {
  const tags = new Map();
  for (const word of text.split(/[\s,]+/).filter(Boolean)) {
    const [, name, value] = /^([^=]+)=(.+)$/.exec(word) ?? [];
    if (!name) throw new Mistake(field, `${word} is not a tag. Write NAME=VALUE.`);
    if (tags.has(name)) throw new Mistake(field, `The tag ${name} is given twice.`);
    tags.set(name, value);
  }
  return [...tags];
}
