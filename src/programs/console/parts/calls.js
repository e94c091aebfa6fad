import { ApiError, backend } from './api.js';
import { endOfPrefix, toBase64 } from './bytes.js';
import { tell } from './command.js';
import { fill, h } from './dom.js';
import { LiveTable } from './table.js';
import { clock } from './times.js';

/**
 * @typedef {object} Selection
 * @property {Uint8Array} key Empty for all calls.
 * @property {boolean} [isPrefix]
 * @property {string} [user]
 * @property {string} kind As for `etcdctl calls --kind`.
 * @property {number} limit
 */

const SLASH = 0x2f;
const NUMBERS = ['Revision', 'Took', 'Queue', 'Commit', 'Apply'];

/** @param {string[]} notes What a result does not cover. */
export const notesView = (notes) => notes.map((note) => h('p', { class: 'hint' }, note));

/** @param {unknown} error A cluster that records no calls is not at fault. */
export const isUnsupported = (error) => error instanceof ApiError && error.code === 12;

/**
 * Shows the recorded calls of all members, the latest first.
 *
 * @param {HTMLElement} place
 * @param {Selection} selection
 * @param {{ signal: AbortSignal, isMinor?: boolean, whenNone?: string }} options `isMinor` means that the page is mainly about
 *   something else. `whenNone` is the text if no call matches.
 */
export async function drawCalls(place, { key, isPrefix, user, kind, limit }, { signal, isMinor, whenNone }) {
  const end = isPrefix && key.length ? toBase64(endOfPrefix(key)) : '';
  const exact = key.at(-1) === SLASH ? '--prefix=false' : '';
  const flags = [end ? '--prefix' : exact, user ? `--caller=${user}` : '', `--kind=${kind}`, `--limit=${limit}`];
  tell(
    ['calls', key, ...flags].filter((word) => word.length),
    { isMinor },
  );
  fill(place, notesView(['Reading…']));
  try {
    /** @type {{ titles: string[], calls: string[][], causes: string[], notes: string[], start?: string }} */
    const { titles, calls, causes, notes, start } = await backend(
      'calls',
      { key: toBase64(key), end, user, kind, limit },
      { signal },
    );
    if (whenNone && !calls.length) {
      fill(place, notesView([whenNone, ...notes]));
      return;
    }

    fill(
      place,
      notesView(start && !isMinor ? [...notes, start] : notes),
      causes.map((cause) => h('p', { class: 'fault' }, cause)),
      calls.length ? tableOf(titles, calls) : h('p', {}, 'No recorded call matches.'),
    );
  } catch (error) {
    fill(
      place,
      h('p', { class: isUnsupported(error) ? 'hint' : 'fault' }, `Not known: ${/** @type {Error} */ (error).message}.`),
    );
  }
}

/**
 * @param {string[]} titles
 * @param {string[][]} calls
 */
function tableOf(titles, calls) {
  const columns = titles.map((title, index) => ({
    title,
    isNumber: NUMBERS.includes(title),
    cell: (/** @type {number} */ row) => (title === 'Time' ? clock(Date.parse(calls[row][index]) / 1000) : calls[row][index]),
  }));
  const table = new LiveTable('', columns, String);
  table.update([...calls.keys()].reverse());
  return table.element;
}
