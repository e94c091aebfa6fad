import { AccountEditor } from '../parts/accounts.js';
import { call } from '../parts/api.js';
import { fromParameter, show, showText, toBytes } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { optional } from '../parts/fault.js';
import { load } from '../parts/frame.js';
import { mayAdminister } from '../parts/mode.js';
import { BACKUP_READS, covers, nameOf, POWERS, readPermissions, verbsOf } from '../parts/permissions.js';
import { isRestricted, onlyVisibleUser, refreshRights } from '../parts/rights.js';
import { here, link, redraw } from '../parts/route.js';

/** @typedef {import('../parts/permissions.js').Permission} Permission */

const OFF = 'Authentication is off: every client may do everything. Turn it on with etcdctl auth enable.';

/** @type {import('../main.js').View} */
export async function view(page, _, signal) {
  const heading = h('h1', {}, 'Users and roles');
  fill(page, h('div', { class: 'head' }, heading));

  // Before 3.5, etcd lacks this call.
  const readStatus = () =>
    call('/v3/auth/status', {}, { signal }).catch((error) => ([5, 12].includes(error.code) ? null : Promise.reject(error)));
  const isOn = isRestricted() ? { enabled: true } : await optional('whether authentication is on', readStatus());
  let [latest, refreshing] = [0, new AbortController()];

  // A change may have taken the caller's own rights away.
  const refresh = () => {
    refreshing.abort();
    refreshing = new AbortController();
    const work = async () => ((await refreshRights()) && !signal.aborted ? redraw() : draw());
    void load(work, AbortSignal.any([signal, refreshing.signal]));
  };
  const draw = async () => {
    const turn = ++latest;
    const accounts = await readPermissions(signal, onlyVisibleUser());
    const editor = mayAdminister() && new AccountEditor(accounts, !isOn || isOn.enabled === true, refresh);
    if (turn === latest) {
      fill(
        page,
        h(
          'div',
          { class: 'head' },
          heading,
          h('span', { class: 'summary' }),
          editor && h('button', { onclick: () => editor.addRole() }, 'Add a role'),
          editor && h('button', { class: 'main', onclick: () => editor.addUser() }, 'Add a user'),
        ),
        isOn && !isOn.enabled && h('p', { class: 'hint' }, OFF),
        editor && editorTables(editor),
        overview(accounts, here().parameters, refresh),
      );
    }
  };
  await draw();
  told('user', 'list');
  told('role', 'list');
}

/** @param {AccountEditor} editor */
function editorTables(editor) {
  const { users, roles, permissions } = editor.shown;
  const action = (/** @type {string} */ title, /** @type {() => void} */ onclick) => h('button', { onclick }, title);
  const grant = (/** @type {string} */ text, /** @type {string} */ holder, /** @type {() => void} */ onclick) => {
    const title = `Revoke ${text} from ${showText(holder)}`;
    return h('span', {}, h('bdi', {}, text), h('button', { class: 'plain', title, 'aria-label': title, onclick }, '×'));
  };
  const userRow = (/** @type {[string, string[]]} */ [name, held]) => {
    // While authentication is on, the cluster keeps the user root and its role.
    const isKept = editor.isEnforced && name === 'root';
    return accountRow(
      name,
      held.map((role) =>
        isKept && role === 'root' ? h('span', {}, role) : grant(showText(role), name, () => editor.revokeRole(name, role)),
      ),
      [
        action('Grant a role', () => editor.grantRole(name)),
        action('Set password', () => editor.setPassword(name)),
        ...(isKept ? [] : [action('Delete', () => editor.deleteUser(name))]),
      ],
    );
  };
  const roleRow = (/** @type {string} */ role) => {
    const remove = action('Delete', () => editor.deleteRole(role));
    const held = permissions.filter((each) => each.role === role);
    const power = POWERS.has(role) && h('span', {}, POWERS.get(role));
    return role === 'root'
      ? accountRow(role, [power], editor.isEnforced ? [] : [remove])
      : accountRow(
          role,
          [power, ...held.map((each) => grant(`${verbsOf(each)} ${nameOf(each)}`, role, () => editor.revokeKeys(each)))],
          [action('Grant keys', () => editor.grantKeys(role)), remove],
        );
  };
  return [accountTable('Users', 'Roles', [...users].map(userRow)), accountTable('Roles', 'May', roles.map(roleRow))];
}

/** @type {(name: string, grants: (Node | false)[], actions: Node[]) => Node} */
const accountRow = (name, grants, actions) =>
  h(
    'tr',
    {},
    h('th', { scope: 'row' }, h('bdi', {}, showText(name))),
    h('td', {}, h('div', { class: 'grants' }, grants)),
    h('td', {}, h('div', { class: 'buttons' }, actions)),
  );

