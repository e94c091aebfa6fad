import { range } from './api.js';
import { after, compare, endOfPrefix } from './bytes.js';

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

/** Go etcd counts the rest of the requested range for each page. A range with more keys than this is read in narrower parts. */
const MOST_COUNTED_KEYS = 2000;

/** @param {Uint8Array} end One zero byte stands for the end of all keys. */
const isEndOfAll = (end) => end.length === 1 && end[0] === 0;

/** @type {(key: Uint8Array, end: Uint8Array) => boolean} */
const isBefore = (key, end) => !isEndOfAll(key) && (isEndOfAll(end) || compare(key, end) < 0);

/** Chooses the range of each request for the pages of a prefix, as NarrowingRange.cs does. */
export class Pages {
  /**
   * @param {Uint8Array} prefix
   * @param {Bounds} [bounds]
   */
  constructor(prefix, { first = prefix, end = endOfPrefix(prefix) } = {}) {
    this.prefix = prefix;
    this.from = first;
    /** Each further end is that of the keys that share one more byte with the next key to read. */
    this.ends = [end];
  }

  get isDone() {
    return this.ends.length === 0;
  }

  /** @param {import('./api.js').RangeOptions} options */
  read(options) {
    return range(this.from, { end: this.ends.at(-1), ...options });
  }

  /**
   * @param {Awaited<ReturnType<typeof range>>} page
   * @param {Uint8Array} [next] The first key that is still wanted; by default, the one behind the page.
   */
  advance({ pairs, more, count }, next = pairs.length ? after(pairs[pairs.length - 1].key) : this.from) {
    const [shared, end] = [this.prefix.length + this.ends.length, this.ends[this.ends.length - 1]];
    if (!more) {
      this.ends.pop();
    } else if (count > MOST_COUNTED_KEYS && shared <= next.length) {
      const narrower = endOfPrefix(next.subarray(0, shared));
      this.ends.push(isBefore(narrower, end) ? narrower : end);
    }

    this.from = next;
    this.ends = this.ends.filter((each) => isBefore(next, each));
  }
}

/**
 * All keys with a prefix, a page at a time.
 *
 * @param {Uint8Array} prefix
 * @param {number} limit
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Entry[], void>}
 */
export async function* flat(prefix, limit, signal) {
  for (const pages = new Pages(prefix); !pages.isDone;) {
    const found = await pages.read({ limit, keysOnly: true, signal });
    pages.advance(found);
    yield found.pairs.map((pair) => ({ key: pair.key, pair }));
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
export async function* tree(prefix, separator, signal, bounds) {
  /** @type {Uint8Array | null} */
  let folder = null;
  for (const pages = new Pages(prefix, bounds); ;) {
    const found = await pages.read({ limit: PAGE, keysOnly: true, signal });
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

    pages.advance(found, folder ? endOfPrefix(folder) : undefined);
    if (pages.isDone) {
      return entries;
    }

    yield entries;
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
