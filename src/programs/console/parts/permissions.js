import { call, ifError, session } from './api.js';
import { compare, fromBase64, show } from './bytes.js';

/**
 * @typedef {object} Permission
 * @property {string} role
 * @property {boolean} reads
 * @property {boolean} writes
 * @property {Uint8Array} key
 * @property {Uint8Array} end Empty for one key, a zero byte for all keys from the first on.
 */

export const OBSERVER = 'quorate-observer';
export const BACKUP = 'quorate-backup';
export const MAINTAINER = 'quorate-maintainer';

/** @type {Permission} What the backup role allows, although the cluster lists no permission for it. */
export const BACKUP_READS = { role: BACKUP, reads: true, writes: false, key: Uint8Array.of(0), end: Uint8Array.of(0) };

/** What the reserved roles allow without any permission. Each text continues "may". */
export const POWERS = new Map([
  ['root', 'do everything'],
  [OBSERVER, 'see all calls, sizes, users and limits on Quorate’s members, but no values'],
  [BACKUP, 'read everything and take snapshots on Quorate’s members'],
  [MAINTAINER, 'compact, defragment, end alarms and move the leadership on Quorate’s members'],
]);

/** @param {Uint8Array} end Whether it stands for the end of all keys. */
export const isOpenEnd = (end) => end.length === 1 && end[0] === 0;

/** @type {(role: string, signal?: AbortSignal) => Promise<Permission[]>} */
export async function readRole(role, signal) {
  // The role root needs no record.
  const { perm = [] } = await call('/v3/auth/role/get', { role }, { signal }).catch(ifError(/role name not found/, {}));
  return perm.map((/** @type {any} */ { permType = 'READ', key, range_end }) => ({
    role,
    reads: permType !== 'WRITE',
    writes: permType !== 'READ',
    key: role === 'root' && !key ? Uint8Array.of(0) : fromBase64(key),
    end: fromBase64(range_end),
  }));
}

/**
 * The users, the roles and what they may do, as far as the caller may know them.
 *
 * @param {AbortSignal} [signal]
 * @param {string} [onlyUser] The caller, if it is known that it may not list users and roles.
 */
export async function readPermissions(signal, onlyUser) {
  // A user who may not list all users and roles still sees their own. To Go etcd, an observer is such a user.
  const self = session.user || session.certifiedUser;
  const list = async (/** @type {string} */ kind) => {
    const listing = onlyUser ? Promise.resolve(null) : call(`/v3/auth/${kind}/list`, {}, { signal });
    return self ? listing.catch(ifError(/permission denied/, null)) : listing;
  };
  const { users: names = [] } = (await list('user')) ?? { users: [self] };
  const held = await Promise.all(
    names.map(async (/** @type {string} */ name) => (await call('/v3/auth/user/get', { name }, { signal })).roles ?? []),
  );
  /** @type {Map<string, string[]>} */
  const users = new Map(names.map((/** @type {string} */ name, /** @type {number} */ index) => [name, held[index]]));
  /** @type {{ roles?: string[] }} */
  const { roles = [...new Set(held.flat())] } = (await list('role')) ?? {};
  const all = (await Promise.all(roles.map((role) => readRole(role, signal)))).flat();

  // Limits and pauses are stored as roles, and are shown elsewhere.
  const isOrdinary = (/** @type {string} */ role) =>
    !/^quorate-(limit|pause):/.test(role) || all.some((each) => each.role === role);
  return { users, roles: roles.filter(isOrdinary), permissions: all };
}

/**
 * A permission with an empty key, which old releases of etcd stored, covers nothing.
 *
 * @param {Permission} permission
 * @param {Uint8Array} key
 */
export function covers({ key: from, end }, key) {
  if (!from.length) {
    return false;
  }

  if (!end.length) {
    return compare(from, key) === 0;
  }

  return compare(key, from) >= 0 && (isOpenEnd(end) || compare(key, end) < 0);
}

/** @param {Permission} permission */
export const verbsOf = ({ reads, writes }) => [reads && 'read', writes && 'write'].filter(Boolean).join(' and ');

/** @param {Permission} permission */
export function nameOf({ key, end }) {
  if (!key.length) {
    return 'nothing (its key is empty)';
  }

  if (!end.length) {
    return show(key);
  }

  if (isOpenEnd(end)) {
    return isOpenEnd(key) ? 'all keys' : `from ${show(key)} on`;
  }

  const isPrefix =
    end.length <= key.length &&
    compare(end.slice(0, -1), key.slice(0, end.length - 1)) === 0 &&
    end[end.length - 1] === key[end.length - 1] + 1;
  return isPrefix && end.length === key.length ? `${show(key)}…` : `from ${show(key)} to before ${show(end)}`;
}
