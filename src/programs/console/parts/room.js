import { call } from './api.js';
import { fromBase64, show, size } from './bytes.js';
import { metrics, series } from './cluster.js';
import { startsWith } from './folders.js';

/** @typedef {{ key: Uint8Array, value: Uint8Array, isNew: boolean }} Put */

/** The bytes that a revision takes beside its key and value, at most. */
const OVERHEAD = 64;
const PAGE = 4096;

/**
 * Says why some writes would stop halfway. A limit or quota that the member does not report is not checked.
 *
 * @param {Put[]} puts
 * @param {Uint8Array[]} deletions They follow the puts, and each adds a revision to the database.
 * @returns {Promise<string | undefined>}
 */
export async function findLackOfRoom(puts, deletions) {
  const [text, { limits = [] }] = await Promise.all([metrics(), call('/v3/limit/list').catch(() => ({}))]);
  const [used, quota] = ['etcd_mvcc_db_total_size_in_use_in_bytes', 'etcd_server_quota_backend_bytes'].map(
    (name) => series(text, name)[0]?.value ?? 0,
  );

  const stored = storedSizeOf([...puts.map(sizeOf), ...deletions.map((key) => OVERHEAD + key.length)]);
  if (puts.length > 0 && quota > 0 && used + stored >= quota) {
    return `The copies may need ${size(stored)}, and the database uses ${size(used)} of its quota of ${size(quota)}.`;
  }

  for (const { kind, subject, used = '0', max = '0' } of limits) {
    const prefix = fromBase64(subject);
    const inside = ['BYTES', 'KEYS'].includes(kind) ? puts.filter(({ key }) => startsWith(key, prefix)) : [];
    const added = sum(inside, kind === 'BYTES' ? sizeOf : ({ isNew }) => Number(isNew));
    if (added > 0 && Number(used) + added > Number(max)) {
      return `${show(prefix)} is limited to ${max} ${kind.toLowerCase()}, and would have ${Number(used) + added} with the copies.`;
    }
  }
}

/** @param {Put} put */
const sizeOf = ({ key, value }) => OVERHEAD + key.length + value.length;

/**
 * As in UndoCapacityCheck.cs: a leaf takes whole pages, holds at least two rows, and is filled to 90%. The estimate errs on the
 * high side, because exceeding the quota would stop the writes of the whole cluster.
 *
 * @param {number[]} rows Their sizes, in the order in which they are written.
 */
function storedSizeOf(rows) {
  const pagesOf = (/** @type {number} */ bytes) => Math.floor(bytes / PAGE) + 1;
  let [pages, leafRows, leafBytes] = [0, 0, 0];
  for (const row of rows) {
    if (leafRows >= 2 && leafBytes + row > 0.9 * PAGE) {
      [pages, leafRows, leafBytes] = [pages + pagesOf(leafBytes), 0, 0];
    }

    [leafRows, leafBytes] = [leafRows + 1, leafBytes + row];
  }

  return 1.05 * PAGE * (pages + pagesOf(leafBytes));
}

/** @type {(puts: Put[], cost: (put: Put) => number) => number} */
const sum = (puts, cost) => puts.reduce((total, put) => total + cost(put), 0);
