import { ApiError } from './api.js';
import { Pages } from './folders.js';

/**
 * The API cannot limit a response by its size, so the number of keys in a page adapts to the values of the page before it.
 * Its maximum bounds what the member has to encode when large values follow small ones.
 */
const PAGE_BYTES = 1e6;
const MOST_KEYS = 64;

/** A response that exceeds this is dropped and requested again with fewer keys, because parsing it would freeze the page. */
const MOST_RESPONSE_BYTES = 8e6;
const SHRINK_FACTOR = 16;

const RESOURCE_EXHAUSTED = 8;

/** A long wait for a rate limit is cut into such pauses, because the limit may be raised, or the scan cancelled. */
const LONGEST_PAUSE_MS = 2000;

/** @param {unknown} error */
const isTooLarge = (error) =>
  error instanceof ApiError && error.code === RESOURCE_EXHAUSTED && !error.message.startsWith('etcdserver: limit exceeded');

/**
 * Repeats a read for as long as a rate limit refuses it.
 *
 * @template T
 * @param {() => Promise<T>} read
 * @returns {Promise<T>}
 */
async function atAllowedRate(read) {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      const wait = error instanceof ApiError && /^etcdserver: limit exceeded: try again in ([\d.]+)s/.exec(error.message);
      if (!wait) {
        throw error;
      }

      await new Promise((resolve) => setTimeout(resolve, Math.min(1000 * Number(wait[1]), LONGEST_PAUSE_MS)));
    }
  }
}

/**
 * Reads the keys with a prefix and their values at one revision, with one request at a time.
 *
 * @param {Uint8Array} prefix
 * @param {number} revision
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<import('./api.js').KeyValue[], void>}
 */
export async function* scan(prefix, revision, signal) {
  const pages = new Pages(prefix);
  let limit = 1;

  /** The keys of a dropped page that are still to be read. Large values are among them, so the pages must not grow yet. */
  let suspect = 0;
  while (!pages.isDone) {
    const maxBytes = limit > 1 ? MOST_RESPONSE_BYTES : Infinity;
    const page = await atAllowedRate(() => pages.read({ limit, revision, maxBytes, signal })).catch((error) =>
      isTooLarge(error) && limit > 1 ? null : Promise.reject(error),
    );
    if (!page) {
      [suspect, limit] = [Math.max(suspect, limit), Math.ceil(limit / SHRINK_FACTOR)];
      continue;
    }

    yield page.pairs;
    pages.advance(page);
    suspect -= page.pairs.length;
    if (page.pairs.length) {
      const bytes = page.pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      limit = Math.min(Math.ceil((page.pairs.length * PAGE_BYTES) / bytes), suspect > 0 ? limit : 2 * limit, MOST_KEYS);
    }
  }
}
