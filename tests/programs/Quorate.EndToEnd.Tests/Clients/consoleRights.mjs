// Times to live, the revocation of leases, and changes to users and roles.
import assert from 'node:assert/strict';
import { base, base64, button, call, open, put, row, serve, shownCommand } from './consoleBrowser.mjs';
import { grant, keysOf, MARKUP, notice, openAs, PASSWORD, putAll, runAsUser, runShown } from './consoleWork.mjs';
import { answer, sendTwice, stored, visit } from './consoleWork.mjs';

const leaseCount = async () => ((await call('/v3/lease/leases', {})).leases ?? []).length;

export async function timeToLive() {
  await putAll({ '/w/ttl/\xff': 'old' });
  const page = await openAs('ann', `key?key=~${Buffer.from('/w/ttl/').toString('hex')}ff`);
  const dialog = page.getByRole('dialog');
  const granted = async () => {
    const [value, ID] = (await stored('/w/ttl/'))['\xff'].split('@');
    return [value, ID && (await call('/v3/lease/timetolive', { ID })).grantedTTL];
  };
  const expire = async (meanwhile) => {
    await button(page, 'Time to live…').click();
    await dialog.getByLabel('Time to live').fill('2');
    await dialog.getByLabel('Unit').selectOption('hours');
    await dialog.getByText('The key will be deleted in 2 h').waitFor();
    await meanwhile?.();
    await button(dialog, 'Let it expire').click();
  };
  const leases = await leaseCount();
  await expire(() => putAll({ '/w/ttl/\xff': MARKUP }));
  await notice(page, 'Nothing was changed');
  assert.deepEqual([await granted(), await leaseCount()], [[MARKUP, undefined], leases]);

  await page.locator('.value', { hasText: MARKUP }).waitFor();
  const granting = new Promise((resolve) => page.route('**/v3/lease/grant', resolve, { times: 1 }));
  await expire();
  await button(dialog, 'Cancel').click();
  await page.locator('dialog').waitFor({ state: 'detached' });
  await Promise.all([page.waitForResponse('**/v3/lease/revoke'), (await granting).continue()]);
  assert.deepEqual([await granted(), await leaseCount()], [[MARKUP, undefined], leases]);

  await page.route('**/v3/kv/txn', async (route) => (await route.fetch(), route.fulfill({ status: 504 })), { times: 1 });
  await expire();
  await notice(page, 'may or may not expire');
  await page.getByText('of 2 h left').waitFor();
  await sendTwice(page, '**/v3/kv/txn');
  await expire();
  await notice(page, 'The key expires at');
  await page.getByText('version 4').waitFor();
  assert.deepEqual(await granted(), [MARKUP, '7200']);
  const command = await shownCommand(page, 'lease grant');

  await button(page, 'Make permanent…').click();
  await answer(page, 'Keep it', 'no longer expires');
  assert.deepEqual(await granted(), [MARKUP, undefined]);
  runAsUser(command);
  assert.deepEqual(await granted(), [MARKUP, '7200']);
  await runShown(page, 'put --ignore-value');
  assert.deepEqual(await granted(), [MARKUP, undefined]);
}

/** A lease is revoked only with the keys that were shown, and only by a user who may see them all. */
export async function revokeLease() {
  const [own, shared] = [await grant(), await grant()];
  await putAll({ [`/w/lease/${MARKUP}`]: '', '/w/lease/\xff': '', '/w/lease/own': '' }, own);
  await putAll({ '/w/lease/shared': '', '/foreign': '' }, shared);
  const page = await openAs('ann', 'key?key=/w/lease/own');
  const dialog = page.getByRole('dialog');
  await button(page, 'Revoke its lease…').click();
  await dialog.waitFor();
  assert.deepEqual(await dialog.locator('li').allTextContents(), [`/w/lease/${MARKUP}`, '/w/lease/own', '/w/lease/\\xff']);
  await put('/w/lease/unseen', '', own);
  await answer(page, 'Revoke and delete 3 keys', 'It was not revoked');
  await button(page, 'Revoke its lease…').click();
  await sendTwice(page, '**/v3/lease/revoke');
  await answer(page, 'Revoke and delete 4 keys', 'The lease has ended');
  await page.getByText('This key does not exist.').waitFor();
  assert.deepEqual(await stored('/w/lease/'), { shared: `@${shared}` });

  await visit(page, 'key?key=/w/lease/shared');
  await button(page, 'Make permanent…').waitFor();
  assert.equal(await button(page, 'Revoke its lease…').count(), 0);

  const root = await openAs('root', 'leases');
  await button(row(root, '/foreign'), 'Revoke…').click();
  await button(root, 'Revoke and delete 2 keys').click();
  await root.locator('#commands', { hasText: `lease revoke ${BigInt(shared).toString(16)}` }).waitFor();
  assert.deepEqual(await stored('/w/lease/'), {});
}

