import { call, range } from './api.js';
import { after, compare, endOfPrefix, fromBase64, show, toBase64 } from './bytes.js';

/**
 * Puts a prefix back to an earlier revision, by the same rules as `etcdutl undo`.
 *
 * @typedef {import('./api.js').KeyValue} KeyValue
 *
 * @typedef {object} Step
 * @property {Uint8Array} key
 * @property {KeyValue} [now]
 * @property {KeyValue} [then]
 * @property {string} skipped Why the key is not written; empty if it is.
 */

/** A plan is in the memory of the page. */
const MOST_STEPS = 100_000;
const MOST_BYTES = 100e6;

/** The size of a page and of a transaction. */
const BYTES = 1e6;

const CHANGED = 'it was changed later';
const ENDED = 'its lease has ended';

export const DO_NOT_COMPACT = 'Do not compact to free space: without a backup, that destroys the old values.';

/** @type {(bytes: Uint8Array, start: Uint8Array) => boolean} */
const startsWith = (bytes, start) => compare(bytes.subarray(0, start.length), start) === 0;

const [REGISTRY, ...HEADERS] = ['/registry/', 'k8s\0', 'k8s:enc:'].map((text) => new TextEncoder().encode(text));

const isOfKubernetes = (/** @type {KeyValue | undefined} */ pair) =>
  pair && (startsWith(pair.key, REGISTRY) || HEADERS.some((header) => startsWith(pair.value, header)));

const sizeOf = (/** @type {KeyValue | undefined} */ pair) => (pair ? pair.key.length + pair.value.length : 0);

/** @type {(left?: KeyValue, right?: KeyValue) => boolean} */
const sameValue = (left, right) => (left && right ? compare(left.value, right.value) === 0 : left === right);

/** @type {(left?: KeyValue, right?: KeyValue) => boolean} */
const same = (left, right) => sameValue(left, right) && left?.lease === right?.lease;

/**
 * @param {Uint8Array} prefix
 * @param {number} revision
 * @param {AbortSignal} signal
 */
async function* read(prefix, revision, signal) {
  for (let from = prefix, limit = 16, more = true; more;) {
    const page = await range(from, { end: endOfPrefix(prefix), limit, revision, signal });
    yield* page.pairs;
    more = page.more;
    from = after(page.pairs.at(-1)?.key ?? from);
    limit = page.pairs.reduce((sum, pair) => sum + sizeOf(pair), 0) > BYTES ? Math.ceil(limit / 2) : Math.min(2 * limit, 1000);
  }
}

/**
 * @param {Uint8Array} prefix
 * @param {number[]} revisions The one to go back to, the current one, and, if that is not all, the last one to undo.
 * @param {AbortSignal} signal
 * @returns {Promise<Step[]>}
 */
export async function plan(prefix, revisions, signal) {
  const readers = revisions.map((revision) => read(prefix, revision, signal));
  const next = async (/** @type {number} */ index) => (await readers[index].next()).value ?? undefined;
  const heads = await Promise.all(readers.map((_, index) => next(index)));
  /** @type {Map<string, boolean>} */
  const ended = new Map([['0', false]]);
  const steps = [];
  for (let bytes = 0, key; (key = heads.flatMap((pair) => (pair ? [pair.key] : [])).sort(compare)[0]);) {
    const found = [];
    for (const [index, pair] of heads.entries()) {
      found[index] = pair && compare(pair.key, key) === 0 ? pair : undefined;
      heads[index] = found[index] ? await next(index) : pair;
    }

    const [then, now, atEnd] = [found[0], found[1], found.at(-1)];
    if (same(then, atEnd) || same(then, now)) {
      continue;
    }

    const lease = then?.lease ?? '0';
    if (!ended.has(lease)) {
      const { TTL = 0, grantedTTL = 0 } = await call('/v3/lease/timetolive', { ID: lease }, { signal });
      ended.set(lease, Number(TTL) < 0 || !Number(grantedTTL));
    }

    const hasEnded = ended.get(lease) && lease !== now?.lease;
    if (!hasEnded || !sameValue(then, now)) {
      steps.push({ key, now, then, skipped: (now?.modified !== atEnd?.modified && CHANGED) || (hasEnded && ENDED) || '' });
      bytes += sizeOf(now) + sizeOf(then);
    }

    if (steps.length > MOST_STEPS || bytes > MOST_BYTES) {
      throw new Error('This plan is too large for a browser. Use the command at the bottom of the page.');
    }
  }

  return steps;
}

