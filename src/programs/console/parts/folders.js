import { range } from './api.js';
import { after, endOfPrefix } from './bytes.js';

/**
 * @typedef {import('./api.js').KeyValue} KeyValue
 *
 * @typedef {object} Entry A key, or a folder: all keys up to the next separator.
 * @property {Uint8Array} key
 * @property {KeyValue | null} pair Null for a folder.
 *
 * @typedef {{ first?: Uint8Array, end?: Uint8Array }} Bounds The entry to begin with, and the one to stop before.
 */

/** Keys that are read at a time. */
export const PAGE = 200;

/**
 * All keys with a prefix, a page at a time.
 *
 * @param {Uint8Array} prefix
 * @param {number} limit
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Entry[], void>}
 */
export async function* flat(prefix, limit, signal) {
  const end = endOfPrefix(prefix);
  for (let from = prefix, more = true; more;) {
    const found = await range(from, { end, limit, keysOnly: true, signal });
    yield found.pairs.map((pair) => ({ key: pair.key, pair }));
    more = found.more;
    from = after(found.pairs.at(-1)?.key ?? from);
  }
}

/**
 * Lists the keys and subfolders of a folder. The API has no folders, so when a page of keys ends within a subfolder, the next
 * request starts behind that subfolder. Its other keys are never read.
 *
 * @param {Uint8Array} prefix
 * @param {Uint8Array} separator
 * @param {AbortSignal} signal
 * @param {Bounds} [bounds]
 * @returns {AsyncGenerator<Entry[], Entry[]>} The last page is the result.
 */
export async function* tree(prefix, separator, signal, { first = prefix, end = endOfPrefix(prefix) } = {}) {
  /** @type {Uint8Array | null} */
  let folder = null;
  for (let from = first; ;) {
    const found = await range(from, { end, limit: PAGE, keysOnly: true, signal });
    /** @type {Entry[]} */
    const entries = [];
    for (const pair of found.pairs) {
      if (folder && startsWith(pair.key, folder)) {
        continue;
      }

      const cut = endOfName(pair.key, separator, prefix.length);
      folder = cut < 0 ? null : pair.key.slice(0, cut);
      entries.push({ key: folder ?? pair.key, pair: folder ? null : pair });
    }

    if (!found.more) {
      return entries;
    }

    yield entries;
    from = folder ? endOfPrefix(folder) : after(found.pairs.at(-1)?.key ?? from);
  }
}

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} separator
 * @param {number} from
 * @returns {number} The place behind the separator that ends the first name; -1 if none does.
 */
export function endOfName(key, separator, from) {
  let at = from;
  while (startsWith(key, separator, at)) {
    at += separator.length;
  }

  for (; at <= key.length - separator.length; at++) {
    if (startsWith(key, separator, at)) {
      return at + separator.length;
    }
  }

  return -1;
}

/**
 * @param {Uint8Array} bytes
 * @param {Uint8Array} start
 * @param {number} [at]
 */
export const startsWith = (bytes, start, at = 0) =>
  bytes.length >= at + start.length && start.every((byte, index) => bytes[at + index] === byte);

/** @type {(key: Uint8Array, separator: Uint8Array) => Uint8Array} The innermost folder of a key. */
export function folderOf(key, separator) {
  let length = 0;
  for (let next = 0; next >= 0; next = endOfName(key, separator, length)) {
    length = next;
  }

  return key.slice(0, length);
}
