import { concat, showText, toBytes, toText } from './bytes.js';
import { choice, fill, h } from './dom.js';
import { ask, notify } from './notice.js';

/**
 * Shows a form in a dialog. If its action fails, the dialog stays open with the error and all that was typed.
 *
 * @template T
 * @param {string} title
 * @param {import('./dom.js').Child[]} fields
 * @param {{ action: string, isDangerous?: boolean }} button
 * @param {(closed: AbortSignal) => T | Promise<T>} submit The dialog also stays open if this returns false.
 * @returns {Promise<T | null>} Null if the dialog was dismissed.
 */
export async function askForm(title, fields, { action, isDangerous }, submit) {
  const closed = new AbortController();
  const fault = h('p', { class: 'fault', role: 'alert' });
  const button = h('button', { class: isDangerous ? 'danger' : 'main' }, action);
  const result = await ask(title, (/** @type {(result: T | null) => void} */ close) => {
    const onsubmit = async (/** @type {Event} */ event) => {
      event.preventDefault();
      button.disabled = true;
      fill(fault);
      try {
        const outcome = await submit(closed.signal);
        if (outcome !== false) {
          close(outcome);
        }
      } catch (reason) {
        const { name, message } = /** @type {Error} */ (reason);
        fill(fault, message);
        if (closed.signal.aborted && name !== 'AbortError') {
          notify(message, 'error');
        }
      }

      button.disabled = false;
    };
    const cancel = h('button', { type: 'button', onclick: () => close(null) }, 'Cancel');
    return [h('form', { onsubmit }, fields, fault, h('div', { class: 'buttons' }, cancel, button))];
  });
  closed.abort();
  return result;
}

/**
 * A field for a key. If the key that it begins with is not visible text, bytes are written as \xNN in it, so that they survive.
 *
 * @param {string} title
 * @param {Uint8Array} initial
 */
export function keyField(title, initial) {
  const text = toText(initial);
  const isPlain = text !== null && showText(text) === text;
  const escape = (/** @type {number} */ byte) =>
    byte > 0x1f && byte < 0x7f && byte !== 0x5c ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`;
  const unescape = (/** @type {string} */ piece, /** @type {number} */ index) =>
    index % 2 ? Uint8Array.of(parseInt(piece, 16)) : toBytes(piece);
  const value = isPlain ? text : Array.from(initial, escape).join('');
  const input = h('input', { required: true, value, spellcheck: false, autofocus: true, dir: 'ltr' });
  input.setSelectionRange(value.length, value.length);
  return {
    element: h('label', {}, isPlain ? title : `${title}, in which \\xNN is a byte`, input),
    read: () => (isPlain ? toBytes(input.value) : concat(...input.value.split(/\\x([0-9a-f]{2})/i).map(unescape))),
  };
}

/**
 * A field for a time to live. It has no default, because the key is deleted after that time.
 *
 * @param {Record<string, any>} [attributes] Of the number's input.
 */
export function durationField(attributes) {
  const amount = h('input', { type: 'number', min: 1, required: true, ...attributes });
  const unit = choice({ 1: 'seconds', 60: 'minutes', 3600: 'hours', 86400: 'days' }, '60');
  return {
    element: h('fieldset', { class: 'controls' }, h('label', {}, 'Time to live', amount), h('label', {}, 'Unit', unit)),
    seconds: () => Number(amount.value) * Number(unit.value),
  };
}