/** @type {(caption: string, grants: string, rows: Node[]) => Node | false} */
const accountTable = (caption, grants, rows) =>
  rows.length > 0 &&
  h(
    'div',
    { class: 'table accounts' },
    h(
      'table',
      {},
      h('caption', {}, caption),
      h('thead', {}, h('tr', {}, ...['Name', grants, 'Actions'].map((title) => h('th', { scope: 'col' }, title)))),
      h('tbody', {}, rows),
    ),
  );

/**
 * @param {import('../parts/accounts.js').Accounts} accounts
 * @param {URLSearchParams} parameters
 * @param {() => void} refresh
 */
function overview({ users, roles: recorded, permissions }, parameters, refresh) {
  // Users can have the role root although the cluster has no record of it.
  const roles = [...new Set([...recorded, ...[...users.values()].flat()])];
  return [
    users.size === 0 && roles.length === 0 && h('p', {}, 'There are no users and no roles.'),
    users.size > 0 && question(users, permissions, parameters.get('user') ?? '', parameters.get('key') ?? '', refresh),
    users.size > 0 &&
      matrix(
        'Users and their roles',
        'User',
        roles,
        [...users].map(([name, held]) => [name, roles.map((role) => (held.includes(role) ? '✓' : ''))]),
      ),
    roles.length > 0 && permissionTable(permissions, roles),
    ...roles.map((role) => POWERS.has(role) && h('p', { class: 'hint' }, `The role ${role} may ${POWERS.get(role)}.`)),
  ];
}

/**
 * What may this user do with this key?
 *
 * @param {Map<string, string[]>} users
 * @param {Permission[]} permissions
 * @param {string} user
 * @param {string} key
 * @param {() => void} refresh Reads the accounts again, and answers the question in the address.
 */
function question(users, permissions, user, key, refresh) {
  const who = h('select', {}, ...[...users.keys()].map((name) => h('option', { value: name, selected: name === user }, name)));
  const what = h('input', { value: key, required: true, spellcheck: false });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    history.replaceState(null, '', link('users', { user: who.value, key: what.value }));
    refresh();
  };
  return h(
    'form',
    { class: 'controls', onsubmit: submit },
    h('label', {}, 'User to check', who),
    h('label', {}, 'Key to check', what),
    h('button', {}, 'Check access'),
    user && key && h('p', { class: 'answer', role: 'status' }, answer(users.get(user), permissions, user, fromParameter(key))),
  );
}

/**
 * @param {string[] | undefined} roles Undefined if the page does not know the user.
 * @param {Permission[]} permissions
 * @param {string} user
 * @param {Uint8Array} key
 */
function answer(roles, permissions, user, key) {
  if (!roles) {
    return `The access of ${user} is not known: there is no such user, or only root may see it.`;
  }

  if (roles.includes('root')) {
    return `${user} may read and write it, with the role root.`;
  }

  const granted = [...permissions, BACKUP_READS].filter((each) => roles.includes(each.role) && covers(each, key));
  const by = (/** @type {Permission[]} */ list) => [...new Set(list.map((each) => each.role))].join(', ');
  const reading = granted.filter((each) => each.reads);
  const writing = granted.filter((each) => each.writes);
  return reading.length && writing.length
    ? `${user} may read it (${by(reading)}) and write it (${by(writing)}).`
    : reading.length
      ? `${user} may read it (${by(reading)}), not write it.`
      : writing.length
        ? `${user} may write it (${by(writing)}), not read it.`
        : `${user} may neither read nor write it.`;
}

/**
 * What the permissions allow: a row for each range of keys, a column for each role.
 *
 * @param {Permission[]} permissions
 * @param {string[]} roles
 */
function permissionTable(permissions, roles) {
  const ranges = [...new Set(permissions.map(nameOf))].sort();
  const cell = (/** @type {string} */ range, /** @type {string} */ role) => {
    const held = permissions.filter((each) => each.role === role && nameOf(each) === range);
    const verbs = [held.some((each) => each.reads) && 'read', held.some((each) => each.writes) && 'write'];
    return verbs.filter(Boolean).join(', ');
  };
  return ranges.length === 0
    ? h('p', {}, 'No role has a permission for keys.')
    : matrix(
        'What each role may do',
        'Keys',
        roles,
        ranges.map((range) => [range, roles.map((role) => cell(range, role))]),
      );
}

/**
 * @param {string} caption
 * @param {string} corner What the rows are.
 * @param {string[]} columns
 * @param {[string, string[]][]} rows
 */
function matrix(caption, corner, columns, rows) {
  const heading = (/** @type {string} */ scope, /** @type {string} */ name) =>
    h('th', { scope }, h('bdi', {}, show(toBytes(name))));
  return h(
    'div',
    { class: 'table' },
    h(
      'table',
      {},
      h('caption', {}, caption),
      h('thead', {}, h('tr', {}, heading('col', corner), ...columns.map((name) => heading('col', name)))),
      h(
        'tbody',
        {},
        ...rows.map(([name, cells]) => h('tr', {}, heading('row', name), ...cells.map((cell) => h('td', {}, cell)))),
      ),
    ),
  );
}
