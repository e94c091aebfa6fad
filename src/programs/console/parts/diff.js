import { h } from './dom.js';

/**
 * Comparing takes time and memory for each pair of an old and a new line. With more pairs than this, everything between the
 * common beginning and the common end is shown as changed.
 */
const MOST = 4_000_000;

/**
 * @typedef {{ kind: 'same' | 'old' | 'new', line: string }} Change
 *
 * @param {string[]} old
 * @param {string[]} fresh
 * @returns {Change[]} The lines of both in order: those of the longest common subsequence once.
 */
export function diff(old, fresh) {
  let start = 0;
  while (start < old.length && start < fresh.length && old[start] === fresh[start]) {
    start++;
  }

  let end = 0;
  while (end < old.length - start && end < fresh.length - start && old[old.length - 1 - end] === fresh[fresh.length - 1 - end]) {
    end++;
  }

  return [
    ...old.slice(0, start).map((line) => /** @type {Change} */ ({ kind: 'same', line })),
    ...middle(old.slice(start, old.length - end), fresh.slice(start, fresh.length - end)),
    ...old.slice(old.length - end).map((line) => /** @type {Change} */ ({ kind: 'same', line })),
  ];
}

/**
 * @param {string[]} old
 * @param {string[]} fresh
 * @returns {Change[]}
 */
function middle(old, fresh) {
  /** @type {Change[]} */
  const changes = [];
  const width = fresh.length + 1;
  if (old.length * fresh.length > MOST) {
    return [
      ...old.map((line) => /** @type {Change} */ ({ kind: 'old', line })),
      ...fresh.map((line) => /** @type {Change} */ ({ kind: 'new', line })),
    ];
  }

  // common[i, j]: how long the longest common subsequence of the lines from i and from j on is.
  const common = new Uint32Array((old.length + 1) * width);
  for (let i = old.length - 1; i >= 0; i--) {
    for (let j = fresh.length - 1; j >= 0; j--) {
      common[i * width + j] =
        old[i] === fresh[j]
          ? common[(i + 1) * width + j + 1] + 1
          : Math.max(common[(i + 1) * width + j], common[i * width + j + 1]);
    }
  }

  let i = 0;
  let j = 0;
  while (i < old.length || j < fresh.length) {
    if (i < old.length && j < fresh.length && old[i] === fresh[j]) {
      changes.push({ kind: 'same', line: old[i++] });
      j++;
    } else if (j >= fresh.length || (i < old.length && common[(i + 1) * width + j] >= common[i * width + j + 1])) {
      changes.push({ kind: 'old', line: old[i++] });
    } else {
      changes.push({ kind: 'new', line: fresh[j++] });
    }
  }

  return changes;
}

/**
 * @param {string[]} old
 * @param {string[]} fresh
 */
export function diffView(old, fresh) {
  const signs = { same: ' ', old: '−', new: '+' };
  const changes = diff(old, fresh);
  return changes.every(({ kind }) => kind === 'same')
    ? h('p', {}, 'They are the same.')
    : h(
        'pre',
        { class: 'diff' },
        ...changes.slice(0, 5000).map(({ kind, line }) => h('span', { class: kind }, `${signs[kind]} ${line.slice(0, 2000)}\n`)),
      );
}
