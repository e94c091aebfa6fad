import { ApiError, PERMISSION_DENIED } from './api.js';
import { compare, show, toBytes, toHex, toParameter } from './bytes.js';
import { fill, h } from './dom.js';
import { endOfName, startsWith, tree } from './folders.js';
import { mayRead, under } from './rights.js';
import { link } from './route.js';

/**
 * @typedef {import('./folders.js').Entry} Entry
 * @typedef {{ current: Uint8Array, separator: string, place: HTMLElement, signal: AbortSignal }} Tree
 *
 * @typedef {object} Listing Consecutive entries of a folder.
 * @property {Uint8Array} prefix The folder.
 * @property {AsyncGenerator<Entry[], Entry[]>} pages
 * @property {HTMLElement} end The row behind the entries. It says that more are being read, offers more, or shows an error.
 * @property {(entries: Entry[]) => void} add Inserts the rows for a page.
 */

/** Entries that a listing shows before it offers more. */
const FEWEST = 30;

/** As in tree.css. In a narrower window the tree is above the value, and is folded until the user asks for it. */
const wide = matchMedia('(width > 800px)');

/** Folders that the user has opened. They stay open from one key to the next. */
const opened = new Set();

/** Folders that the cluster has refused to list. They are not requested again, because each refusal is audited. */
const refused = new Set();

/**
 * The folders around a key. Each is read when it is opened.
 *
 * @param {Uint8Array} current
 * @param {string} separator
 * @param {AbortSignal} signal
 */
export function treeView(current, separator, signal) {
  const list = h('ul', {}, reading());
  const place = h('div', { class: 'branches' }, list);
  const fold = h('details', { open: wide.matches }, h('summary', {}, 'Other keys'), place);
  fold.addEventListener('toggle', () => drawFolder({ current, separator, place, signal }, list, new Uint8Array()), {
    once: true,
  });
  wide.addEventListener('change', () => (fold.open = wide.matches), { signal });
  return h('aside', { class: 'tree', 'aria-label': 'Tree of keys' }, fold);
}

/**
 * The entry that leads to the current key is known without a request, so it appears at once, and the entries before and after it
 * are read separately. Thus no folder waits for its parent, and a key deep in a large folder costs no more than the first one.
 *
 * @param {Tree} view
 * @param {HTMLElement} list
 * @param {Uint8Array} prefix
 */
function drawFolder(view, list, prefix) {
  const separator = toBytes(view.separator);
  /** @type {(bounds?: import('./folders.js').Bounds) => Listing} */
  const listing = (bounds) => {
    const end = reading();
    const add = (/** @type {Entry[]} */ entries) => end.before(...entries.map(({ key, pair }) => item(view, prefix, key, !pair)));
    return { prefix, pages: tree(prefix, separator, view.signal, bounds), end, add };
  };
  if (!view.current.length || !startsWith(view.current, prefix)) {
    const all = listing();
    fill(list, all.end);
    void read(all);
    return;
  }

  const cut = endOfName(view.current, separator, prefix.length);
  const step = cut < 0 ? view.current : view.current.slice(0, cut);
  const known = item(view, prefix, step, cut >= 0);
  const [earlier, later] = [listing({ end: step }), listing({ first: step })];
  fill(list, earlier.end, known, later.end);
  centre(view);

  let isFirstPage = true;
  void read({
    ...later,
    add: (entries) => {
      const isListed = entries.length > 0 && compare(entries[0].key, step) === 0;
      if (isFirstPage && !isListed) {
        // The current key does not exist.
        known.remove();
      }

      isFirstPage = false;
      later.add(isListed ? entries.slice(1) : entries);
    },
  });

  // New rows above the current key would push it out of view.
  void read(earlier, () => centre(view));
}

/**
 * Shows each page when it arrives. A page ends at each large subfolder, so that a listing can take dozens of requests.
 *
 * @param {Listing} listing
 * @param {() => void} [onPage]
 */
async function read(listing, onPage) {
  const { prefix, pages, end, add } = listing;
  const attempt = toHex(prefix);
  const refusal = () => fill(end, h('span', { class: 'about refused' }, 'You may not list this folder.'));
  if (!mayRead(under(prefix)) || refused.has(attempt)) {
    refusal();
    return;
  }

  fill(end, ...reading().childNodes);
  try {
    for (let count = 0; count < FEWEST;) {
      const { value, done } = await pages.next();
      add(value);
      count += value.length;
      onPage?.();
      if (done) {
        end.remove();
        return;
      }
    }

    fill(end, h('button', { class: 'plain', onclick: () => read(listing) }, 'More…'));
  } catch (error) {
    if (error instanceof ApiError && error.code === PERMISSION_DENIED) {
      refused.add(attempt);
      refusal();
    } else {
      fill(end, h('span', { class: 'bad' }, /** @type {Error} */ (error).message));
    }
  }
}

const reading = () => h('li', {}, h('span', { class: 'about reading' }, 'Reading…'));

/** @param {Tree} view Scrolls its current key to the middle. */
function centre({ place }) {
  const chosen = place.querySelector('[aria-current]');
  if (chosen instanceof HTMLElement) {
    place.scrollTop = chosen.offsetTop - place.clientHeight / 2;
  }
}

/** @type {(view: Tree, prefix: Uint8Array, key: Uint8Array, isFolder: boolean) => HTMLElement} */
function item(view, prefix, key, isFolder) {
  const name = h('bdi', {}, show(key.slice(prefix.length)) || show(key));
  if (!isFolder) {
    const href = link('key', { key: toParameter(key), separator: view.separator !== '/' && view.separator });
    return h('li', {}, h('a', { href, 'aria-current': compare(key, view.current) === 0 && 'true' }, name));
  }

  const list = h('ul', {}, reading());
  const onclick = () => void opened[folder.open ? 'delete' : 'add'](toHex(key));
  /** @type {HTMLDetailsElement} */
  const folder = h('details', {}, h('summary', { onclick }, name), list);
  folder.addEventListener('toggle', () => drawFolder(view, list, key), { once: true });
  folder.open = startsWith(view.current, key) || opened.has(toHex(key));
  return h('li', {}, folder);
}
