/**
 * JSON whose numbers stay as they are written: those that a JavaScript number does not hold are kept as text.
 *
 * @param {string} text
 * @returns {any} Undefined if it is no JSON.
 */
export function parseJson(text) {
  const { rawJSON } = /** @type {any} */ (JSON);
  const keep = (/** @type {string} */ _, /** @type {any} */ value, /** @type {{ source?: string }} */ context) =>
    typeof value === 'number' && rawJSON && context?.source && String(value) !== context.source ? rawJSON(context.source) : value;
  try {
    return JSON.parse(text, /** @type {(name: string, value: any) => any} */ (keep));
  } catch {
    return undefined;
  }
}

/** @param {any} value Whether it is such a number. */
export const isRawNumber = (value) => /** @type {any} */ (JSON).isRawJSON?.(value) ?? false;

/** A string, an empty object or array, a punctuation mark, or any other value. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;

/**
 * Changes only the white space between tokens, so the order of names, duplicates, escapes and numbers stay as they are.
 *
 * @param {string} text
 * @returns {string} With a line for each member; what is no JSON as it is.
 */
export function formatJson(text) {
  if (parseJson(text) === undefined) {
    return text;
  }

  let depth = 0;
  const newLine = () => `\n${'  '.repeat(depth)}`;
  const format = (/** @type {string} */ token) => {
    switch (token) {
      case '{':
      case '[':
        depth++;
        return token + newLine();
      case '}':
      case ']':
        depth--;
        return newLine() + token;
      case ',':
        return token + newLine();
      case ':':
        return ': ';
      default:
        return token.startsWith('"') ? token : token.replace(/\s/g, '');
    }
  };
  return Array.from(text.matchAll(TOKEN), ([token]) => format(token)).join('');
}

const BLANKS = /[ \t\n\r]*/y;
const SCALAR = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const STRING_PIECE = /[^"\\\u0000-\u001f]+|\\["\\/bfnrt]|\\u[\da-fA-F]{4}/y;

/**
 * Finds where a text stops being JSON (RFC 8259). The messages of browsers differ, and many have no position.
 *
 * @param {string} text
 * @returns {{ at: number, expected: string } | null} Null if it is JSON.
 */
export function findJsonError(text) {
  let at = 0;
  const match = (/** @type {RegExp} */ pattern) => {
    pattern.lastIndex = at;
    return pattern.test(text) && ((at = pattern.lastIndex), true);
  };
  const take = (/** @type {string} */ mark) => match(BLANKS) && text[at] === mark && ++at > 0;
  const finishString = () => {
    while (match(STRING_PIECE));
    return text[at] === '"' && ++at > 0;
  };
  const inString = () => ({ at, expected: text[at] === '\\' ? 'a valid escape' : 'a closing quote' });

  /** @type {string[]} The brackets that close the open objects and arrays. */
  const open = [];
  for (;;) {
    if (open.at(-1) === '}') {
      if (!take('"')) {
        return { at, expected: 'a name in double quotes' };
      } else if (!finishString()) {
        return inString();
      } else if (!take(':')) {
        return { at, expected: 'a colon' };
      }
    }

    const closer = (take('{') && '}') || (take('[') && ']');
    if (closer && !take(closer)) {
      open.push(closer);
      continue;
    } else if (!closer && take('"')) {
      if (!finishString()) {
        return inString();
      }
    } else if (!closer && !match(SCALAR)) {
      return { at, expected: 'a value' };
    }

    while (open.length && take(open[open.length - 1])) {
      open.pop();
    }

    if (!open.length) {
      return match(BLANKS) && at === text.length ? null : { at, expected: 'the end of the text' };
    } else if (!take(',')) {
      return { at, expected: `a comma or ${open.at(-1)}` };
    }
  }
}
