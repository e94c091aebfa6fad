import { compare, fromHex, showLines, toBytes, toHex, toParameter, toText } from './bytes.js';
import { diffView } from './diff.js';
import { fill, h } from './dom.js';
import { findJsonError, formatJson } from './json.js';
import { ask, notify, unfinished } from './notice.js';
import { mayChange } from './rights.js';
import { here, link, redraw } from './route.js';
import { typeOf } from './values.js';
import { putValue } from './writes.js';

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
const JSON_START = /^\s*(\{|\[\s*([[{"\d]|-\d|\w+\s*,)|\[ *\r?\n)/;

/** @type {Map<string, { seen: KeyValue | null, form: Form }>} Edits that are neither saved nor cancelled, by key. */
const drafts = new Map();

/** @param {Uint8Array} key */
export const hasDraft = (key) => drafts.has(toHex(key));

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
  const name = toHex(key);
  const { seen, form } = drafts.get(name) ?? { seen: current, form: formOf(current?.value ?? new Uint8Array()) };
  const { text, title, toValue } = form;
  const old = seen?.value ?? new Uint8Array();
  const wasJson = typeOf(old) === 'JSON' || JSON_START.test(toText(old) ?? '');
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

    const isMeantAsJson = wasJson || JSON_START.test(field.value);
    if (isMeantAsJson && !(await acceptsAsJson(field, toText(value) ?? '', toValue !== fromHex))) {
      return;
    }

    const draft = drafts.get(name);
    setSaving(true);
    try {
      // The user may have left the page meanwhile, returned, and typed more.
      if ((await write(key, seen, value, seen?.lease ?? '0')) && drafts.get(name) === draft) {
        close();
        return;
      }
    } catch (error) {
      const { message } = /** @type {Error} */ (error);
      fill(fault, message);
      if (signal.aborted) {
        notify(`Saving has failed: ${message}`, 'error');
      }
    }

    setSaving(false);
    field.focus();
  };
  const format = () => {
    const error = findJsonError(field.value);
    fill(fault, error && `This is not valid JSON. ${describeError(field.value, error)}`);
    if (error) {
      field.setSelectionRange(error.at, error.at);
      field.focus();
    } else {
      field.value = formatJson(field.value);
      keep();
    }
  };
  const saveButton = h('button', { class: 'main' }, 'Save');
  const buttons = h(
    'fieldset',
    { class: 'buttons' },
    mayChange({ key }) ? saveButton : h('span', { class: 'bad' }, 'You may no longer change this key.'),
    h('button', { type: 'button', onclick: close }, 'Cancel'),
    toValue !== fromHex && wasJson && h('button', { type: 'button', onclick: format }, 'Format'),
  );
  const setSaving = (/** @type {boolean} */ isSaving) => {
    field.readOnly = buttons.disabled = isSaving;
    fill(saveButton, isSaving ? 'Saving…' : 'Save');
    if (isSaving) {
      fill(fault);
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
      buttons,
    ),
  );
  field.focus();
}

/** @type {(text: string, error: { at: number, expected: string }) => string} */
function describeError(text, { at, expected }) {
  const lines = text.slice(0, at).split('\n');
  return `Line ${lines.length}, column ${[...lines[lines.length - 1]].length + 1}: expected ${expected}.`;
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

  const { at } = error;
  const before = [...(text.slice(0, at).split('\n').at(-1) ?? '')];
  const rest = text.slice(at, at + EXCERPT).split('\n')[0];
  const isWanted = await ask('This is not valid JSON', (/** @type {(result: boolean | null) => void} */ close) => [
    h('p', {}, describeError(text, error)),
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
 * @param {string} formerLease That of the value from which the edit started.
 * @returns {Promise<boolean>} Whether the edit has ended. If not, it still starts from the same value, so a conflict comes up again.
 */
async function write(key, seen, value, formerLease) {
  const outcome = await putValue(key, value, seen, formerLease);
  if (!outcome) {
    return false;
  }

  const { done, revision, now } = outcome;
  if (done) {
    notify(now ? `The key already has this value, since revision ${revision}.` : `Saved at revision ${revision}.`);
    return true;
  }

  const overwrites = await ask('Somebody else saved first', (/** @type {(result: boolean | null) => void} */ close) => [
    h('p', {}, describeConflict(seen, now)),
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
  return overwrites ? write(key, now, value, formerLease) : overwrites === false;
}

/** @type {(seen: KeyValue | null, now: KeyValue | null) => string} */
function describeConflict(seen, now) {
  if (!now) {
    return 'The key was deleted meanwhile.';
  }

  if (!seen || compare(seen.value, now.value) !== 0) {
    return `Revision ${now.modified} has another value than the one that you started from.`;
  }

  const change = now.lease === seen.lease ? 'has written the key anew' : 'has changed its lease';
  return `Revision ${now.modified} has the value that you started from, but somebody ${change}.`;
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
