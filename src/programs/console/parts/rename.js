import { ApiError, range } from './api.js';
import { compare, counted, endOfPrefix, show, toBytes, toHexId, toParameter, toText } from './bytes.js';
import { chain, commandOf, copyable, putCommand, toldChange } from './command.js';
import { fill, h } from './dom.js';
import { startsWith } from './folders.js';
import { askForm, keyField } from './form.js';
import {
  ChangedError,
  exceedsTransaction,
  fitsTransaction,
  needsCopy,
  readPlan,
  TooLargeError,
  writeAtOnce,
  writeInBatches,
} from './move.js';
import { ask, notify } from './notice.js';
import { findLackOfRoom } from './room.js';
import { go, redraw } from './route.js';

/**
 * The dialogs that copy or rename a key or a folder: the new name, the plan, and the progress.
 *
 * @typedef {import('./move.js').Move} Move
 * @typedef {import('./move.js').Plan} Plan
 * @typedef {{ isFolder: boolean, separator: string, filter?: string }} Place The page that has the button.
 */

const SHOWN_STEPS = 200;

/** With these status codes, a transaction is known not to have been applied. */
const REFUSALS = [3, 5, 7, 9, 16];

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

/**
 * @param {Uint8Array} from
 * @param {boolean} isRename
 * @param {Place} place
 */
async function move(from, isRename, { isFolder, separator, filter }) {
  const name = keyField(isFolder ? 'New prefix' : 'New key', from);
  const advice = h('div');
  const isClosed = (/** @type {Uint8Array} */ prefix) =>
    compare(prefix.subarray(-toBytes(separator).length), toBytes(separator)) === 0;
  const title = `${verbOf({ isRename })} ${isFolder ? 'the keys that begin with ' : ''}${show(from)}`;
  const warning = filter && h('p', { class: 'fault' }, `These are all keys here, not only those that have “${filter}”.`);
  const plan = await askForm(title, [warning, name.element, advice], { action: 'Show the plan' }, async (closed) => {
    const wanted = { from, to: name.read(), isFolder, isRename };
    fill(advice);
    if (compare(from, wanted.to) === 0) {
      throw new Error('Choose another name.');
    }

    if (isFolder && isClosed(from) !== isClosed(wanted.to)) {
      throw new Error(`Only one of ${show(from)} and ${show(wanted.to)} ends with ${separator}. Both must, or neither.`);
    }

    fill(advice, 'Reading…');
    const found = await readPlan(wanted, closed).catch((error) => {
      fill(advice, error instanceof TooLargeError && commandAdvice(wanted));
      throw error;
    });
    fill(advice);
    if (!found.steps.length) {
      throw new Error(isFolder ? 'There are no keys here.' : 'This key does not exist any more.');
    }

    const puts = found.steps
      .filter(needsCopy)
      .map(({ source, key, modified }) => ({ key, value: source.value, isNew: !modified }));
    const deletions = isRename ? found.steps.map(({ source }) => source.key) : [];
    const lack = !fitsTransaction(found) && (await findLackOfRoom(puts, deletions));
    if (lack) {
      throw new Error(`${lack}${isRename ? ' The old keys are deleted only after all are copied.' : ''}`);
    }

    return found;
  });
  if (plan && (await carryOut(plan, fitsTransaction(plan)))) {
    toldChange(plan.isFolder ? folderCommand(plan) : keyCommand(plan));
    notify(`${isRename ? 'Renamed' : 'Copied'} ${counted(plan.steps.length, 'key')}.`);
    const state = { [isFolder ? 'prefix' : 'key']: toParameter(plan.to), separator: separator !== '/' && separator };
    go(isFolder ? 'keys' : 'key', state);
    const left = isFolder && isRename ? (await range(from, { end: endOfPrefix(from), countOnly: true })).count : 0;
    if (left > 0) {
      notify(`Somebody has written ${counted(left, 'key')} under the old name, ${show(from)}, meanwhile.`, 'error');
    }
  }
}

