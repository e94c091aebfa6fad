import { call, range, toKeyValue } from './api.js';
import { compare, concat, endOfPrefix, show, size, toBase64 } from './bytes.js';
import { startsWith } from './folders.js';
import { glance } from './previews.js';
import { MOST_RESPONSE_BYTES, scan } from './scan.js';

/**
 * Copies and renames keys. Every transaction has the condition that its sources and destinations are as they were read. A source
 * is deleted only in the transaction that writes its copy, or in one whose condition proves that the verified copy is still there.
 *
 * @typedef {import('./api.js').KeyValue} KeyValue
 * @typedef {{ from: Uint8Array, to: Uint8Array, isFolder: boolean, isRename: boolean }} Move
 *
 * @typedef {object} Step
 * @property {KeyValue} source
 * @property {Uint8Array} key The destination.
 * @property {string} lease That of the copy.
 * @property {'create' | 'overwrite' | 'keep'} action The destination is kept if it already has that value and lease.
 * @property {number} modified The revision of the destination; 0 if it does not exist.
 * @property {string | Node} preview Of the destination's value.
 *
 * @typedef {Move & { revision: number, steps: Step[] }} Plan
 * @typedef {{ copied: number, deleted: number }} Progress
 */

/** A plan is held in the browser's memory. */
const MOST_KEYS = 10_000;
const MOST_BYTES = 50e6;

/** A transaction with two conditions for each key, and one for their folder, fits etcd's default limits. */
const BATCH_KEYS = 63;
const BATCH_BYTES = 1e6;

/** As in LivePrefixClient.cs, a transaction that a rate limit refuses is sent again for up to 150 seconds. */
const RATE_LIMIT_PAUSE_MS = 500;
const MOST_PAUSES = 300;

/** The keys exceed what the page can move. */
export class TooLargeError extends Error {}

/** A key is no longer as the plan showed it. */
export class ChangedError extends Error {
  constructor() {
    super('Somebody has changed these keys meanwhile.');
  }
}

/** @param {unknown} error Whether a transaction was too large to be applied, or one that only reads has too large a response. */
export const exceedsTransaction = (error) =>
  /too many operations|too large|larger than max/i.test(/** @type {Error} */ (error).message);

/**
 * Reads the sources and their destinations at one revision.
 *
 * @param {Move} move
 * @param {AbortSignal} signal
 * @returns {Promise<Plan>}
 */
export async function readPlan({ from, to, isFolder, isRename }, signal) {
  const { pairs, revision } = await (isFolder ? readFolder(from, to, signal) : range(from, { signal }));
  /** @type {Step[]} */
  const steps = pairs.map((source) => {
    const key = concat(to, source.key.subarray(from.length));
    return { source, key, lease: isRename ? source.lease : '0', action: 'create', modified: 0, preview: '' };
  });
  await inBatches(steps, signal, async (batch) => {
    const success = batch.map(({ key }) => ({ request_range: { key: toBase64(key), revision: String(revision) } }));
    const maxBytes = batch.length > 1 ? MOST_RESPONSE_BYTES : Infinity;
    const { responses } = await call('/v3/kv/txn', { success }, { signal, maxBytes });
    batch.forEach((step, index) => {
      const [there] = (responses[index].response_range.kvs ?? []).map(toKeyValue);
      if (there) {
        step.action = compare(there.value, step.source.value) === 0 && there.lease === step.lease ? 'keep' : 'overwrite';
        step.modified = there.modified;
        step.preview = glance(there.key, there.value, 60);
      }
    });
  });
  return { from, to, isFolder, isRename, revision, steps };
}

/**
 * @param {Uint8Array} from
 * @param {Uint8Array} to
 * @param {AbortSignal} signal
 */
async function readFolder(from, to, signal) {
  const { count, revision } = await range(from, { end: endOfPrefix(from), countOnly: true, signal });

  // No destination may lie among the sources. All do if /a/ moves to /a/b/, and those of /a/b/b/ do if /a/b/ moves to /a/.
  const inner = concat(from, from.subarray(to.length));
  const isNested = startsWith(to, from) || startsWith(from, to);
  if (isNested && (await range(inner, { end: endOfPrefix(inner), countOnly: true, revision, signal })).count > 0) {
    throw new Error(`The keys that begin with ${show(inner)} would still begin with ${show(from)}. Choose another name.`);
  }

  const tooLarge = new TooLargeError(`The page handles at most ${MOST_KEYS.toLocaleString('en')} keys and ${size(MOST_BYTES)}.`);
  if (count > MOST_KEYS) {
    throw tooLarge;
  }

  /** @type {KeyValue[]} */
  const pairs = [];
  let bytes = 0;
  for await (const page of scan(from, revision, signal)) {
    pairs.push(...page);
    bytes = page.reduce((sum, { key, value }) => sum + key.length + value.length, bytes);
    if (bytes > MOST_BYTES) {
      throw tooLarge;
    }
  }

  return { pairs, revision };
}

/** @param {Plan} plan Whether it fits into one transaction, unless the cluster has lower limits than usual. */
export const fitsTransaction = ({ steps }) => batchAt(steps, 0, BATCH_KEYS).length === steps.length;

