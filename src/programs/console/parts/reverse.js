import { fromParameter, show, toBase64, toBytes, toParameter } from './bytes.js';

/**
 * The way back from an undo, an import, a copy or a rename. The host gets the plan's request again, with the revision before its
 * first write, and finds the keys that still hold what it wrote. The address of the page has all of that, except for a file.
 *
 * @typedef {import('./command.js').Word} Word
 * @typedef {{ from: Uint8Array, to: Uint8Array, isFolder: boolean, isRename: boolean, separator: string, leasedKeys: string }}
 *   Move
 * @typedef {{ name: string, prefix: Uint8Array, destination: Uint8Array, deletes: boolean, leasedKeys: string }} Import With the
 *   name of its file.
 * @typedef {{ title: string, route: string, request: object, prefix: Uint8Array, words: Word[], program?: string }} Origin
 *   A plan, with the words of its command.
 */

/** @param {Move} move */
export const moveParameters = ({ from, to, isFolder, isRename, separator, leasedKeys }) => ({
  of: isRename ? 'rename' : 'copy',
  from: toParameter(from),
  to: toParameter(to),
  isFolder,
  separator,
  leasedKeys,
});

/**
 * @param {Import} options
 * @param {{ scope: Uint8Array, revision: number, digest: string }} plan
 */
export const importParameters = ({ name, prefix, destination, deletes, leasedKeys }, { scope, revision, digest }) => ({
  of: 'import',
  name,
  from: toParameter(prefix),
  to: toParameter(destination),
  deletes,
  leasedKeys,
  prefix: toParameter(scope),
  revision,
  digest,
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

/** @type {(move: Move, overwrites?: boolean) => Word[]} */
export function moveWords({ from, to, isFolder, isRename, separator, leasedKeys }, overwrites = false) {
  const flags = [
    isFolder && '--prefix',
    isFolder && separator !== '/' && `--separator=${separator}`,
    overwrites && '--overwrite',
    leasedKeys !== 'skip' && `--leased-keys=${leasedKeys}`,
  ].filter((flag) => flag !== false);
  return [isRename ? 'rename' : 'copy', ...flags, from, to];
}

/** @type {(options: Import) => Word[]} */
export function importWords({ name, prefix, destination, deletes, leasedKeys }) {
  const prefixes = [
    { flag: 'prefix', value: prefix },
    { flag: 'dest-prefix', value: destination },
  ];
  return [
    'import',
    toBytes(name),
    ...prefixes.filter(({ value }) => value.length),
    ...(deletes ? ['--delete'] : []),
    ...(leasedKeys === 'skip' ? [] : [`--leased-keys=${leasedKeys}`]),
  ];
}

/**
 * @param {URLSearchParams} parameters Those of a link to the page of undoing.
 * @returns {Origin} The undo that it names, or with the parameter "start", the way back from a plan.
 */
export function originOf(parameters) {
  const origin = planOf(parameters);
  const start = parameters.get('start');
  return start ? { ...origin, words: [...origin.words, `--start-revision=${start}`, '--reverse'] } : origin;
}

/** @type {(parameters: URLSearchParams) => Origin} */
function planOf(parameters) {
  const [prefix, from, to] = ['prefix', 'from', 'to'].map((name) => fromParameter(parameters.get(name) ?? ''));
  const [revision, until] = ['revision', 'until'].map((name) => Number(parameters.get(name) ?? 0));
  const [kind, leasedKeys] = [parameters.get('of'), parameters.get('leasedKeys') ?? 'skip'];
  if (kind === 'copy' || kind === 'rename') {
    const separator = parameters.get('separator') ?? '';
    const move = { from, to, isFolder: parameters.has('isFolder'), isRename: kind === 'rename', separator, leasedKeys };
    const title = `Undo the ${kind} of ${show(from)} to ${show(to)}`;
    return { title, route: 'move/plan', request: moveRequest(move), prefix: from, words: moveWords(move) };
  }

  if (kind === 'import') {
    const name = parameters.get('name') ?? '';
    const words = importWords({ name, prefix: from, destination: to, deletes: parameters.has('deletes'), leasedKeys });
    return {
      title: `Undo the import of ${name}`,
      route: 'import/plan',
      request: { revision },
      prefix,
      words: [...words, `--plan-revision=${revision}`, `--plan-digest=${parameters.get('digest')}`],
    };
  }

  const keys = prefix.length ? show(prefix) : 'all keys';
  return {
    title: parameters.has('start')
      ? `Revert the undo of ${keys} to revision ${revision}`
      : `Put ${keys} back to revision ${revision}`,
    route: 'undo/plan',
    request: { prefix: toBase64(prefix), revision, until },
    prefix,
    words: [
      'undo',
      prefix.length ? prefix : '--all-keys',
      `--revision=${revision}`,
      ...(until ? [`--until-revision=${until}`] : []),
    ],
    program: 'etcdutl',
  };
}
