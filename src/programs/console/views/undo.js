import { backend } from '../parts/api.js';
import { fromBase64, fromParameter, show, toBase64, toHexId, toParameter } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { diffView } from '../parts/diff.js';
import { fill, h, whenSeen } from '../parts/dom.js';
import { faultView } from '../parts/fault.js';
import { isReadOnly } from '../parts/mode.js';
import { confirm } from '../parts/notice.js';
import { summary } from '../parts/protobuf.js';
import { link } from '../parts/route.js';
import { toLines } from '../parts/values.js';

/**
 * The host plans and writes with the code of `etcdutl undo`. The page keeps the steps in between. Bytes are base64.
 *
 * @typedef {{ value: string, lease: string, created: string, modified: string }} Pair
 * @typedef {{ key: string, action: string, reason: string, now?: Pair, then?: Pair }} Step A skipped step has a reason.
 * @typedef {{ before: number, after: number, written: number, skipped: Step[] }} Outcome With the revisions around the writes.
 */

const MOST_STEPS = 100_000;
const MOST_BYTES = 100e6;

/** The size of a request to write. */
const BATCH_STEPS = 128;
const BATCH_BYTES = 500e3;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const [revision, until] = ['revision', 'until'].map((name) => Number(parameters.get(name) ?? 0));
  const title = `Put ${prefix.length ? show(prefix) : 'all keys'} back to revision ${revision}`;
  const state = h('div', { role: 'status' }, 'Reading…');
  const list = h('div');
  fill(page, h('div', { class: 'head' }, h('h1', {}, h('bdi', {}, title))), state, list);
  const flags = [`--revision=${revision}`, ...(until ? [`--until-revision=${until}`] : [])];
  tell(['undo', prefix.length ? prefix : '--all-keys', ...flags], { program: 'etcdutl' });
  const plan = await readPlan({ prefix: toBase64(prefix), revision, until }, signal).catch((error) =>
    fill(state, faultView(error)),
  );
  if (!plan) {
    return;
  }

  const { steps, obstacles } = plan;
  const writes = steps.filter((step) => step.action !== 'skip');
  const count = (/** @type {string} */ kind) => `${steps.filter((step) => step.action === kind).length} to ${kind}`;
  const counts = `Keys: ${['create', 'update', 'delete', 'skip'].map(count).join(', ')}.`;
  const leased = writes.filter((step) => leaseText(step)).length;
  const leases = leased > 0 && `Keys with a lease: ${leased}. They may be locks or registrations of running programs.`;
  const run = async () => {
    const promise = 'A key that somebody has changed since this plan is skipped.';
    if (!(await confirm(`${title}?`, 'Undo', ...[counts, leases, promise].map((text) => h('p', {}, text))))) {
      return;
    }

    const progress = h('p', {}, 'Writing…');
    fill(state, progress);
    let [written, before] = [0, 0];
    /** @type {Step[]} */
    const skipped = [];
    const onProgress = (/** @type {Outcome} */ outcome) => {
      skipped.push(...outcome.skipped);
      if (outcome.written) {
        before ||= outcome.before;
        written += outcome.written;
        const href = link('undo', { prefix: toParameter(prefix), revision: before, until: outcome.after });
        fill(progress, `Keys written: ${written} of ${writes.length}. `, h('a', { href }, 'Undo this undo'));
      }
    };
    try {
      for (const batch of batchesOf(writes)) {
        await backend('undo/write', { prefix: toBase64(prefix), steps: batch }, { signal, onProgress });
      }

      state.append(h('p', {}, skipped.length ? 'Done, except for these keys:' : 'Done.'));
    } catch (error) {
      state.append(faultView(/** @type {Error} */ (error)), h('p', {}, 'Reload the page to see what is left, and to continue.'));
    }

    if (!written) {
      fill(progress, skipped.length === writes.length && 'No key was written.');
    }

    drawSteps(list, skipped, signal);
  };
  fill(
    state,
    until > 0 && h('p', { class: 'hint' }, `Only the changes up to revision ${until} are undone.`),
    h('p', {}, steps.length ? counts : 'There is nothing to undo.'),
    leases && h('p', {}, leases),
    obstacles.map((text) => h('p', { class: 'lines' }, text)),
    writes.length > 0 && !obstacles.length && !isReadOnly && h('p', {}, h('button', { class: 'danger', onclick: run }, 'Undo')),
  );
  drawSteps(list, steps, signal);
}

const sizeOf = (/** @type {Step} */ { key, now, then }) =>
  0.75 * (key.length + (now?.value.length ?? 0) + (then?.value.length ?? 0));

/**
 * @param {object} request
 * @param {AbortSignal} signal
 * @returns {Promise<{ steps: Step[], obstacles: string[] }>}
 */
async function readPlan(request, signal) {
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
  const { obstacles } = await backend('undo/plan', request, { signal: AbortSignal.any([signal, full.signal]), onProgress });
  return { steps, obstacles };
}

/**
 * Deletions come first, to stay within limits of keys. The other keys follow in the order in which they were created.
 *
 * @param {Step[]} steps
 */
function batchesOf(steps) {
  /** @type {Step[][]} */
  const batches = [];
  let bytes = Infinity;
  for (const whole of steps.toSorted((left, right) => Number(left.then?.created ?? 0) - Number(right.then?.created ?? 0))) {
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

/** @param {Step} step */
function leaseText({ now, then }) {
  const names = [now, then].flatMap((pair) => (pair ? [pair.lease === '0' ? 'no lease' : `lease ${toHexId(pair.lease)}`] : []));
  return names.every((name) => name === 'no lease') ? '' : [...new Set(names)].join(' → ');
}

/**
 * @param {HTMLElement} place
 * @param {Step[]} steps
 * @param {AbortSignal} signal
 */
function drawSteps(place, steps, signal) {
  const [list, end] = [h('ol', { class: 'events' }), h('div')];
  const more = () => list.append(...steps.slice(list.children.length, list.children.length + 200).map(row));
  more();
  fill(place, list, end);
  whenSeen(end, more, signal);
}

/** @param {Step} step */
function row(step) {
  const { action, reason, now, then } = step;
  const key = fromBase64(step.key);
  const values = [now, then].flatMap((pair) => (pair ? [fromBase64(pair.value)] : []));
  const compare = () => button.replaceWith(diffView(toLines(values[0]), toLines(values[1])));
  const button = h('button', { class: 'plain', onclick: compare }, 'Compare');
  return h(
    'li',
    { class: action === 'delete' && 'deleted' },
    h('span', { class: 'kind' }, action),
    h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key))),
    h('bdi', { class: 'preview' }, reason || values.map((value) => summary(value, 60)).join(' → ')),
    h('span', { class: 'about' }, leaseText(step)),
    values.length === 2 && button,
  );
}
