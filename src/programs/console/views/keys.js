import { call, range } from '../parts/api.js';
import { endOfPrefix, fromParameter, show, toBase64, toBytes, toParameter } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h, whenSeen } from '../parts/dom.js';
import { exportButton } from '../parts/export.js';
import { faultView } from '../parts/fault.js';
import { flat, PAGE, tree } from '../parts/folders.js';
import { isReadOnly } from '../parts/mode.js';
import { ask, confirm, notify } from '../parts/notice.js';
import { go, link } from '../parts/route.js';
import { trail } from '../parts/trail.js';

/** @typedef {import('../parts/folders.js').Entry} Entry */

/** Keys that are read at a time to look for a part of their names. */
const FILTERED_PAGE = 5000;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const separator = parameters.get('separator') || '/';
  const isFlat = parameters.get('flat') === '1';
  const filter = parameters.get('filter') ?? '';
  const state = { prefix: toParameter(prefix), separator: separator === '/' ? '' : separator, flat: isFlat, filter };

  const total = h('span', { class: 'summary' });
  const list = h('ul', { class: 'keys' });
  const end = h('div', { class: 'end', role: 'status' });
  fill(
    page,
    h(
      'div',
      { class: 'head' },
      h('h1', {}, 'Keys'),
      total,
      h('a', { class: 'button', href: link('watch', { prefix: state.prefix }) }, 'Watch'),
      h('a', { class: 'button', href: link('changes', { prefix: state.prefix }) }, 'Changes'),
      exportButton('Export', prefix, signal),
      !isReadOnly && h('button', { onclick: () => removeAll(prefix) }, 'Delete all'),
      !isReadOnly && h('button', { class: 'main', onclick: () => create(prefix) }, 'New key'),
    ),
    controls(state),
    prefix.length > 0 &&
      h(
        'nav',
        { class: 'trail', 'aria-label': 'Folders' },
        h('a', { href: link('keys', { ...state, prefix: '' }) }, 'all keys'),
        ...trail(prefix, separator, state),
      ),
    list,
    end,
  );

  const entries =
    isFlat || filter ? flat(prefix, filter ? FILTERED_PAGE : PAGE, signal) : tree(prefix, toBytes(separator), signal);
  const wanted = filter.toLowerCase();
  let looked = 0;
  let isLoading = false;
  let isDone = false;
  const isNearEnd = () => end.getBoundingClientRect().top < innerHeight + 400;
  const load = async () => {
    if (isLoading || isDone) {
      return;
    }

    isLoading = true;
    try {
      while (!isDone && !signal.aborted && isNearEnd()) {
        const next = await entries.next();
        isDone = next.done ?? false;
        const found = next.value ?? [];
        looked += found.length;
        const shown = found.filter((entry) => !wanted || show(entry.key).toLowerCase().includes(wanted));
        list.append(...shown.map((entry) => row(entry, prefix, state, signal)));
        fill(end, wanted ? `${list.children.length} of ${looked} keys have “${filter}”` : '', isDone ? '' : ' …');
      }
    } catch (error) {
      isDone = true;
      if (!signal.aborted) {
        fill(end, faultView(/** @type {Error} */ (error)));
      }

      return;
    } finally {
      isLoading = false;
    }

    if (isDone && !list.children.length) {
      fill(end, wanted ? `No key here has “${filter}”.` : 'There are no keys here.');
    }
  };
  whenSeen(end, load, signal);
  told('get', '--prefix', '--keys-only', prefix);
  const counted = range(prefix, { end: endOfPrefix(prefix), countOnly: true, signal }).then(
    ({ count }) => fill(total, `${count.toLocaleString('en')} ${count === 1 ? 'key' : 'keys'}`),
    () => {}, // The list says why.
  );
  await Promise.all([load(), counted]);
}

