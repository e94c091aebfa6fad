import { backend } from '../parts/api.js';
import { compare, fromBase64, fromParameter, preview, size, toBase64, toParameter } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { facts, fill, h } from '../parts/dom.js';
import { keyHref, mayMeasure, prefixHref, readableView } from '../parts/rights.js';
import { go, link } from '../parts/route.js';
import { LiveTable } from '../parts/table.js';
import { trail } from '../parts/trail.js';
import { divide, sum } from '../parts/treemap.js';

/**
 * @typedef {object} Entry A prefix or a key.
 * @property {Uint8Array} name
 * @property {boolean} isTruncated
 * @property {string | false} href
 * @property {string | false} listHref That of the list of a prefix's keys.
 * @property {number} level
 * @property {number} keys
 * @property {number} bytes With the history.
 * @property {number} history
 * @property {Entry[]} children
 */

const LISTED = 20;
const SHOWN_BYTES = 120;
const HUES = [225, 165, 75, 305, 20, 265, 125];

/** In pixels: the height of a tile's label, the space around its children, and the least side of a tile with children. */
const LABEL = 26;
const MARGIN = 4;
const LEAST = 60;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const separator = parameters.get('separator') || '/';
  const state = { separator: separator === '/' ? '' : separator };
  const summary = h('p', { class: 'summary', role: 'status' }, 'Measuring…');
  const result = h('div', { class: 'sizes' });
  const top = h('a', { href: link('sizes', state) }, 'All keys');
  const href = prefixHref(prefix, state);
  fill(
    page,
    h('div', { class: 'head' }, h('h1', {}, 'Sizes'), summary, href && h('a', { class: 'button', href }, 'Browse')),
    controls(prefix, separator),
    prefix.length > 0 && h('nav', { class: 'trail', 'aria-label': 'Path' }, top, trail(prefix, separator, state, 'sizes')),
    result,
  );
  if (!mayMeasure(prefix)) {
    fill(summary);
    fill(result, readableView('sizes'));
    return;
  }

  told('du', ...(state.separator ? [`--separator=${separator}`] : []), ...(prefix.length ? [prefix] : []));

  const usage = await backend('sizes', { prefix: toBase64(prefix), separator }, { signal }).finally(() => fill(summary));
  const { total, prefixes, keys } = toTree(usage, state);
  fill(summary, `${size(total.bytes)} at revision ${usage.header.revision}`);
  const map = h('div', { class: 'treemap', role: 'group', 'aria-label': 'Treemap of the largest prefixes and keys' });
  fill(
    result,
    overview(usage, total),
    total.bytes > 0 ? map : h('p', {}, 'There are no keys here.'),
    h('p', { class: 'hint' }, notes(usage)),
    prefixes.length > 0 && table('Largest prefixes', prefixes, total, usage.live_only),
    keys.length > 0 && table('Largest keys', keys, total, usage.live_only),
  );
  const observer = new ResizeObserver(() =>
    fill(map, tiles(total, { x: 0, y: 0, width: map.clientWidth, height: map.clientHeight }, null)),
  );
  observer.observe(map);
  signal.addEventListener('abort', () => observer.disconnect());
}

/**
 * @param {Uint8Array} prefix
 * @param {string} separator
 */
function controls(prefix, separator) {
  const start = h('input', { value: toParameter(prefix), spellcheck: 'false' });
  const between = h('input', { value: separator, size: 2, maxlength: 4, spellcheck: 'false' });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go('sizes', { separator: between.value === '/' ? '' : between.value, prefix: start.value });
  };
  return h(
    'form',
    { class: 'controls', onsubmit },
    h('label', {}, 'Prefix', start),
    h('label', {}, 'Separator', between),
    h('button', {}, 'Measure'),
  );
}

/**
 * @param {any} usage A SpaceResponse, as the gateway has it.
 * @param {{ separator: string }} state
 * @returns {{ total: Entry, prefixes: Entry[], keys: Entry[] }}
 */
function toTree(usage, state) {
  /** @type {(row: any, isKey: boolean) => Entry} */
  const entryOf = (row, isKey) => {
    const name = fromBase64(row.name);
    const history = Number(row.history_bytes ?? 0);
    const target = isKey ? keyHref(name, state) : link('sizes', { ...state, prefix: toParameter(name) });
    return {
      name,
      isTruncated: Boolean(row.name_truncated),
      href: row.name_truncated ? prefixHref(name, state) : target,
      listHref: !isKey && prefixHref(name, state),
      level: row.level ?? 0,
      keys: Number(row.keys ?? 0),
      bytes: Number(row.live_bytes ?? 0) + history,
      history,
      children: [],
    };
  };
  const total = entryOf(usage.total, false);
  const prefixes = Array.from(usage.prefixes ?? [], (row) => entryOf(row, false));
  const keys = Array.from(usage.largest_keys ?? [], (row) => entryOf(row, true));
  const parents = [total];
  for (const entry of prefixes) {
    parents[entry.level].children.push(entry);
    parents[entry.level + 1] = entry;
  }

  // A truncated name does not tell which prefix has the key.
  for (const key of keys.filter(({ isTruncated }) => !isTruncated)) {
    const around = prefixes.filter(({ name }) => compare(key.name.subarray(0, name.length), name) === 0);
    (around.pop() ?? total).children.push(key);
  }

  return { total, prefixes, keys };
}

