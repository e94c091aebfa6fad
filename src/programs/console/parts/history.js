import { range, stream, toKeyValue } from './api.js';
import { toBase64 } from './bytes.js';
import { glance } from './previews.js';

/**
 * @typedef {object} Change One change of a key. Its value is read again when it is wanted: all values together may be huge.
 * @property {number} revision
 * @property {number} readable The revision at which the value can be read: a later one for what was written before a compaction.
 * @property {number} version 0 for a deletion.
 * @property {string | Node} preview
 *
 * @typedef {object} History
 * @property {Change[]} changes In order.
 * @property {number} compacted The revision before which everything is forgotten; 0 if nothing is.
 * @property {boolean} isWhole Whether the member said that this is all.
 */

/**
 * Milliseconds between requests for progress. A member says that a watch has delivered all past changes only in reply to such a
 * request, and ignores one that arrives earlier.
 */
const ASK_AGAIN = 250;
const GIVE_UP = 30_000;

/** A compaction during the reading makes it begin again. */
const ATTEMPTS = 5;

/**
 * Every change of the key that is not compacted. A watch from the past gives them, deletions too.
 *
 * @param {Uint8Array} key
 * @param {AbortSignal} signal
 * @returns {Promise<History>}
 */
export async function history(key, signal) {
  const { revision: last, pairs } = await range(key, { signal, keysOnly: true });
  // If the key exists, this is its last change, so the reading can end there.
  const newest = pairs[0]?.modified ?? Infinity;
  for (let compacted = 0, attempt = 1; ; attempt++) {
    // The value at the compacted revision can still be read, unless another compaction has happened since.
    const old = compacted ? await range(key, { revision: compacted, signal }).catch(unlessCompacted) : null;
    const changes = (old?.pairs ?? []).map((pair) => ({ ...toChange(pair), readable: compacted }));
    if (old && (changes[0]?.revision === newest || compacted >= last)) {
      return { changes, compacted, isWhole: true };
    }

    const add = (/** @type {import('./api.js').KeyValue} */ pair) => changes.push(toChange(pair));
    const end = await readChanges({ key }, compacted + 1, Math.min(newest, last), add, signal);
    if (!end.compacted || attempt === ATTEMPTS) {
      return { changes, compacted, isWhole: end.isWhole };
    }

    compacted = end.compacted;
  }
}

/** @param {Error} error */
export function unlessCompacted(error) {
  if (!error.message.includes('has been compacted')) {
    throw error;
  }

  return null;
}

/**
 * @param {import('./api.js').KeyValue} pair
 * @returns {Change}
 */
const toChange = ({ key, modified, version, value }) => ({
  revision: modified,
  readable: modified,
  version,
  preview: version ? glance(key, value, 120) : '',
});

/**
 * Reads the changes of a key or a range, from one revision to another.
 *
 * @param {{ key: Uint8Array, end?: Uint8Array }} keys
 * @param {number} from
 * @param {number} last
 * @param {(pair: import('./api.js').KeyValue) => void} onChange A deletion has the version 0.
 * @param {AbortSignal} signal
 * @returns {Promise<{ compacted: number, isWhole: boolean }>} With the compacted revision if that ended the reading, else 0.
 */
export function readChanges({ key, end: after }, from, last, onChange, signal) {
  return new Promise((resolve) => {
    let heard = performance.now();
    const end = (/** @type {number} */ compacted, /** @type {boolean} */ isWhole) => {
      clearInterval(asking);
      watch.close();
      resolve({ compacted, isWhole });
    };
    const keys = { key: toBase64(key.length ? key : Uint8Array.of(0)), range_end: after && toBase64(after) };
    const request = { create_request: { ...keys, start_revision: String(from), fragment: true } };
    const watch = stream('/v3/watch', request, {
      onMessage: (result) => {
        let reached = 0;
        for (const event of result.events ?? []) {
          heard = performance.now();
          reached = Number(event.kv.mod_revision);
          if (reached <= last) {
            onChange(toKeyValue(event.kv));
          }
        }

        if (result.canceled) {
          end(Number(result.compact_revision ?? 0), false);
        } else if (reached > last || (reached === last && !result.fragment)) {
          end(0, true);
        } else if (!result.created && !result.events && Number(result.header?.revision ?? 0) >= last) {
          end(0, true);
        }
      },
      onEnd: () => end(0, false),
    });
    const asking = setInterval(
      () => (performance.now() - heard > GIVE_UP ? end(0, false) : watch.send({ progress_request: {} })),
      ASK_AGAIN,
    );
    signal.addEventListener('abort', () => end(0, false), { once: true });
  });
}
