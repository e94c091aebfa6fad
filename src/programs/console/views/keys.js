import { range } from '../parts/api.js';
import { after, concat, counted, endOfPrefix, fromParameter, show, toBase64, toBytes, toParameter } from '../parts/bytes.js';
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
      mayChange(under(prefix)) && h('button', { onclick: () => removeAll(prefix, separator, state.filter) }, 'Delete all'),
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
  const toggle = h('button', { onclick: () => ((isStopped = !isStopped), drawProgress(), loadMore()) });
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
      fill(end);
      throw error;
    } finally {
      isLoading = false;
    }
  };

  // The frame would answer a failure by starting the list anew, and the user would lose the keys that are listed already.
  const loadMore = () => load().catch((error) => signal.aborted || (filter ? list : end).before(faultView(error)));
  drawProgress();
  fill(place, filter && h('div', { class: 'progress' }, toggle, bar, found), list, end);
  whenSeen(end, loadMore, signal);
  if (filter) {
    // A search may run for minutes, and shows its own progress.
    void loadMore();
  } else {
    await load();
  }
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
  const key = await askForm('New key', [name.element], { action: 'Write its value' }, async () => {
    if (!mayChange({ key: name.read() })) {
      throw new Error('You may not write this key.');
    }

    const { count } = await range(name.read(), { countOnly: true });
    const effect = h('p', {}, 'You can edit the value that it has, or choose another name.');
    return (count === 0 || (await confirm('This key exists already', 'Edit it', effect))) && name.read();
  });
  if (key) {
    go('key', { ...keyParameters(key), edit: true });
  }
}

/**
 * @param {Uint8Array} prefix
 * @param {string} separator
 * @param {string} filter
 */
async function removeAll(prefix, separator, filter) {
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
    await longerNamesWarning(prefix, separator, count, revision),
    h('ul', {}, ...pairs.map((pair) => h('li', {}, h('bdi', {}, show(pair.key))))),
    count > pairs.length && h('p', {}, `and ${(count - pairs.length).toLocaleString('en')} more`),
    h('p', {}, `These are the keys at revision ${revision}. If one of them is written meanwhile, nothing is deleted.`),
  );
  if (isSure) {
    await remove(prefix, end, revision);
  }
}

/**
 * Says so if a prefix such as /svc has keys such as /svc2/a beside its own folder.
 *
 * @param {Uint8Array} prefix
 * @param {string} separator
 * @param {number} total The number of keys with the prefix.
 * @param {number} revision
 */
async function longerNamesWarning(prefix, separator, total, revision) {
  if (!prefix.length || show(prefix).endsWith(show(toBytes(separator)))) {
    return null;
  }

  const folder = concat(prefix, toBytes(separator));
  const parts = await Promise.all([
    range(after(prefix), { end: folder, limit: 1, keysOnly: true, revision }),
    range(endOfPrefix(folder), { end: endOfPrefix(prefix), limit: 1, keysOnly: true, revision }),
  ]);
  const count = parts[0].count + parts[1].count;
  const [example] = parts.flatMap(({ pairs }) => pairs);
  const text = `The prefix does not end with “${separator}”, so this includes ${counted(count, 'key')} with a longer name`;
  return example && count < total && h('p', { class: 'fault' }, text, ', such as ', h('bdi', {}, show(example.key)), '.');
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
    notify(deletion?.deleted ? `Deleted ${counted(Number(deletion.deleted), 'key')}.` : `These keys are gone.${others}`);
    redraw();
  } else {
    notify('Somebody has written to these keys meanwhile. Nothing was deleted: look again.', 'error');
  }
}
