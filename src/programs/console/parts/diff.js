import { compare, counted, toHex, toText } from './bytes.js';
import { fill, h } from './dom.js';
import { formatJson, parseJson } from './json.js';

/**
 * @typedef {{ kind: 'same' | 'old' | 'new' | 'about', line: string }} Row
 * @typedef {{ isAdded: boolean, x: number, before: Edit | null }} Edit With the number of old lines up to its end.
 */

/** Comparing takes time in proportion to the square of the changed lines. With more than this, all lines are shown as changed. */
const MOST_EDITS = 2000;

/** The unchanged lines that are shown next to a change, and the rows that are drawn at a time. */
const CONTEXT = 3;
const PIECE = 2000;

/** A longer line is split after its commas, where an edit moves no later split, and at this length. */
const LONGEST_LINE = 200;
const PART = new RegExp(`[^,]{1,${LONGEST_LINE}},?|,`, 'gu');

/**
 * Shows all lines in which two values differ, and folds the others.
 *
 * @param {Uint8Array | undefined} old Undefined if the key does not exist.
 * @param {Uint8Array | undefined} fresh
 */
export function diffView(old, fresh) {
  if (old && fresh ? compare(old, fresh) === 0 : old === fresh) {
    return h('p', {}, 'They are the same.');
  }

  const [before, after] = toLines([old, fresh]);
  const rows = fold(diff(before, after));
  const signs = { same: ' ', old: '−', new: '+', about: '…' };
  const shown = h('pre', { class: 'diff' });
  const add = () => {
    shown.append(...rows.splice(0, PIECE).map(({ kind, line }) => h('span', { class: kind }, `${signs[kind]} ${line}\n`)));
    fill(more, `Show more: ${counted(rows.length, 'line')} not shown`);
    more.hidden = !rows.length;
  };
  const more = h('button', { type: 'button', onclick: add });
  add();
  return h('div', {}, shown, more);
}

/**
 * Both values get the same form, and only one that hides no difference. So JSON is indented only if both have no blanks to lose.
 *
 * @param {(Uint8Array | undefined)[]} values
 */
function toLines(values) {
  const texts = values.map((value) => value && toText(value));
  if (texts.includes(null)) {
    return values.map((value) =>
      value
        ? (toHex(value)
            .replace(/../g, '$& ')
            .match(/.{1,48}/g) ?? [''])
        : [],
    );
  }

  const isCompact = texts.every((text) => typeof text !== 'string' || JSON.stringify(parseJson(text)) === text);

  // The mark tells a split line from two lines.
  const split = (/** @type {string} */ line) =>
    line.length <= LONGEST_LINE ? line : [...line.matchAll(PART)].map(([part], index) => (index ? `↪ ${part}` : part));
  return texts.map((text) => (typeof text === 'string' ? (isCompact ? formatJson(text) : text).split('\n').flatMap(split) : []));
}

/**
 * @param {string[]} old
 * @param {string[]} fresh
 * @returns {Row[]} The lines of both in order, and those that they share once.
 */
function diff(old, fresh) {
  /** @type {(kind: Row['kind'], lines: string[]) => Row[]} */
  const rowsOf = (kind, lines) => lines.map((line) => ({ kind, line }));
  let edit = findEdits(old, fresh);
  if (edit === undefined) {
    const cut = `the comparison is cut after ${MOST_EDITS.toLocaleString('en')} differences, so all lines are shown as changed`;
    return [...rowsOf('about', [cut]), ...rowsOf('old', old), ...rowsOf('new', fresh)];
  }

  const parts = [];
  let [x, y] = [old.length, fresh.length];
  for (; edit; edit = edit.before) {
    parts.push(rowsOf('same', old.slice(edit.x, x)));
    [x, y] = [edit.x, y - (x - edit.x)];
    parts.push(edit.isAdded ? rowsOf('new', [fresh[--y]]) : rowsOf('old', [old[--x]]));
  }

  return [rowsOf('same', old.slice(0, x)), ...parts.reverse()].flat();
}

/**
 * The greedy algorithm of Myers (1986): for each number of edits, how far each diagonal of the two lists can be followed.
 *
 * @param {string[]} old
 * @param {string[]} fresh
 * @returns {Edit | null | undefined} The last of the fewest edits; undefined if they are too many.
 */
function findEdits(old, fresh) {
  /** @type {{ x: number, edit: Edit | null }[]} By diagonal, with the main one in the middle. */
  const ends = Array(2 * MOST_EDITS + 3).fill({ x: 0, edit: null });
  for (let count = 0; count <= MOST_EDITS; count++) {
    for (let diagonal = -count; diagonal <= count; diagonal += 2) {
      const [left, above] = [ends[MOST_EDITS + diagonal], ends[MOST_EDITS + diagonal + 2]];
      const isAdded = diagonal === -count || (diagonal !== count && left.x < above.x);
      let x = isAdded ? above.x : left.x + 1;
      const edit = count ? { isAdded, x, before: (isAdded ? above : left).edit } : null;
      while (x < old.length && old[x] === fresh[x - diagonal]) {
        x++;
      }

      if (x === old.length && x - diagonal === fresh.length) {
        return edit;
      }

      ends[MOST_EDITS + diagonal + 1] = { x, edit };
    }
  }
}

/** @type {(rows: Row[]) => Row[]} */
function fold(rows) {
  let hidden = 0;
  const isFar = (/** @type {number} */ index) =>
    index < rows.length && rows.slice(Math.max(0, index - CONTEXT), index + CONTEXT + 1).every(({ kind }) => kind === 'same');
  return rows.flatMap((row, index) => {
    hidden = isFar(index) ? hidden + 1 : 0;
    return hidden ? (isFar(index + 1) ? [] : { kind: 'about', line: counted(hidden, 'unchanged line') }) : row;
  });
}
