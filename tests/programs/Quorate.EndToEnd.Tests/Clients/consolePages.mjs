import assert from 'node:assert/strict';
import { base, base64, button, call, logIn, open, picture, put, row, run, serve, shownCommand } from './consoleBrowser.mjs';

/** Watches a prefix: live, paused, from a past revision, and with a filter. */
export async function watch() {
  const first = await put('/services/mail', '10.0.0.4:25');
  const page = await open('watch?prefix=%2Fservices%2F');
  const events = page.locator('.events li');
  await page.getByRole('status').filter({ hasText: 'Live' }).waitFor();
  await put('/elsewhere', 'unseen');
  await put('/services/web', '10.0.0.7:80');
  await events.filter({ hasText: 'create/services/web10.0.0.7:80' }).waitFor();
  assert.equal(await events.count(), 1);

  await button(page, 'Pause').click();
  await put('/services/web', '10.0.0.8:80');
  await call('/v3/kv/deleterange', { key: base64('/services/web') });
  await page.getByText('Paused; 2 changes wait').waitFor();
  assert.equal(await events.count(), 1);
  await button(page, 'Continue').click();
  await events.filter({ hasText: 'delete/services/web' }).waitFor();
  assert.match(await events.nth(1).textContent(), /put\/services\/web10.0.0.8:80/);

  await page.getByLabel('From revision').fill(String(first));
  await button(page, 'Show').click();
  await events.filter({ hasText: '/services/mail10.0.0.4:25' }).waitFor();
  await events.nth(3).waitFor();
  assert.equal(await events.count(), 4);
  await picture(page, 'watch');
  await page.getByLabel('Filter').fill('MAIL');
  await button(page, 'Show').click();

  // The unfiltered list has that key too, so wait until it is gone.
  await events.nth(1).waitFor({ state: 'detached' });
  await events.filter({ hasText: '/services/mail' }).waitFor();
  assert.equal(await events.count(), 1);
}

/** A watch says what it leaves out, and keeps a match however many other changes follow during a pause. */
export async function busyWatch() {
  const [all, filtered] = [await open('watch?prefix=/busy/'), await open('watch?prefix=/busy/&filter=rare')];
  await Promise.all([all, filtered].map((page) => page.getByRole('status').getByText('Live').waitFor()));
  await button(filtered, 'Pause').click();
  await put('/busy/rare1', '');
  const success = Array.from({ length: 125 }, (_, index) => ({ request_put: { key: base64(`/busy/${index}`) } }));
  for (let round = 0; round < 9; round++) {
    await call('/v3/kv/txn', { success });
  }

  await put('/busy/rare2', '');
  await all.getByText('Not shown: 127 earlier changes.').waitFor();
  await filtered.getByText('Paused; 2 changes wait').waitFor();
  await button(filtered, 'Continue').click();
  assert.deepEqual(await filtered.locator('.events li a bdi').allTextContents(), ['/busy/rare2', '/busy/rare1']);
}

/** A watch tells apart a member that is frozen, one that is down, a refused handshake, and a cancellation. */
export async function troubledWatch() {
  let [socket, isRefused] = [null, false];
  const prepare = async (page) => {
    await page.clock.install();
    await page.routeWebSocket(/\/v3\/watch/, (each) => (isRefused ? each.close() : (socket = each).connectToServer()));
  };
  const page = await open(`watch?prefix=/trouble/&revision=${await put('/trouble/key', '')}`, { prepare });
  const state = (text) => page.getByRole('status').getByText(text).waitFor();
  await page.locator('.events li').waitFor();

  const held = new Promise((resolve) => page.route('**/v3/kv/range', resolve));
  await page.clock.fastForward(5000);
  await held;
  await page.clock.fastForward(10_000);
  await state('Changes may not arrive: the member does not answer');

  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.route('**/v3/kv/range', (route) => route.abort());
  isRefused = true;
  await socket.close();
  await state(/^Connecting again: http.* does not answer$/);
  await page.unrouteAll();
  await state('the member needs --cors');

  isRefused = false;
  await state('From revision');
  socket.send(JSON.stringify({ result: { canceled: true, cancel_reason: 'the reason' } }));
  await page.getByText('the reason').waitFor();
}

/** The page lists the changes of the last ten minutes. The list is empty if the browser's clock is 20 minutes ahead. */
export async function recent() {
  await put('/recent', 'now');
  const page = await open('watch');
  await page.getByRole('link', { name: 'The last ten minutes' }).click();
  await page.locator('.events li', { hasText: '/recentnow' }).waitFor();

  const later = await open('members');
  await later.clock.setFixedTime(Date.now() + 20 * 60_000);
  await later.goto(`${base}/console/#/watch?minutes=10`);
  await later.getByText(/^Since .*\d\d:\d\d:\d\d$/).waitFor();
  await put('/recent', 'later');
  await later.locator('.events li', { hasText: '/recentlater' }).waitFor();
  assert.equal(await later.locator('.events li').count(), 1);
}

