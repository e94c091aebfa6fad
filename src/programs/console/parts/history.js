import { range, stream, toKeyValue } from './api.js';
import { toBase64 } from './bytes.js';
import { summary } from './protobuf.js';

/**
 * @typedef {object} Change One change of a key. Its value is read again when it is wanted: all values together may be huge.
 * @property {number} revision
 * @property {number} readable The revision at which the value can be read: a later one for what was written before a compaction.
 * @property {number} version 0 for a deletion.
 * @property {string} preview
 *
 * @typedef {object} History
 * @property {Change[]} changes In order.
 * @property {number} compacted The revision before which everything is forgotten; 0 if nothing is.
 * @property {boolean} isWhole Whether the member said that this is all.
 */

/** A member that reads the past says when it is done, but only if it is asked then; in milliseconds. */
const ASK_AGAIN = 250;
const GIVE_UP = 30_000;

/**
 * Every change of the key that is not compacted. A watch from the past gives them, deletions too.
 *
 * @param {Uint8Array} key
 * @param {AbortSignal} signal
 * @returns {Promise<History>}
 */
export async function history(key, signal) {
  const { revision: last, pairs } = await range(key, { signal, keysOnly: true });
  // After this change there is none, so nothing more needs to be waited for.
  const newest = pairs[0]?.modified ?? Infinity;
  const all = await read(key, 1, last, newest, signal);
  const { compacted } = all;
  if (!compacted) {
    return all;
  }

  // What the key was at the compacted revision is still there.
  const old = await range(key, { revision: compacted, signal }).catch((error) => {
    if (signal.aborted) {
      throw error;
    }

    return { pairs: [] };
  });
  const first = old.pairs.map((pair) => ({ ...toChange(pair), readable: compacted }));
  if (old.pairs[0]?.modified === newest || compacted >= last) {
    return { changes: first, compacted, isWhole: true };
  }

  const rest = await read(key, compacted + 1, last, newest, signal);
  return { changes: [...first, ...rest.changes], compacted, isWhole: rest.isWhole };
}

/**
 * @param {import('./api.js').KeyValue} pair
 * @returns {Change}
 */
const toChange = ({ modified, version, value }) => ({
  revision: modified,
  readable: modified,
  version,
  preview: summary(value, 120),
});

/**
 * @param {Uint8Array} key
 * @param {number} from
 * @param {number} last The store's revision: changes after it are not waited for.
 * @param {number} newest The key's last change; infinite if there is no key now.
 * @param {AbortSignal} signal
 * @returns {Promise<History>}
 */
function read(key, from, last, newest, signal) {
  return new Promise((resolve) => {
    /** @type {Change[]} */
    const changes = [];
    const began = Date.now();
    const end = (/** @type {number} */ compacted, /** @type {boolean} */ isWhole) => {
      clearInterval(asking);
      watch.close();
      resolve({ changes, compacted, isWhole });
    };
    const request = { create_request: { key: toBase64(key), start_revision: String(from), fragment: true } };
    const watch = stream('/v3/watch', request, {
      onMessage: (result) => {
        for (const event of result.events ?? []) {
          changes.push(toChange(toKeyValue(event.kv)));
        }

        if (Number(result.compact_revision ?? 0) > 0) {
          end(Number(result.compact_revision), true);
        } else if (result.canceled) {
          end(0, false);
        } else if ((changes.at(-1)?.revision ?? 0) >= Math.min(newest, last)) {
          end(0, true);
        } else if (!result.created && !result.events && Number(result.header?.revision ?? 0) >= last) {
          end(0, true);
        }
      },
      onEnd: () => end(0, false),
    });
    const asking = setInterval(
      () => (Date.now() - began > GIVE_UP ? end(0, false) : watch.send({ progress_request: {} })),
      ASK_AGAIN,
    );
    signal.addEventListener('abort', () => end(0, false), { once: true });
  });
}
