import { call, range, writeIfUnchanged } from '../parts/api.js';
import { fromParameter, show, toBase64, toBytes, toHexId, toParameter } from '../parts/bytes.js';
import { drawCalls } from '../parts/calls.js';
import { commandOf, toldChange, toldPage } from '../parts/command.js';
import { facts, fill, h, repeat } from '../parts/dom.js';
import { drawEditor, hasDraft, keyParameters, reopen } from '../parts/editor.js';
import { giveTimeToLive, makePermanent, revoke } from '../parts/expiry.js';
import { exportButton } from '../parts/export.js';
import { optional } from '../parts/fault.js';
import { folderOf } from '../parts/folders.js';
import { isReadOnly } from '../parts/mode.js';
import { confirm, notify } from '../parts/notice.js';
import { drawPast, restore } from '../parts/past.js';
import { moveButtons } from '../parts/rename.js';
import { go, link } from '../parts/route.js';
import { duration, marks, timeOf } from '../parts/times.js';
import { trail } from '../parts/trail.js';
import { treeView } from '../parts/tree.js';
import { valueView } from '../parts/values.js';
import { follow } from '../parts/watch.js';

/** @typedef {import('../parts/api.js').KeyValue} KeyValue */

/** @type {import('../main.js').View} */
export async function view(frame, parameters, signal) {
  const key = fromParameter(parameters.get('key') ?? '');
  const wanted = Number(parameters.get('revision') ?? 0);
  const separator = parameters.get('separator') || '/';
  const page = h('div');
  frame.append(h('div', { class: 'beside' }, treeView(key, separator, signal), page));
  const news = h('p', { class: 'news', role: 'status' });
  const now = h('section', {});
  const calls = h('section', { class: 'calls' });
  const past = h('section', { class: 'history' });
  const self = link('key', keyParameters(key));
  const folder = folderOf(key, toBytes(separator));
  page.append(
    h(
      'div',
      { class: 'head' },
      h('h1', { class: 'trail' }, ...trail(key, separator, { separator: parameters.get('separator') })),
      h('a', { class: 'button', href: link('watch', { prefix: toParameter(key), exact: true }) }, 'Watch'),
      exportButton(folder.length ? 'Export its folder' : 'Export all keys', folder, signal),
    ),
  );
  toldPage('get', key, ...(wanted ? [`--rev=${wanted}`] : []));
  let revision = wanted;
  const reading = range(key, { revision, signal }).catch((error) => {
    if (!error.message.includes('has been compacted')) {
      throw error;
    }

    revision = 0;
    page.append(h('p', { class: 'hint' }, `Revision ${wanted} is compacted. This is the key as it is now.`));
    return range(key, { signal });
  });
  const [found, known] = await Promise.all([reading, optional('the times of revisions', marks(signal))]);
  const pair = found.pairs[0] ?? null;

  page.append(
    revision > 0
      ? h('p', { class: 'hint' }, `As it was at revision ${revision}. `, h('a', { href: self }, 'Show it as it is now'))
      : '',
    news,
    now,
    h('h2', {}, 'Who changed it'),
    calls,
    h('a', { href: link('calls', { key: toParameter(key), exact: true }) }, 'All recorded calls on this key'),
    past,
  );

  const edit = () => drawEditor(now, key, pair, signal);
  if ((parameters.get('edit') === '1' || hasDraft(key)) && !revision && !isReadOnly) {
    edit();
  } else {
    const actions = revision ? pair && restoreButton(pair, revision) : buttons(edit, key, pair, separator);
    fill(now, h('div', { class: 'facts' }, about(pair, known, signal), !isReadOnly && actions), pair && valueView(pair.value));
  }

  const whenNone = 'Not known: none of the recent calls that you can see has changed this key.';
  void drawCalls(calls, { key, kind: 'write,delete', limit: 5 }, { signal, isMinor: true, whenNone });
  if (!revision) {
    announceChanges(news, key, found.revision + 1, signal);
  }

  await drawPast(past, key, known, signal);
}

/**
 * Says when somebody else has written to the key.
 *
 * @param {HTMLElement} place
 * @param {Uint8Array} key
 * @param {number} from
 * @param {AbortSignal} signal
 */
