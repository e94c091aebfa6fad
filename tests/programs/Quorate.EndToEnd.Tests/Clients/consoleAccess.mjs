import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { base, base64, button, call, logIn, open } from './consoleBrowser.mjs';

/** The console's files are served compressed and with ETags, and the browser enforces their content security policy. */
export async function delivery() {
  const tags = new Set();
  for (const file of ['', 'main.js', 'console.css']) {
    const get = (headers) => fetch(`${base}/console/${file}`, { headers });
    const [plain, packed] = [await get({ 'accept-encoding': 'identity' }), await get({ 'accept-encoding': 'gzip' })];
    assert.equal(plain.headers.get('content-encoding'), null);
    assert.equal(packed.headers.get('content-encoding'), 'gzip');
    assert.ok(Number(packed.headers.get('content-length')) < Number(plain.headers.get('content-length')));
    assert.equal(await packed.text(), await plain.text());
    tags.add(packed.headers.get('etag'));
    assert.equal((await get({ 'if-none-match': packed.headers.get('etag') })).status, 304);
    assert.equal((await get({ 'if-none-match': '"older"' })).status, 200);
    const policy = plain.headers.get('content-security-policy');
    assert.match(policy, /^default-src 'none'; script-src 'self';.* frame-ancestors 'self';/);
    assert.ok(policy.endsWith(`connect-src 'self' ${base.replace('http', 'ws')}`), policy);
    assert.doesNotMatch(policy, /unsafe|\*/);
  }

  assert.equal(tags.size, 3);
  const page = await open('members');
  await page.evaluate(() => document.head.append(Object.assign(document.createElement('script'), { text: 'window.ran = 1' })));
  assert.equal(await page.evaluate(() => window.ran), undefined);
}

/**
 * Tries to put a key with fetch and WebSocket from a page of another origin. That page is served from the member's host name on
 * another port, so it shares the console's cookies.
 */
async function writeFromOtherOrigin(consolePage, key) {
  const { hostname } = new URL(base);
  const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<title>Other</title>'));
  await once(server.listen(0, hostname), 'listening');
  const page = await consolePage.context().newPage();
  await page.goto(`http://${hostname}:${server.address().port}/`);
  await page.evaluate(
    async ([url, body]) => {
      // This request needs no CORS preflight, so it must reach the member and get a response.
      await fetch(url, { method: 'POST', body, mode: 'no-cors', credentials: 'include' });
      await fetch(url, { method: 'POST', body, headers: { 'content-type': 'application/json' } }).catch(() => {});
      const socket = new WebSocket(url.replace('http', 'ws'));
      socket.onopen = () => socket.send(body);
      await new Promise((resolve) => (socket.onmessage = socket.onclose = resolve));
    },
    [`${base}/v3/kv/put`, JSON.stringify({ key: base64(key) })],
  );
  await page.close();
  server.close();
}

/** A page whose origin is not in --cors, which is empty by default, cannot write. */
export async function otherSite() {
  await writeFromOtherOrigin(await open('members'), '/foreign');
  assert.equal((await call('/v3/kv/range', { key: base64('/foreign') })).kvs, undefined);
}

/**
 * With --cors='*' and without auth, any origin can write, as with etcd. This also proves that the cross-origin requests that
 * other scenarios expect to be rejected are well-formed.
 */
export async function openToAll() {
  await writeFromOtherOrigin(await open('members'), '/foreign');
  assert.equal((await call('/v3/kv/range', { key: base64('/foreign') })).count, '1');
}

/** The auth token is kept only in the page's memory: another origin cannot use the token, and a reload logs the user out. */
export async function token(name, password) {
  const page = await open('keys?prefix=%2Fapp%2F');
  const place = page.url();
  await logIn(page, name, password);
  await page.getByRole('link', { name: 'mine' }).waitFor();
  assert.deepEqual(await page.context().storageState({ indexedDB: true }), { cookies: [], origins: [] });
  assert.deepEqual(await page.evaluate(() => [sessionStorage.length, window.name, location.href]), [0, '', place]);
  await writeFromOtherOrigin(page, '/app/foreign');
  await page.goto(`${base}/console/#/key?key=/app/foreign`);
  await page.getByText('This key does not exist.').waitFor();
  await page.reload();
  await page.getByLabel('Password').waitFor();
}

/** A key that may only be read has no editor. A save that is refused all the same keeps the input. */
export async function refusedWrite(name, password) {
  const page = await open('key?key=/log&edit=1');
  await logIn(page, name, password);
  await page.getByText('This key does not exist.').waitFor();
  assert.equal(await button(page, 'Create').count(), 0);
  await page.goto(`${base}/console/#/key?key=/app/new`);
  await button(page, 'Create').click();
  await page.getByLabel('Value').fill('typed');
  const json = { code: 7, message: 'etcdserver: permission denied' };
  await page.route('**/v3/kv/txn', (route) => route.fulfill({ status: 403, json }), { times: 1 });
  await button(page, 'Save').click();
  await page.locator('.editor .fault', { hasText: 'permission denied' }).waitFor();
  await button(page, 'Save').click();
  await page.locator('.value', { hasText: 'typed' }).waitFor();
}
