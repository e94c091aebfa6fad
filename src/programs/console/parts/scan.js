import { ApiError, range } from './api.js';
import { after, endOfPrefix } from './bytes.js';

/**
 * The API cannot limit a response by its size, so the number of keys in a page adapts to the values of the page before it.
 * Its maximum bounds what the member has to encode when large values follow small ones.
 */
const PAGE_BYTES = 1e6;
const MOST_KEYS = 64;

/** A response that exceeds this is dropped and requested again with fewer keys, because parsing it would freeze the page. */
export const MOST_RESPONSE_BYTES = 8e6;
const SHRINK_FACTOR = 16;

/** Go etcd counts the rest of the requested range for each page. A range with more keys than this is read in narrower parts. */
const MOST_COUNTED_KEYS = 2000;

const RESOURCE_EXHAUSTED = 8;

/**
 * Reads the keys with a prefix and their values at one revision, with one request at a time.
 *
 * @param {Uint8Array} prefix
 * @param {number} revision
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<import('./api.js').KeyValue[], void>}
 */
export async function* scan(prefix, revision, signal) {
  /** Each further end is that of the keys that share one more byte with the next key to read. */
  const ends = [endOfPrefix(prefix)];
  let [from, limit] = [prefix, 1];

  /** The keys of a dropped page that are still to be read. Large values are among them, so the pages must not grow yet. */
  let suspect = 0;
  while (ends.length) {
    const maxBytes = limit > 1 ? MOST_RESPONSE_BYTES : Infinity;
    const page = await range(from, { end: ends.at(-1), limit, revision, maxBytes, signal }).catch((error) =>
      error instanceof ApiError && error.code === RESOURCE_EXHAUSTED && limit > 1 ? null : Promise.reject(error),
    );
    if (!page) {
      [suspect, limit] = [Math.max(suspect, limit), Math.ceil(limit / SHRINK_FACTOR)];
      continue;
    }

    yield page.pairs;
    const last = page.pairs.at(-1);
    from = last ? after(last.key) : from;
    suspect -= page.pairs.length;
    const shared = prefix.length + ends.length;
    if (!page.more) {
      ends.pop();
    } else if (page.count > MOST_COUNTED_KEYS && shared <= from.length) {
      ends.push(endOfPrefix(from.subarray(0, shared)));
    }

    if (last) {
      const bytes = page.pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      limit = Math.min(Math.ceil((page.pairs.length * PAGE_BYTES) / bytes), suspect > 0 ? limit : 2 * limit, MOST_KEYS);
    }
  }
}