/**
 * @param {Plan} plan
 * @param {boolean} isAtomic
 * @returns {Promise<boolean>} Whether it is done.
 */
async function carryOut(plan, isAtomic) {
  if (!(await confirmPlan(plan, isAtomic))) {
    return false;
  }

  if (!isAtomic) {
    return followBatches(plan);
  }

  try {
    await writeAtOnce(plan);
    return true;
  } catch (error) {
    if (exceedsTransaction(error) && plan.isFolder) {
      // This cluster has lower limits. The user has agreed to one transaction, and is asked again.
      return carryOut(plan, false);
    }

    const outcome = isRefusal(error) ? 'Nothing was changed.' : 'Either all of it was done or nothing: look at both names.';
    notify(`${sentenceOf(error)} ${outcome}`, 'error');
    redraw();
    return false;
  }
}

/** @param {unknown} error */
const isRefusal = (error) =>
  error instanceof ChangedError ||
  exceedsTransaction(error) ||
  (error instanceof ApiError && (REFUSALS.includes(error.code) || error.message.includes('limit exceeded')));

/** @param {unknown} error */
const sentenceOf = (error) => /** @type {Error} */ (error).message.replace(/\.?$/, '.');

/** @param {import('./move.js').Step} step */
const isLeased = ({ source }) => source.lease !== '0';

/**
 * @param {Plan} plan
 * @param {boolean} isAtomic
 */
function confirmPlan(plan, isAtomic) {
  const { steps } = plan;
  const [overwritten, created, kept] = ['overwrite', 'create', 'keep'].map((kind) =>
    steps.filter(({ action }) => action === kind),
  );
  const shown = [...overwritten, ...created, ...kept].slice(0, SHOWN_STEPS);
  const consent = h('input', { type: 'checkbox' });
  const verb = verbOf(plan);
  return ask(`${verb} ${counted(steps.length, 'key')}?`, (/** @type {(result: boolean | null) => void} */ close) => {
    const isHarmless = !overwritten.length;
    const button = h(
      'button',
      { class: isHarmless ? 'main' : 'danger', disabled: !isHarmless, onclick: () => close(true) },
      verb,
    );
    consent.onchange = () => (button.disabled = !consent.checked);
    return [
      h('ol', { class: 'events plan', tabindex: 0 }, shown.map(stepView)),
      steps.length > shown.length && h('p', {}, `and ${counted(steps.length - shown.length, 'further key')}`),
      kept.length > 0 && h('p', {}, `Copies that are there already: ${kept.length.toLocaleString('en')}.`),
      ...notesOn(plan, isAtomic).map((text) => h('p', {}, text)),
      !isHarmless && h('label', { class: 'check consent' }, consent, `Overwrite ${counted(overwritten.length, 'existing key')}`),
      h('div', { class: 'buttons' }, h('button', { autofocus: true, onclick: () => close(null) }, 'Cancel'), button),
    ];
  });
}

/** @param {import('./move.js').Step} step */
const stepView = ({ source, key, action, preview }) =>
  h(
    'li',
    { class: action === 'overwrite' && 'deleted' },
    h('span', { class: 'kind' }, action === 'keep' ? 'is there' : action),
    h('span', {}, h('bdi', {}, show(source.key)), ' → ', h('bdi', {}, show(key))),
    action === 'overwrite' && preview && h('bdi', { class: 'preview' }, 'now: ', preview),
  );

/**
 * @param {Plan} plan
 * @param {boolean} isAtomic
 */
