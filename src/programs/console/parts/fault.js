import { session } from './api.js';
import { fill, h } from './dom.js';

/**
 * Explains why a view is empty. A user who lacks a permission also gets links to the keys that they may read.
 *
 * @param {Error} error
 */
export function faultView(error) {
  const hint = h('div');
  if (session.user && error.message.includes('permission denied')) {
    void import('./permissions.js')
      .then(({ readable }) => readable())
      .then((links) => fill(hint, `${session.user} may read:`, h('ul', {}, links.length ? links : h('li', {}, 'nothing'))));
  }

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
    const line = h('p', { class: 'fault' }, `Could not read ${subject}: ${error.message}`);
    gaps.set(subject, line);
    document.getElementById('gaps')?.append(line);
  }

  return result;
}

export const clearGaps = () => gaps.forEach((line) => line.remove());

/** What is known of an outage without a login. */
export const outageView = () =>
  session.lacksLeader &&
  h(
    'p',
    { class: 'fault', role: 'alert' },
    'The cluster has no leader, as seen from this member, and may have lost its quorum. Nobody can log in until it has one. ',
    'The log of the member names the missing voters, and the way back.',
  );