/** All locks appear among more leases than the page reads, and the Load page names the holder of these and a hot key. */
export async function manyLeases() {
  for (let ID = 1; ID <= 600; ID++) {
    await call('/v3/lease/grant', { ID, TTL: 600 });
    await (ID % 100 ? put('/hot/<b>', '') : call('/v3/lock/lock', { name: base64(`job-${ID}`), lease: ID }));
  }

  const page = await open('load');
  await page.getByText(/Most leases: 127[\d.]+ \(600\)/).waitFor();
  await page.getByRole('table', { name: 'Held now' }).getByText('600', { exact: true }).waitFor();
  await page.getByRole('table', { name: 'Prefixes' }).getByText('Puts and deletes/s').waitFor();
  await page.getByRole('table', { name: 'Hot keys' }).getByRole('link', { name: '/hot/<b>' }).waitFor();
  const refreshes = [];
  page.on('request', (request) => {
    refreshes.push(...(request.url().endsWith('/leases') ? [0] : []));
    refreshes[refreshes.length - 1] += request.url().endsWith('/timetolive');
  });
  await page.getByRole('link', { name: 'Leases and locks' }).click();
  await row(page, 'holds it').nth(5).waitFor();
  assert.equal(refreshes[0], 20 + 6);

  // A member that cannot list locks is searched a little at a time.
  await page.route('**/v3/calls/locks', (route) => route.fulfill({ status: 404, body: 'Not Found' }));
  await page.getByRole('link', { name: 'Next' }).click();
  await page.getByText('leases are yet to be searched').waitFor();
  await page.getByText('600 leases, page 2 of 30').waitFor();
  await row(page, 'job-200').filter({ hasText: 'holds it' }).waitFor();
}

/** The page shows lock holders, waiters, election leaders and the remaining TTL of their leases. */
export async function leases() {
  const end = new AbortController();
  const ids = [];
  for (const name of ['first', 'second']) {
    ids.push((await call('/v3/lease/grant', { TTL: 600 })).ID);
    await put(`/leased/${name}`, name, ids.at(-1));
  }

  await call('/v3/lock/lock', { name: base64('report'), lease: ids[0] });
  await call('/v3/election/campaign', { name: base64('scheduler'), lease: ids[1], value: base64('worker-2') });
  const waiting = call('/v3/lock/lock', { name: base64('report'), lease: ids[1] }, end.signal).catch(() => {});
  const page = await open('leases');
  const hex = ids.map((id) => BigInt(id).toString(16));
  await row(page, `report/${hex[0]}`)
    .filter({ hasText: /holds it.*\d min/ })
    .first()
    .waitFor();
  await row(page, `report/${hex[1]}`).filter({ hasText: 'waits, 1 before it' }).waitFor();
  await row(page, 'worker-2').filter({ hasText: 'holds it' }).waitFor();
  await picture(page, 'leases', 520);
  await call('/v3/lease/revoke', { ID: ids[0] });
  await row(page, `report/${hex[1]}`).filter({ hasText: 'holds it' }).waitFor();
  assert.equal(await row(page, hex[0]).count(), 0);
  await page.getByRole('link', { name: '/leased/second' }).click();
  await page.getByText(/\d min.* of 10 min left/).waitFor();
  end.abort();
  await waiting;
  await call('/v3/lease/revoke', { ID: ids[1] });
}

/**
 * For each limit on a prefix's key count or size, the page shows the live usage and the number of rejected writes. HTML in a
 * prefix is displayed as text.
 */
export async function limits() {
  const prefix = '/<b>team/';
  const limit = (kind, max) => ({ kind, subject: base64(prefix), max });
  await call('/v3/limit/set', { limits: [limit('KEYS', 2), limit('BYTES', 100_000)] });
  const page = await open('limits');
  await row(page, `prefix ${prefix}keys02 0 %0`).waitFor();
  await put(`${prefix}1`, 'v'.repeat(40_000));
  await put(`${prefix}2`, '');
  await assert.rejects(put(`${prefix}3`, ''), /limited to 2 keys/);
  await row(page, 'keys22 100 %1').waitFor();
  await row(page, 'bytes').filter({ hasText: '40 %' }).waitFor();
  await page.getByRole('link', { name: 'Users and roles' }).click();
  await page.getByText('There are no users and no roles.').waitFor();
}