/** @param {Plan} plan */
export async function writeAtOnce({ from, isFolder, isRename, revision, steps }) {
  const folder = { key: toBase64(from), range_end: toBase64(endOfPrefix(from)) };
  const noNewKey = { ...folder, target: 'MOD', result: 'LESS', mod_revision: String(revision + 1) };
  await commit(steps, { copies: true, deletes: isRename }, isFolder ? [noNewKey] : []);
}

/**
 * Copies all keys, reads them back, and only then deletes the sources. After a failure, a new plan continues the work, because
 * it keeps the copies that exist.
 *
 * @param {Plan} plan
 * @param {(progress: Progress) => void} report
 * @param {AbortSignal} signal Stops the work between two transactions, so that the progress is exact.
 */
export async function writeInBatches(plan, report, signal) {
  const progress = { copied: 0, deleted: 0 };
  await readAgain(plan, signal, (now, planned) => now.modified === planned.modified);
  await inBatches(plan.steps.filter(needsCopy), signal, async (batch) => {
    await commit(batch, { copies: true });
    progress.copied += batch.length;
    report(progress);
  });
  if (plan.isRename) {
    const verified = await readAgain(plan, signal, (now) => !needsCopy(now));
    await inBatches(verified, signal, async (batch) => {
      await commit(batch, { deletes: true });
      progress.deleted += batch.length;
      report(progress);
    });
  }
}

/**
 * Returns the steps as they are now, if the sources are still exactly those of the plan.
 *
 * @param {Plan} plan
 * @param {AbortSignal} signal
 * @param {(now: Step, planned: Step) => boolean} isExpected Checks a destination.
 */
async function readAgain(plan, signal, isExpected) {
  const { steps } = await readPlan(plan, signal);

  // A key that was added or written has a later revision than all sources of the plan, and a deleted one lowers their number.
  const isSame = (/** @type {Step} */ now, /** @type {number} */ index) =>
    now.source.modified <= plan.revision && isExpected(now, plan.steps[index]);
  if (steps.length !== plan.steps.length || !steps.every(isSame)) {
    throw new ChangedError();
  }

  return steps;
}

/** @param {Step} step */
export const needsCopy = ({ action }) => action !== 'keep';

/** @param {Step} step */
const toPut = ({ source, key, lease }) => ({ request_put: { key: toBase64(key), value: toBase64(source.value), lease } });

/** @param {Step} step */
const toDelete = ({ source }) => ({ request_delete_range: { key: toBase64(source.key) } });

/** @type {(key: Uint8Array, target: string, operand: object) => object} */
const equals = (key, target, operand) => ({ key: toBase64(key), target, result: 'EQUAL', ...operand });

/** @param {{ key: Uint8Array, modified: number }} read */
const isUnchanged = ({ key, modified }) => equals(key, 'MOD', { mod_revision: String(modified) });

/**
 * Writes steps in one transaction. A browser sends a request again if its connection closes before the response. The conditions
 * then fail because of the first attempt, so keys that are already as the transaction leaves them count as written.
 *
 * @param {Step[]} steps
 * @param {{ copies?: boolean, deletes?: boolean }} work
 * @param {object[]} [further] Conditions beside those on the steps.
 */
async function commit(steps, { copies, deletes }, further = []) {
  const { succeeded } = await call('/v3/kv/txn', {
    compare: [...steps.flatMap((step) => [step.source, step].map(isUnchanged)), ...further],
    success: [...(copies ? steps.filter(needsCopy).map(toPut) : []), ...(deletes ? steps.map(toDelete) : [])],
  });
  const holds = async (/** @type {object[]} */ conditions) => (await call('/v3/kv/txn', { compare: conditions })).succeeded;
  const areCopied = () =>
    holds(
      steps.flatMap(({ source, key, lease }) => [
        equals(key, 'VALUE', { value: toBase64(source.value) }),
        equals(key, 'LEASE', { lease }),
      ]),
    );
  const areGone = () => holds(steps.map(({ source }) => isUnchanged({ key: source.key, modified: 0 })));
  if (!succeeded && !((deletes ? await areGone() : steps.some(needsCopy)) && (await areCopied()))) {
    throw new ChangedError();
  }
}

/**
 * Sends steps in batches, which become smaller if the cluster refuses one for its size, and wait for the user's rate limit.
 *
 * @param {Step[]} steps
 * @param {AbortSignal} signal
 * @param {(batch: Step[]) => Promise<void>} send
 */
async function inBatches(steps, signal, send) {
  let [done, most, pauses] = [0, BATCH_KEYS, 0];
  while (done < steps.length) {
    signal.throwIfAborted();
    const batch = batchAt(steps, done, most);
    try {
      await send(batch);
      [done, pauses] = [done + batch.length, 0];
    } catch (error) {
      if (batch.length > 1 && exceedsTransaction(error)) {
        most = batch.length >> 1;
      } else if (/limit exceeded.* per second$/.test(/** @type {Error} */ (error).message) && pauses++ < MOST_PAUSES) {
        await new Promise((resolve) => setTimeout(resolve, RATE_LIMIT_PAUSE_MS));
      } else {
        throw error;
      }
    }
  }
}

/** @type {(steps: Step[], first: number, most: number) => Step[]} A batch has at least one step, however large that is. */
function batchAt(steps, first, most) {
  let bytes = 0;
  return steps.slice(first, first + most).filter(({ source, key }, index) => {
    bytes += source.value.length + 2 * (source.key.length + key.length);
    return index === 0 || bytes <= BATCH_BYTES;
  });
}
