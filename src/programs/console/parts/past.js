import { range } from './api.js';
import { compare as compareBytes } from './bytes.js';
import { tell } from './command.js';
import { diffView } from './diff.js';
import { fill, h, whenSeen } from './dom.js';
import { keyParameters, reopen } from './editor.js';
import { history } from './history.js';
import { confirm, notify } from './notice.js';
import { mayChange } from './rights.js';
import { here, link } from './route.js';
import { timeOf } from './times.js';
import { putValue } from './writes.js';

/**
 * @typedef {import('./history.js').Change} Change
 * @typedef {Omit<Change, 'preview'>} Revision
 */

/** Changes that are drawn at a time. */
const PIECE = 100;

/**
 * The changes of a key, the latest first: to look at, to compare and to restore.
 *
 * @param {HTMLElement} place
 * @param {Uint8Array} key
 * @param {import('./times.js').Mark[] | null} known
 * @param {AbortSignal} signal
 */
export async function drawPast(place, key, known, signal) {
  fill(place, h('h2', {}, 'History'), h('p', {}, 'Reading…'));
  const { changes, current, compacted, fault } = await history(key, signal);
  if (signal.aborted) {
    return;
  }

  tell(['watch', `--rev=${compacted || 1}`, key], { isMinor: true });
  const comparison = h('div', { class: 'comparison' });
  const linked = (here().parameters.get('compare') ?? '').split(',').filter(Boolean).map(Number).slice(0, 2);
  let chosen = linked.filter((wanted) => changes.some(({ revision }) => revision === wanted));
  const missing = linked.filter((wanted) => !chosen.includes(wanted));
  const compare = async () => {
    const [old, fresh] = changes.filter(({ revision }) => chosen.includes(revision));
    for (const box of place.querySelectorAll('input')) {
      box.checked = chosen.includes(Number(box.value));
    }

    fill(comparison);
    if (old && fresh) {
      const [before, after] = await Promise.all([old, fresh].map((change) => pairOf(key, change)));
      fill(comparison, h('h3', {}, `From revision ${old.revision} to ${fresh.revision}`), diffView(before?.value, after?.value));
    }
  };
  const choose = (/** @type {number} */ revision, /** @type {boolean} */ isChosen) => {
    // A third choice replaces the first.
    chosen = [...chosen.filter((each) => each !== revision), ...(isChosen ? [revision] : [])].slice(-2);
    const { view, parameters } = here();
    const compared = chosen.length === 2 ? chosen.toSorted((left, right) => left - right).join(',') : '';
    window.history.replaceState(null, '', link(view, { ...Object.fromEntries(parameters), compare: compared }));
    void compare();
  };

  const rows = changes.toReversed();
  const list = h('ol', { class: 'rows', reversed: true });
  const end = h('div');
  const more = () =>
    list.append(
      ...rows
        .splice(0, PIECE)
        .map((change) => row(key, change, current, timeOf(known, change.revision), chosen.includes(change.revision), choose)),
    );
  more();
  fill(
    place,
    h('h2', {}, 'History'),
    compacted > 0 && h('p', { class: 'hint' }, `What happened before revision ${compacted} is compacted.`),
    fault && h('p', { class: 'fault' }, `Changes may be missing: ${fault}.`),
    !fault && changes.length === 0 && h('p', { class: 'hint' }, 'Nothing is known of this key.'),
    missing.length > 0 && h('p', { class: 'hint' }, `This history has no revision ${missing.join(' or ')} to compare.`),
    changes.length > 1 && h('p', { class: 'hint' }, 'Choose two revisions to compare them.'),
    comparison,
    list,
    end,
  );
  whenSeen(end, more, signal);
  await compare();
}

/**
 * @param {Uint8Array} key
 * @param {Change} change
 * @param {number} current The revision of the present value, which needs no restoring.
 * @param {string} time
 * @param {boolean} isChosen
 * @param {(revision: number, isChosen: boolean) => void} choose
 */
function row(key, change, current, time, isChosen, choose) {
  const { revision, readable, version } = change;
  const box = h('input', {
    type: 'checkbox',
    value: revision,
    checked: isChosen,
    'aria-label': `Compare revision ${revision}`,
    onchange: () => choose(revision, box.checked),
  });
  const title = `Revision ${revision}`;
  return h(
    'li',
    {},
    box,
    version ? h('a', { href: link('key', { ...keyParameters(key), revision: readable }) }, title) : title,
    time !== '' && h('span', { class: 'about' }, time),
    h('span', { class: version ? 'about' : 'bad' }, version ? `version ${version}` : 'deleted'),
    h('bdi', { class: 'preview' }, change.preview),
    version > 0 && revision !== current && mayChange({ key }) && h('button', { onclick: () => restore(key, change) }, 'Restore'),
  );
}

/**
 * @param {Uint8Array} key
 * @param {Revision} change
 * @returns {Promise<import('./api.js').KeyValue | undefined>} Undefined for a deletion.
 */
async function pairOf(key, { readable, version }) {
  const { pairs } = version ? await range(key, { revision: readable }) : { pairs: [] };
  return pairs[0];
}

/**
 * Writes an old value again, over what is there now.
 *
 * @param {Uint8Array} key
 * @param {Revision} change
 */
export async function restore(key, change) {
  const [{ pairs }, old] = await Promise.all([range(key), pairOf(key, change)]);
  const value = old?.value ?? new Uint8Array();
  if (pairs[0] && compareBytes(pairs[0].value, value) === 0) {
    notify(`The key has the value of revision ${change.revision} already. Nothing was written.`);
    return;
  }

  const isSure = await confirm(
    `Write the value of revision ${change.revision} again?`,
    'Restore',
    diffView(pairs[0]?.value, value),
  );
  const outcome = isSure && (await putValue(key, value, pairs[0] ?? null, old?.lease ?? '0'));
  if (!outcome) {
    return;
  }

  if (outcome.done) {
    notify(`Restored at revision ${outcome.revision}.`);
  } else {
    notify('Somebody has written to the key meanwhile: look again.', 'error');
  }

  reopen(key);
}
