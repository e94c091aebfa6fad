import { session } from './api.js';
import { h } from './dom.js';
import { readableView } from './rights.js';

/**
 * Explains why a view is empty. A user who lacks a permission also gets links to the keys that they may read.
 *
 * @param {Error} error
 */
export function faultView(error) {
  const hint = error.message.includes('permission denied') && readableView();
  return h('div', { role: 'alert' }, h('p', { class: 'fault' }, error.message), hint);
}

/** @type {Map<string, HTMLElement>} */
const gaps = new Map();

/**
 * Waits for something that a page can do without. If that fails, a line above the page says what is missing, until it succeeds.
 *
 * @template T
 * @param {string} subject
 * @param {Promise<T>} request
 * @returns {Promise<T | null>}
 */
export async function optional(subject, request) {
  /** @type {any} */
  let error;
  const result = await request.catch((reason) => ((error = reason), null));
  gaps.get(subject)?.remove();

  // A user without a login or a permission is told so by the page itself.
  if (error && error.name !== 'AbortError' && !error.wantsLogin && !error.message.includes('permission denied')) {
    showGap(subject, `Could not read ${subject}: ${error.message}`);
  }

  return result;
}

/** @type {(subject: string, ...content: import('./dom.js').Child[]) => void} Shows a line above the page until that is left. */
export function showGap(subject, ...content) {
  const line = h('p', { class: 'fault' }, content);
  gaps.get(subject)?.remove();
  gaps.set(subject, line);
  document.getElementById('gaps')?.append(line);
}

export const clearGaps = () => gaps.forEach((line) => line.remove());

/** What is known of an outage without a login. */
export const outageView = () =>
  session.lacksLeader &&
  h(
    'p',
    { class: 'fault', role: 'alert' },
    'The cluster has no leader, as seen from this member, and may have lost its quorum. ',
    'Until it has one, nobody can change anything or log in. The log of the member names the missing voters, and the way back.',
  );
