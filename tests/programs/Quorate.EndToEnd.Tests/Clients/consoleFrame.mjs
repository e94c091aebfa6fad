// The frame around the pages: loading, overdue, denied and failed.
import assert from 'node:assert/strict';
import { base, button, call, logIn, open, put } from './consoleBrowser.mjs';
import { grant, numbered, PASSWORD, putAll, redrawn } from './consoleWork.mjs';

const banner = (page, hasText) => page.locator('.banner', { hasText });

/** The address of each page, and what it shows when it has read everything. */
const pagesOf = (revision) => ({
  members: '.verdict .good',
  'keys?prefix=/up/': '.keys li',
  'key?key=/up/key': '.history li',
  'changes?prefix=/up/': '.events li',
  [`undo?prefix=/up/&revision=${revision - 1}`]: 'button:text("Undo")',
  import: ':text("File from Export")',
  sizes: '.treemap',
  'watch?prefix=/up/': ':text-is("Live")',
  leases: 'tbody.known',
  users: ':text("There are no users")',
  limits: ':text("limit set")',
  load: 'caption:text("Callers")',
  'calls?kind=write': '.calls td',
  maintenance: ':text("The latest revision")',
});

/**
 * Every page is visited while its member hangs, and while the cluster has no quorum. It is marked, and recovers by itself. Each
 * page has its own tab, so that all share one outage.
 *
 * @param {...string} processes The IDs of three members' processes. The first serves the pages.
 */
export async function everyOutage(...processes) {
  const [serving, ...others] = processes.map(Number);
  const tabs = [];
  for (const [place, content] of Object.entries(pagesOf(await put('/up/key', 'v')))) {
    tabs.push({ page: await open('import?before'), place, content });
  }

  const inAll = (work) =>
    Promise.all(tabs.map((tab) => work(tab).catch((cause) => Promise.reject(new Error(tab.place, { cause })))));
  const show = (page, place) => page.evaluate((hash) => (location.hash = hash), `#/${place}`);
  const outage = async (frozen, whileFrozen) => {
    await inAll(async ({ page }) => (await show(page, 'import?before'), page.getByText('File from Export').waitFor()));
    frozen.forEach((id) => process.kill(id, 'SIGSTOP'));
    await whileFrozen().finally(() => frozen.forEach((id) => process.kill(id, 'SIGCONT')));
    await inAll(({ page, content }) => page.locator('main:has(.banner:empty)').locator(content).first().waitFor());
  };
  await outage([serving], () =>
    inAll(async ({ page, place }) => {
      await show(page, place);
      await page.locator('main:not(:has(h1)) .banner', { hasText: 'Still waiting for an answer' }).waitFor();
    }),
  );
  await outage(others, async () => {
    await assert.rejects(call('/v3/kv/range', { key: 'AA==' }), /timed out|leader/);
    await inAll(async ({ page, place }) => {
      await show(page, place);
      await banner(page, 'The cluster has no leader').waitFor();

      // These pages cannot read without a quorum. They must have failed, so that only a retry can fill them.
      if (/^(keys?|changes|undo|users)\b/.test(place)) {
        await banner(page, 'The console keeps trying').waitFor();
      }
    });
  });
}

/**
 * As soon as the members' page is marked because another member hangs, it no longer says that the cluster can lose a member.
 *
 * @param {string} id The process of a member that does not serve the page.
 */
export async function frozenMember(id) {
  const page = await open('members');
  await page.locator('main:not(.stale) .verdict .good', { hasText: 'can lose 1 more member' }).waitFor();
  const marked = page.waitForFunction(() => document.querySelector('main.stale .verdict')?.innerText);
  process.kill(Number(id), 'SIGSTOP');
  const verdict = await marked.finally(() => process.kill(Number(id), 'SIGCONT'));
  assert.doesNotMatch(await verdict.jsonValue(), /can lose/);
  await page.getByRole('heading', { name: 'The cluster can lose 1 more member' }).waitFor();
}

/** A page whose host was down when the user went there still gets its code afterwards. */
export async function hostReturns() {
  const page = await open('import');
  await page.getByText('File from Export').waitFor();
  await page.route(`${base}/**`, (route) => route.abort());
  await page.getByRole('link', { name: 'Limits' }).click();
  await banner(page, 'does not answer').waitFor();
  await page.unrouteAll();
  await page.locator('main:has(.banner:empty)').getByText('limit set').waitFor();
}

