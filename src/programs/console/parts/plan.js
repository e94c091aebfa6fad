import { backend } from './api.js';
import { counted, fromBase64, show, toBase64, toHexId, toParameter } from './bytes.js';
import { diffView } from './diff.js';
import { choice, fill, h, whenSeen } from './dom.js';
import { faultView } from './fault.js';
import { durationField } from './form.js';
import { isReadOnly } from './mode.js';
import { confirm, notify, whileUnfinished } from './notice.js';
import { glance } from './previews.js';
import { mayChange } from './rights.js';
import { link } from './route.js';
import { beginRun } from './ways.js';

/**
 * The plan of an undo, an import or a way back. The host plans and writes with the code of the commands, and the page keeps the
 * steps in between. Bytes are base64.
 *
 * @typedef {{ value: string, lease: string, created: string, modified: string }} Pair
 * @typedef {{ key: string, action: string, reason: string, now?: Pair, then?: Pair, source?: string, heir?: Heir }} Step A
 *   skipped step has a reason, and that of a copy or a rename has the name of its source.
 * @typedef {{ key: string, value: string }} Heir The old name of a renamed key, which must have the value before its copy goes.
 * @typedef {{ written: number, skipped: Step[] }} Outcome
 * @typedef {{ steps: Step[], notes: string[], obstacles: string[] }} Plan
 *
 * @typedef {object} Job
 * @property {string} title
 * @property {string} action The text of the button that writes the plan.
 * @property {Uint8Array} prefix
 * @property {string | false} [hint] It is shown above the plan.
 * @property {string} whenEmpty
 * @property {string | Node} afterFailure Tells how to continue.
 * @property {() => Promise<unknown>} [check] Fails if a key has changed, which then stops the plan instead of being skipped.
 * @property {() => Promise<string>} [grantLease] Returns the ID that replaces NEW_LEASE.
 * @property {import('./ways.js').Run} [run] Missing for a way back, which has none of its own.
 * @property {() => void} [onDone]
 * @property {(isWriting: boolean) => void} [onWriting]
 */

/** Stands for a lease that is granted only when the plan is written. */
const NEW_LEASE = 'new';

const MOST_STEPS = 100_000;
const MOST_BYTES = 100e6;

/** The size of a request to write. */
const BATCH_STEPS = 128;
const BATCH_BYTES = 500e3;

/**
 * @param {Plan} plan
 * @param {Job} job
 * @param {AbortSignal} signal
 */
export function planView({ steps, notes, obstacles }, job, signal) {
  const writes = steps.filter((step) => step.action !== 'skip');
  const count = (/** @type {string} */ kind) => `${steps.filter((step) => step.action === kind).length} to ${kind}`;
  const counts = `Keys: ${['create', 'update', 'delete', 'skip'].map(count).join(', ')}.`;
  const onclick = async () => {
    const promise = job.check
      ? 'If somebody has changed one of these keys since this plan, nothing is written.'
      : 'A key that somebody has changed since this plan is skipped.';
    if (await confirm(`${job.title}?`, job.action, ...[counts, ...notes, promise].map((text) => h('p', {}, text)))) {
      job.onWriting?.(true);
      drawSteps(list, await whileUnfinished(write(steps, job, state, signal)), signal);
      job.onWriting?.(false);
    }
  };
  const forbidden = writes.find((step) => !mayChange({ key: fromBase64(step.key) }));
  const state = h(
    'div',
    { role: 'status' },
    job.hint && h('p', { class: 'hint' }, job.hint),
    h('p', {}, steps.length ? counts : job.whenEmpty),
    notes.map((text) => h('p', {}, text)),
    obstacles.map((text) => h('p', { class: 'lines' }, text)),
    forbidden && !isReadOnly && h('p', {}, 'You may not change ', h('bdi', {}, show(fromBase64(forbidden.key))), '.'),
    writes.length > 0 && !obstacles.length && !forbidden && h('p', {}, h('button', { class: 'danger', onclick }, job.action)),
  );
  const list = h('div');
  drawSteps(list, steps, signal);
  return h('div', {}, state, list);
}

