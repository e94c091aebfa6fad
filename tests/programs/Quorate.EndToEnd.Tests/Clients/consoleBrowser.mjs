// Shared by the scenarios: a browser, and a JSON gateway client that acts as another user.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';

// Use require(), because import ignores NODE_PATH.
const { chromium } = createRequire(import.meta.url)('playwright-core');
export const base = process.argv[2];

/** The environment for running shell commands that the console displays. PATH begins with the programs under test. */
export const env = { ...process.env, PATH: [...process.argv.slice(3, 6).map(dirname), process.env.PATH].join(':') };

/** Whether to repeat a case for every page and user, as TestSize does it for the tests in C#. */
export const isFullSize = process.env.QUORATE_FULL_SIZE === '1';

const browser = await chromium.launch({
  // The headless shell is much cheaper: the full browser builds a window with its toolbars for each scenario.
  executablePath: process.env.CHROMIUM ?? ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium'].find(existsSync),
  args: [
    '--disable-quic',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--disable-gpu',
    '--disable-software-rasterizer',
    '--no-first-run',
    '--no-proxy-server',
    '--host-resolver-rules=MAP *.test 127.0.0.1',
  ],
});

const size = { width: 1400, height: 900 };

let fault;
const contexts = [];

/** Runs a scenario and closes its pages. Exits if the scenario failed or a page raised an error. */
export async function finish(name, scenario) {
  try {
    await scenario();
  } catch (error) {
    fault ??= error;
  }

  if (fault) {
    console.error(`${name}:`, fault);
    for (const page of contexts.flatMap((context) => context.pages())) {
      console.error(`\n${page.url()} shows:\n${await page.innerText('body').catch(String)}`.slice(0, 3000));
    }

    process.exit(1);
  }

  await Promise.all(contexts.splice(0).map((context) => context.close()));
}

/** Opens a console page. The scenario fails if the page raises an error or sends a request to a non-loopback address. */
export async function open(place, { from = `${base}/console/`, prepare, ...options } = {}) {
  const context = await browser.newContext({ viewport: size, locale: 'en-GB', ...options });
  contexts.push(context);
  context.setDefaultTimeout(40_000);
  const page = await context.newPage();
  const checkAddress = (address) => {
    if (!/^127\.|\.test$/.test(new URL(address).hostname)) {
      fault ??= new Error(`a request to ${address}`);
    }
  };
  page.on('pageerror', (error) => (fault ??= error));
  page.on('dialog', (dialog) => (fault ??= new Error(`stored data opened a dialog: ${dialog.message()}`)));
  page.on('request', (request) => checkAddress(request.url()));
  page.on('websocket', (socket) => checkAddress(socket.url()));
  await prepare?.(page);
  await page.goto(`${from}#/${place}`);
  return page;
}

/** Runs etcdctl console until this script exits, and returns its URL. */
export async function serve(...flags) {
  const words = ['console', '--dial-timeout=30s', '--command-timeout=30s', ...flags];
  const child = spawn('etcdctl', words, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  process.on('exit', () => child.kill());
  return String(await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])).trim();
}

/** Saves a screenshot for the manual if QUORATE_PICTURES names a folder, and compresses it with ImageMagick. */
export async function picture(page, name, height = 480, width = 1200) {
  if (process.env.QUORATE_PICTURES) {
    const path = `${process.env.QUORATE_PICTURES}/${name}.png`;
    await page.setViewportSize({ width, height });
    await page.screenshot({ path });
    execFileSync('convert', [path, '+dither', '-colors', '64', '-strip', '-define', 'png:compression-level=9', `PNG8:${path}`]);
    await page.setViewportSize(size);
  }
}

export const row = (page, text) => page.locator('tbody tr', { hasText: text });

export const button = (place, name) => place.getByRole('button', { name, exact: true });

export const run = (command, variables) =>
  execFileSync('bash', ['-c', command], { env: { ...env, ...variables }, encoding: 'utf8' });

/** The latest command that has these whole words. Playwright trims a string, so ' del ' would match `--kind=write,delete`. */
export function shownCommand(page, words) {
  const hasText = new RegExp(` ${words}( |$)`);
  return page.locator('#commands code', { hasText }).first().textContent();
}

export async function logIn(page, name, password) {
  const dialog = page.getByRole('dialog', { name: 'Log in' });
  const user = dialog.getByLabel('User');
  if ((await user.inputValue()) !== name) {
    await user.fill(name);
  }

  await dialog.getByLabel('Password').fill(password);
  await button(dialog, 'Log in').click();
}

const headers = {};
let login;

/** Makes all later calls of the JSON gateway as this user. */
export async function actAs(name, password) {
  login = { name, password };
  const answer = await (await fetch(`${base}/v3/auth/authenticate`, { method: 'POST', body: JSON.stringify(login) })).json();
  headers.authorization = answer.token ?? assert.fail(`${name} cannot log in: ${answer.message}`);
}

/** Calls the JSON gateway directly, without the browser. If its token has expired since the last call, it logs in again. */
export async function call(path, request, signal) {
  const send = () => fetch(base + path, { method: 'POST', headers, body: JSON.stringify(request), signal });
  let response = await send();
  if (response.status === 401 && headers.authorization) {
    await actAs(login.name, login.password);
    response = await send();
  }

  const answer = await response.json();
  if (!response.ok) {
    throw new Error(`${path}: ${answer.message}`);
  }

  return answer;
}

export const base64 = (text) => Buffer.from(text).toString('base64');

/** @returns {Promise<number>} The revision. */
export async function put(key, value, lease) {
  return Number((await call('/v3/kv/put', { key: base64(key), value: base64(value), lease })).header.revision);
}
