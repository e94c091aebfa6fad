import { call, ifError, session } from './api.js';
import { compare, endOfPrefix, fromParameter, showText, toBase64, toBytes } from './bytes.js';
import { administer } from './cluster.js';
import { told } from './command.js';
import { choice, h } from './dom.js';
import { askForm } from './form.js';
import { confirm, notify } from './notice.js';
import { nameOf, POWERS, readPermissions, verbsOf } from './permissions.js';

/**
 * @typedef {import('./permissions.js').Permission} Permission
 * @typedef {Awaited<ReturnType<typeof readPermissions>>} Accounts
 */

const EVERYTHING = Uint8Array.of(0);

/** The dialogs that change users and roles. */
export class AccountEditor {
  /**
   * @param {Accounts} shown
   * @param {boolean} isEnforced Whether authentication is on, or may be.
   * @param {() => void} refresh Reads and shows the accounts again.
   */
  constructor(shown, isEnforced, refresh) {
    this.shown = shown;
    this.isEnforced = isEnforced;
    this.refresh = refresh;
  }

  async addUser() {
    const name = nameField();
    const password = passwordFields();
    const box = h('input', { type: 'checkbox', onchange: () => (password.element.disabled = box.checked) });
    const fields = [name.element, password.element, h('label', { class: 'check' }, box, 'Only for a client certificate')];
    await askForm('Add a user', fields, { action: 'Add' }, () => {
      const user = name.read();
      const request = box.checked ? { options: { no_password: true } } : { password: password.read() };

      // Without this flag, etcdctl would take the part after a colon for the password.
      const flags = user.includes(':') ? ['--new-user-password=PASSWORD'] : [];
      const words = ['user', 'add', ...(box.checked ? ['--no-password'] : flags), toBytes(user)];
      return this.change('user/add', { name: user, ...request }, words, `Added the user ${user}.`);
    });
  }

  /** @param {string} name */
  async setPassword(name) {
    const password = passwordFields();
    await askForm(`Set the password of ${showText(name)}`, [password.element], { action: 'Set it' }, async () => {
      const request = { name, password: password.read() };
      const isOwn = this.isEnforced && name === session.user;
      const next = session.canLogIn ? 'log in again' : 'start etcdctl console again';
      const warning = h('p', {}, `You will have to ${next}, with the new password.`);
      if (isOwn && !(await confirm('Change your own password?', 'Change it', warning))) {
        return false;
      }

      // etcd reports success for a user without a password too. Only a login tells, and only while authentication is on.
      const verify = () =>
        call('/v3/auth/authenticate', request).then(
          () => '',
          ({ message }) =>
            /not enabled/.test(message)
              ? `${name} has the new password, unless it was added without one. Only a login could tell.`
              : `${name} cannot log in with the new password: ${message}`,
        );
      const words = ['user', 'passwd', toBytes(name)];
      return this.change('user/changepw', request, words, `Set the password of ${name}.`, isOwn ? undefined : verify);
    });
  }

  /** @param {string} name */
  async deleteUser(name) {
    const describe = (/** @type {Accounts} */ { users }) => [`Roles: ${list(users.get(name))}.`];
    if (await this.confirmLoss(`Delete the user ${showText(name)}?`, 'Delete', describe, name)) {
      await this.change('user/delete', { name }, ['user', 'delete', toBytes(name)], `Deleted the user ${name}.`);
    }
  }

  /** @param {string} user */
  async grantRole(user) {
    const held = this.shown.users.get(user) ?? [];
    const offered = [...new Set([...this.shown.roles, ...POWERS.keys()])].filter((role) => !held.includes(role));
    const options = ['', ...offered].map((role) => h('option', { value: role }, role));
    const select = h('select', { required: true }, options);
    await askForm(`Grant a role to ${showText(user)}`, [h('label', {}, 'Role', select)], { action: 'Grant' }, async () => {
      const role = select.value;

      // Of the reserved roles, only root can be granted without a record.
      if (role !== 'root' && !this.shown.roles.includes(role)) {
        await administer(() => call('/v3/auth/role/add', { name: role })).catch(ifError(/role name already exists/, null));
        told('role', 'add', toBytes(role));
      }

      const words = ['user', 'grant-role', toBytes(user), toBytes(role)];
      return this.change('user/grant', { user, role }, words, `Granted ${role} to ${user}.`);
    });
  }

