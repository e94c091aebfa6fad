import { backend } from './api.js';
import { counted, fromBase64, show, toParameter } from './bytes.js';
import { commandOf, toldChange } from './command.js';
import { fill, h } from './dom.js';
import { askForm, keyField } from './form.js';
import { ask, filterWarning, inform, notify, whileUnfinished } from './notice.js';
import { leasedKeysField, replaceLeases, stepView } from './plan.js';
import { moveParameters, moveRequest, moveWords } from './reverse.js';
import { mayChange, mayChangeAny, under } from './rights.js';
import { go, link, redraw } from './route.js';
import { beginRun } from './ways.js';

/**
 * The dialogs that copy or rename a key or a folder: the new name, the plan, and the progress. The host plans and writes with the
 * code of `etcdctl copy` and `etcdctl rename`.
 *
 * @typedef {{ isFolder: boolean, separator: string, filter?: string }} Place The page that has the button.
 * @typedef {import('./reverse.js').Move} Move
 * @typedef {import('./plan.js').Step} Step
 * @typedef {{ revision: number, digest: string, count: number, copied: number, skipped: number, overwritten: number }} Totals
 * @typedef {Move & Totals & { steps: Step[], notes: string[], isAtOnce: boolean, transactions: string, lastChange: number }}
 *   Plan With only its first steps.
 * @typedef {{ copied: number, deleted: number }} Progress
 */

const SHOWN_STEPS = 200;

/** With these status codes, the last transaction is known not to have been applied. */
const REFUSALS = [3, 5, 7, 8, 9, 16];

/**
 * @param {Uint8Array} from A key, or the prefix of a folder.
 * @param {Place} place
 */
export const moveButtons = (from, place) => [
  h('button', { onclick: () => move(from, false, place) }, 'Copy to…'),
  h('button', { onclick: () => move(from, true, place) }, 'Rename…'),
];

/** @param {{ isRename: boolean }} move */
const verbOf = ({ isRename }) => (isRename ? 'Rename' : 'Copy');

/** @param {Plan} plan A copy does not write the keys whose copies are there already. */
const countOf = ({ isRename, count, copied }) => counted(isRename ? count : count - copied, 'key');

/** @param {Plan} plan */
const writes = ({ isRename, copied, count }) => isRename || copied < count;

/** @type {(move: Move, href: string) => HTMLElement} */
const backLink = (move, href) => h('a', { href }, `Undo this ${verbOf(move).toLowerCase()}`);

/** @param {Error} error */
const sentenceOf = ({ message }) => message.replace(/^somebody/, 'Somebody').replace(/\.?$/, '.');

/**
 * @param {Uint8Array} from
 * @param {boolean} isRename
 * @param {Place} place
 */
async function move(from, isRename, { isFolder, separator, filter }) {
  const name = keyField(isFolder ? 'New prefix' : 'New key', from);
  const state = h('p', { role: 'status' });
  const title = `${verbOf({ isRename })} ${isFolder ? 'the keys that begin with ' : ''}${show(from)}`;
  const leases = leasedKeysField();
  const fields = [filterWarning(filter), name.element, ...(isRename ? [] : leases.elements), state];
  const plan = await askForm(title, fields, { action: 'Show the plan' }, (closed) => {
    fill(state, 'Reading…');
    const request = { from, to: name.read(), isFolder, isRename, separator, leasedKeys: leases.read() };
    return readPlan(request, closed).finally(() => fill(state));
  });
  const wayBack = plan && (await carryOut(plan));
  if (plan && wayBack) {
    toldChange(commandOf(moveWords(plan, isRename && plan.overwritten > 0)));
    const skipped = plan.skipped ? ` Skipped ${counted(plan.skipped, 'key')} for a lease.` : '';
    const kept = !isRename && plan.copied ? ` Copies that were there already: ${plan.copied}.` : '';
    const outcome = `${isRename ? 'Renamed' : 'Copied'} ${countOf(plan)}.${skipped}${kept} `;

    // The user may have turned away during longer work, so its notice stays.
    notify(h('span', {}, outcome, writes(plan) && backLink(plan, wayBack)), plan.isAtOnce ? 'done' : 'running');
    go(isFolder ? 'keys' : 'key', {
      [isFolder ? 'prefix' : 'key']: toParameter(plan.to),
      separator: separator !== '/' && separator,
    });
  }
}

