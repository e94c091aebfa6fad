import { call, ifError, session } from './api.js';
import { compare, fromBase64, show, toParameter } from './bytes.js';
import { h } from './dom.js';
import { link } from './route.js';

/**
 * @typedef {object} Permission
 * @property {string} role
 * @property {boolean} reads
 * @property {boolean} writes
 * @property {Uint8Array} key
 * @property {Uint8Array} end Empty for one key, a zero byte for all keys from the first on.
 */

/**
 * The users, the roles and what they may do, as far as the caller may know them.
 *
 * @param {AbortSignal} [signal]
 */
export async function readPermissions(signal) {
  // A user who may not list all users and roles still sees their own.
  const listing = call('/v3/auth/user/list', {}, { signal });
  const { users: names = [] } = await (session.user
    ? listing.catch(ifError(/permission denied/, { users: [session.user] }))
    : listing);
  const held = await Promise.all(
    names.map(async (/** @type {string} */ name) => (await call('/v3/auth/user/get', { name }, { signal })).roles ?? []),
  );
  /** @type {Map<string, string[]>} */
  const users = new Map(names.map((/** @type {string} */ name, /** @type {number} */ index) => [name, held[index]]));
  /** @type {{ roles?: string[] }} */
  const { roles = [...new Set(held.flat())] } = await call('/v3/auth/role/list', {}, { signal }).catch(
    ifError(/permission denied/, {}),
  );
  const permissions = await Promise.all(
    roles.map(async (role) => {
      // The role root needs no record.
      const { perm = [] } = await call('/v3/auth/role/get', { role }, { signal }).catch(ifError(/role name not found/, {}));
      return perm.map((/** @type {any} */ { permType = 'READ', key, range_end }) => ({
        role,
        reads: permType !== 'WRITE',
        writes: permType !== 'READ',
        key: fromBase64(key),
        end: fromBase64(range_end),
      }));
    }),
  );
  /** @type {Permission[]} */
  const all = permissions.flat();

  // Limits and pauses are stored as roles, and are shown elsewhere.
  const isOrdinary = (/** @type {string} */ role) =>
    !/^quorate-(limit|pause):/.test(role) || all.some((each) => each.role === role);
  return { users, roles: roles.filter(isOrdinary), permissions: all };
}

/**
 * @param {Permission} permission
 * @param {Uint8Array} key
 */
export function covers({ key: from, end }, key) {
  if (!end.length) {
    return compare(from, key) === 0;
  }

  return compare(key, from) >= 0 && ((end.length === 1 && end[0] === 0) || compare(key, end) < 0);
}

/** @param {Permission} permission */
export const verbsOf = ({ reads, writes }) => [reads && 'read', writes && 'write'].filter(Boolean).join(' and ');

/** @param {Permission} permission */
export function nameOf({ key, end }) {
  if (!end.length) {
    return show(key);
  }

  if (end.length === 1 && end[0] === 0) {
    return key.length <= 1 && !key[0] ? 'all keys' : `from ${show(key)} on`;
  }

  const isPrefix =
    end.length <= key.length &&
    compare(end.slice(0, -1), key.slice(0, end.length - 1)) === 0 &&
    end[end.length - 1] === key[end.length - 1] + 1;
  return isPrefix && end.length === key.length ? `${show(key)}…` : `from ${show(key)} to before ${show(end)}`;
}

/** @returns {Promise<Node[]>} Links to the keys that the user may read. */
export async function readable() {
  // An observer gets the permissions of all roles.
  const { users, permissions } = await readPermissions();
  const own = permissions.filter((each) => each.reads && users.get(session.user)?.includes(each.role));
  const seen = new Map(own.map((each) => [nameOf(each), each]));
  return [...seen].map(([name, { key, end }]) => {
    const parameter = toParameter(key);
    return h(
      'li',
      {},
      h('a', { href: end.length ? link('keys', { prefix: parameter }) : link('key', { key: parameter }) }, name),
    );
  });
}