function notesOn({ to, isRename, steps }, isAtomic) {
  const leased = steps.filter(isLeased).length;
  const [registry, header] = [toBytes('/registry/'), toBytes('k8s')];
  const isObject = (/** @type {import('./move.js').Step} */ { source, key }) =>
    [source.key, key].some((each) => startsWith(each, registry)) ||
    (startsWith(source.value, header) && [0, 0x3a].includes(source.value[header.length]));
  const inBatches = isRename ? 'All keys are copied and verified before the first is deleted.' : 'The copies appear gradually.';
  return [
    /^\s|\s$/.test(toText(to) ?? '') && 'The new name begins or ends with a space.',
    leased > 0 && `Keys with a lease: ${leased}. ${isRename ? 'They keep it.' : 'Their copies have none, and do not expire.'}`,
    steps.some(isObject) && 'These keys belong to Kubernetes, which cannot use an object under another name.',
    isAtomic ? 'This is one transaction.' : `This takes several transactions. ${inBatches}`,
    'If one of these keys has changed when you confirm, nothing is written.',
  ].filter(Boolean);
}

/**
 * Writes a plan behind a dialog that shows the progress, and after a failure, what is half done. Closing it stops the work.
 *
 * @param {Plan} plan
 */
async function followBatches(plan) {
  const stop = new AbortController();
  let progress = { copied: 0, deleted: 0 };
  const counts = () => `Copied: ${counted(progress.copied, 'key')}. Deleted: ${progress.deleted.toLocaleString('en')}.`;
  const state = h('p', { role: 'status' }, 'Checking the plan…');
  const report = (/** @type {typeof progress} */ now) => ((progress = now), fill(state, counts()));
  const failure = writeInBatches(plan, report, stop.signal).then(
    () => null,
    (error) => error,
  );
  await ask(`${verbOf(plan)} ${counted(plan.steps.length, 'key')}`, (close) => {
    void failure.then(close);
    return [state, h('div', { class: 'buttons' }, h('button', { onclick: () => close(null) }, 'Stop'))];
  });
  stop.abort();
  const error = await failure;
  if (!error) {
    return true;
  }

  const isStopped = error === stop.signal.reason;
  const isExact = isStopped || isRefusal(error);
  const cause = isStopped ? 'You have stopped it.' : sentenceOf(error);
  redraw();
  if (isExact && !progress.copied && !progress.deleted) {
    notify(`${cause} Nothing was changed.`, 'error');
    return false;
  }

  // No undo is offered: anybody may finish a rename while this dialog is open, and the copies are then all that is left.
  await ask('This is not finished', (close) => [
    h('p', { class: 'fault' }, cause),
    h('p', {}, counts(), !isExact && ' One more transaction may have been written.'),
    h('p', {}, `No key is lost. To finish, ${verbOf(plan).toLowerCase()} ${show(plan.from)} to ${show(plan.to)} again.`),
    h('div', { class: 'buttons' }, h('button', { autofocus: true, onclick: () => close(null) }, 'Close')),
  ]);
  return false;
}

/** @param {Move} move */
const commandAdvice = (move) => [
  h('p', {}, 'These commands show a plan too. Stop the programs that write to the folder first.'),
  copyable(folderCommand(move)),
];

/**
 * By default, an import skips a key with a lease at either name and still succeeds, so that the deletion would lose it.
 *
 * @param {Move} move
 */
function folderCommand({ from, to, isRename }) {
  const copy = [
    'out=$(mktemp)',
    commandOf(['export', from, { flag: 'out' }]),
    commandOf(['import', { flag: 'dest-prefix', value: to }, '--leased-keys=permanent'], { after: ' "$out"' }),
  ];
  const remove = [commandOf(['export', from], { after: ' | cmp - "$out"' }), commandOf(['del', '--prefix', from])];
  const loss = isRename ? ' # Keys lose their leases, and do not expire.' : '';
  return chain([...copy, ...(isRename ? remove : []), 'rm "$out"']) + loss;
}

/** @param {Plan} plan */
function keyCommand({ isRename, steps: [{ source, key, lease }] }) {
  const put = putCommand(key, source.value, lease === '0' ? [] : [`--lease=${toHexId(lease)}`]);
  return isRename ? chain([put, commandOf(['del', source.key])]) : put;
}