/** @type {(move: Move, signal: AbortSignal) => Promise<Plan>} */
async function readPlan(move, signal) {
  const forbid = (/** @type {Uint8Array} */ name) => new Error(`You may not change ${show(name)}. Choose another name.`);
  if (!mayChangeAny(move.isFolder ? under(move.to) : { key: move.to })) {
    throw forbid(move.to);
  }

  /** @type {Step[]} */
  let steps = [];
  const onProgress = (/** @type {Step} */ step) => steps.push(step);
  const { obstacles, ...totals } = await backend('move/plan', moveRequest(move), {
    signal,
    onProgress,
    onRetry: () => (steps = []),
  });
  const forbidden = steps.find(
    ({ action, key }) => ['create', 'update'].includes(action) && !mayChange({ key: fromBase64(key) }),
  );
  if (forbidden) {
    throw forbid(fromBase64(forbidden.key));
  }

  if (obstacles.length) {
    throw new Error(obstacles.join(' '));
  }

  if (!move.isRename) {
    replaceLeases(steps, move.leasedKeys);
  }

  const ordered = ['update', 'skip', 'create', 'keep'].flatMap((kind) => steps.filter(({ action }) => action === kind));
  return { ...move, ...totals, steps: ordered.slice(0, SHOWN_STEPS) };
}

/** @param {Plan} plan */
function confirmPlan(plan) {
  const { steps, count, overwritten } = plan;
  const hidden = count + plan.skipped - steps.length;
  const consent = h('input', { type: 'checkbox' });
  const notes = [...plan.notes, plan.transactions, 'If one of these keys has changed when you confirm, nothing is written.'];
  return ask(`${verbOf(plan)} ${countOf(plan)}?`, (/** @type {(result: boolean | null) => void} */ close) => {
    const looks = { class: overwritten ? 'danger' : 'main', disabled: overwritten > 0 };
    const button = h('button', { ...looks, onclick: () => close(true) }, verbOf(plan));
    consent.onchange = () => (button.disabled = !consent.checked);
    return [
      h('ol', { class: 'events plan', tabindex: 0 }, steps.map(stepView)),
      hidden > 0 && h('p', {}, `and ${counted(hidden, 'further key')}`),
      ...notes.map((text) => h('p', {}, text)),
      overwritten > 0 && h('label', { class: 'check consent' }, consent, `Overwrite ${counted(overwritten, 'existing key')}`),
      h('div', { class: 'buttons' }, h('button', { autofocus: true, onclick: () => close(null) }, 'Cancel'), button),
    ];
  });
}

/**
 * Asks, and writes a plan behind a dialog that shows the progress. Closing that dialog stops the work.
 *
 * @param {Plan} plan
 * @returns {Promise<string | null>} The address of its way back; null if it is not done.
 */
async function carryOut(plan) {
  if (!(await confirmPlan(plan))) {
    return null;
  }

  const parameters = moveParameters(plan);
  const way = await beginRun({ identity: link('undo', parameters), parameters, prefix: plan.from, lastChange: plan.lastChange });
  const stop = new AbortController();
  const { revision, digest, isAtOnce } = plan;
  const request = { ...moveRequest(plan), revision, digest, isAtOnce, overwrites: plan.overwritten > 0 };
  let earlier = { copied: 0, deleted: 0 };
  let done = earlier;
  const counts = () => `Copied: ${counted(done.copied, 'key')}. Deleted: ${done.deleted.toLocaleString('en')}.`;
  const state = h('p', { role: 'status' }, 'Checking the plan…');
  const onProgress = (/** @type {Progress} */ { copied, deleted }) => {
    done = { copied: earlier.copied + copied, deleted: earlier.deleted + deleted };
    fill(state, counts());
  };
  const onRetry = () => (earlier = done);
  const outcome = whileUnfinished(backend('move/write', request, { signal: stop.signal, onProgress, onRetry })).catch(
    (error) => ({
      error,
    }),
  );
  if (!plan.isAtOnce) {
    await ask(`${verbOf(plan)} ${countOf(plan)}`, (close) => {
      void outcome.then(close);
      return [state, h('div', { class: 'buttons' }, h('button', { onclick: () => close(null) }, 'Stop'))];
    });
    stop.abort();
  }

  const { error, transactions, warning } = await outcome;
  if (transactions) {
    // This cluster has lower limits. The user has agreed to one transaction, and is asked again.
    way.discard();
    return carryOut({ ...plan, isAtOnce: false, transactions });
  }

  if (!error) {
    if (warning) {
      notify(warning, 'error');
    }

    way.finish();
    if (!writes(plan)) {
      way.discard();
    }

    return way.href;
  }

  const isExact = REFUSALS.includes(error.code);
  const cause = error === stop.signal.reason ? 'You have stopped it.' : sentenceOf(error);
  redraw();
  if (isExact && !done.copied && !done.deleted) {
    way.discard();
    notify(`${cause} Nothing was changed.`, 'error');
  } else if (plan.isAtOnce) {
    notify(`${cause} Either all of it was done or nothing: look at both names.`, 'error');
  } else {
    await inform(
      'This is not finished',
      h('p', { class: 'fault' }, cause),
      h('p', {}, counts(), !isExact && ' More may have been written.'),
      h('p', {}, `No key is lost. To finish, ${verbOf(plan).toLowerCase()} ${show(plan.from)} to ${show(plan.to)} again.`),
      h('p', {}, 'If that plan overwrites a key, compare first: the value under the new name may be the newer one.'),
      h('p', {}, backLink(plan, way.href)),
    );
  }

  return null;
}
