import { ifError, range, toKeyValue } from './api.js';
import { glance } from './previews.js';
import { watch } from './watch.js';

/**
 * @typedef {object} Change One change of a key. Its value is read again when it is wanted: all values together may be huge.
 * @property {number} revision
 * @property {number} readable The revision at which the value can be read: a later one for what was written before a compaction.
 * @property {number} version 0 for a deletion.
 * @property {string | Node} preview
 *
 * @typedef {object} History
 * @property {Change[]} changes In order.
 * @property {number} current The revision of the key's present value; Infinity if it does not exist.
 * @property {number} compacted The revision before which everything is forgotten; 0 if nothing is.
 * @property {string} fault Why changes may be missing; empty if these are all.
 */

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
      return { changes, current: newest, compacted, fault: '' };
    }

    const add = (/** @type {import('./api.js').KeyValue} */ pair) => changes.push(toChange(pair));
    const end = await readChanges({ key }, compacted + 1, Math.min(newest, last), add, signal);
    if (!end.compacted || attempt === ATTEMPTS) {
      return { changes, current: newest, compacted, fault: end.compacted ? 'the cluster compacts all the time' : end.fault };
    }

    compacted = end.compacted;
  }
}

export const unlessCompacted = ifError(/has been compacted/, null);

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
 * @returns {Promise<{ compacted: number, fault: string }>} With the compacted revision or the error that ended the reading early.
 */
export function readChanges(keys, from, last, onChange, signal) {
  const onResponse = (/** @type {any} */ { events = [], created, fragment, header }) => {
    let reached = 0;
    for (const { kv } of events) {
      reached = Number(kv.mod_revision);
      if (reached <= last) {
        onChange(toKeyValue(kv));
      }
    }

    return reached ? reached > last || (reached === last && !fragment) : !created && Number(header?.revision ?? 0) >= last;
  };
  return watch(keys, from, onResponse, { signal, isOfPast: true }).then(
    (compacted) => ({ compacted, fault: '' }),
    (error) => ({ compacted: 0, fault: error.message }),
  );
}
