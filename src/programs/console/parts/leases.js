import { call, range, toKeyValue } from './api.js';
import { endOfPrefix, fromBase64, toBytes, toHexId, toText } from './bytes.js';
import { mayUseLease } from './rights.js';
import { readLease } from './writes.js';

/**
 * @typedef {object} Lease
 * @property {string} ID Decimal, as in the API.
 * @property {string} id Hexadecimal.
 * @property {number} left Seconds, when it was read; negative if it has ended.
 * @property {boolean} isDenied Whether the user may not read its keys, and so knows nothing of it.
 * @property {boolean} mayRevoke
 * @property {number} granted Seconds.
 * @property {Uint8Array[]} keys The first few.
 * @property {number} keyCount
 * @property {string[]} locks The names of the locks that it contends for.
 * @property {number} turn When it was read.
 *
 * @typedef {object} Lock A lock or an election. Clients put a key `name/lease`, and the one that was created first holds it.
 * @property {Uint8Array} name
 * @property {import('./api.js').KeyValue[]} contenders The holder first.
 * @property {string[]} [users] Those of the contenders' leases, as far as the member tells them.
 * @property {number} omitted Further contenders.
 */

const SHOWN_KEYS = 5;
const CONTENDERS = 20;

/** Leases that each refresh searches for locks, and locks that it reads, if the member cannot list them. */
const SEARCHED = 100;
const LOCKS = 500;

/** Reads leases and locks with a bounded number of calls, although each lease takes one. */
export class LeaseReader {
  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.options = { signal };
    /** @type {Map<string, Lease>} By decimal id. */
    this.known = new Map();
    this.turn = 0;
    this.canListLocks = true;
  }

  /** @returns {Promise<string[]>} The decimal ids, in order. */
  async list() {
    /** @type {{ leases?: { ID: string }[] }} */
    const { leases = [] } = await call('/v3/lease/leases', {}, this.options);
    const ids = new Set(leases.map(({ ID }) => ID));
    this.keepOnly(ids);
    return [...ids].sort((one, other) => one.length - other.length || (one < other ? -1 : 1));
  }

  /** @param {Set<string>} ids */
  keepOnly(ids) {
    this.known = new Map([...this.known].filter(([id]) => ids.has(id)));
  }

  /**
   * Reads those of some leases that were read longest ago. One that was refused is left out, because each refusal is audited.
   *
   * @param {string[]} ids
   * @param {number} most
   */
  async read(ids, most) {
    const turnOf = (/** @type {string} */ id) => this.known.get(id)?.turn ?? 0;
    const open = [...new Set(ids)].filter((id) => !this.known.get(id)?.isDenied);
    const due = open.sort((one, other) => turnOf(one) - turnOf(other)).slice(0, most);
    await Promise.all(due.map((id) => this.readOne(id)));
  }

  /** @param {string} ID */
  async readOne(ID) {
    const found = await readLease(ID, this.options.signal);
    const id = toHexId(ID);
    const { left = 0, granted = 0, keys = [] } = found ?? {};
    const contending = keys.map((key) => toText(key) ?? '').filter((key) => key.endsWith(`/${id}`));
    this.known.set(ID, {
      ID,
      id,
      left,
      isDenied: !found,
      mayRevoke: found !== null && mayUseLease(keys),
      granted,
      keys: keys.slice(0, SHOWN_KEYS),
      keyCount: keys.length,
      locks: contending.map((key) => key.slice(0, -id.length - 1)),
      turn: ++this.turn,
    });
  }

  /**
   * @param {string[]} ids All leases.
   * @returns {Promise<{ locks: Lock[], omitted: number, unsearched?: number }>}
   */
  async locks(ids) {
    if (this.canListLocks) {
      try {
        const found = await call('/v3/calls/locks', {}, this.options);
        const locks = (found.locks ?? []).map((/** @type {any} */ lock) => ({
          name: fromBase64(lock.name),
          contenders: lock.contenders.map(toKeyValue),
          users: lock.users,
          omitted: Number(lock.omitted_contenders ?? 0),
        }));
        return { locks, omitted: Number(found.omitted_locks ?? 0) };
      } catch (error) {
        // Go etcd knows neither the path nor the method.
        if (![5, 12].includes(/** @type {import('./api.js').ApiError} */ (error).code)) {
          throw error;
        }

        this.canListLocks = false;
      }
    }

    await this.read(ids, SEARCHED);
    const names = [...new Set([...this.known.values()].flatMap((lease) => lease.locks))].sort();
    const locks = await Promise.all(names.slice(0, LOCKS).map((name) => this.readLock(name)));
    return { locks, omitted: names.length - locks.length, unsearched: ids.filter((id) => !this.known.has(id)).length };
  }

  /**
   * @param {string} name
   * @returns {Promise<Lock>}
   */
  async readLock(name) {
    const prefix = toBytes(`${name}/`);
    const { pairs } = await range(prefix, { end: endOfPrefix(prefix), limit: 1000, ...this.options });
    const all = pairs.filter((pair) => pair.lease !== '0').sort((one, other) => one.created - other.created);
    return { name: toBytes(name), contenders: all.slice(0, CONTENDERS), omitted: Math.max(0, all.length - CONTENDERS) };
  }
}
