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

/** A time in a sentence of the commands. */
const UTC_TIME = /(?<= )\d{4}-\d\d-\d\dT[\d:]{8}Z(?=[,).])/g;

/** The most calls that the host returns. */
const MOST = 1000;

/** @param {string} time */
const toLocal = (time) => clock(Date.parse(time) / 1000);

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
export async function drawCalls(place, selection, { signal, isMinor, whenNone }) {
  const { key, isPrefix, user, kind, limit } = selection;
  const end = isPrefix && key.length ? toBase64(endOfPrefix(key)) : '';
  const exact = key.at(-1) === SLASH ? '--prefix=false' : '';
  const flags = [end ? '--prefix' : exact, user ? `--caller=${user}` : '', `--kind=${kind}`, `--limit=${limit}`];
  tell(
    ['calls', key, ...flags].filter((word) => word.length),
    { isMinor },
  );
  fill(place, notesView(['Reading…']));
  try {
    /** @type {{ titles: string[], calls: string[][], causes: string[], notes: string[], start: string, hasOlder: boolean }} */
    const {
      titles,
      calls,
      causes,
      notes: gaps,
      start,
      hasOlder,
    } = await backend('calls', { key: toBase64(key), end, user, kind, limit }, { signal });
    const notes = [...gaps, ...(isMinor ? [] : [start])].map((note) => note.replace(UTC_TIME, toLocal));
    if (whenNone && !calls.length) {
      fill(place, notesView([whenNone, ...notes]));
      return;
    }

    const onclick = () => drawCalls(place, { ...selection, limit: MOST }, { signal });
    const more = limit < MOST ? h('button', { onclick }, 'Show older calls') : 'Choose a key, a caller or a kind to see them.';
    fill(
      place,
      notesView(notes),
      causes.map((cause) => h('p', { class: 'fault' }, cause)),
      calls.length ? tableOf(titles, calls) : h('p', {}, 'No recorded call matches.'),
      hasOlder && h('p', { class: 'hint' }, 'Older calls match as well. ', !isMinor && more),
    );
  } catch (error) {
    if (!isUnsupported(error)) {
      fill(place);
      throw error;
    }

    fill(place, notesView([`Not known: ${/** @type {Error} */ (error).message}.`]));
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
    cell: (/** @type {number} */ row) => (title === 'Time' ? toLocal(calls[row][index]) : calls[row][index]),
  }));
  const table = new LiveTable('', columns, String);
  table.update([...calls.keys()].reverse());
  return table.element;
}