const account = (page, caption, name) =>
  page
    .getByRole('table', { name: caption, exact: true })
    .locator('tr', { has: page.getByRole('rowheader', { name, exact: true }) });

async function fillPassword(dialog, first, second = first) {
  await dialog.getByLabel('New password').fill(first);
  await dialog.getByLabel('The same again').fill(second);
}

/** The life of a user and a role whose names have markup and begin with a dash. The shown commands undo and redo the grants. */
export async function accounts() {
  const [user, role] = [`-u${MARKUP}`, `-r${MARKUP}`];
  const page = await openAs('root', 'users');
  const dialog = page.getByRole('dialog');
  const done = (action, text) => answer(page, action, text);
  const authenticate = (password) => call('/v3/auth/authenticate', { name: user, password });
  const permissions = async () => (await call('/v3/auth/role/get', { role })).perm ?? [];
  await button(page, 'Add a user').click();
  await dialog.getByLabel('Name').fill(user);
  await fillPassword(dialog, 'first', 'frist');
  await button(dialog, 'Add').click();
  await dialog.getByText('The two passwords differ.').waitFor();
  await fillPassword(dialog, 'first');
  await done('Add', 'Added the user');
  await authenticate('first');
  await button(account(page, 'Users', user), 'Set password').click();
  await fillPassword(dialog, 'second');
  await done('Set it', 'Set the password');
  await authenticate('second');
  assert.doesNotMatch(await page.textContent('body'), /first|second/);

  await button(page, 'Add a role').click();
  await dialog.getByLabel('Name').fill(role);
  await done('Add', 'Added the role');
  const grantKeys = async (access, covers, key, end) => {
    await button(account(page, 'Roles', role), 'Grant keys').click();
    await dialog.getByLabel('Access').selectOption(access);
    await dialog.getByLabel('Covers').selectOption(covers);
    await (key && dialog.getByLabel('Key or prefix').fill(key));
    await (end && dialog.getByLabel('End').fill(end));
  };
  const zero = base64('\0');
  for (const [covers, key, end, expected] of [
    ['prefix', '/p/', '', keysOf('/p/')],
    ['key', '~ff', '', { key: '/w==' }],
    ['range', 'a', 'k', { key: base64('a'), range_end: base64('k') }],
    ['from', 'x', '', { key: base64('x'), range_end: zero }],
    ['all', '', '', { key: zero, range_end: zero }],
  ]) {
    await grantKeys('readwrite', covers, key, end);
    await done('Grant', 'may read and write');
    assert.deepEqual(await permissions(), [{ permType: 'READWRITE', ...expected }]);
    await account(page, 'Roles', role).getByText('×').click();
    await done('Revoke', 'Revoked');
    assert.deepEqual(await permissions(), []);
    await runShown(page, 'grant-permission');
    assert.deepEqual(await permissions(), [{ permType: 'READWRITE', ...expected }]);
    await runShown(page, 'revoke-permission');
  }

  await call('/v3/auth/role/grant', { name: role, perm: { permType: 'READWRITE', ...keysOf('/p/') } });
  await grantKeys('read', 'prefix', '/p/');
  await button(dialog, 'Grant').click();
  await done('Replace', 'may read /p/');
  await button(account(page, 'Users', user), 'Grant a role').click();
  await dialog.getByLabel('Role').selectOption(role);
  await done('Grant', 'Granted');
  await account(page, 'Users', user).getByText(role).waitFor();

  await button(account(page, 'Roles', role), 'Delete').click();
  await dialog.getByText(`Users with it: ${user}.`).waitFor();
  await call('/v3/auth/user/grant', { user: 'ann', role });
  await done('Delete', 'Nothing was done');
  await account(page, 'Users', 'ann')
    .getByRole('button', { name: `Revoke ${role}` })
    .click();
  await done('Revoke', 'Revoked');
  assert.deepEqual((await call('/v3/auth/user/get', { name: 'ann' })).roles, ['ann']);
  await button(account(page, 'Roles', role), 'Delete').click();
  await done('Delete', 'Deleted the role');
  await button(account(page, 'Users', user), 'Delete').click();
  await done('Delete', 'Deleted the user');
  assert.deepEqual((await call('/v3/auth/user/list', {})).users, ['ann', 'root']);
  assert.deepEqual((await call('/v3/auth/role/list', {})).roles, ['ann', 'root']);

  const ordinary = await openAs('ann', 'users');
  await ordinary.getByRole('table', { name: 'What each role may do' }).waitFor();
  assert.deepEqual(await ordinary.locator('main button').allTextContents(), ['Check access']);
}

