import { session } from './api.js';
import { fromParameter, show, toBase64, toParameter } from './bytes.js';
import { link } from './route.js';

/**
 * The way back from an undo, an import, a copy or a rename. The host gets the plan's request again, with the revision before its
 * first write, and finds the keys that still hold what it wrote.
 *
 * @typedef {{ from: Uint8Array, to: Uint8Array, isFolder: boolean, isRename: boolean, separator: string, leasedKeys: string }}
 *   Move
 * @typedef {{ title: string, route: string, request: object, prefix: Uint8Array, words: import('./command.js').Word[] }} Origin
 *   A plan, with the words of its command.
 */

/** @type {(Origin & { start: number, user: string }) | undefined} A file does not fit into a link. */
let lastImport;

/** @type {(origin: Origin, start: number) => string} */
export function linkBackFromImport(origin, start) {
  lastImport = { ...origin, start, user: session.user };
  return link('undo', { of: 'import', start });
}

/** @type {(move: Move, start: number) => string} */
export const linkBackFromMove = ({ from, to, isFolder, isRename, separator, leasedKeys }, start) =>
  link('undo', {
    of: isRename ? 'rename' : 'copy',
    from: toParameter(from),
    to: toParameter(to),
    isFolder,
    separator,
    leasedKeys,
    start,
  });

/** @param {Move} move */
export const moveRequest = ({ from, to, isFolder, isRename, separator, leasedKeys }) => ({
  from: toBase64(from),
  to: toBase64(to),
  isFolder,
  isRename,
  separator,
  leasedKeys,
});

/** @type {(move: Move, overwrites?: boolean) => import('./command.js').Word[]} */
export function moveWords({ from, to, isFolder, isRename, separator, leasedKeys }, overwrites = false) {
  const flags = [
    isFolder && '--prefix',
    isFolder && separator !== '/' && `--separator=${separator}`,
    overwrites && '--overwrite',
    leasedKeys !== 'skip' && `--leased-keys=${leasedKeys}`,
  ].filter((flag) => flag !== false);
  return [isRename ? 'rename' : 'copy', ...flags, from, to];
}

/**
 * @param {URLSearchParams} parameters Those of a link to the page of undoing.
 * @returns {Origin | null} The import, copy or rename that it names.
 */
export function originOf(parameters) {
  const [kind, start] = [parameters.get('of'), Number(parameters.get('start'))];
  if (kind === 'import') {
    if (lastImport?.start !== start || lastImport.user !== session.user) {
      const flags = `--start-revision=${start} --reverse`;
      throw new Error(`This tab no longer has the imported file. To go back, give it to etcdctl import with ${flags}.`);
    }

    return lastImport;
  }

  if (kind !== 'copy' && kind !== 'rename') {
    return null;
  }

  const move = {
    from: fromParameter(parameters.get('from') ?? ''),
    to: fromParameter(parameters.get('to') ?? ''),
    isFolder: parameters.has('isFolder'),
    isRename: kind === 'rename',
    separator: parameters.get('separator') ?? '',
    leasedKeys: parameters.get('leasedKeys') ?? 'skip',
  };
  const title = `Undo the ${kind} of ${show(move.from)} to ${show(move.to)}`;
  return { title, route: 'move/plan', request: moveRequest(move), prefix: move.from, words: moveWords(move) };
}
