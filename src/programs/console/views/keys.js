import { range } from '../parts/api.js';
import { counted, endOfPrefix, fromParameter, show, toBase64, toBytes, toParameter } from '../parts/bytes.js';
import { commandOf, toldChange, toldPage } from '../parts/command.js';
import { fill, h, whenSeen } from '../parts/dom.js';
import { keyParameters } from '../parts/editor.js';
import { faultView, optional } from '../parts/fault.js';
import { flat, PAGE, tree } from '../parts/folders.js';
import { askForm, keyField } from '../parts/form.js';
import { confirm, filterWarning, notify } from '../parts/notice.js';
import { offerExport, offerMoves } from '../parts/offers.js';
import { PreviewReader, previewSwitch } from '../parts/previews.js';
import { mayChange, mayChangeAny, mayRead, readableView, under } from '../parts/rights.js';
import { go, link, redraw } from '../parts/route.js';
import { searchNames, searchValues } from '../parts/search.js';
import { trail } from '../parts/trail.js';
import { write } from '../parts/writes.js';

/**
 * @typedef {import('../parts/search.js').Match} Match
 * @typedef {{ prefix: string, separator: string, flat: boolean, filter: string, values: boolean }} State As the address has it.
 */

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const separator = parameters.get('separator') || '/';
  const state = {
    prefix: toParameter(prefix),
    separator: separator === '/' ? '' : separator,
    flat: parameters.get('flat') === '1',
    filter: parameters.get('filter') ?? '',
    values: parameters.get('values') === '1',
  };

  const total = h('span', { class: 'summary' });
  const bar = h('progress', { 'aria-label': 'Keys searched' });
  const listing = h('div');
  const isReadable = mayRead(under(prefix));
  fill(
    page,
    h(
      'div',
      { class: 'head' },
      h('h1', {}, 'Keys'),
      total,
      isReadable && h('a', { class: 'button', href: link('watch', { prefix: state.prefix }) }, 'Watch'),
      isReadable && h('a', { class: 'button', href: link('changes', { prefix: state.prefix }) }, 'Changes'),
      offerExport('Export', prefix, signal, state.filter),
      mayChangeAny() && h('a', { class: 'button', href: link('import', { prefix: state.prefix }) }, 'Import'),
      prefix.length > 0 && offerMoves(prefix, { isFolder: true, separator, filter: state.filter }),
      mayChange(under(prefix)) && h('button', { onclick: () => removeAll(prefix, state.filter) }, 'Delete all'),
      mayChangeAny(under(prefix)) && h('button', { class: 'main', onclick: () => create(prefix) }, 'New key'),
    ),
    controls(state),
    prefix.length > 0 &&
      h(
        'nav',
        { class: 'trail', 'aria-label': 'Folders' },
        h('a', { href: link('keys', { ...state, prefix: '' }) }, 'all keys'),
        ...trail(prefix, separator, state),
      ),
    listing,
  );

  if (!isReadable) {
    fill(listing, readableView());
    return;
  }

  toldPage('get', '--prefix', ...(state.filter && state.values ? [] : ['--keys-only']), prefix);
  const counting = countKeys(prefix, signal).then((count) => {
    bar.max = count || 1;
    fill(total, count !== null && counted(count, 'key'));
  });
  await Promise.all([drawList(listing, prefix, state, bar, signal), counting]);
}

/** @type {(prefix: Uint8Array, signal: AbortSignal) => Promise<number | null>} */
const countKeys = async (prefix, signal) =>
  (
    await optional(
      `the number of keys in “${show(prefix)}”`,
      range(prefix, { end: endOfPrefix(prefix), countOnly: true, signal }),
    )
  )?.count ?? null;

/**
 * @param {Uint8Array} prefix
 * @param {State} state
 * @param {AbortSignal} signal
 * @returns {() => Promise<{ matches: Match[], looked: number, isLast: boolean }>} Reads the next page.
 */
function pagesOf(prefix, state, signal) {
  if (state.filter) {
    const search = (state.values ? searchValues : searchNames)(prefix, state.filter, signal);
    return () => search.next().then(({ value, done }) => ({ ...(value ?? { matches: [], looked: 0 }), isLast: done ?? false }));
  }

  const entries = state.flat ? flat(prefix, PAGE, signal) : tree(prefix, toBytes(state.separator || '/'), signal);
  return () => entries.next().then(({ value, done }) => ({ matches: value ?? [], looked: 0, isLast: done ?? false }));
}

/**
 * Reads pages while the end of the list is in view, unless the user has stopped the search.
 *
 * @param {HTMLElement} place
 * @param {Uint8Array} prefix
 * @param {State} state
 * @param {HTMLProgressElement} bar Its maximum is the number of keys.
 * @param {AbortSignal} signal
 */