/** Each change that ends one's own access needs a second confirmation. */
export async function ownAccess() {
  await call('/v3/auth/user/add', { name: 'admin', password: PASSWORD });
  await call('/v3/auth/user/grant', { user: 'admin', role: 'root' });
  const page = await openAs('admin', 'users');
  const own = account(page, 'Users', 'admin');
  const dialog = (name) => page.getByRole('dialog', { name });
  await button(own, 'Set password').click();
  await fillPassword(dialog('Set the password'), 'other');
  await button(page, 'Set it').click();
  await button(dialog('Change your own password?'), 'Cancel').click();
  await button(dialog('Set the password'), 'Cancel').click();
  await button(own, 'Delete').click();
  await button(dialog('Delete the user'), 'Delete').click();
  await button(dialog('Give up your own access?'), 'Cancel').click();
  await own.getByText('×').click();
  await button(dialog('Revoke the role root'), 'Revoke').click();
  await dialog('Give up your own access?').waitFor();
  assert.deepEqual((await call('/v3/auth/user/get', { name: 'admin' })).roles, ['root']);
  await call('/v3/auth/authenticate', { name: 'admin', password: PASSWORD });
  await button(page, 'Give it up').click();
  await notice(page, 'Revoked root from admin.');
  assert.equal((await call('/v3/auth/user/get', { name: 'admin' })).roles, undefined);
}

/** The second half of a double click does not answer a dialog whose button appears under the pointer. The page's clock stands. */
export async function doubleClick() {
  await put('/w/click/key', '1');
  const page = await openAs('ann', 'key?key=/w/click/key');
  const dialog = page.getByRole('dialog');
  await button(page, 'Delete').click();
  const { x, y } = await button(dialog, 'Delete').boundingBox();
  await page.keyboard.press('Escape');
  await page.locator('dialog').waitFor({ state: 'detached' });
  await button(page, 'Delete').evaluate((element, style) => Object.assign(element.style, style), {
    position: 'fixed',
    left: `${x}px`,
    top: `${y}px`,
    zIndex: 9,
  });
  await page.clock.install();
  await page.clock.pauseAt(Date.now() + 3600_000);

  // The fake clock gives an event its time only when that is first read.
  await page.evaluate(() => addEventListener('pointerdown', (event) => event.timeStamp));
  await page.mouse.move(x + 10, y + 10);
  await page.mouse.down();

  // The dialog opens long after the press, as when it has to wait for the cluster.
  await page.clock.runFor(5000);
  await page.mouse.up();
  await page.mouse.dblclick(x + 10, y + 10);
  await page.clock.resume();
  await button(dialog, 'Cancel').click();
  assert.equal((await stored('/w/click/')).key, '1');
}

/** A deletion that the browser sends twice is reported as done, even if a key has been created in between. */
export async function resentDeletion() {
  await put('/w/twice/old', '');
  const page = await openAs('ann', 'keys?prefix=/w/twice/');
  await page.route('**/v3/kv/txn', async (route) => (await route.fetch(), await put('/w/twice/new', ''), route.continue()));
  await button(page, 'Delete all').click();
  await answer(page, 'Delete', 'These keys are gone.');
  assert.deepEqual(await stored('/w/twice/'), { new: '' });
}

/** The page does not know the name in a certificate, so it asks before any user loses the role root. */
export async function ownCertificate(...flags) {
  const page = await open('users', { from: await serve(`--endpoints=${base}`, ...flags) });
  await button(account(page, 'Users', 'client'), 'Delete').click();
  await page.getByText('Your certificate or token may be that of client.').waitFor();
  await button(page.getByRole('dialog'), 'Delete').click();
  await page.getByText('Give up your own access?').waitFor();
}

/** A read-only console previews and searches, and offers nothing that writes. */
export async function readOnlyWork() {
  await put('/w/fixed/key', 'value', await grant());
  const from = await serve(`--endpoints=${base}`, `--user=root:${PASSWORD}`, '--read-only');
  const page = await open('keys?prefix=/w/fixed/&filter=alu&values=1', { from });
  const offers = async (place, content, expected) => {
    await visit(page, place);
    await page.locator(content).first().waitFor();
    assert.deepEqual(await page.locator('main :is(button, .button):visible').allTextContents(), expected);
  };
  await page.getByText(/^1 of 1 keys have “alu”$/).waitFor();
  await offers('keys?prefix=/w/fixed/', '.preview:text("value")', ['Watch', 'Changes', 'Export', 'Show', 'As a list']);
  await offers('key?key=/w/fixed/key', '.value', ['Watch', 'Export its folder']);
  await offers('leases', 'tbody tr', []);
  await offers('users', 'text=What each role may do', ['Check access']);
  await offers('import', 'text=This console is read-only.', []);
}
