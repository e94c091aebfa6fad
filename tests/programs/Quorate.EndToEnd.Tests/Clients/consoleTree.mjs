// The tree beside a key, the key's callers, and names with invisible characters.
import assert from 'node:assert/strict';
import { base, base64, call, open, put, row } from './consoleBrowser.mjs';

/** Each of two folders fills more than a page. A listing shows what has arrived, and says that it is reading the rest. */
export async function slowTree() {
  for (const part of ['a/0', 'a/1', 'a/2', 'b/0', 'b/1', 'b/2']) {
    const keys = Array.from({ length: 100 }, (_, number) => base64(`/slow/big/${part}${number}`));
    await call('/v3/kv/txn', { success: keys.map((key) => ({ request_put: { key } })) });
  }

  await put('/slow/deep/key', '1');
  const page = await open('members');
  const held = [];
  let isHeld = (request) => request.range_end;
  await page.route('**/v3/kv/range', (route) => (isHeld(route.request().postDataJSON()) ? held.push(route) : route.continue()));
  const release = () => Promise.all(held.splice(0).map((route) => route.continue()));
  await page.goto(`${base}/console/#/key?key=/slow/deep/key`);
  const tree = page.getByLabel('Tree of keys');
  await tree.locator('[aria-current]', { hasText: 'key' }).waitFor();
  await tree.getByText('Reading…').last().waitFor();

  // This request for the second page of /slow/big/ starts behind its folder a/.
  isHeld = (request) => request.key === base64('/slow/big/a0');
  await release();
  await tree.getByText('big/', { exact: true }).click();
  const big = tree.locator('details', { has: page.locator('> summary', { hasText: 'big/' }) });
  await big.getByText('a/', { exact: true }).waitFor();
  await big.locator('> ul > li > .reading').waitFor();

  isHeld = () => false;
  await release();
  await big.getByText('b/', { exact: true }).waitFor();
  await big.locator('> ul > li > .reading').waitFor({ state: 'detached' });

  await page.goto(`${base}/console/#/key?key=/slow/deep/absent`);
  await page.getByText('This key does not exist.').waitFor();
  await tree.getByRole('link', { name: 'absent' }).waitFor({ state: 'detached' });
}

export async function phoneTree() {
  await put('/phone/one', '1');
  await put('/phone/two', '2');
  const page = await open('key?key=/phone/one', { viewport: { width: 360, height: 700 }, hasTouch: true });
  await page.locator('.value').waitFor();
  await page.getByText('Other keys').tap();
  await page.getByLabel('Tree of keys').getByRole('link', { name: 'two', exact: true }).tap();
  await page.getByRole('heading', { name: '/phone/two' }).waitFor();
}

export async function unknownAuthor() {
  const page = await open('key?key=/never/written');
  await page.locator('.calls', { hasText: 'Not known' }).waitFor();
  assert.match(await page.locator('.calls').textContent(), /^Not known: [^.]*\.$/);
}

/** The views pass names and sentences on as they arrive, so the page itself must escape them. */
export async function foreignNames() {
  const readable = 'Zürich 東京 חיפה می\u200cخواهم 👩\u200d💻';
  const page = await open('keys');
  await page.route('**/quorate/console/members', async (route) => {
    const { result } = JSON.parse((await (await route.fetch()).text()).trim().split('\n').at(-1));
    Object.assign(result.members[0], { name: 'm\u202e1', zone: readable });
    result.spares = [{ name: 's\u2067\u{e0041}', zone: 'z\u200d\x1b', condition: 'waiting', peerUrls: [], clientUrls: [] }];
    result.obstacles = ['The spare s\u202e takes no seat.'];
    await route.fulfill({ body: `${JSON.stringify({ result })}\n` });
  });
  await page.getByRole('link', { name: 'Members' }).click();
  await row(page, 's\\u2067\\udb40\\udc41').getByText('z\\u200d\\u001b').waitFor();
  assert.ok((await row(page, 'm\\u202e1').textContent()).includes(readable));
  assert.doesNotMatch(await page.textContent('body'), /[\u202e\u2067\x1b\u{e0041}]/u);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
}
