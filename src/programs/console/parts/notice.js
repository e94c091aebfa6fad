import { fill, h } from './dom.js';
import { clusterView } from './identity.js';

/**
 * Says something at the edge of the page for some seconds; errors stay until they are dismissed.
 *
 * @param {string} text
 * @param {'done' | 'error'} [kind]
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
}

/**
 * Shows a dialog, which names the cluster, and waits for its end.
 *
 * @template T
 * @param {string} title
 * @param {(close: (result: T | null) => void) => import('./dom.js').Child[]} content
 * @returns {Promise<T | null>} Null if it was dismissed.
 */
export function ask(title, content) {
  return new Promise((resolve) => {
    /** @type {T | null} */
    let result = null;
    const id = `dialog-title-${document.querySelectorAll('dialog').length}`;
    const heading = h('h2', { id }, title);
    const dialog = h('dialog', { 'aria-labelledby': id, onclose: () => (dialog.remove(), resolve(result)) });
    fill(
      dialog,
      heading,
      clusterView(),
      content((value) => {
        result = value;
        dialog.close();
      }),
    );
    document.body.append(dialog);
    dialog.showModal();
  });
}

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