/**
 * The work goes on if the user leaves the page. Its progress and its outcome then move into a notice.
 *
 * @param {Step[]} steps
 * @param {Job} job
 * @param {HTMLElement} state Shows the progress and the outcome.
 * @param {AbortSignal} left
 * @returns {Promise<Step[]>} The steps that were skipped while writing, and then those that the plan has skipped.
 */
async function write(steps, { title, action, prefix, afterFailure, check, grantLease, run, onDone }, state, left) {
  const writes = steps.filter((step) => step.action !== 'skip');
  const leftOut = steps.filter((step) => step.action === 'skip');
  const progress = h('p', {}, 'Writing…');
  fill(state, progress);
  const detach = () => notify(h('div', {}, h('strong', {}, title), state), 'running');
  left.addEventListener('abort', detach);
  let [written, hasBegun] = [0, false];
  /** @type {Awaited<ReturnType<typeof beginRun>> | undefined} */
  let way;
  /** @type {Step[]} */
  const skipped = [];
  try {
    await check?.();
    way = run && (await beginRun(run));
    hasBegun = true;
    const back = way && h('a', { href: way.href }, `Undo this ${action.toLowerCase()}`);
    const showProgress = () => fill(progress, `Keys written: ${written} of ${writes.length}. `, back);
    showProgress();
    let lease = '';
    for (const batch of batchesOf(writes)) {
      for (const { then } of batch) {
        if (then?.lease === NEW_LEASE && grantLease) {
          then.lease = lease ||= await grantLease();
        }
      }

      // After a new login, the batch is reported again.
      const earlier = { written, skipped: skipped.length };
      const onProgress = (/** @type {Outcome} */ outcome) => {
        skipped.splice(earlier.skipped, Infinity, ...outcome.skipped);
        if (outcome.written) {
          written = earlier.written + outcome.written;
          showProgress();
        }
      };
      await backend('undo/write', { prefix: toBase64(prefix), steps: batch, isStrict: Boolean(check) }, { onProgress });
    }

    way?.finish();
    onDone?.();
    const count = skipped.length + leftOut.length;
    const exceptions = left.aborted ? `${counted(count, 'key')} that had to be skipped.` : 'these keys:';
    state.append(h('p', {}, count ? `Done, except for ${exceptions}` : 'Done.'));
  } catch (error) {
    state.append(faultView(/** @type {Error} */ (error)), h('p', {}, afterFailure));
    if (!hasBegun) {
      fill(progress, 'No key was written.');
    }
  }

  if (skipped.length === writes.length) {
    way?.discard();
    fill(progress, 'No key was written.');
  }

  left.removeEventListener('abort', detach);
  if (left.aborted && !state.isConnected) {
    detach();
  }

  return [...skipped, ...leftOut];
}

const sizeOf = (/** @type {Step} */ { key, now, then, heir }) =>
  0.75 * [now, then, heir].reduce((sum, pair) => sum + (pair?.value.length ?? 0), key.length);

/**
 * @param {string} route
 * @param {object} request
 * @param {AbortSignal} signal
 * @returns {Promise<Plan & Record<string, any>>} With the rest of the route's result.
 */
export async function readPlan(route, request, signal) {
  /** @type {Step[]} */
  const steps = [];
  const full = new AbortController();
  let bytes = 0;
  const onProgress = (/** @type {{ steps: Step[] }} */ more) => {
    steps.push(...more.steps);
    bytes = more.steps.reduce((sum, step) => sum + sizeOf(step), bytes);
    if (steps.length > MOST_STEPS || bytes > MOST_BYTES) {
      full.abort(new Error('This plan is too large for a browser. Use the command at the bottom of the page.'));
    }
  };
  const onRetry = () => (steps.length = bytes = 0);
  const result = await backend(route, request, { signal: AbortSignal.any([signal, full.signal]), onProgress, onRetry });
  return { ...result, steps };
}

