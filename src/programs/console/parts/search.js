import { range } from './api.js';
import { endOfPrefix, show, showText } from './bytes.js';
import { flat } from './folders.js';
import { unlessCompacted } from './history.js';
import { glance, PREVIEW_BYTES } from './previews.js';
import { scan } from './scan.js';

/**
 * @typedef {import('./folders.js').Entry & { preview?: string | Node }} Match A match has a preview if its value was read.
 * @typedef {AsyncGenerator<{ matches: Match[], looked: number }, void>} Search With the number of keys in each page.
 */

/** Keys that are read at a time to look for a part of their names. */
const NAMES_PER_PAGE = 5000;

/** The characters that an excerpt shows before the match. */
const LEAD = 20;

/** Bytes that are not UTF-8 become placeholders, so that the texts within a binary value are found too. */
const lenient = new TextDecoder();

/** @type {(key: Uint8Array, lowerCase: string) => boolean} */
const isNamed = (key, lowerCase) => show(key).toLowerCase().includes(lowerCase);

/**
 * @param {Uint8Array} prefix
 * @param {string} text Its case does not matter.
 * @param {AbortSignal} signal
 * @returns {Search}
 */
export async function* searchNames(prefix, text, signal) {
  for await (const entries of flat(prefix, NAMES_PER_PAGE, signal)) {
    yield { matches: entries.filter(({ key }) => isNamed(key, text.toLowerCase())), looked: entries.length };
  }
}

/**
 * Finds the keys that have a text in their names or values, all at the revision at which the search begins.
 *
 * @param {Uint8Array} prefix
 * @param {string} text Its case does not matter.
 * @param {AbortSignal} signal
 * @returns {Search}
 */
export async function* searchValues(prefix, text, signal) {
  const pattern = new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'iu');
  const toMatches = (/** @type {import('./api.js').KeyValue} */ pair) => {
    const { key, value } = pair;
    const content = lenient.decode(value);
    const at = content.search(pattern);

    // A slice would keep the whole value in memory, so its characters are copied.
    const excerpt = at > LEAD ? `…${showText([...content.slice(at - LEAD, at + PREVIEW_BYTES)].join(''))}` : undefined;
    return at >= 0 || isNamed(key, text.toLowerCase())
      ? [{ key, pair, preview: glance(key, value, PREVIEW_BYTES, excerpt) }]
      : [];
  };
  const { revision } = await range(prefix, { end: endOfPrefix(prefix), countOnly: true, signal });
  try {
    for await (const pairs of scan(prefix, revision, signal)) {
      yield { matches: pairs.flatMap(toMatches), looked: pairs.length };
    }
  } catch (error) {
    await unlessCompacted(/** @type {Error} */ (error));
    throw new Error(`The search is incomplete, because its revision, ${revision}, has been compacted. Search again.`);
  }
}
