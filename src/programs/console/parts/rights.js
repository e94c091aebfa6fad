import { ApiError, call, ifError, refreshSession, session } from './api.js';
import { after, compare, endOfPrefix, toParameter } from './bytes.js';
import { h } from './dom.js';
import { isReadOnly, mayAdminister } from './mode.js';
import { BACKUP, BACKUP_READS, isOpenEnd, MAINTAINER, nameOf, OBSERVER, readRole } from './permissions.js';
import { link } from './route.js';

/**
 * What the caller may do with keys. Every page asks here before it offers an action. The members still check each call.
 *
 * @typedef {import('./permissions.js').Permission} Permission
 * @typedef {{ key: Uint8Array, end?: Uint8Array }} Keys One key, or a range as the API has it.
 */

/**
 * Null if nothing is known to be forbidden: for root, without authentication, and for a token whose user the page cannot name.
 * `ignored` has the reserved roles that give nothing, because the member runs Go etcd. They are not among `roles`.
 *
 * @type {{ name: string, roles: string[], ignored: string[], permissions: Permission[] } | null}
 */
let own = null;

/** @returns {Promise<boolean>} Whether the rights differ from those that were known. */
export async function refreshRights() {
  const describe = () => JSON.stringify([session.isRoot, own]);
  const before = describe();
  await refreshSession();
  const name = session.user || session.certifiedUser;
  if (!name || (session.isRoot && session.hasRoutes)) {
    own = null;
  } else if (!session.lacksLeader) {
    // The cluster may know a certificate by another name than its own.
    const user = await call('/v3/auth/user/get', { name }).catch(ifError(/permission denied|user name not found/, null));
    /** @type {string[]} */
    const roles = user?.roles ?? [];
    const isRoot = roles.includes('root');
    own = user && !isRoot ? await readRights(name, roles) : null;
    session.isRoot = isRoot;
  }

  return describe() !== before;
}

/**
 * @param {string} name
 * @param {string[]} held
 */
async function readRights(name, held) {
  const reserved = held.filter((role) => [OBSERVER, BACKUP, MAINTAINER].includes(role));
  const ignored = reserved.length > 0 && (await isGoEtcd()) ? reserved : [];
  const roles = held.filter((role) => !ignored.includes(role));
  const granted = (await Promise.all(held.map((role) => readRole(role)))).flat().filter(({ key }) => key.length);
  return { name, roles, ignored, permissions: roles.includes(BACKUP) ? [...granted, BACKUP_READS] : granted };
}

/** Go etcd has no limits, so its gRPC answers UNIMPLEMENTED, and its gateway NOT_FOUND. The filter saves measuring prefixes. */
const isGoEtcd = () =>
  call('/v3/limit/list', { limits: [{ kind: 'WATCHERS', subject: btoa('root') }] }).then(
    () => false,
    (error) => error instanceof ApiError && [12, 5].includes(error.code),
  );

/** @param {string} role */
const hasRole = (role) => Boolean(own?.roles.includes(role));

/**
 * Whether to offer compaction, defragmentation, the end of alarms and a move of the leadership.
 *
 * @param {import('./cluster.js').Member} [member] The one that serves the call, if that is not the page's own.
 */
export const mayMaintain = (member) =>
  mayAdminister() || (!isReadOnly && hasRole(MAINTAINER) && (!member || Boolean(member.quorateVersion)));

export const mayTakeSnapshot = () => session.isRoot || hasRole(BACKUP);

/** Says why the caller's reserved roles give nothing here. */
export const ignoredRolesView = () =>
  own?.ignored.map((role) => h('p', { class: 'hint' }, `This member runs Go etcd, which gives no rights for the role ${role}.`));

/** Whether the caller is known to lack the role root, while authentication is on. */
export const isRestricted = () => own !== null;

/** The caller's name, if it may see no other user's account. */
export const onlyVisibleUser = () => (own && !hasRole(OBSERVER) && !hasRole(BACKUP) ? own.name : '');