/**
 * The order is that of the host's PlanPosition, on which the way back relies: deletions, puts, and then the steps that need an
 * heir, each in the order in which their keys were created.
 *
 * @param {Step[]} steps
 */
function batchesOf(steps) {
  const phaseOf = (/** @type {Step} */ { heir, then }) => (heir ? 2 : Number(Boolean(then)));
  const createdOf = (/** @type {Step} */ { now, then }) => Number((then ?? now)?.created);
  /** @type {Step[][]} */
  const batches = [];
  let bytes = Infinity;
  for (const whole of steps.toSorted((left, right) => phaseOf(left) - phaseOf(right) || createdOf(left) - createdOf(right))) {
    const step = { ...whole, now: whole.now && { ...whole.now, value: '' } };
    if (bytes + sizeOf(step) > BATCH_BYTES || batches.at(-1)?.length === BATCH_STEPS) {
      batches.push([]);
      bytes = 0;
    }

    batches.at(-1)?.push(step);
    bytes += sizeOf(step);
  }

  return batches;
}

/** The field for --leased-keys. */
export function leasedKeysField() {
  const policy = choice({ skip: 'skip', permanent: 'make permanent', ttl: 'give a time to live' }, 'skip');
  const ttl = durationField();
  policy.oninput = () => (ttl.element.hidden = ttl.element.disabled = policy.value !== 'ttl');
  ttl.element.hidden = ttl.element.disabled = true;
  return {
    elements: [h('label', {}, 'Leased keys', policy), ttl.element],
    /** The value of the flag. */
    read: () => (policy.value === 'ttl' ? `${ttl.seconds()}s` : policy.value),
  };
}

/**
 * Gives the keys of an import or a copy the lease that they get in place of their own.
 *
 * @param {Step[]} steps
 * @param {string} leasedKeys The value of --leased-keys.
 */
export function replaceLeases(steps, leasedKeys) {
  for (const { then } of steps) {
    if (then && then.lease !== '0') {
      then.lease = ['skip', 'permanent'].includes(leasedKeys) ? '0' : NEW_LEASE;
    }
  }
}

/** @param {Step} step */
function leaseText({ now, then }) {
  const nameOf = (/** @type {string} */ id) => ({ 0: 'no lease', [NEW_LEASE]: 'a new lease' })[id] ?? `lease ${toHexId(id)}`;
  const names = [now, then].flatMap((pair) => (pair ? [nameOf(pair.lease)] : []));
  return names.every((name) => name === 'no lease') ? '' : [...new Set(names)].join(' → ');
}

/**
 * @param {HTMLElement} place
 * @param {Step[]} steps
 * @param {AbortSignal} signal
 */
function drawSteps(place, steps, signal) {
  const [list, end] = [h('ol', { class: 'events' }), h('div')];
  const more = () => list.append(...steps.slice(list.children.length, list.children.length + 200).map(stepView));
  more();
  fill(place, list, end);
  whenSeen(end, more, signal);
}

/** @param {Step} step */
export function stepView(step) {
  const { action, reason, now, then, source } = step;
  const key = fromBase64(step.key);
  const values = [now, then].flatMap((pair) => (pair ? [fromBase64(pair.value)] : []));
  const compare = () => button.replaceWith(diffView(values[0], values[1]));
  const button = h('button', { class: 'plain', onclick: compare }, 'Compare');
  const name = h('bdi', {}, show(key));
  return h(
    'li',
    { class: (action === 'delete' || (action === 'update' && Boolean(source))) && 'deleted' },
    h('span', { class: 'kind' }, action),
    source
      ? h('span', {}, h('bdi', {}, show(fromBase64(source))), ' → ', name)
      : h('a', { href: link('key', { key: toParameter(key) }) }, name),
    h('bdi', { class: 'preview' }, reason || values.flatMap((value, index) => [index > 0 && ' → ', glance(key, value, 60)])),
    h('span', { class: 'about' }, leaseText(step)),
    values.length === 2 && button,
  );
}
