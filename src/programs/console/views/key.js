import { call, range } from '../parts/api.js';
import { fromParameter, show, toBase64, toBytes, toHexId, toParameter } from '../parts/bytes.js';
import { drawCalls } from '../parts/calls.js';
import { commandOf, toldChange, toldPage } from '../parts/command.js';
import { facts, fill, h } from '../parts/dom.js';
import { drawEditor, hasDraft, keyParameters, reopen } from '../parts/editor.js';
import { giveTimeToLive, makePermanent, revoke } from '../parts/expiry.js';
import { optional } from '../parts/fault.js';
import { folderOf } from '../parts/folders.js';
import { repeat } from '../parts/frame.js';
import { confirm, notify } from '../parts/notice.js';
import { offerExport, offerMoves } from '../parts/offers.js';
import { drawPast, restore } from '../parts/past.js';
import { isRestricted, mayChange, mayRead, mayUseLease, readableView } from '../parts/rights.js';
import { go, link } from '../parts/route.js';
import { duration, marks, timeOf } from '../parts/times.js';
import { trail } from '../parts/trail.js';
import { treeView } from '../parts/tree.js';
import { valueView } from '../parts/values.js';
import { follow } from '../parts/watch.js';
import { readLease, writeIfUnchanged } from '../parts/writes.js';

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
      mayRead({ key }) && h('a', { class: 'button', href: link('watch', { prefix: toParameter(key), exact: true }) }, 'Watch'),
      offerExport(folder.length ? 'Export its folder' : 'Export all keys', folder, signal),
    ),
  );
  if (!mayRead({ key })) {
    page.append(readableView());
    return;
  }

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
  const mayRevoke = !revision && (await mayRevokeLeaseOf(pair, signal));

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
  if (((parameters.get('edit') === '1' && mayChange({ key })) || hasDraft(key)) && !revision) {
    edit();
  } else {
    const actions = revision ? pair && restoreButton(pair, revision) : buttons(edit, key, pair, separator, mayRevoke);
    fill(now, h('div', { class: 'facts' }, about(pair, known, signal), actions), pair && valueView(pair.value));
  }

  const whenNone = 'Not known: none of the recent calls that you can see has changed this key.';
  void drawCalls(calls, { key, kind: 'write,delete', limit: 5 }, { signal, isMinor: true, whenNone }).catch((error) =>
    fill(calls, h('p', { class: 'fault' }, `Not known: ${error.message}.`)),
  );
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
    onRewound: (text, revision) => announce(`${text} This key may have another value now.`, revision),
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
    );
  }

  return facts([
    ['Written', at(pair.modified)],
    ['Created', at(pair.created)],
    ['Version', pair.version],
    ['Lease', pair.lease !== '0' && lease],
  ]);
}

/**
 * @param {KeyValue} old
 * @param {number} readable The revision at which it was read.
 */
function restoreButton({ key, modified, version }, readable) {
  const onclick = () => restore(key, { revision: modified, readable, version });
  return mayChange({ key }) && h('div', { class: 'buttons' }, h('button', { class: 'main', onclick }, 'Restore this value'));
}

/** @type {(pair: KeyValue | null, signal: AbortSignal) => Promise<boolean>} */
async function mayRevokeLeaseOf(pair, signal) {
  if (!pair || pair.lease === '0' || !mayChange(pair)) {
    return false;
  }

  // Root is spared the list of the lease's keys, which may be long.
  const lease = isRestricted() ? await optional('the keys of the lease', readLease(pair.lease, signal)) : { keys: [] };
  return lease !== null && mayUseLease(lease.keys);
}

/**
 * @param {() => void} edit
 * @param {Uint8Array} key
 * @param {KeyValue | null} pair
 * @param {string} separator
 * @param {boolean} mayRevoke
 */
function buttons(edit, key, pair, separator, mayRevoke) {
  const changes = pair && [
    h('button', { onclick: () => giveTimeToLive(pair) }, 'Time to live…'),
    pair.lease !== '0' && h('button', { onclick: () => makePermanent(pair) }, 'Make permanent…'),
    mayRevoke && h('button', { onclick: () => revoke(pair.lease) }, 'Revoke its lease…'),
    h('button', { onclick: () => remove(key, pair) }, 'Delete'),
  ];
  return h(
    'div',
    { class: 'buttons' },
    pair && offerMoves(key, { isFolder: false, separator }),
    mayChange({ key }) && [...(changes ?? []), h('button', { class: 'main', onclick: edit }, pair ? 'Edit' : 'Create')],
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

  const { done } = await writeIfUnchanged(key, seen, { request_delete_range: { key: toBase64(key) } });
  if (done) {
    toldChange(commandOf(['del', key]));
    notify('The key was deleted. Its history is there until it is compacted.');
  } else {
    notify('Somebody has written to the key meanwhile: look again before you delete it.', 'error');
  }

  reopen(key);
}