  /**
   * @param {string} name
   * @param {string} role
   */
  async revokeRole(name, role) {
    const describe = (/** @type {Accounts} */ accounts) => [
      permissionsOf(accounts, role),
      `Roles that remain: ${list(accounts.users.get(name)?.filter((each) => each !== role))}.`,
    ];
    const title = `Revoke the role ${showText(role)} from ${showText(name)}?`;
    if (await this.confirmLoss(title, 'Revoke', describe, role === 'root' ? name : undefined)) {
      const words = ['user', 'revoke-role', toBytes(name), toBytes(role)];
      await this.change('user/revoke', { name, role }, words, `Revoked ${role} from ${name}.`);
    }
  }

  async addRole() {
    const field = nameField();
    await askForm('Add a role', [field.element], { action: 'Add' }, () => {
      const name = field.read();
      return this.change('role/add', { name }, ['role', 'add', toBytes(name)], `Added the role ${name}.`);
    });
  }

  /** @param {string} role */
  async deleteRole(role) {
    const describe = (/** @type {Accounts} */ accounts) => [permissionsOf(accounts, role), holdersOf(accounts, role)];
    if (await this.confirmLoss(`Delete the role ${showText(role)}?`, 'Delete', describe)) {
      await this.change('role/delete', { role }, ['role', 'delete', toBytes(role)], `Deleted the role ${role}.`);
    }
  }

  /** @param {string} role */
  async grantKeys(role) {
    const access = choice({ read: 'read', write: 'write', readwrite: 'read and write' }, 'read');
    const keys = rangeFields();
    const fields = [h('label', {}, 'Access', access), ...keys.elements];
    await askForm(`Grant keys to the role ${showText(role)}`, fields, { action: 'Grant' }, async (closed) => {
      const wanted = { role, reads: access.value !== 'write', writes: access.value !== 'read', ...keys.read() };

      // A grant replaces the role's permission for the same range, and so can take access away.
      const findWider = async () =>
        (await readPermissions(closed)).permissions.find(
          ({ role: owner, key, end, reads, writes }) =>
            owner === role &&
            !compare(key, wanted.key) &&
            !compare(end, wanted.end) &&
            (reads > wanted.reads || writes > wanted.writes),
        );
      const old = await findWider();
      closed.throwIfAborted();
      if (old) {
        const loss = `The role may now ${verbsOf(old)} ${nameOf(old)}, and will then only ${verbsOf(wanted)} there.`;
        if (!(await confirm('Replace this permission?', 'Replace', h('p', {}, loss)))) {
          return false;
        }
      }

      const perm = { permType: access.value.toUpperCase(), ...toRange(wanted) };
      const words = ['role', 'grant-permission', toBytes(role), toBytes(access.value), ...rangeWords(wanted)];

      // If two permissions of a role begin at the same key, etcd may add the grant beside the old one.
      const verify = async () =>
        old && (await findWider()) ? `${role} may still ${verbsOf(old)} ${nameOf(old)}. Revoke that, and grant it anew.` : '';
      return this.change('role/grant', { name: role, perm }, words, `${role} may ${verbsOf(wanted)} ${nameOf(wanted)}`, verify);
    });
  }

  /** @param {Permission} permission */
  async revokeKeys(permission) {
    const { role } = permission;
    const describe = (/** @type {Accounts} */ accounts) => [permissionsOf(accounts, role), holdersOf(accounts, role)];
    if (await this.confirmLoss(`Revoke ${nameOf(permission)} from the role ${showText(role)}?`, 'Revoke', describe)) {
      const words = ['role', 'revoke-permission', toBytes(role), ...rangeWords(permission)];
      await this.change('role/revoke', { role, ...toRange(permission) }, words, `Revoked ${nameOf(permission)} from ${role}.`);
    }
  }

  /**
   * Asks before access is taken away. The API has no conditional changes of accounts, so the facts that the user has agreed to are
   * read again just before the change.
   *
   * @param {string} title
   * @param {string} action
   * @param {(accounts: Accounts) => string[]} describe
   * @param {string} [demoted] A user who will no longer be able to have the role root.
   */
  async confirmLoss(title, action, describe, demoted) {
    const facts = describe(this.shown);
    const who = session.user ? 'You are' : 'Your certificate or token may be that of';
    const own = demoted !== undefined && this.mayBeCaller(demoted) && `${who} ${showText(demoted)}.`;
    if (!(await confirm(title, action, own && h('p', { class: 'fault' }, own), ...facts.map((text) => h('p', {}, text))))) {
      return false;
    }

    const warning = h('p', {}, 'Only another user with the role root can give it back.');
    if (own && !(await confirm('Give up your own access?', 'Give it up', warning))) {
      return false;
    }

    const isUnchanged = describe(await readPermissions()).join('\n') === facts.join('\n');
    if (!isUnchanged) {
      notify('Somebody has changed this meanwhile. Nothing was done: look again.', 'error');
      this.refresh();
    }

    return isUnchanged;
  }