/** Tiles have areas in proportion to their sizes, including history. They show names as text, and drill down by keyboard. */
export async function sizes() {
  for (const key of ['<b>\u202e/a', '<b>\u202e/a', '<b>\u202e/b', 'small/a']) {
    await put(`/sizes/${key}`, 'v'.repeat(10_160));
  }

  const page = await open('sizes?prefix=/sizes/');
  const tile = (name) => page.locator('.treemap').getByRole('link', { name: `/sizes/${name},` });
  const [large, small] = [await tile('<b>\\u202e/').boundingBox(), await tile('small/').boundingBox()];
  assert.equal(((large.width * large.height) / (small.width * small.height)).toFixed(1), '3.0');
  await tile('<b>\\u202e/').press('Enter');
  await row(page, '/sizes/<b>\\u202e/a20 kB67 %110 kB10 kB').waitFor();
  await page.getByLabel('Path').getByRole('link', { name: '/sizes/' }).click();
  await tile('small/a').click();
  await page.waitForURL(/#\/key\?/);
}

/** A user with permission for one prefix can browse it, and is led there from other keys. */
export async function login(name, password) {
  // A user who dismisses the login dialog sees an explanation, and the dialog does not reopen by itself.
  const page = await open('members');
  await page.getByRole('dialog').getByLabel('User').waitFor();
  await page.keyboard.press('Escape');
  await page.getByText('The cluster requires a login.').waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);
  await button(page, 'Log in').click();
  await page.keyboard.press('Escape');
  await page.goto(`${base}/console/#/keys?prefix=%2Fapp%2F`);
  await logIn(page, name, password);
  await page.getByRole('link', { name: 'mine' }).waitFor();
  await page.goto(`${base}/console/#/key?key=%2Fother`);
  await page.getByText(`${name} may read only these keys:`).waitFor();
  await page.locator('main').getByRole('link', { name: '/app/…' }).click();
  await page.getByRole('link', { name: 'mine' }).waitFor();
  await page.getByRole('link', { name: 'Watch' }).first().click();
  await page.locator('main').getByRole('link', { name: '/app/…' }).waitFor();
}

/** The page shows each user's roles, each role's permissions, and a user's access to a given key. */
export async function permissions(password) {
  const page = await open('users');
  await logIn(page, 'root', password);
  const table = (caption) => page.getByRole('table', { name: caption }).locator('tr');
  await table('Users and their roles').first().waitFor();
  assert.deepEqual(await table('Users and their roles').allTextContents(), ['Userapproot', 'ann✓', 'root✓']);
  assert.deepEqual(await table('What each role may do').allTextContents(), [
    'Keysapproot',
    '/app/…read, write',
    '/logread',
    'all keysread, write',
  ]);
  for (const [key, expected] of [
    ['/app/x', 'ann may read it (app) and write it (app).'],
    ['/log', 'ann may read it (app), not write it.'],
    ['/other', 'ann may neither read nor write it.'],
  ]) {
    await page.getByLabel('User to check').selectOption('ann');
    await page.getByLabel('Key to check').fill(key);
    await button(page, 'Check access').click();
    await page.getByText(expected).waitFor();
  }

  await picture(page, 'users', 640);

  await button(page, 'Log out').click();
  await page.getByRole('dialog').getByLabel('User').waitFor();
}

/** The load page plots the member's metrics and lists the busiest prefixes. */
export async function load() {
  for (let number = 0; number < 100; number++) {
    await put('/hot/key', String(number));
    await call('/v3/kv/range', { key: base64('/hot/key') });
  }

  const page = await open('load');
  for (const name of ['Requests', 'Latency of the disk', 'Database', 'Memory', 'Watchers']) {
    await page.locator('figure', { hasText: name }).locator('path[d^=M]').first().waitFor({ state: 'attached' });
  }

  const memory = page.locator('figure', { hasText: 'Memory' });
  await memory.hover();
  assert.match(await memory.locator('.legend').textContent(), /^resident [\d.]+ MB$/);
  await page.getByRole('table', { name: 'Callers' }).getByText('127.').first().waitFor();
  await page.getByLabel('Last').selectOption('1 hour');
  await page.getByLabel('Sort by').selectOption('Calls');
  await page.getByText('The window is shorter').waitFor();
  await page.getByRole('table', { name: 'Prefixes' }).getByRole('link', { name: '/hot/' }).waitFor();
  assert.match(run(await shownCommand(page, '--by=prefix --window=3600s --sort=calls')), /^\/hot\/ /m);
}

/** With --console=read-only, the console has no buttons that write. The browser connects over TLS with a client certificate. */
export async function readOnly(certificate, password) {
  const clientCertificates = [{ origin: base, certPath: `${certificate}.crt`, keyPath: `${certificate}.key` }];
  const page = await open('members', { clientCertificates, ignoreHTTPSErrors: true });
  await logIn(page, 'root', password);
  await row(page, 'm1').getByText('running', { exact: true }).waitFor();
  const buttons = () => page.locator('main button:not(.verdict *)').allTextContents();
  assert.deepEqual(await buttons(), []);
  await page.getByRole('link', { name: 'Maintenance' }).click();
  await page.getByText('The latest revision').waitFor();
  assert.deepEqual(await buttons(), ['Download a snapshot']);
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: 'seen' }).click();
  await page.locator('.history li', { hasText: 'Revision 2' }).waitFor();
  assert.deepEqual(
    (await buttons()).filter((name) => name !== 'Show more'),
    ['Export all keys'],
  );
}

