import { call, ifError, toKeyValue } from './api.js';
import { compare, fromBase64, toBase64, toHexId } from './bytes.js';
import { toldPut } from './command.js';
import { h } from './dom.js';
import { confirm, whilePending } from './notice.js';
import { mayUseLease } from './rights.js';

/**
 * The writes to keys and leases that the pages send themselves.
 *
 * @typedef {import('./api.js').KeyValue} KeyValue
 */

/** @type {(path: string, request: object) => Promise<any>} Makes a call that writes. The page shows it while it is pending. */
export const write = (path, request) => whilePending(call(path, request));

/** How often a write is tried while somebody keeps writing the same value. */
const ATTEMPTS = 5;

/**
 * Writes only if a key is still as the user saw it. Programs often write a value again, which is no conflict.
 *
 * @param {Uint8Array} key
 * @param {KeyValue | null} seen
 * @param {Parameters<typeof writeIfUnwritten>[2]} operation
 */
export async function writeIfUnchanged(key, seen, operation) {
  let outcome = await writeIfUnwritten(key, seen?.modified ?? 0, operation);
  for (let attempt = 1; attempt < ATTEMPTS && !outcome.done && outcome.now && isAsSeen(outcome.now, seen); attempt++) {
    outcome = await writeIfUnwritten(key, outcome.now.modified, operation);
  }

  return outcome;
}

/** @type {(now: KeyValue, seen: KeyValue | null) => boolean} */
const isAsSeen = (now, seen) => now.created === seen?.created && now.lease === seen.lease && compare(now.value, seen.value) === 0;

/**
 * A browser sends a request again if its connection closes before the response. The condition then fails because of the first
 * attempt, so a key that is already as the operation leaves it counts as written.
 *
 * @param {Uint8Array} key
 * @param {number} modified The revision of the value that was seen; 0 for none.
 * @param {{ request_put?: Record<string, unknown>, request_delete_range?: object }} operation The request to make then.
 * @returns {Promise<{ done: boolean, revision: number, now: KeyValue | null }>} With what is there if the condition failed.
 */
async function writeIfUnwritten(key, modified, operation) {
  const name = toBase64(key);
  const answer = await write('/v3/kv/txn', {
    compare: [{ key: name, target: 'MOD', result: 'EQUAL', mod_revision: String(modified) }],
    success: [operation],
    failure: [{ request_range: { key: name } }],
  });
  if (answer.succeeded) {
    return { done: true, revision: Number(answer.header.revision), now: null };
  }

  const [found] = answer.responses[0].response_range.kvs ?? [];
  const put = operation.request_put;
  const hasValue = put?.ignore_value || put?.value === (found?.value ?? '');
  const hasLease = put?.ignore_lease || (put?.lease ?? '0') === (found?.lease ?? '0');
  const done = put ? Boolean(found && hasValue && hasLease) : !found;
  return { done, revision: Number(found?.mod_revision ?? answer.header.revision), now: found ? toKeyValue(found) : null };
}

/**
 * Writes a value over what the user has seen. A key that exists keeps its lease. One that has gone does not come back unasked if
 * its value had a lease, because it then belonged to a program, as a lock or a registration does.
 *
 * @param {Uint8Array} key
 * @param {Uint8Array} value
 * @param {KeyValue | null} seen
 * @param {string} formerLease That of the revision from which the value comes.
 * @returns {Promise<Awaited<ReturnType<typeof writeIfUnchanged>> | null>} Null if the user has declined.
 */
export async function putValue(key, value, seen, formerLease) {
  const lease = seen || formerLease === '0' ? '0' : await askForLease(formerLease);
  if (lease === null) {
    return null;
  }

  const keepsLease = seen !== null && seen.lease !== '0';
  const request_put = { key: toBase64(key), value: toBase64(value), lease, ignore_lease: keepsLease };
  const outcome = await writeIfUnchanged(key, seen, { request_put });
  if (outcome.done) {
    const attaching = lease === '0' ? [] : [`--lease=${toHexId(lease)}`];
    toldPut(key, value, keepsLease ? ['--ignore-lease'] : attaching);
  }

  return outcome;
}

/**
 * @param {string} ID The lease that a key had.
 * @returns {Promise<string | null>} The lease to write the key with; null if it is not to be written.
 */
async function askForLease(ID) {
  const title = 'This key had a lease';
  const origin = h('p', {}, `It had the lease ${toHexId(ID)}, as a lock or a registration of a program has, and is gone now.`);
  const lease = await readLease(ID);
  if (lease && lease.left >= 0 && mayUseLease(lease.keys)) {
    const effect = h('p', {}, 'That lease is still alive. If the key is a lock, nobody can take it until the lease ends.');
    return (await confirm(title, 'Write it with that lease', origin, effect)) ? ID : null;
  }

  const cause = lease && lease.left < 0 ? 'That lease has ended' : 'You may not use that lease';
  const effect = h(
    'p',
    { class: 'fault' },
    `${cause}, so the key would never expire. If it is a lock, nobody could take it again.`,
  );
  return (await confirm(title, 'Write it as a permanent key', origin, effect)) ? '0' : null;
}

/**
 * @param {string} ID Decimal.
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ left: number, granted: number, keys: Uint8Array[] } | null>} Times are seconds, and `left` is negative after
 *   the end. Null if the user may not read all its keys.
 */
export async function readLease(ID, signal) {
  const found = await call('/v3/lease/timetolive', { ID, keys: true }, { signal }).catch(ifError(/permission denied/, null));
  return (
    found && { left: Number(found.TTL ?? 0), granted: Number(found.grantedTTL ?? 0), keys: (found.keys ?? []).map(fromBase64) }
  );
}
