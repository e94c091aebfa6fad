import { show, showText, size, toText } from './bytes.js';
import { facts, h } from './dom.js';
import { isRawNumber, parseJson } from './json.js';
import { fields, kubernetesObject } from './protobuf.js';

/** Shows values by their type. Whatever is stored, it is only ever text on the page. */

/** Characters of a text, and lines of hexadecimal digits, that are shown at a time. */
const PIECE = 50_000;
const HEX_LINES = 256;

/** Members of a JSON value that are shown at a time. */
const MEMBERS = 200;

/** Characters of a JSON value that is shown unfolded. */
const UNFOLDED = 2000;

/**
 * @param {Uint8Array} bytes
 * @returns {'empty' | 'JSON' | 'YAML' | 'number' | 'text' | 'Kubernetes' | 'protobuf' | 'bytes'}
 */
export function typeOf(bytes) {
  if (!bytes.length) {
    return 'empty';
  }

  if (kubernetesObject(bytes)) {
    return 'Kubernetes';
  }

  const text = toText(bytes);
  if (text === null || /[\u0000-\u0008\u000e-\u001a]/.test(text)) {
    return fields(bytes)?.length ? 'protobuf' : 'bytes';
  }

  if (/^\s*-?\d+(\.\d+)?([eE][+-]?\d+)?\s*$/.test(text)) {
    return 'number';
  }

  if (/^\s*[{["]/.test(text) && parseJson(text) !== undefined) {
    return 'JSON';
  }

  const lines = text
    .slice(0, PIECE)
    .split('\n')
    .filter((line) => line.trim() && !line.startsWith('#'));
  return lines.length > 1 && lines.every((line) => /^\s*(- |---|[\w."'/-]+:( |$)|\s)/.test(line)) ? 'YAML' : 'text';
}

/**
 * @param {Uint8Array} bytes
 * @returns {HTMLElement}
 */
export function valueView(bytes) {
  const type = typeOf(bytes);
  const text = toText(bytes) ?? '';
  return h(
    'div',
    { class: 'value', tabindex: 0, role: 'region', 'aria-label': 'Value' },
    h('p', { class: 'about' }, type === 'empty' ? 'empty' : `${type}, ${size(bytes.length)}`),
    ...contentOf(type, bytes, text),
  );
}

/**
 * @param {ReturnType<typeof typeOf>} type
 * @param {Uint8Array} bytes
 * @param {string} text
 * @returns {import('./dom.js').Child[]}
 */
function contentOf(type, bytes, text) {
  switch (type) {
    case 'empty':
      return [];
    case 'JSON': {
      const value = parseJson(text);
      return [
        // Kubernetes stores custom resources as JSON.
        value.apiVersion && value.kind && objectFacts({ version: value.apiVersion, kind: value.kind, ...value.metadata }),
        h('div', { class: 'json' }, json(value, true, text.length <= UNFOLDED)),
        later('As it is stored', () => long(text)),
      ];
    }
    case 'Kubernetes': {
      const found = /** @type {NonNullable<ReturnType<typeof kubernetesObject>>} */ (kubernetesObject(bytes));
      return [objectFacts(found), later('Fields', () => message(found.object, true)), later('Bytes', () => hex(bytes))];
    }
    case 'protobuf':
      return [message(bytes, true), later('Bytes', () => hex(bytes))];
    case 'bytes':
      return [hex(bytes)];
    case 'YAML':
      return [text.length <= PIECE ? yaml(text) : long(text)];
    default:
      return [long(text)];
  }
}

/**
 * Something that is made when the user opens it: a value may be huge.
 *
 * @param {string} title
 * @param {() => Node} make
 */
function later(title, make) {
  const fold = h('details', { ontoggle: () => fold.children.length === 1 && fold.append(make()) }, h('summary', {}, title));
  return fold;
}

/**
 * A text of any length, a piece at a time.
 *
 * @param {string} text
 * @returns {HTMLElement}
 */
function long(text) {
  const shown = h('pre', { dir: 'ltr' }, text.slice(0, PIECE));
  let at = PIECE;
  const more = h(
    'button',
    {
      onclick: () => {
        shown.append(h('span', {}, text.slice(at, at + PIECE)));
        at += PIECE;
        more.hidden = at >= text.length;
      },
    },
    'Show more',
  );
  return h('div', {}, shown, text.length > PIECE && more);
}

/** @param {string} text With the names and the comments in colours. */
function yaml(text) {
  const colour = (/** @type {string} */ line) => {
    const [, indent = '', name = '', rest = line] = /^([\s-]*)([^\s:#][^:#]*)(:(?:\s.*)?)$/.exec(line) ?? [];
    return line.trimStart().startsWith('#')
      ? h('span', { class: 'about' }, `${line}\n`)
      : h('span', {}, indent, h('span', { class: 'name' }, name), `${rest}\n`);
  };
  return h('pre', { class: 'json', dir: 'ltr' }, ...text.split('\n').map(colour));
}

/** @param {{ version: string, kind: string, namespace?: string, name?: string }} found */
const objectFacts = ({ version, kind, namespace, name }) =>
  facts([
    ['Kind', `${kind} (${version})`],
    ['Name', name && String(name)],
    ['Namespace', namespace && String(namespace)],
  ]);

/**
 * A list that is folded, and whose items are made a piece at a time when they are first seen.
 *
 * @template T
 * @param {import('./dom.js').Child[]} title
 * @param {T[]} items
 * @param {(item: T) => HTMLElement} make
 * @param {boolean} isOpen
 */
function folded(title, items, make, isOpen) {
  const list = h('ul');
  const more = h('button', { class: 'plain', onclick: () => add() }, 'more…');
  const add = () => {
    const from = list.children.length;
    list.append(...items.slice(from, from + MEMBERS).map((item) => h('li', {}, make(item))));
    more.hidden = list.children.length >= items.length;
  };
  const fold = h('details', { open: isOpen }, h('summary', {}, ...title), list, items.length > MEMBERS && more);
  if (isOpen) {
    add();
  } else {
    fold.addEventListener('toggle', () => list.children.length === 0 && add());
  }

  return fold;
}

/**
 * @param {any} value
 * @param {boolean} isOpen
 * @param {boolean} isAllOpen With all that is in it.
 * @param {import('./dom.js').Child[]} [title]
 * @returns {HTMLElement}
 */
function json(value, isOpen, isAllOpen, title = []) {
  if (value === null || typeof value !== 'object' || isRawNumber(value)) {
    const text = JSON.stringify(value);
    const type = value === null ? 'null' : typeof value === 'object' ? 'number' : typeof value;
    return h('div', {}, title, h('span', { class: type }, text.length > 2000 ? `${text.slice(0, 2000)}…` : text));
  }

  const isArray = Array.isArray(value);
  const entries = Object.entries(value);
  const [open, close] = isArray ? '[]' : '{}';
  return entries.length === 0
    ? h('div', {}, title, open + close)
    : folded(
        [...title, `${open} ${entries.length} ${close}`],
        entries,
        ([name, each]) => json(each, isAllOpen, isAllOpen, isArray ? [] : [h('span', { class: 'name' }, showText(name)), ': ']),
        isOpen,
      );
}

/**
 * @param {Uint8Array} bytes
 * @param {boolean} isOpen
 * @param {import('./dom.js').Child[]} [title]
 */
function message(bytes, isOpen, title = []) {
  const found = fields(bytes) ?? [];
  const count = `${found.length} ${found.length === 1 ? 'field' : 'fields'}`;
  return h('div', { class: 'json' }, folded([...title, count], found, fieldView, isOpen));
}

/** @param {import('./protobuf.js').Field} field */
function fieldView({ number, value, bytes }) {
  const title = [h('span', { class: 'name' }, String(number)), ': '];
  if (value !== null) {
    return h('div', {}, title, h('span', { class: 'number' }, value.toString()));
  }

  const text = toText(bytes);
  return text !== null && !/[\u0000-\u0008\u000e-\u001f]/.test(text)
    ? h('div', {}, title, h('span', { class: 'string' }, JSON.stringify(text.slice(0, 2000))))
    : fields(bytes)?.length
      ? message(bytes, false, title)
      : h('div', {}, title, show(bytes.subarray(0, 200)));
}

/**
 * @param {Uint8Array} bytes
 * @returns {HTMLElement}
 */
function hex(bytes) {
  const shown = h('pre', { class: 'hex' });
  let line = 0;
  const more = h('button', {}, 'Show more');
  const add = () => {
    const last = Math.min(line + HEX_LINES, Math.ceil(bytes.length / 16));
    const lines = [];
    for (; line < last; line++) {
      const part = Array.from(bytes.subarray(line * 16, line * 16 + 16));
      const digits = part.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
      const letters = part.map((byte) => (byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('');
      lines.push(`${(line * 16).toString(16).padStart(8, '0')}  ${digits.padEnd(47)}  ${letters}\n`);
    }

    shown.append(lines.join(''));
    more.hidden = line * 16 >= bytes.length;
  };
  more.onclick = add;
  add();
  return h('div', {}, shown, bytes.length > HEX_LINES * 16 && more);
}