/** A retry waits while it would drop what the user has typed, but not for the cursor alone. */
export async function retryAndTyping() {
  await put('/typing/key', 'v');
  const page = await open('import', { prepare: (each) => each.clock.install() });
  await page.clock.pauseAt(Date.now() + 3600_000);
  await page.route('**/v3/kv/range', (route) => route.fulfill({ status: 503, json: { code: 14, message: 'no leader' } }));
  await page.evaluate(() => (location.hash = '#/keys?prefix=/typing/'));
  await banner(page, 'keeps trying').waitFor();
  await page.getByLabel('Filter').fill('typed');
  await page.getByLabel('Filter').blur();
  assert.doesNotMatch(await page.textContent('.banner'), /keeps trying/);
  await page.clock.runFor(10_000);
  assert.equal(await page.getByLabel('Filter').inputValue(), 'typed');

  await redrawn(page, () => button(page, 'Try now').click());
  await banner(page, 'keeps trying').waitFor();
  await page.getByLabel('Filter').focus();
  await page.unrouteAll();
  await page.clock.resume();
  await page.locator('.keys li').waitFor();
}

/** A read that has suddenly waited describes the time before its wait, so only a timely read makes the members green again. */
export async function lateMembers() {
  const page = await open('import', { prepare: (each) => each.clock.install() });
  await page.clock.pauseAt(Date.now() + 3600_000);
  const hold = () => new Promise((resolve) => page.route('**/console/members', resolve, { times: 1 }));
  const [first] = await Promise.all([hold(), page.evaluate(() => (location.hash = '#/members'))]);
  await page.clock.runFor(3000);
  await banner(page, 'Still waiting').waitFor();
  await first.continue();
  await page.locator('main.stale tbody .good').waitFor();
  const [second] = await Promise.all([hold(), page.clock.runFor(2000)]);
  await page.clock.runFor(3000);
  const response = await second.fetch();
  await second.fulfill({ response, body: (await response.text()).replaceAll('"m1"', '"second"') });
  await page.getByText('led by second').waitFor();
  assert.equal(await page.locator('main.stale').count(), 1);
  await page.clock.resume();
  await page.locator('main:not(.stale) tbody .good').waitFor();
}

/** The time at the login dialog is no outage, and without a login a page offers nothing. Needs the console of a member. */
export async function cancelledLogin() {
  const page = await open('keys?prefix=/w/', { prepare: (each) => each.clock.install() });
  await page.getByLabel('Password').waitFor();
  await page.clock.fastForward(60_000);
  assert.equal(await page.textContent('.banner'), '');
  await page.keyboard.press('Escape');
  await banner(page, 'The cluster requires a login.').waitFor();
  assert.deepEqual(await page.locator('main :is(button, .button):visible').allTextContents(), ['Log in…']);
  await button(page, 'Log in…').click();
  await logIn(page, 'ann', PASSWORD);
  await button(page, 'New key').waitFor();
}

/** A page that is read again after an action stays where the user has scrolled it. */
export async function scrollStays() {
  for (let number = 0; number < 12; number++) {
    await putAll(numbered(`/scroll/${number}/`, 2, ''), await grant());
    await call('/v3/auth/user/add', { name: `scroll${number}`, options: { no_password: true } });
  }

  const page = await open('leases', { viewport: { width: 1400, height: 400 } });
  const isScrolled = () => page.evaluate(() => window.scrollY > 0);
  await page.locator('tbody tr').nth(11).waitFor();
  await button(page, 'Revoke…').last().click();
  await redrawn(page, () => page.getByRole('button', { name: 'Revoke and delete' }).click());
  await page.locator('main[aria-busy=false] tbody.known').first().waitFor();
  assert.ok(await isScrolled());

  await page.getByRole('link', { name: 'Users and roles' }).click();
  await page.getByLabel('User to check').selectOption('scroll0');
  await page.getByLabel('Key to check').fill('/scroll/');
  await button(page, 'Check access').click();
  await page.getByText('may neither read nor write it.').waitFor();
  assert.ok(await isScrolled());
}
