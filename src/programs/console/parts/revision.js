import { call, session } from './api.js';
import { counted, fromBase64, show, toParameter } from './bytes.js';
import { h } from './dom.js';
import { startsWith } from './folders.js';
import { readChanges } from './history.js';
import { link } from './route.js';

/**
 * Warns if the undo of a prefix reverts only a part of its first revision, such as half of a rename, and offers all of it. It can
 * see only the keys that the user may read.
 *
 * @param {Uint8Array} prefix
 * @param {number} revision
 * @param {AbortSignal} signal
 */
export async function restOfRevision(prefix, revision, signal) {
  const parts = await Promise.all((await readableRanges(signal)).map((keys) => readPart(keys, prefix, revision, signal)));

  // Permissions may overlap, so a part that lies within another one is left out.
  const wider = parts.filter(({ others }) => others > 0).sort((left, right) => right.count - left.count);
  const distinct = wider.filter((part, index) => !wider.slice(0, index).some((each) => startsWith(part.shared, each.shared)));
  if (!distinct.length || parts.every(({ count, others }) => count === others)) {
    return null;
  }

  const others = distinct.reduce((sum, part) => sum + part.others, 0);
  const links = distinct.map(({ shared }) => {
    const href = link('undo', { prefix: toParameter(shared), revision: revision - 1, until: revision });
    const isWhole = distinct.length === 1 && startsWith(prefix, shared);
    return [' ', h('a', { href }, isWhole ? `Undo all of revision ${revision}` : `Undo its part under ${show(shared)}`)];
  });
  const warning = `Revision ${revision} also changed ${counted(others, 'key')} outside this prefix, which this plan leaves out.`;
  return h('p', { class: 'news' }, warning, links.flat());
}

/** @type {(signal: AbortSignal) => Promise<{ key: Uint8Array, end: Uint8Array }[]>} */
async function readableRanges(signal) {
  if (session.isRoot || !session.user) {
    return [{ key: Uint8Array.of(0), end: Uint8Array.of(0) }];
  }

  /** @type {{ roles?: string[] }} */
  const { roles = [] } = await call('/v3/auth/user/get', { name: session.user }, { signal });
  const found = await Promise.all(roles.map((role) => call('/v3/auth/role/get', { role }, { signal })));
  return found
    .flatMap(({ perm = [] }) => perm)
    .filter(({ permType }) => permType !== 'WRITE')
    .map(({ key, range_end }) => ({ key: fromBase64(key), end: fromBase64(range_end) }));
}

/**
 * Counts the keys of a range that a revision has changed, and those outside a prefix, and finds the prefix that all share.
 *
 * @param {{ key: Uint8Array, end: Uint8Array }} keys
 * @param {Uint8Array} prefix
 * @param {number} revision
 * @param {AbortSignal} signal
 */
async function readPart(keys, prefix, revision, signal) {
  /** @type {{ count: number, others: number, shared: Uint8Array }} */
  const part = { count: 0, others: 0, shared: new Uint8Array() };
  const add = (/** @type {{ key: Uint8Array }} */ { key }) => {
    const shared = part.count++ ? part.shared : key;
    const differing = shared.findIndex((byte, index) => byte !== key[index]);
    part.shared = differing < 0 ? shared : shared.subarray(0, differing);
    part.others += Number(!startsWith(key, prefix));
  };
  const { fault } = await readChanges(keys, revision, revision, add, signal);
  if (fault) {
    throw new Error(fault);
  }

  return part;
}