async function drawList(place, prefix, state, bar, signal) {
  const { filter } = state;
  const nextPage = pagesOf(prefix, state, signal);
  const previews = new PreviewReader(signal);
  const list = h('ul', { class: 'keys' });
  const end = h('div', { class: 'end', role: 'status' });
  const found = h('span');
  const toggle = h('button', { onclick: () => ((isStopped = !isStopped), drawProgress(), load()) });
  let looked = 0;
  let [isLoading, isDone, isStopped] = [false, false, false];
  const drawProgress = () => {
    const rest = isStopped ? '. The search is stopped.' : ' so far. The search goes on while the end of the list is in view.';
    const numbers = `${list.children.length.toLocaleString('en')} of ${looked.toLocaleString('en')}`;
    fill(found, `${numbers} keys have “${filter}”`, !isDone && rest);
    fill(toggle, isStopped ? 'Continue' : 'Stop');
    bar.value = looked;
    bar.hidden = toggle.hidden = isDone;
  };
  const load = async () => {
    if (isLoading || isDone) {
      return;
    }

    isLoading = true;
    try {
      while (!isDone && !isStopped && !signal.aborted && end.getBoundingClientRect().top < innerHeight + 400) {
        const next = await nextPage();
        isDone = next.isLast;
        looked += next.looked;
        list.append(...next.matches.map((match) => row(match, prefix, state, previews, signal)));
        drawProgress();
      }

      const whenNone = filter ? `No key here has “${filter}”.` : 'There are no keys here.';
      fill(end, !isDone && '…', isDone && !list.children.length && whenNone);
    } catch (error) {
      isDone = true;
      drawProgress();
      if (!signal.aborted) {
        (filter ? list : end).before(faultView(/** @type {Error} */ (error)));
        fill(end);
      }
    } finally {
      isLoading = false;
    }
  };
  drawProgress();
  fill(place, filter && h('div', { class: 'progress' }, toggle, bar, found), list, end);
  whenSeen(end, load, signal);
  await load();
}

/** @param {State} state */
function controls(state) {
  const prefix = h('input', { name: 'prefix', value: state.prefix, placeholder: 'all', spellcheck: false });
  const filter = h('input', { name: 'filter', value: state.filter, placeholder: 'part of a key', spellcheck: false });
  const values = h('input', { type: 'checkbox', checked: state.values, onchange: () => filter.value && form.requestSubmit() });
  const separator = h('input', { name: 'separator', value: state.separator || '/', size: 2, maxlength: 8, spellcheck: false });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go('keys', {
      ...state,
      prefix: prefix.value,
      filter: filter.value,
      values: values.checked,
      separator: separator.value === '/' ? '' : separator.value,
    });
  };
  const form = h(
    'form',
    { class: 'controls', onsubmit: submit },
    h('label', {}, 'Prefix', prefix),
    h('label', {}, 'Filter', filter),
    h('label', { class: 'check' }, values, 'Search values too'),
    !state.flat && h('label', {}, 'Separator', separator),
    h('button', {}, 'Show'),
    h('a', { class: 'button', href: link('keys', { ...state, flat: !state.flat }) }, state.flat ? 'As a tree' : 'As a list'),
    previewSwitch(() => (document.querySelector('.keys')?.remove(), redraw())),
  );
  return form;
}

/**
 * @param {Match} match
 * @param {Uint8Array} prefix
 * @param {State} state
 * @param {PreviewReader} previews
 * @param {AbortSignal} signal
 */
function row({ key, pair, preview }, prefix, state, previews, signal) {
  const name = h('bdi', {}, state.flat || state.filter ? show(key) : show(key.slice(prefix.length)) || show(key));
  if (pair) {
    const about = `revision ${pair.modified}, version ${pair.version}${pair.lease === '0' ? '' : ', leased'}`;
    const target = link('key', { key: toParameter(key), separator: state.separator });
    const value = h('bdi', { class: 'preview' }, preview);
    const item = h('li', {}, h('a', { href: target }, name), value, h('span', { class: 'about' }, about));
    if (preview === undefined) {
      previews.add(item, key, value);
    }

    return item;
  }

  const about = h('span', { class: 'about' }, '…');
  const count = async () => {
    const found = await countKeys(key, signal);
    fill(about, found !== null && counted(found, 'key'));
  };
  const item = h('li', { class: 'folder' }, h('a', { href: link('keys', { ...state, prefix: toParameter(key) }) }, name), about);
  let isCounted = false;
  whenSeen(item, () => isCounted || ((isCounted = true), void count()), signal);
  return item;
}

/** @param {Uint8Array} prefix */
async function create(prefix) {
  const name = keyField('Key', prefix);
  const key = await askForm('New key', [name.element], { action: 'Write its value' }, () => {
    if (!mayChange({ key: name.read() })) {
      throw new Error('You may not write this key.');
    }

    return name.read();
  });
  if (key) {
    go('key', { ...keyParameters(key), edit: true });
  }
}

/**
 * @param {Uint8Array} prefix
 * @param {string} filter
 */
async function removeAll(prefix, filter) {
  const end = endOfPrefix(prefix);
  const { pairs, count, revision } = await range(prefix, { end, limit: 10, keysOnly: true });
  if (!count) {
    notify('There is nothing to delete.');
    return;
  }

  const isSure = await confirm(
    `Delete ${counted(count, 'key')}?`,
    'Delete',
    filterWarning(filter),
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
  const answer = await write('/v3/kv/txn', {
    compare: [{ ...keys, target: 'MOD', result: 'LESS', mod_revision: String(revision + 1) }],
    success: [{ request_delete_range: keys }],
    failure: [{ request_range: { ...keys, max_create_revision: String(revision), limit: '1', keys_only: true } }],
  });

  // If the browser has sent the request twice, the first attempt has deleted the keys, and others may have been created since.
  const [{ response_delete_range: deletion, response_range: remaining }] = answer.responses;
  if (answer.succeeded || !remaining.kvs?.length) {
    toldChange(commandOf(['del', '--prefix', prefix]));
    const others = answer.succeeded ? '' : ' Any that you see now have been written since.';
    notify(
      deletion?.deleted ? `${Number(deletion.deleted).toLocaleString('en')} keys were deleted.` : `These keys are gone.${others}`,
    );
    redraw();
  } else {
    notify('Somebody has written to these keys meanwhile. Nothing was deleted: look again.', 'error');
  }
}
