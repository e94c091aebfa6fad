// Shared by the scenarios of daily work. They run with authentication, as ann, who may use only the prefix /w/.
import { actAs, base, base64, button, call, logIn, open, run, serve, shownCommand } from './consoleBrowser.mjs';

export const PASSWORD = 'secret';
export const MARKUP = '<img src=x onerror=alert(1)>';

/** The URLs of etcdctl console by user; null to use the member's console. */
let local = null;

/** @param {string} host "member" or "etcdctl". */
export async function enableAuthentication(host) {
  for (const name of ['root', 'ann']) {
    await call('/v3/auth/user/add', { name, password: PASSWORD });
    await call('/v3/auth/role/add', { name });
    await call('/v3/auth/user/grant', { user: name, role: name });
  }

  await call('/v3/auth/role/grant', { name: 'ann', perm: { permType: 'READWRITE', ...keysOf('/w/') } });
  await call('/v3/auth/enable', {});
  await actAs('root', PASSWORD);
  local = host === 'etcdctl' ? {} : null;
}

export async function openAs(user, place, options) {
  if (local) {
    return open(place, {
      from: (local[user] ??= await serve(`--endpoints=${base}`, `--user=${user}:${PASSWORD}`)),
      ...options,
    });
  }

  const page = await open(place, options);
  await page.getByLabel('Password').waitFor();
  const old = await page.$('main > div');
  await logIn(page, user, PASSWORD);
  await page.waitForFunction((element) => !element?.isConnected, old);
  await page.waitForSelector('main > div', { state: 'attached' });
  return page;
}

/** Runs an action, and waits until it has replaced the page's content, so that the next step cannot meet the old one. */
export async function redrawn(page, action) {
  const old = await page.waitForSelector('main .head');
  const result = await action();
  await old.waitForElementState('hidden');
  await page.waitForSelector('main > div', { state: 'attached' });
  return result;
}

export const visit = (page, place) => redrawn(page, () => page.goto(page.url().replace(/#.*/, `#/${place}`)));

/** In these scenarios, each character of a key or value is one byte. */
export const bytes = (text) => Buffer.from(text, 'latin1');

export const keysOf = (folder) => ({ key: base64(bytes(folder)), range_end: base64(bytes(`${folder.slice(0, -1)}0`)) });

export async function putAll(values, lease) {
  const puts = Object.entries(values).map(([key, value]) => ({
    request_put: { key: base64(bytes(key)), value: base64(bytes(value)), lease },
  }));
  while (puts.length) {
    await call('/v3/kv/txn', { success: puts.splice(0, 16) });
  }
}

/** The values in a folder by the rest of their keys. That of a leased key ends with @ and the lease's ID. */
export async function stored(folder) {
  const text = (encoded) => Buffer.from(encoded ?? '', 'base64').toString('latin1');
  const { kvs = [] } = await call('/v3/kv/range', keysOf(folder));
  return Object.fromEntries(
    kvs.map(({ key, value, lease }) => [text(key).slice(folder.length), text(value) + (lease ? `@${lease}` : '')]),
  );
}

export const grant = async () => (await call('/v3/lease/grant', { TTL: 3600 })).ID;

export const numbered = (folder, count, value) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`${folder}${String(index).padStart(4, '0')}`, value]));

export const runAsUser = (command) =>
  run(command, { ETCDCTL_PASSWORD: PASSWORD, ETCDCTL_DIAL_TIMEOUT: '30s', ETCDCTL_COMMAND_TIMEOUT: '30s' });

export const runShown = async (page, words) => runAsUser(await shownCommand(page, words));

/** Waits for a notice, and dismisses it so that a later one cannot be mistaken for it. */
export async function notice(page, hasText) {
  const found = page.locator('.notice', { hasText });
  await found.evaluate((element) => element.remove());
}

/** Presses a button of the dialog, expects a notice, and waits for the page that follows. */
export const answer = (page, action, text) =>
  redrawn(page, async () => (await button(page.getByRole('dialog'), action).click(), notice(page, text)));

/** Has the page's requests applied twice, as when the browser resends one whose connection has closed. */
export const sendTwice = (page, url) => page.route(url, async (route) => (await route.fetch(), route.continue()));
