/** Keys and values are bytes. Here they become text that is safe to show, links, and the base64 of the API. */

const utf8 = new TextEncoder();
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Control and format characters, such as those that reverse the direction of text; line separators; and blank letters. */
const INVISIBLE = String.raw`\p{Cc}\p{Cf}\p{Zl}\p{Zp}\u034f\u115f\u1160\u3164\uffa0`;

/**
 * The characters that are shown as escapes, by the same rule as in InvisibleCharEscaper.cs. A zero-width joiner or non-joiner is kept
 * after a visible character outside ASCII, because Persian, Indic scripts and emoji need it there.
 */
const HIDDEN = new RegExp(String.raw`(?!(?<=[^\p{ASCII}${INVISIBLE}])[\u200c\u200d])[${INVISIBLE}]`, 'gu');

/** @param {string} text */
export const toBytes = (text) => utf8.encode(text);

/**
 * @param {Uint8Array} bytes
 * @returns {string | null} Null if the bytes are not valid UTF-8.
 */
export function toText(bytes) {
  try {
    return strict.decode(bytes);
  } catch {
    return null;
  }
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  const step = 0x8000;
  let binary = '';
  for (let from = 0; from < bytes.length; from += step) {
    binary += String.fromCharCode(...bytes.subarray(from, from + step));
  }

  return btoa(binary);
}

/**
 * @param {string | undefined} text
 * @returns {Uint8Array}
 */
export function fromBase64(text) {
  const binary = atob(text ?? '');
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < binary.length; index++) {
    bytes[index] = binary.charCodeAt(index);
  }

  return bytes;
}

/** @param {Uint8Array} bytes */
export const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

/**
 * @param {string} text Hexadecimal digits; blanks do not count.
 * @returns {Uint8Array | null} Null for anything else.
 */
export function fromHex(text) {
  const digits = text.replace(/\s/g, '');
  return /^([0-9a-f]{2})*$/i.test(digits) ? Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16)) : null;
}

/**
 * A line of text that shows what cannot be seen: hidden characters as \u202e, bytes that are no UTF-8 as \xff.
 *
 * @param {Uint8Array} bytes
 */
export function show(bytes) {
  const text = toText(bytes);
  return text === null
    ? Array.from(bytes, (byte) =>
        byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`,
      ).join('')
    : showText(text);
}

/**
 * The beginning of a value in one line.
 *
 * @param {Uint8Array} bytes
 * @param {number} length In bytes.
 */
export function preview(bytes, length) {
  let end = Math.min(length, bytes.length);
  // Do not cut a character. In UTF-8, all its bytes but the first begin with the bits 10.
  while (end > 0 && end < bytes.length && length - end < 4 && (bytes[end] & 0xc0) === 0x80) {
    end--;
  }

  return show(bytes.subarray(0, end)) + (end < bytes.length ? '…' : '');
}

/** @param {string} text Gets escapes for line breaks and tabs too, so that it stays in one line. */
export const showText = (text) => text.replace(HIDDEN, escapeOne);

/** @param {string} text Keeps its line breaks and tabs. dom.js applies this to all text. */
export const showLines = (text) => text.replace(HIDDEN, (found) => (found === '\n' || found === '\t' ? found : escapeOne(found)));

/** @param {string} found */
function escapeOne(found) {
  const known = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }[found];
  return known ?? found.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * The first key behind all keys with a prefix; for an empty prefix, and for one of 0xff alone, the end of all keys.
 *
 * @param {Uint8Array} prefix
 */
export function endOfPrefix(prefix) {
  for (let last = prefix.length - 1; last >= 0; last--) {
    if (prefix[last] < 0xff) {
      const end = prefix.slice(0, last + 1);
      end[last]++;
      return end;
    }
  }

  return Uint8Array.of(0);
}

/**
 * The next possible key.
 *
 * @param {Uint8Array} key
 */
export const after = (key) => concat(key, Uint8Array.of(0));

/** @param {...Uint8Array} parts */
export function concat(...parts) {
  const all = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }

  return all;
}

/**
 * @param {Uint8Array} left
 * @param {Uint8Array} right
 * @returns {number} Below 0 if the left one comes first, 0 if they are the same.
 */
export function compare(left, right) {
  for (let index = 0; index < Math.min(left.length, right.length); index++) {
    if (left[index] !== right[index]) {
      return left[index] - right[index];
    }
  }

  return left.length - right.length;
}

/**
 * A key as a link has it: text, or ~ and hexadecimal digits for bytes that are no text.
 *
 * @param {Uint8Array} key
 */
export function toParameter(key) {
  const text = toText(key);
  return text === null || text.startsWith('~') ? `~${toHex(key)}` : text;
}

/** @param {string} parameter */
export const fromParameter = (parameter) => (parameter.startsWith('~') && fromHex(parameter.slice(1))) || toBytes(parameter);

/** @param {number} count Bytes, which are shown in powers of 1000 as by etcdctl. */
export function size(count) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let unit = 0;
  while (count >= 1000 && unit < units.length - 1) {
    count /= 1000;
    unit++;
  }

  return `${unit === 0 || count >= 9.95 ? Math.round(count) : count.toFixed(1)} ${units[unit]}`;
}

/** @type {(count: number, noun: string) => string} Such as "1 key" or "1,200 keys". */
export const counted = (count, noun) => `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/** @param {string} decimal */
export const toHexId = (decimal) => BigInt(decimal).toString(16);
