import { readDocument } from './api.js';

/**
 * When revisions were made. Only members of Quorate record that; elsewhere there are revisions alone.
 *
 * @typedef {[seconds: number, revision: number]} Mark The last revision that there was at a moment.
 */

const SECONDS_BETWEEN_MARKS = 5;

/**
 * @param {AbortSignal} [signal]
 * @returns {Promise<Mark[] | null>} The latest last; null if the member records none.
 */
export async function marks(signal) {
  return JSON.parse((await readDocument('/quorate/revisions', signal)) ?? '{}').revisions ?? null;
}

/**
 * @param {Mark[]} known
 * @param {number} seconds Since 1970.
 * @returns {Mark} The last revision that was there at that time; the first known one if that is later.
 */
export const markAt = (known, seconds) => known.findLast(([time]) => time <= seconds) ?? known[0];

/**
 * @param {Mark[] | null} known
 * @param {number} revision
 * @returns {string} The period in which it was made; empty if that is not known, as for all revisions up to the first mark.
 */
export function timeOf(known, revision) {
  if (!known?.length || revision <= known[0][1] || revision > known[known.length - 1][1]) {
    return '';
  }

  let [low, high] = [0, known.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (known[middle][1] >= revision) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }

  // As in `etcdctl changes`: from the member's previous look at its revision to the end of the mark's second.
  const [seconds] = known[low];
  return `between ${clock(seconds - SECONDS_BETWEEN_MARKS)} and ${new Date((seconds + 1) * 1000).toLocaleTimeString()}`;
}

/**
 * @param {number} seconds Since 1970.
 * @returns {string} The time of the day; with the day, if that is not today.
 */
export function clock(seconds) {
  const time = new Date(seconds * 1000);
  return time.toDateString() === new Date().toDateString()
    ? time.toLocaleTimeString()
    : time.toLocaleString(undefined, { dateStyle: 'short', timeStyle: 'medium' });
}

/**
 * @param {number} seconds
 * @returns {string} With two units: 1 h 5 min.
 */
export function duration(seconds) {
  const units = /** @type {const} */ ([
    ['d', 86400],
    ['h', 3600],
    ['min', 60],
    ['s', 1],
  ]);
  const first = units.findIndex(([, length]) => seconds >= length);
  let rest = seconds;
  const parts = units.slice(first < 0 ? 3 : first, first < 0 ? 4 : first + 2).map(([name, length]) => {
    const count = Math.floor(rest / length);
    rest -= count * length;
    return [count, name];
  });
  return parts
    .filter(([count], index) => count || index === 0)
    .map((part) => part.join(' '))
    .join(' ');
}