/** @param {Record<string, any>} state */
function controls(state) {
  const prefix = h('input', { name: 'prefix', value: state.prefix, placeholder: 'all', spellcheck: false });
  const filter = h('input', { name: 'filter', value: state.filter, placeholder: 'part of a key', spellcheck: false });
  const separator = h('input', { name: 'separator', value: state.separator || '/', size: 2, maxlength: 8, spellcheck: false });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go('keys', {
      ...state,
      prefix: prefix.value,
      filter: filter.value,
      separator: separator.value === '/' ? '' : separator.value,
    });
  };
  return h(
    'form',
    { class: 'controls', onsubmit: submit },
    h('label', {}, 'Prefix', prefix),
    h('label', {}, 'Filter', filter),
    !state.flat && h('label', {}, 'Separator', separator),
    h('button', {}, 'Show'),
    h('a', { class: 'button', href: link('keys', { ...state, flat: !state.flat }) }, state.flat ? 'As a tree' : 'As a list'),
  );
}

/**
 * @param {Entry} entry
 * @param {Uint8Array} prefix
 * @param {Record<string, any>} state
 * @param {AbortSignal} signal
 */
function row({ key, pair }, prefix, state, signal) {
  const name = h('bdi', {}, state.flat || state.filter ? show(key) : show(key.slice(prefix.length)) || show(key));
  if (pair) {
    const about = `revision ${pair.modified}, version ${pair.version}${pair.lease === '0' ? '' : ', leased'}`;
    const target = link('key', { key: toParameter(key), separator: state.separator });
    return h('li', {}, h('a', { href: target }, name), h('span', { class: 'about' }, about));
  }

  const about = h('span', { class: 'about' }, '…');
  const count = async () => {
    const found = await range(key, { end: endOfPrefix(key), countOnly: true, signal }).catch(() => null);
    fill(about, found ? `${found.count.toLocaleString('en')} ${found.count === 1 ? 'key' : 'keys'}` : '');
  };
  const item = h('li', { class: 'folder' }, h('a', { href: link('keys', { ...state, prefix: toParameter(key) }) }, name), about);
  let isCounted = false;
  whenSeen(item, () => isCounted || ((isCounted = true), void count()), signal);
  return item;
}

/** @param {Uint8Array} prefix */
async function create(prefix) {
  const name = h('input', { required: true, value: show(prefix), spellcheck: false, autofocus: true });
  const key = await ask('New key', (/** @type {(result: string | null) => void} */ close) => [
    h(
      'form',
      { onsubmit: (/** @type {Event} */ event) => (event.preventDefault(), close(name.value)) },
      h('label', {}, 'Key', name),
      h(
        'div',
        { class: 'buttons' },
        h('button', { type: 'button', onclick: () => close(null) }, 'Cancel'),
        h('button', { class: 'main' }, 'Write its value'),
      ),
    ),
  ]);
  if (key) {
    go('key', { key: toParameter(toBytes(key)), edit: true });
  }
}

/** @param {Uint8Array} prefix */
async function removeAll(prefix) {
  const end = endOfPrefix(prefix);
  const { pairs, count, revision } = await range(prefix, { end, limit: 10, keysOnly: true });
  if (!count) {
    notify('There is nothing to delete.');
    return;
  }

  const isSure = await confirm(
    `Delete ${count.toLocaleString('en')} ${count === 1 ? 'key' : 'keys'}?`,
    'Delete',
    h('ul', {}, ...pairs.map((pair) => h('li', {}, h('bdi', {}, show(pair.key))))),
    count > pairs.length && h('p', {}, `and ${(count - pairs.length).toLocaleString('en')} more`),
    h('p', {}, `These are the keys at revision ${revision}. If one of them is written meanwhile, nothing is deleted.`),
  );
  if (isSure) {
    await remove(prefix, end, revision);
  }
}

/**
 * Deletes what was shown, if none of it was written since.
 *
 * @param {Uint8Array} prefix
 * @param {Uint8Array} end
 * @param {number} revision
 */
async function remove(prefix, end, revision) {
  const keys = { key: toBase64(prefix.length ? prefix : Uint8Array.of(0)), range_end: toBase64(end) };
  const answer = await call('/v3/kv/txn', {
    compare: [{ ...keys, target: 'MOD', result: 'LESS', mod_revision: String(revision + 1) }],
    success: [{ request_delete_range: keys }],
  });
  if (answer.succeeded) {
    told('del', '--prefix', prefix);
    notify(`${Number(answer.responses[0].response_delete_range.deleted ?? 0).toLocaleString('en')} keys were deleted.`);
    dispatchEvent(new HashChangeEvent('hashchange'));
  } else {
    notify('Somebody has written to these keys meanwhile. Nothing was deleted: look again.', 'error');
  }
}
