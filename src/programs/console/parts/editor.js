import { writeIfUnchanged } from './api.js';
import { fromHex, showLines, toBase64, toBytes, toHex, toParameter, toText } from './bytes.js';
import { toldPut } from './command.js';
import { diffView } from './diff.js';
import { fill, h } from './dom.js';
import { findJsonError, formatJson, parseJson } from './json.js';
import { ask, notify } from './notice.js';
import { link, redraw } from './route.js';
import { toLines, typeOf } from './values.js';

/** @typedef {import('./api.js').KeyValue} KeyValue */

/**
 * @typedef {object} Form How a value is edited.
 * @property {string} text
 * @property {string} title
 * @property {(text: string) => Uint8Array | null} toValue Null for a text that is no value.
 */

/** The characters that are shown on each side of an error. */
const EXCERPT = 30;

/**
 * A value is edited as text only if the text field returns it unchanged. The field turns every line ending into \n, so a value
 * whose lines all end with \r\n is converted in both directions. Any other value that it would alter is edited as bytes.
 *
 * @param {Uint8Array} value
 * @returns {Form}
 */
function formOf(value) {
  const text = toText(value);
  const lines = text?.replaceAll('\r\n', '\n') ?? '\r';
  if (text === null || /[\u0000-\u0008\u000b-\u001f]/.test(lines) || (text !== lines && /(^|[^\r])\n/.test(text))) {
    return { text: toHex(value), title: 'Value, in hexadecimal digits', toValue: fromHex };
  }

  return text === lines
    ? { text, title: 'Value', toValue: toBytes }
    : {
        text: lines,
        title: 'Value; its lines end with \\r\\n, and will again',
        toValue: (edited) => toBytes(edited.replaceAll('\n', '\r\n')),
      };
}

/**
 * @param {HTMLElement} place
 * @param {Uint8Array} key
 * @param {KeyValue | null} seen The value that the user starts from.
 * @param {Form} [form]
 */
export function drawEditor(place, key, seen, form = formOf(seen?.value ?? new Uint8Array())) {
  const { text, title, toValue } = form;
  const field = h('textarea', { rows: 16, spellcheck: false, dir: 'ltr', value: text });
  const fault = h('p', { class: 'fault', role: 'alert' });
  const save = async (/** @type {Event} */ event) => {
    event.preventDefault();
    const value = toValue(field.value);
    if (!value) {
      fill(fault, 'This value is bytes: write pairs of hexadecimal digits.');
      return;
    }

    if (seen && typeOf(seen.value) === 'JSON' && !(await acceptsAsJson(field, toText(value) ?? '', toValue !== fromHex))) {
      return;
    }

    try {
      await write(place, key, seen, value, { ...form, text: field.value });
    } catch (error) {
      fill(fault, /** @type {Error} */ (error).message);
    }
  };
  fill(
    place,
    h(
      'form',
      { class: 'editor', onsubmit: save },
      h('label', {}, title, field),
      showLines(text) !== text && h('p', { class: 'hint' }, 'This text has characters that cannot be seen here.'),
      fault,
      h(
        'div',
        { class: 'buttons' },
        h('button', { class: 'main' }, 'Save'),
        h('button', { type: 'button', onclick: () => reopen(key) }, 'Cancel'),
        parseJson(text) instanceof Object &&
          h('button', { type: 'button', onclick: () => (field.value = formatJson(field.value)) }, 'Format'),
      ),
    ),
  );
  field.focus();
}

/**
 * Whether a value that was JSON may be saved: it still is JSON, or the user wants it anyway. If not, the cursor goes to the error.
 *
 * @param {HTMLTextAreaElement} field
 * @param {string} value
 * @param {boolean} isInField Whether the field shows the value as text.
 */
async function acceptsAsJson(field, value, isInField) {
  const text = isInField ? field.value : value;
  const error = findJsonError(text);
  if (!error) {
    return true;
  }

  const { at, expected } = error;
  const lines = text.slice(0, at).split('\n');
  const before = [...lines[lines.length - 1]];
  const rest = text.slice(at, at + EXCERPT).split('\n')[0];
  const isWanted = await ask('This is no longer valid JSON', (/** @type {(result: boolean | null) => void} */ close) => [
    h('p', {}, `Line ${lines.length}, column ${before.length + 1}: expected ${expected}.`),
    h('pre', { dir: 'ltr' }, before.slice(-EXCERPT).join(''), h('mark', {}, rest || ' ')),
    h(
      'div',
      { class: 'buttons' },
      h('button', { autofocus: true, onclick: () => close(null) }, 'Keep editing'),
      h('button', { class: 'danger', onclick: () => close(true) }, 'Save anyway'),
    ),
  ]);
  if (!isWanted && isInField) {
    field.setSelectionRange(at, at);
    field.focus();
  }

  return isWanted;
}

/**
 * @param {HTMLElement} place
 * @param {Uint8Array} key
 * @param {KeyValue | null} seen
 * @param {Uint8Array} value
 * @param {Form} form
 */
async function write(place, key, seen, value, form) {
  const put = {
    request_put: { key: toBase64(key), value: toBase64(value), ignore_lease: seen !== null && seen.lease !== '0' },
  };
  const { done, revision, now } = await writeIfUnchanged(key, seen?.modified ?? 0, put);
  if (done) {
    toldPut(key, value, put.request_put.ignore_lease);
    notify(now ? `The key already has this value, since revision ${revision}.` : `Saved at revision ${revision}.`);
    reopen(key);
    return;
  }

  const overwrites = await ask('Somebody else saved first', (/** @type {(result: boolean | null) => void} */ close) => [
    h(
      'p',
      {},
      now ? `Revision ${now.modified} has another value than the one that you started from.` : 'The key was deleted meanwhile.',
    ),
    h('p', {}, 'Lines with − are theirs, lines with + are yours:'),
    diffView(now ? toLines(now.value) : [], toLines(value)),
    h(
      'div',
      { class: 'buttons' },
      h('button', { autofocus: true, onclick: () => close(null) }, 'Keep editing'),
      h('button', { onclick: () => close(false) }, 'Keep theirs'),
      h('button', { class: 'danger', onclick: () => close(true) }, 'Save mine over it'),
    ),
  ]);
  if (overwrites) {
    await write(place, key, now, value, form);
  } else if (overwrites === false) {
    reopen(key);
  } else {
    drawEditor(place, key, now, form);
  }
}

/**
 * Shows a key as it is now.
 *
 * @param {Uint8Array} key
 */
export function reopen(key) {
  const target = link('key', { key: toParameter(key) });
  if (location.hash === target) {
    redraw();
  } else {
    location.replace(target);
  }
}