function announceChanges(place, key, from, signal) {
  const fault = h('p', { class: 'fault', role: 'alert' });
  place.after(fault);

  // The page of the key itself would return to an unsaved edit.
  const announce = (/** @type {string} */ text, /** @type {number} */ revision) => {
    const onclick = () => (hasDraft(key) ? go('key', { ...keyParameters(key), revision }) : reopen(key));
    fill(place, text, ' ', h('button', { onclick }, 'Show it'));
  };
  /** @type {Parameters<typeof follow>[2]} */
  const listeners = {
    onEvents: (events) => {
      const { type, kv } = events.at(-1);
      announce(
        `Somebody ${type === 'DELETE' ? 'deleted' : 'wrote to'} this key at revision ${kv.mod_revision}.`,
        kv.mod_revision,
      );
    },
    onCompacted: (revision) => announce('This key may have changed while the page had no connection.', revision),
    onState: (state, refusal) => fill(fault, state && 'This page may be out of date. ', state, refusal && `: ${refusal.message}`),
  };
  void follow({ key }, from, listeners, signal);
}

/**
 * @param {KeyValue | null} pair
 * @param {import('../parts/times.js').Mark[] | null} known
 * @param {AbortSignal} signal
 */
function about(pair, known, signal) {
  if (!pair) {
    return h('p', {}, 'This key does not exist.');
  }

  const at = (/** @type {number} */ revision) => {
    const time = timeOf(known, revision);
    return `revision ${revision}${time && `, ${time}`}`;
  };
  const lease = h('span', {}, toHexId(pair.lease));
  const fault = h('div', { class: 'fault' });
  if (pair.lease !== '0') {
    void repeat(
      async () => {
        const { TTL = '0', grantedTTL = '0' } = await call('/v3/lease/timetolive', { ID: pair.lease }, { signal });
        const left = Number(TTL);
        fill(
          lease,
          `${toHexId(pair.lease)}, `,
          left > 0 ? `${duration(left)} of ${duration(Number(grantedTTL))} left` : 'expired: the key is gone',
        );
      },
      1000,
      signal,
      fault,
    );
  }

  return facts([
    ['Written', at(pair.modified)],
    ['Created', at(pair.created)],
    ['Version', pair.version],
    ['Lease', pair.lease !== '0' && h('div', {}, lease, fault)],
  ]);
}

/**
 * @param {KeyValue} old
 * @param {number} readable The revision at which it was read.
 */
function restoreButton({ key, modified, version }, readable) {
  const onclick = () => restore(key, { revision: modified, readable, version });
  return h('div', { class: 'buttons' }, h('button', { class: 'main', onclick }, 'Restore this value'));
}

/**
 * @param {() => void} edit
 * @param {Uint8Array} key
 * @param {KeyValue | null} pair
 * @param {string} separator
 */
function buttons(edit, key, pair, separator) {
  return h(
    'div',
    { class: 'buttons' },
    pair && moveButtons(key, { isFolder: false, separator }),
    pair && h('button', { onclick: () => giveTimeToLive(pair) }, 'Time to live…'),
    pair &&
      pair.lease !== '0' && [
        h('button', { onclick: () => makePermanent(pair) }, 'Make permanent…'),
        h('button', { onclick: () => revoke(pair.lease) }, 'Revoke its lease…'),
      ],
    pair && h('button', { onclick: () => remove(key, pair) }, 'Delete'),
    h('button', { class: 'main', onclick: edit }, pair ? 'Edit' : 'Create'),
  );
}

/**
 * @param {Uint8Array} key
 * @param {KeyValue} seen
 */
async function remove(key, seen) {
  const isSure = await confirm('Delete this key?', 'Delete', h('p', {}, h('bdi', {}, show(key))), valueView(seen.value));
  if (!isSure) {
    return;
  }

  const { done } = await writeIfUnchanged(key, seen.modified, { request_delete_range: { key: toBase64(key) } });
  if (done) {
    toldChange(commandOf(['del', key]));
    notify('The key was deleted. Its history is there until it is compacted.');
  } else {
    notify('Somebody has written to the key meanwhile: look again before you delete it.', 'error');
  }

  reopen(key);
}
