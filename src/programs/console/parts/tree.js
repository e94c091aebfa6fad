import { ApiError, session } from './api.js';
import { compare, show, toBytes, toHex, toParameter } from './bytes.js';
import { fill, h } from './dom.js';
import { endOfName, startsWith, tree } from './folders.js';
import { link } from './route.js';

/**
 * @typedef {import('./folders.js').Entry} Entry
 * @typedef {{ current: Uint8Array, separator: string, place: HTMLElement, signal: AbortSignal }} Tree
 */

/** Entries that a folder shows before it offers more. */
const FEWEST = 30;

/** Folders that the user has opened. They stay open from one key to the next. */
const opened = new Set();

/** Folders that the user may not list, with that user. Each attempt would be audited. */
const refused = new Set();

/**
 * The folders around a key. Each is read when it is opened, a page at a time.
 *
 * @param {Uint8Array} current
 * @param {string} separator
 * @param {AbortSignal} signal
 */
export function treeView(current, separator, signal) {
  const list = h('ul');
  const place = h('aside', { class: 'tree', 'aria-label': 'Tree of keys' }, list);
  void drawFolder({ current, separator, place, signal }, list, new Uint8Array());
  return place;
}

/**
 * @param {Tree} view
 * @param {HTMLElement} list
 * @param {Uint8Array} prefix
 * @param {boolean} [seeks] Whether to skip to the current key if the first page lacks it.
 */
async function drawFolder(view, list, prefix, seeks = startsWith(view.current, prefix)) {
  const separator = toBytes(view.separator);
  const cut = endOfName(view.current, separator, prefix.length);
  const step = cut < 0 ? view.current : view.current.slice(0, cut);
  const attempt = `${toHex(prefix)} ${session.user}`;
  let pages = tree(prefix, separator, view.signal);
  const append = (/** @type {{ value: Entry[], done: boolean }} */ { value, done }) => {
    list.append(...value.map(({ key, pair }) => item(view, prefix, key, !pair)));
    list.append(done ? '' : action('More…', () => nextOf(pages).then(append)));
  };
  try {
    if (!refused.has(attempt)) {
      let page = await nextOf(pages);
      fill(list);
      if (seeks && !page.done && page.value.every(({ key }) => compare(key, step) < 0)) {
        pages = tree(prefix, separator, view.signal, step);
        page = await nextOf(pages);
        list.append(action('From the first…', () => drawFolder(view, list, prefix, false)));
      }

      append(page);
    }
  } catch (error) {
    if (error instanceof ApiError && error.code === 7) {
      refused.add(attempt);
    } else {
      fill(list, h('li', { class: 'about' }, /** @type {Error} */ (error).message));
    }
  }

  if (refused.has(attempt)) {
    // The user may have permission for a folder further down.
    fill(list, seeks && item(view, prefix, step, cut >= 0));
  }

  const chosen = list.querySelector(':scope > li > [aria-current]');
  if (chosen instanceof HTMLElement) {
    view.place.scrollTop = chosen.offsetTop - view.place.clientHeight / 2;
  }
}

/** @param {AsyncGenerator<Entry[], Entry[]>} pages Each large subfolder takes a page of its own. */
async function nextOf(pages) {
  const next = { value: /** @type {Entry[]} */ ([]), done: false };
  while (!next.done && next.value.length < FEWEST) {
    const { value, done = false } = await pages.next();
    next.value.push(...value);
    next.done = done;
  }

  return next;
}

/** @type {(title: string, work: () => Promise<void>) => HTMLElement} A button that can be used once. */
function action(title, work) {
  const row = h('li', {}, h('button', { class: 'plain', onclick: () => (row.remove(), work()) }, title));
  return row;
}

/** @type {(view: Tree, prefix: Uint8Array, key: Uint8Array, isFolder: boolean) => HTMLElement} */
function item(view, prefix, key, isFolder) {
  const name = h('bdi', {}, show(key.slice(prefix.length)) || show(key));
  if (!isFolder) {
    const href = link('key', { key: toParameter(key), separator: view.separator !== '/' && view.separator });
    return h('li', {}, h('a', { href, 'aria-current': compare(key, view.current) === 0 && 'true' }, name));
  }

  const list = h('ul');
  const onclick = () => void opened[folder.open ? 'delete' : 'add'](toHex(key));
  /** @type {HTMLDetailsElement} */
  const folder = h('details', {}, h('summary', { onclick }, name), list);
  folder.addEventListener('toggle', () => drawFolder(view, list, key), { once: true });
  folder.open = startsWith(view.current, key) || opened.has(toHex(key));
  return h('li', {}, folder);
}