/** @param {Entry[]} entries */
const largestFirst = (entries) => [...entries].sort((left, right) => right.bytes - left.bytes);

/** @type {(part: number, whole: number) => string} */
const percent = (part, whole) => `${Math.round((100 * part) / whole)} %`;

/**
 * Returns the tiles of everything inside a prefix. Entries that are too small to click are merged with those not reported.
 *
 * @param {Entry} parent
 * @param {import('../parts/treemap.js').Box} box
 * @param {number | null} hue Null until a prefix has more than one tile.
 * @returns {HTMLElement[]}
 */
function tiles(parent, box, hue) {
  const shown = largestFirst(parent.children).filter(
    ({ bytes }) => (bytes / parent.bytes) * box.width * box.height >= LABEL ** 2,
  );
  const sizes = shown.map(({ bytes }) => bytes);
  const rest = parent.bytes - sum(sizes);
  return divide(rest > 0 ? [...sizes, rest] : sizes, box).flatMap((place, index) => {
    const entry = shown[index];
    const ownHue = hue ?? HUES[index % HUES.length];
    if (!entry) {
      const history = parent.history - sum(shown.map((each) => each.history));
      const label = h('span', {}, `${shown.length > 0 ? 'the rest' : 'many small keys'}, ${size(rest)}`);
      return Math.min(place.width, place.height) < MARGIN ? [] : [placed(h('div', {}, label), place, ownHue, history / rest)];
    }

    const title = `${preview(entry.name, SHOWN_BYTES)}, ${size(entry.bytes)}`;
    const name = preview(entry.name.subarray(parent.name.length), SHOWN_BYTES);
    const tile = h(
      'a',
      { href: entry.href, title, 'aria-label': title },
      h('span', {}, h('bdi', {}, name), ` ${size(entry.bytes)}`),
    );
    const { x, y, width, height } = place;
    const inner = { x: x + MARGIN, y: y + LABEL, width: width - 2 * MARGIN, height: height - LABEL - MARGIN };
    const inside = Math.min(width, height) >= LEAST ? tiles(entry, inner, shown.length > 1 ? ownHue : hue) : [];
    return inside.some((each) => each.matches('a'))
      ? [placed(tile, place, ownHue, 0), ...inside]
      : [placed(tile, place, ownHue, entry.history / entry.bytes)];
  });
}

/**
 * @param {HTMLElement} tile
 * @param {import('../parts/treemap.js').Box} box
 * @param {number} hue
 * @param {number} history The share to hatch, from 0 to 1.
 */
function placed(tile, { x, y, width, height }, hue, history) {
  Object.assign(tile.style, { left: `${x}px`, top: `${y}px`, width: `${width}px`, height: `${height}px` });
  tile.style.setProperty('--hue', String(hue));
  tile.style.setProperty('--history', `${100 * history}%`);
  tile.classList.toggle('small', width < 1.5 * LABEL || height < LABEL);
  return tile;
}

/**
 * @param {any} usage
 * @param {Entry} total
 */
function overview({ db_size: file, db_size_in_use: used, quota, quota_used: counted, leases, live_only: isLiveOnly }, total) {
  return facts([
    ['Keys', total.keys.toLocaleString('en')],
    ['Live', size(total.bytes - total.history)],
    ['Revision history', !isLiveOnly && size(total.history)],
    ['Database file', file && size(Number(file))],
    ['Free space in the file', file && size(file - used)],
    ['Leases', leases && h('a', { href: link('load') }, Number(leases).toLocaleString('en'))],
    ['Quota', quota && `${percent(counted, quota)} of ${size(Number(quota))}`],
  ]);
}

/** @param {any} usage */
const notes = (usage) => [
  usage.live_only
    ? 'Not covered: overwritten and deleted values, which this member does not report.'
    : 'Hatched areas are revision history: overwritten and deleted values, which compaction frees.',
  usage.restricted && ' Not covered: keys that you have no permission to read.',
  usage.approximate && ' The figures are approximate, because the database was compacted during the scan.',
];

/**
 * @param {string} caption
 * @param {Entry[]} entries
 * @param {Entry} total
 * @param {boolean} isLiveOnly
 */
function table(caption, entries, total, isLiveOnly) {
  const list = new LiveTable(
    caption,
    [
      {
        title: 'Name',
        cell: (/** @type {Entry} */ { href, name, keys }) => [
          h('a', { href }, h('bdi', {}, preview(name, SHOWN_BYTES))),
          keys === 0 && ' (deleted)',
        ],
        state: ({ href }) => String(href),
        isHeading: true,
      },
      { title: 'Size', cell: ({ bytes }) => size(bytes), isNumber: true },
      { title: 'Share', cell: ({ bytes }) => percent(bytes, total.bytes), isNumber: true },
      {
        title: 'Keys',
        cell: ({ keys, listHref }) => h('a', { href: listHref, title: listHref && 'List these keys' }, keys.toLocaleString('en')),
        state: () => '',
        isNumber: true,
      },
      { title: 'Live', cell: ({ bytes, history }) => size(bytes - history), isNumber: true },
      { title: 'History', cell: ({ history }) => (isLiveOnly ? 'unknown' : size(history)), isNumber: true },
    ],
    (entry) => String(entries.indexOf(entry)),
  );
  list.update(largestFirst(entries).slice(0, LISTED));
  return list.element;
}
