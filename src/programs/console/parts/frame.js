import { session } from './api.js';
import { fill, h } from './dom.js';
import { faultView, outageView } from './fault.js';
import { redraw } from './route.js';

/**
 * The frame around the pages. A page hands its reads to `load` or `repeat`. The frame then says above the page that a read is
 * overdue, was denied or has failed, shows nothing as good meanwhile, and tries again.
 *
 * @typedef {object} Reading
 * @property {boolean} hasResult Whether the page shows what an attempt has read.
 * @property {boolean} isRunning
 * @property {boolean} isLate Whether the latest attempt has become overdue.
 * @property {string} overdueSince The time to name while the page is marked as overdue; otherwise empty.
 * @property {any} error That of the latest attempt that has ended, or null.
 * @property {boolean} willRetry
 * @property {number} timer
 */

const OVERDUE_MS = 2000;
const RETRY_MS = 2000;

const main = /** @type {HTMLElement} */ (document.getElementById('main'));
const banner = h('section', { class: 'banner' });

/** @type {Set<Reading>} */
const readings = new Set();
let isLoginOpen = false;

/** Whether the user has changed a field of the page, and has not submitted it yet. */
let hasInput = false;
main.addEventListener('input', () => ((hasInput = true), draw()));
main.addEventListener('submit', () => ((hasInput = false), draw()));

/** @param {HTMLElement} content Replaces the page. */
export function showPage(content) {
  hasInput = false;
  fill(main, banner, content);
}

/** Keeps the scroll position while the page is read again, by keeping its height until all reads have ended. */
export const holdHeight = () => (main.style.minHeight = `${main.offsetHeight}px`);

export const releaseHeight = () => (main.style.minHeight = '');

export const isFailing = () => [...readings].some(({ willRetry }) => willRetry);

/** Whether drawing the page again would close a dialog, or drop what the user has typed. */
export const isInUse = () => hasInput || document.querySelector('dialog[open]') !== null;

/**
 * Runs work that fills the page once. After a failure that may pass, it runs the work again.
 *
 * @param {() => Promise<void>} work
 * @param {AbortSignal} signal
 */
export async function load(work, signal) {
  const reading = register(signal);
  while (!signal.aborted) {
    await attempt(reading, work);
    Object.assign(reading, { overdueSince: '', willRetry: Boolean(reading.error?.isTransient) });
    draw();
    if (!reading.willRetry) {
      return;
    }

    do {
      await pause(RETRY_MS);
    } while (!signal.aborted && (document.hidden || isInUse()));
  }
}

/**
 * Runs work at once and then at an interval, even after it has failed, but not while the tab is hidden. It ends if the cluster
 * refuses the user, because each retry would cost an audit record or a password hash.
 *
 * @param {() => Promise<void>} work
 * @param {number} interval Milliseconds.
 * @param {AbortSignal} signal
 */
export async function repeat(work, interval, signal) {
  const reading = register(signal);
  while (!signal.aborted) {
    await attempt(reading, work);
    const { error, isLate } = reading;
    reading.willRetry = Boolean(error) && !error.isRefusedLogin && !error.isDenied;

    // A read that waits for a frozen member returns what the others knew before the wait. The page therefore stays marked until
    // a read ends in time. A mark that came and went with each read would also move the members' buttons under the pointer.
    if (!isLate) {
      reading.overdueSince = '';
    }

    draw();
    if (error && !reading.willRetry) {
      return;
    }

    do {
      await pause(Math.max(interval, isLate ? RETRY_MS : 0));
    } while (!signal.aborted && document.hidden);
  }
}

/**
 * Requests that wait for the user to log in are not overdue.
 *
 * @template T
 * @param {Promise<T>} dialog
 */
export function whileLoginIsOpen(dialog) {
  const setOpen = (/** @type {boolean} */ isOpen) => {
    isLoginOpen = isOpen;
    for (const reading of readings) {
      reading.overdueSince = '';
      startClock(reading);
    }

    draw();
  };
  setOpen(true);
  return dialog.finally(() => setOpen(false));
}

const pause = (/** @type {number} */ milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** @param {AbortSignal} signal Ends the reading. */
function register(signal) {
  /** @type {Reading} */
  const reading = {
    hasResult: false,
    isRunning: false,
    isLate: false,
    overdueSince: '',
    error: null,
    willRetry: false,
    timer: 0,
  };
  if (!signal.aborted) {
    readings.add(reading);
    signal.addEventListener('abort', () => (readings.delete(reading), queueMicrotask(draw)));
    draw();
  }

  return reading;
}

/** @type {(reading: Reading, work: () => Promise<void>) => Promise<void>} */
async function attempt(reading, work) {
  reading.isRunning = true;
  startClock(reading);
  reading.error = await work().then(
    () => null,
    (error) => error,
  );
  reading.isRunning = false;
  reading.hasResult ||= !reading.error;
  clearTimeout(reading.timer);
}

/** @param {Reading} reading */
function startClock(reading) {
  clearTimeout(reading.timer);
  reading.isLate = false;
  if (reading.isRunning && !isLoginOpen) {
    const since = new Date().toLocaleTimeString();
    reading.timer = setTimeout(() => {
      reading.isLate = true;
      reading.overdueSince ||= since;
      draw();
    }, OVERDUE_MS);
  }
}

function draw() {
  const all = [...readings];
  const failed = all.filter(({ error }) => error);
  const overdue = all.find(({ overdueSince }) => overdueSince);
  const isLoading = all.some(({ hasResult, error }) => !hasResult && !error);
  main.ariaBusy = String(isLoading);
  main.classList.toggle('stale', failed.length > 0 || Boolean(overdue));
  main.classList.toggle(
    'locked',
    failed.some(({ error, hasResult }) => error.isRefusedLogin && !hasResult),
  );
  if (!isLoading) {
    releaseHeight();
  }

  // Redraw only after a change, so that the focus stays and a screen reader does not repeat itself.
  const next = h('div', {}, outageView(), failed.length > 0 ? failureView(failed) : overdue && overdueView(overdue));
  if (next.textContent !== banner.textContent) {
    fill(banner, ...next.childNodes);
  }
}

/** @param {Reading} reading */
const overdueView = ({ hasResult, overdueSince }) =>
  h(
    'p',
    { class: hasResult && 'fault', role: 'alert' },
    hasResult
      ? `This may be out of date: answers have been overdue since ${overdueSince}.`
      : `Still waiting for an answer, since ${overdueSince}.`,
  );

/** @param {Reading[]} failed */
function failureView(failed) {
  const old = failed.every(({ hasResult }) => hasResult) && 'The page shows what was known last. ';
  if (session.canLogIn && failed.some(({ error }) => error.isRefusedLogin)) {
    const button = h('button', { class: 'main', onclick: redraw }, 'Log in…');
    return [h('p', { role: 'alert' }, 'The cluster requires a login. ', old, button)];
  }

  const errors = new Map(failed.map(({ error }) => [error.message, error]));
  const retry = isFailing() && [!hasInput && 'The console keeps trying. ', h('button', { onclick: redraw }, 'Try now')];
  return [...[...errors.values()].map(faultView), (old || retry) && h('p', {}, old, retry)];
}