/** Uses etcdctl console with Go etcd, which provides neither revision timestamps nor past load metrics. */
export async function goEtcd() {
  for (const text of ['one', 'two']) {
    await put('/key', text);
  }

  const page = await open('members', { from: await serve(`--endpoints=${base}`) });
  await row(page, 'm1').filter({ hasText: 'leader' }).waitFor();
  await page.getByRole('link', { name: 'Watch' }).click();
  await page.getByRole('link', { name: 'The last 1,000 revisions' }).click();
  await page.locator('.events li', { hasText: '/keyone' }).getByRole('link', { name: '/key' }).click();
  await page.locator('.history li', { hasText: 'one' }).waitFor();
  await page.getByRole('link', { name: 'Load' }).click();
  await page.getByText('do not record calls').waitFor();
  await page.getByText('the plots begin with this page').waitFor();
  await page.locator('figure', { hasText: 'Memory' }).locator('path[d^=M]').waitFor({ state: 'attached' });
}

/** Prints the time from navigation to the first table row, measured on a reload so that the browser is warm. */
export async function firstView() {
  const page = await open('members');
  await row(page, 'm1').waitFor();
  await page.addInitScript(() => {
    const rows = new MutationObserver(() => {
      if (document.querySelector('tbody tr')) {
        rows.disconnect();
        window.name = String(Math.round(performance.now()));
      }
    });
    rows.observe(document, { childList: true, subtree: true });
  });
  await page.reload();
  await row(page, 'm1').waitFor();

  // The page must preload every module of the first view, so that the browser does not fetch them one after another.
  const late = await page.evaluate(() => {
    const known = [...document.querySelectorAll('link[rel=modulepreload], script')].map((element) => element.href ?? element.src);
    const scripts = performance.getEntriesByType('resource').map((entry) => entry.name);
    return scripts.filter((name) => name.endsWith('.js') && !known.includes(name));
  });
  assert.deepEqual(late, []);
  console.log(`first view: ${await page.evaluate(() => window.name)} ms`);
}

/** No page is wider than the window, at desktop or phone size. */
export async function widths() {
  const key = `/wide/${'name'.repeat(30)}`;
  for (const word of ['old', 'new']) {
    await put(key, JSON.stringify({ text: word.repeat(100) }));
  }

  const contents = {
    Members: 'tbody tr',
    Keys: '.keys li',
    Sizes: '.sizes dl',
    Watch: 'form',
    'Leases and locks': 'tbody.known',
    'Users and roles': 'main p',
    Limits: 'tbody.known',
    Load: 'tbody tr',
    Calls: 'tbody tr',
    Maintenance: 'tbody tr',
  };
  for (const viewport of [
    { width: 1400, height: 900 },
    { width: 400, height: 800 },
  ]) {
    const page = await open('members', { viewport });
    const fits = async (name) =>
      assert.ok(
        await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
        `${name} is wider than ${viewport.width}`,
      );
    for (const [name, content] of Object.entries(contents)) {
      await page.locator('#nav').getByRole('link', { name }).click();
      await page.getByRole('heading', { name, level: 1 }).waitFor();
      await page.locator(content).first().waitFor();
      await fits(name);
    }

    await page.goto(`${base}/console/#/key?key=${key}`);
    await page.getByLabel('Compare revision').nth(1).check();
    await page.getByLabel('Compare revision').nth(0).check();
    await page.locator('.comparison .diff').waitFor();
    await fits('A key');
    await button(page, 'Edit').click();
    await fits('The editor');
    await page.goto(`${base}/console/#/changes?prefix=${key}`);
    await page.getByRole('link', { name: 'Undo only this' }).first().waitFor();
    await fits('Changes');
    await page.getByRole('link', { name: 'Undo only this' }).first().click();
    await button(page, 'Compare').click();
    await fits('A plan');
  }
}

/** The console's colours follow the operating system's light or dark theme. */
export async function themes() {
  const page = await open('members');
  const shade = (colour) => (colour.match(/\d+/g).every((part) => part < 128) ? 'dark' : 'light');
  for (const [colorScheme, ink] of Object.entries({ dark: 'light', light: 'dark' })) {
    await page.emulateMedia({ colorScheme });
    const colours = await page.evaluate(() =>
      ['backgroundColor', 'color'].map((name) => getComputedStyle(document.documentElement)[name]),
    );
    assert.deepEqual(colours.map(shade), [colorScheme, ink]);
  }
}