/**
 * Returns why the page must not write these steps, or an empty text. Deletions are not subtracted from a number of keys.
 *
 * @param {Step[]} steps
 * @param {AbortSignal} signal
 */
export async function findObstacle(steps, signal) {
  if (steps.some(({ now, then }) => isOfKubernetes(then ?? now))) {
    return 'These keys belong to Kubernetes, whose controllers must be stopped first.';
  }

  const bytesOf = (/** @type {Step[]} */ part) =>
    part.some(({ then }) => then) ? part.reduce((sum, { key, then }) => sum + 64 + key.length + (then?.value.length ?? 0), 0) : 0;

  // Go etcd has no limits, and may show its status only to root.
  const ask = (/** @type {string} */ path) => call(path, {}, { signal }).catch(() => ({}));
  const [{ limits = [] }, status] = await Promise.all([ask('/v3/limit/list'), ask('/v3/maintenance/status')]);
  for (const { kind, subject = '', max = 0, used = 0 } of limits) {
    const prefix = fromBase64(subject);
    const part = ['BYTES', 'KEYS'].includes(kind) ? steps.filter(({ key }) => startsWith(key, prefix)) : [];
    const growth = kind === 'BYTES' ? bytesOf(part) : part.filter(({ now }) => !now).length;
    if (growth > 0 && Number(used) + growth > Number(max)) {
      return `This plan may exceed the limit of ${max} ${kind.toLowerCase()} for ${show(prefix)}. ${DO_NOT_COMPACT}`;
    }
  }

  const [growth, quota] = [2 * bytesOf(steps), Number(status.dbSizeQuota)];
  const isFull = growth > 0 && quota > 0 && Number(status.dbSizeInUse) + growth >= quota;
  return isFull ? `This plan may exceed the quota of the database. ${DO_NOT_COMPACT}` : '';
}

/**
 * Writes the steps whose keys are still as the plan showed them, and sets `skipped` of the others.
 *
 * @param {Step[]} steps
 * @param {(count: number, revision: number) => void} onWritten
 * @param {AbortSignal} signal
 */
export async function write(steps, onWritten, signal) {
  /** @param {Step[]} batch */
  const commit = async (batch) => {
    const request = {
      compare: batch.map(({ key, now }) => ({ key: toBase64(key), target: 'MOD', mod_revision: String(now?.modified ?? 0) })),
      success: batch.map(({ key, then }) =>
        then
          ? { request_put: { key: toBase64(key), value: toBase64(then.value), lease: then.lease } }
          : { request_delete_range: { key: toBase64(key) } },
      ),
    };
    let reason = CHANGED;
    signal.throwIfAborted();
    try {
      const { succeeded, header } = await call('/v3/kv/txn', request);
      if (succeeded) {
        onWritten(batch.length, Number(header.revision));
        return;
      }
    } catch (error) {
      const { message } = /** @type {Error} */ (error);
      if (message.includes('permission denied') && batch.some(({ then }) => then && then.lease !== '0')) {
        reason = 'you may not write it, or another key of its lease';
      } else if (/lease not found|too many operations|too large|larger than max/.test(message)) {
        reason = message.includes('lease') ? ENDED : 'it is too large for a transaction';
      } else {
        throw error;
      }
    }

    if (batch.length === 1) {
      batch[0].skipped = reason;
    } else {
      await commit(batch.slice(0, batch.length >> 1));
      await commit(batch.slice(batch.length >> 1));
    }
  };
  for (let from = 0, to = 0; from < steps.length; from = to) {
    for (let bytes = 0; to < steps.length && to - from < 128 && bytes < BYTES / 2; to++) {
      bytes += sizeOf(steps[to].then) + steps[to].key.length;
    }

    await commit(steps.slice(from, to));
  }
}