  /**
   * Whoever may change accounts has the role root, which covers all keys. So only the loss of that role takes away one's own
   * access. The page knows the caller's name only after a login with a password.
   *
   * @param {string} name
   */
  mayBeCaller(name) {
    return this.isEnforced && (session.user ? name === session.user : this.shown.users.get(name)?.includes('root'));
  }

  /**
   * @param {string} path Below /v3/auth/.
   * @param {object} request
   * @param {import('./command.js').Word[]} words
   * @param {string} notice
   * @param {() => Promise<string>} [verify] Says what is wrong if the cluster may have reported success without an effect.
   */
  async change(path, request, words, notice, verify) {
    await administer(() => call(`/v3/auth/${path}`, request));
    told(...words);
    const doubt = await verify?.();
    notify(doubt || notice, doubt ? 'error' : 'done');
    this.refresh();
    return true;
  }
}

/** @param {string[]} [names] */
const list = (names = []) => names.map(showText).join(', ') || 'none';

/** @type {(accounts: Accounts, role: string) => string} */
const holdersOf = ({ users }, role) =>
  `Users with it: ${list([...users.keys()].filter((name) => users.get(name)?.includes(role)))}.`;

/** @type {(accounts: Accounts, role: string) => string} */
function permissionsOf({ permissions }, role) {
  const held = permissions.filter((each) => each.role === role).map((each) => `${verbsOf(each)} ${nameOf(each)}`);
  return `The role may now: ${[POWERS.get(role) ?? [], held].flat().join('; ') || 'do nothing'}`;
}

/** @param {{ key: Uint8Array, end: Uint8Array }} keys */
const toRange = ({ key, end }) => ({ key: toBase64(key), range_end: toBase64(end) });

/** @type {(keys: { key: Uint8Array, end: Uint8Array }) => import('./command.js').Word[]} */
function rangeWords({ key, end }) {
  if (compare(end, EVERYTHING) === 0) {
    return ['--from-key', compare(key, EVERYTHING) === 0 ? new Uint8Array() : key];
  }

  return compare(end, endOfPrefix(key)) === 0 ? ['--prefix', key] : [key, end].filter((each) => each.length);
}

function nameField() {
  const input = h('input', { required: true, autofocus: true, spellcheck: false, autocomplete: 'off' });
  const read = () => {
    if (input.value !== input.value.trim()) {
      throw new Error('The name begins or ends with a space.');
    }

    return input.value;
  };
  return { element: h('label', {}, 'Name', input), read };
}

function passwordFields() {
  const [first, second] = [0, 1].map(() => h('input', { type: 'password', required: true, autocomplete: 'new-password' }));
  const read = () => {
    if (first.value !== second.value) {
      throw new Error('The two passwords differ.');
    }

    return first.value;
  };
  return { element: h('fieldset', {}, h('label', {}, 'New password', first), h('label', {}, 'The same again', second)), read };
}

function rangeFields() {
  const kinds = {
    prefix: 'all keys with a prefix',
    key: 'one key',
    range: 'a range',
    from: 'all from a key on',
    all: 'all keys',
  };
  const kind = choice(kinds, 'prefix');
  const [first, last] = [0, 1].map(() => h('input', { required: true, spellcheck: false }));
  const labels = [h('label', {}, 'Key or prefix', first), h('label', {}, 'End, which is not included', last)];
  const adapt = () => {
    labels[0].hidden = first.disabled = kind.value === 'all';
    labels[1].hidden = last.disabled = kind.value !== 'range';
  };
  kind.onchange = adapt;
  adapt();
  const read = () => {
    const key = kind.value === 'all' ? EVERYTHING : fromParameter(first.value);
    const ends = { prefix: endOfPrefix(key), key: new Uint8Array(), range: fromParameter(last.value) };
    const end = ends[/** @type {keyof typeof ends} */ (kind.value)] ?? EVERYTHING;
    if (kind.value === 'range' && compare(key, end) >= 0) {
      throw new Error('The end must come after the key.');
    }

    return { key, end };
  };
  return { elements: [h('label', {}, 'Covers', kind), ...labels], read };
}
