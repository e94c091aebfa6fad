import { backend } from './api.js';
import { fromBase64, show } from './bytes.js';
import { isUnsupported, notesView } from './calls.js';
import { told } from './command.js';
import { choice, fill, h } from './dom.js';
import { repeat } from './frame.js';
import { keyHref, prefixHref } from './rights.js';
import { link } from './route.js';
import { LiveTable } from './table.js';

/** @typedef {{ user: string, prefix: string, isTruncated: boolean, name: string, host: string, figures: string[], mostly: string }} Row */

const INTERVAL = 5000;
const ROWS = 15;
const WINDOWS = { 10: '10 seconds', 60: '1 minute', 600: '10 minutes', 3600: '1 hour' };
const SORTS = {
  share: 'Share of the load',
  calls: 'Calls',
  writes: 'Writes',
  bytes: 'Bytes',
  time: 'Time',
  watchers: 'Watchers',
};

/** @type {Record<string, string>} The titles for prefixes and keys, which count each operation of a transaction. */
const OPERATIONS = { 'Calls/s': 'Operations/s', 'Writes/s': 'Puts and deletes/s' };

/**
 * Shows who loads the cluster, and where, until the signal ends it.
 *
 * @param {HTMLElement} place
 * @param {URLSearchParams} parameters
 * @param {AbortSignal} signal
 */
export function drawTop(place, parameters, signal) {
  const seconds = choice(WINDOWS, parameters.get('seconds') ?? '60');
  const sort = choice(SORTS, parameters.get('sort') ?? 'share');
  const result = h('div');
  let shown = new AbortController();
  const start = () => {
    shown.abort();
    shown = new AbortController();
    void follow(result, seconds.value, sort.value, AbortSignal.any([signal, shown.signal]));
  };
  const onchange = () => {
    history.replaceState(null, '', link('load', { seconds: seconds.value, sort: sort.value }));
    start();
  };
  fill(
    place,
    h('div', { class: 'controls', onchange }, h('label', {}, 'Last', seconds), h('label', {}, 'Sort by', sort)),
    result,
  );
  start();
}

/**
 * @param {HTMLElement} place
 * @param {string} seconds
 * @param {string} sort
 * @param {AbortSignal} signal
 */
async function follow(place, seconds, sort, signal) {
  told('top', '--by=call');
  told('top', '--by=holder');
  for (const by of ['key', 'prefix', 'caller']) {
    told('top', `--by=${by}`, `--window=${seconds}s`, `--sort=${sort}`);
  }

  const about = h('div', {}, notesView(['Reading…']));
  fill(place, about);
  /** @type {Record<string, LiveTable<any>> | undefined} */
  let tables;
  const refresh = async () => {
    const top = await backend('top', { seconds, sort, limit: ROWS }, { signal });
    if (!tables) {
      tables = {
        ...tablesOf(top.titles),
        holders: textTable('Held now', top.holders.titles, (index) => index > 1),
        calls: textTable('Running calls', top.calls.titles, (index) => index === 0),
      };
      place.append(...Object.values(tables).map((table) => table.element));
    }

    for (const [name, table] of Object.entries(tables)) {
      table.element.hidden = !top[name];
      const rows = top[name]?.rows ?? [];
      table.update(top[name]?.titles ? [...rows.entries()] : rows);
      if (top[name]?.omitted) {
        top.notes.push(`${name === 'calls' ? 'Younger' : 'Smaller'} ${name} that are left out: ${top[name].omitted}.`);
      }
    }

    fill(about, h('p', {}, top.summary), h('p', { class: 'news lines' }, top.highlights.join('\n')), notesView(top.notes));
  };
  const explain = (/** @type {Error} */ error) => {
    if (!isUnsupported(error)) {
      throw error;
    }

    fill(about, notesView([`Not known: ${error.message}.`]));
  };
  await repeat(() => refresh().catch(explain), INTERVAL, signal);
}

/** @type {(caption: string, titles: string[], isNumber: (index: number) => boolean) => LiveTable<[number, string[]]>} */
const textTable = (caption, titles, isNumber) =>
  new LiveTable(
    caption,
    titles.map((title, index) => ({
      title,
      isNumber: isNumber(index),
      cell: (/** @type {[number, string[]]} */ [, cells]) => cells[index],
    })),
    ([position]) => String(position),
  );

/** @param {string[]} titles Of the figures. */
function tablesOf(titles) {
  const figures = titles.map((title, index) => ({ title, isNumber: true, cell: (/** @type {Row} */ row) => row.figures[index] }));
  const operations = figures.map((column) => ({ ...column, title: OPERATIONS[column.title] ?? column.title }));
  const userLink = (/** @type {Row} */ { user, name }) =>
    user ? h('a', { href: link('calls', { user }) }, h('bdi', {}, name)) : name;
  const prefixLink = (/** @type {Row} */ row) => {
    const prefix = fromBase64(row.prefix);
    return h('a', { href: prefixHref(prefix) }, h('bdi', {}, show(prefix) || 'all keys'));
  };
  const keyLink = (/** @type {Row} */ row) => {
    const key = fromBase64(row.prefix);
    return row.isTruncated ? [prefixLink(row), '…'] : h('a', { href: keyHref(key) }, h('bdi', {}, show(key)));
  };
  return {
    callers: new LiveTable(
      'Callers',
      [
        { title: 'User', isHeading: true, cell: userLink, state: (row) => row.user },
        { title: 'Host', cell: (row) => row.host },
        ...figures,
        { title: 'Mostly', cell: (row) => row.mostly },
      ],
      (row) => `${row.host} ${row.user}`,
    ),
    prefixes: new LiveTable(
      'Prefixes',
      [{ title: 'Prefix', isHeading: true, cell: prefixLink, state: (row) => row.prefix }, ...operations],
      (row) => row.prefix,
    ),
    keys: new LiveTable(
      'Hot keys',
      [
        { title: 'Key', isHeading: true, cell: keyLink, state: (row) => row.prefix },
        ...operations.filter(({ title }) => title !== 'Watchers'),
      ],
      (row) => `${row.prefix} ${row.isTruncated}`,
    ),
  };
}
