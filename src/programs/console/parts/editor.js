import { session, writeIfUnchanged } from './api.js';
import { fromHex, showLines, toBase64, toBytes, toHex, toParameter, toText } from './bytes.js';
import { toldPut } from './command.js';
import { diffView } from './diff.js';
import { fill, h } from './dom.js';
import { findJsonError, formatJson, parseJson } from './json.js';
import { ask, notify, unfinished } from './notice.js';
import { here, link, redraw } from './route.js';
import { typeOf } from './values.js';

/** @typedef {import('./api.js').KeyValue} KeyValue */

/**
 * @typedef {object} Form How a value is edited.
 * @property {string} text
 * @property {string} title
 * @property {(text: string) => Uint8Array | null} toValue Null for a text that is no value.
 */

/** The characters that are shown on each side of an error. */
const EXCERPT = 30;

/** How an object or an array begins. A section of an INI file does not match. */
const JSON_START = /^\s*(\{|\[\s*[[{"\d])/;

/** @type {Map<string, { seen: KeyValue | null, form: Form }>} Edits that are neither saved nor cancelled, by user and key. */
const drafts = new Map();

/** @param {Uint8Array} key */
const draftName = (key) => `${toHex(key)} ${session.user}`;

/** @param {Uint8Array} key */
export const hasDraft = (key) => drafts.has(draftName(key));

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
 * @param {KeyValue | null} current The value to start from, unless an earlier edit of this key is continued.
 * @param {AbortSignal} signal
 */
export function drawEditor(place, key, current, signal) {
  const name = draftName(key);
  const { seen, form } = drafts.get(name) ?? { seen: current, form: formOf(current?.value ?? new Uint8Array()) };
  const { text, title, toValue } = form;
  const keep = () => (drafts.set(name, { seen, form: { ...form, text: field.value } }), unfinished.add(name));
  const close = () => (drafts.delete(name), unfinished.delete(name), signal.aborted || reopen(key));
  const field = h('textarea', { rows: 16, spellcheck: false, dir: 'ltr', value: text, oninput: keep });
  const back = h('a', { href: link('key', keyParameters(key)) }, 'Your edit is not saved yet. Return to it');
  signal.addEventListener('abort', () => drafts.has(name) && location.hash !== back.hash && notify(back));
  const fault = h('p', { class: 'fault', role: 'alert' });
  const save = async (/** @type {Event} */ event) => {
    event.preventDefault();
    const value = toValue(field.value);
    if (!value) {
      fill(fault, 'This value is bytes: write pairs of hexadecimal digits.');
      return;
    }

    const old = seen?.value ?? new Uint8Array();
    const isMeantAsJson = typeOf(old) === 'JSON' || JSON_START.test(toText(old) ?? '') || JSON_START.test(field.value);
    if (isMeantAsJson && !(await acceptsAsJson(field, toText(value) ?? '', toValue !== fromHex))) {
      return;
    }

    try {
      if (await write(key, seen, value)) {
        close();
      }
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
        h('button', { type: 'button', onclick: close }, 'Cancel'),
        parseJson(text) instanceof Object &&
          h('button', { type: 'button', onclick: () => ((field.value = formatJson(field.value)), keep()) }, 'Format'),
      ),
    ),
  );
  field.focus();
}

/**
 * Whether a value that is meant as JSON may be saved: it is JSON, or the user wants it anyway. If not, the cursor goes to the error.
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
  const isWanted = await ask('This is not valid JSON', (/** @type {(result: boolean | null) => void} */ close) => [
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
 * @param {Uint8Array} key
 * @param {KeyValue | null} seen
 * @param {Uint8Array} value
 * @returns {Promise<boolean>} Whether the edit has ended. If not, it still starts from the same value, so a conflict comes up again.
 */
async function write(key, seen, value) {
  const put = {
    request_put: { key: toBase64(key), value: toBase64(value), ignore_lease: seen !== null && seen.lease !== '0' },
  };
  const { done, revision, now } = await writeIfUnchanged(key, seen?.modified ?? 0, put);
  if (done) {
    toldPut(key, value, put.request_put.ignore_lease);
    notify(now ? `The key already has this value, since revision ${revision}.` : `Saved at revision ${revision}.`);
    return true;
  }

  const overwrites = await ask('Somebody else saved first', (/** @type {(result: boolean | null) => void} */ close) => [
    h(
      'p',
      {},
      now ? `Revision ${now.modified} has another value than the one that you started from.` : 'The key was deleted meanwhile.',
    ),
    h('p', {}, 'Lines with − are theirs, lines with + are yours:'),
    diffView(now?.value, value),
    h(
      'div',
      { class: 'buttons' },
      h('button', { autofocus: true, onclick: () => close(null) }, 'Keep editing'),
      h('button', { onclick: () => close(false) }, 'Keep theirs'),
      h('button', { class: 'danger', onclick: () => close(true) }, 'Save mine over it'),
    ),
  ]);
  return overwrites ? write(key, now, value) : overwrites === false;
}

/** @param {Uint8Array} key Returns the parameters of its page, which keeps the separator of the current one. */
export const keyParameters = (key) => ({ key: toParameter(key), separator: here().parameters.get('separator') });

/**
 * Shows a key as it is now.
 *
 * @param {Uint8Array} key
 */
export function reopen(key) {
  const target = link('key', keyParameters(key));
  if (location.hash === target) {
    redraw();
  } else {
    location.replace(target);
  }
}
