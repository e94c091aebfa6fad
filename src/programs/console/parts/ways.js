import { host, ifError, range, session } from './api.js';
import { commandOf, copyButton, listWaysBack } from './command.js';
import { h } from './dom.js';
import { originOf } from './reverse.js';
import { link } from './route.js';

/**
 * The ways back from the plans that this tab has written. The list "Earlier" has them until the user logs out.
 *
 * @typedef {object} Way
 * @property {string} identity What all runs of one plan have in common.
 * @property {string} href The address of the page that goes back.
 * @property {number} start The revision before the first write.
 * @property {'not finished' | 'finished' | 'undone'} state Of the plan.
 * @property {string} [earlierRun] The address for an interrupted run that this way back does not cover.
 *
 * @typedef {object} Run A plan that is about to be written.
 * @property {string} identity
 * @property {Parameters<typeof link>[1]} parameters Those of the page that goes back, except for the start.
 * @property {Uint8Array} prefix
 * @property {number} lastChange The latest revision among the keys that it overwrites, deletes or copies.
 * @property {object} [upload] The request with an import's file, which is too large for a link or the tab's storage.
 */

const STORAGE_KEY = `ways back at ${host}`;

/** @type {Way[]} The latest first. */
let ways = [];

/** @type {string | undefined} The user for whom the tab's storage was read. */
let owner;

/** @type {Map<string, object>} By the address of the way back. */
const uploads = new Map();

/** @param {string} href */
export const wayAt = (href) => ways.find((way) => way.href === href);

/** @param {string} href */
export const uploadAt = (href) => uploads.get(href);

/**
 * Lists the way back before the first write, whose response may be lost. A run that continues an interrupted one keeps the first
 * run's start, so that one way back covers both.
 *
 * @param {Run} run
 */
export async function beginRun({ identity, parameters, prefix, lastChange, upload }) {
  // The host cannot tell this revision, because the browser may send a request twice.
  const { revision: start } = await range(prefix, { countOnly: true });
  const latest = ways.find((way) => way.identity === identity);
  const interrupted = latest?.state === 'not finished' && latest.start <= start ? latest : undefined;

  // Going back to the first start would lose what others have written between the runs, and fails if that start is compacted.
  const continues =
    interrupted &&
    lastChange <= interrupted.start &&
    (await range(prefix, { revision: interrupted.start, countOnly: true }).catch(ifError(/has been compacted/, null)));
  const href = link('undo', { ...parameters, start });

  /** @type {Way} */
  const way = continues ? interrupted : { identity, href, start, state: 'not finished', earlierRun: interrupted?.href };
  ways = [way, ...ways.filter((each) => each !== way)];
  if (upload) {
    uploads.set(way.href, upload);
  }

  save();
  return {
    href: way.href,
    finish: () => setState(way, 'finished'),

    /** For a run that is known to have written nothing. */
    discard: () => {
      if (!continues) {
        ways = ways.filter((each) => each !== way);
        uploads.delete(way.href);
        save();
      }
    },
  };
}

/** @type {(way: Way, state: Way['state']) => void} */
export function setState(way, state) {
  way.state = state;
  save();
}

/** After a reload, lists the ways back again as soon as the same user is logged in. Another user's login discards them. */
export function restoreWays() {
  if (owner !== session.user) {
    owner = session.user;
    const stored = JSON.parse(useStorage((storage) => storage.getItem(STORAGE_KEY)) ?? 'null');
    if (stored?.user === owner) {
      ways = stored.ways;
    } else if (stored && owner) {
      forgetWays();
    }

    draw();
  }
}

export const forgetWays = () => useStorage((storage) => storage.removeItem(STORAGE_KEY));

function save() {
  useStorage((storage) => storage.setItem(STORAGE_KEY, JSON.stringify({ user: session.user, ways })));
  draw();
}

/**
 * A browser may refuse the storage. The list then lasts only until the tab is reloaded.
 *
 * @template T
 * @param {(storage: Storage) => T} use
 */
function useStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

function draw() {
  listWaysBack(
    ways.map(({ href, state }) => {
      const { title, words, program } = originOf(new URLSearchParams(href.slice(href.indexOf('?'))));
      const command = commandOf(words, { program });
      const about = state !== 'finished' && h('span', { class: 'about' }, `(${state})`);
      const heading = h('div', {}, h('a', { href }, h('bdi', {}, title)), ' ', about);
      return h('li', { class: 'way' }, heading, h('code', {}, command), ' ', copyButton(command));
    }),
  );
}
