import { showLines } from './bytes.js';
import { fill, h } from './dom.js';
import { clusterView } from './identity.js';

/** For this time after a dialog has opened, it ignores a click within this distance of the previous one. */
const DOUBLE_CLICK_MS = 500;
const DOUBLE_CLICK_PIXELS = 20;

const PENDING_MS = 500;

/** @type {PointerEvent | undefined} */
let lastPress;
addEventListener('pointerdown', (event) => (lastPress = event), { capture: true });

/**
 * Keeps a double click, or an impatient second one, from answering the dialog that the first click has opened.
 *
 * @param {HTMLDialogElement} dialog
 */
function ignoreSecondClick(dialog) {
  if (!lastPress) {
    return;
  }

  const { clientX: x, clientY: y } = lastPress;
  for (const control of dialog.querySelectorAll('button, .button, .check')) {
    const { left, right, top, bottom } = control.getBoundingClientRect();
    if (Math.max(left - x, x - right, top - y, y - bottom) < DOUBLE_CLICK_PIXELS) {
      control.classList.add('settling');
      setTimeout(() => control.classList.remove('settling'), DOUBLE_CLICK_MS);
    }
  }
}

/**
 * Says something at the edge of the page. What is done stays for some seconds, and all else until it is dismissed.
 *
 * @param {string | Node} text
 * @param {'done' | 'error' | 'running'} [kind]
 */
export function notify(text, kind = 'done') {
  const notice = h(
    'div',
    { class: `notice ${kind}` },
    h('span', {}, text),
    h('button', { class: 'plain', 'aria-label': 'Dismiss', onclick: () => notice.remove() }, '×'),
  );
  document.getElementById('notices')?.append(notice);
  if (kind === 'done') {
    setTimeout(() => notice.remove(), 6000);
  }

  return notice;
}

/**
 * Shows a notice for as long as a write is pending, unless it ends at once.
 *
 * @template T
 * @param {Promise<T>} work
 * @param {string} [text]
 */
export function whilePending(work, text = 'Waiting for the cluster. The change may still take effect.') {
  /** @type {HTMLElement | undefined} */
  let notice;
  const timer = setTimeout(() => (notice = notify(text, 'running')), PENDING_MS);
  return work.finally(() => (clearTimeout(timer), notice?.remove()));
}

/** @type {Set<unknown>} Edits and writes that closing the browser's tab would cut short. The browser then asks first. */
export const unfinished = new Set();
addEventListener('beforeunload', (event) => unfinished.size > 0 && event.preventDefault());

/** @type {<T>(work: Promise<T>) => Promise<T>} */
export const whileUnfinished = (work) => (unfinished.add(work), work.finally(() => unfinished.delete(work)));

/**
 * A button that does its work once at a time, and says so if leaving the page ends it. It ignores the second half of a double
 * click, which after quick work may land on another such button.
 *
 * @param {string} title
 * @param {() => Promise<unknown>} work
 * @param {Record<string, any>} [attributes]
 */
export function actionButton(title, work, attributes) {
  const onclick = async (/** @type {MouseEvent} */ { detail }) => {
    if (detail < 2 && button.ariaDisabled !== 'true') {
      button.ariaDisabled = 'true';
      await work()
        .catch((error) =>
          error.name === 'AbortError' ? notify(`Leaving the page has ended “${title}”.`, 'error') : Promise.reject(error),
        )
        .finally(() => (button.ariaDisabled = null));
    }
  };
  const button = h('button', { ...attributes, onclick }, title);
  return button;
}

/** @type {Set<() => void>} */
const openDialogs = new Set();

/** A dialog belongs to the page that opened it, so it is dismissed with that page. */
export const dismissDialogs = () => openDialogs.forEach((end) => end());

/**
 * Shows a dialog, which names the cluster, and waits for its end.
 *
 * @template T
 * @param {string} title
 * @param {(close: (result: T | null) => void) => import('./dom.js').Child[]} content
 * @returns {Promise<T | null>} Null if it was dismissed.
 */
export function ask(title, content) {
  // A button that reads something before it asks may have been clicked twice.
  if ([...document.querySelectorAll('dialog[open] > h2')].some(({ textContent }) => textContent === showLines(title))) {
    return Promise.resolve(null);
  }

  return new Promise((resolve) => {
    const id = `dialog-title-${document.querySelectorAll('dialog').length}`;
    const heading = h('h2', { id }, title);

    // The event "close" comes some time after the page takes input again. What the caller does with the answer, such as moving
    // the cursor, would then disturb that input. So a button or the Escape key ends the dialog at once.
    const close = (/** @type {T | null} */ result) => {
      openDialogs.delete(dismiss);
      dialog.close();
      dialog.remove();
      resolve(result);
    };
    const dismiss = () => close(null);
    const dialog = h('dialog', { 'aria-labelledby': id, oncancel: dismiss, onclose: dismiss });
    openDialogs.add(dismiss);
    fill(dialog, heading, clusterView(), content(close));
    document.body.append(dialog);
    dialog.showModal();
    ignoreSecondClick(dialog);
  });
}

/**
 * @param {string} title
 * @param {...import('./dom.js').Child} content
 */
export const inform = (title, ...content) =>
  ask(title, (close) => [
    ...content,
    h('div', { class: 'buttons' }, h('button', { autofocus: true, onclick: () => close(null) }, 'Close')),
  ]);

/** @type {(filter?: string) => HTMLElement | null} For an action on a whole prefix, whose list the user has filtered. */
export const filterWarning = (filter) =>
  filter ? h('p', { class: 'fault' }, `These are all keys here, not only those that have “${filter}”.`) : null;

/**
 * Asks before something that cannot be undone.
 *
 * @param {string} title
 * @param {string} action The text of the button that does it.
 * @param {...import('./dom.js').Child} details
 * @returns {Promise<boolean>}
 */
export async function confirm(title, action, ...details) {
  const answer = await ask(title, (/** @type {(result: boolean | null) => void} */ close) => [
    h('div', { class: 'details' }, ...details),
    h(
      'div',
      { class: 'buttons' },
      h('button', { autofocus: true, onclick: () => close(false) }, 'Cancel'),
      h('button', { class: 'danger', onclick: () => close(true) }, action),
    ),
  ]);
  return answer === true;
}