/** @type {(prefix: Uint8Array) => Keys} */
export const under = (prefix) => ({ key: prefix, end: endOfPrefix(prefix) });

/** @type {(keys: Keys) => { first: Uint8Array, limit: Uint8Array | null }} The limit is not included, and null if there is none. */
function spanOf({ key, end }) {
  const first = key.length ? key : Uint8Array.of(0);
  if (!end?.length) {
    return { first, limit: after(first) };
  }

  return { first, limit: isOpenEnd(end) ? null : end };
}

/** @type {(key: Uint8Array, limit: Uint8Array | null) => boolean} */
const isBefore = (key, limit) => limit === null || compare(key, limit) < 0;

/**
 * Adjoining permissions add up, also those of different roles.
 *
 * @param {'reads' | 'writes'} access
 * @param {Keys} keys
 */
function isGranted(access, keys) {
  if (!own) {
    return true;
  }

  const wanted = spanOf(keys);
  const granted = own.permissions.filter((each) => each[access]).map(spanOf);
  let next = wanted.first;
  for (const { first, limit } of granted.sort((one, other) => compare(one.first, other.first))) {
    if (compare(first, next) <= 0 && isBefore(next, limit)) {
      if (limit === null || !isBefore(limit, wanted.limit)) {
        return true;
      }

      next = limit;
    }
  }

  return false;
}

/** @param {Keys} keys */
export const mayRead = (keys) => isGranted('reads', keys);

export const mayReadAny = () => !own || own.permissions.some((each) => each.reads);

/** @param {Keys} keys Each write of the console compares first, and so needs permission to read as well. */
export const mayChange = (keys) => !isReadOnly && mayRead(keys) && isGranted('writes', keys);

/** @type {(keys: Keys, isAllowed: (key: Keys) => boolean) => boolean} */
function holdsForAny(keys, isAllowed) {
  // If some key is allowed, the first such key begins the range or a permission.
  const { first, limit } = spanOf(keys);
  const starts = [first, ...(own?.permissions ?? []).map((each) => spanOf(each).first)];
  return starts.some((key) => compare(key, first) >= 0 && isBefore(key, limit) && isAllowed({ key }));
}

/** @param {Keys} [keys] By default, all. */
export const mayChangeAny = (keys = under(new Uint8Array())) => holdsForAny(keys, mayChange);

/** @param {Uint8Array} [prefix] An observer sees the sizes of all keys, and other users those of the keys that they may read. */
export const mayMeasure = (prefix = new Uint8Array()) => hasRole(OBSERVER) || holdsForAny(under(prefix), mayRead);

/** @param {Uint8Array[]} keys Those of a lease. Whoever may change them all may revoke it, and attach further keys. */
export const mayUseLease = (keys) => mayChangeAny() && keys.every((key) => mayChange({ key }));

/** @type {(key: Uint8Array, state?: object) => string | false} The address of a key's page, if the caller may read it. */
export const keyHref = (key, state) => mayRead({ key }) && link('key', { ...state, key: toParameter(key) });

/** @type {(prefix: Uint8Array, state?: object) => string | false} The same for the list of the keys with a prefix. */
export const prefixHref = (prefix, state) => mayRead(under(prefix)) && link('keys', { ...state, prefix: toParameter(prefix) });

/**
 * Stands in for keys that the caller may not read, with links to those that it may.
 *
 * @param {string} [view] The page that shows a prefix.
 */
export function readableView(view = 'keys') {
  const ranges = new Map(own?.permissions.filter((each) => each.reads).map((each) => [nameOf(each), each]));
  const items = [...ranges].map(([name, { key, end }]) => {
    const prefix = isOpenEnd(key) ? '' : toParameter(key);
    return h('li', {}, h('a', { href: end.length ? link(view, { prefix }) : keyHref(key) }, name));
  });
  const text = items.length ? 'may read only these keys:' : 'may read no keys.';
  return h('div', {}, own && [h('p', {}, `${own.name} ${text}`), h('ul', {}, items)], ignoredRolesView());
}
