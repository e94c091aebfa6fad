// The rules that hold for all pages: showing never writes, leases stay, pending and stale states show, and times are local.
import assert from 'node:assert/strict';
import { base, base64, button, call, open, put, row, run, shownCommand } from './consoleBrowser.mjs';
import { answer, grant, notice, stored, visit } from './consoleWork.mjs';

const members = async () => (await call('/v3/cluster/member/list', {})).members;

/** Holds the next request to an address, and returns its route. */
const hold = (page, url) => new Promise((resolve) => page.route(url, resolve, { times: 1 }));

/** The start command of a member that was removed meanwhile adds nobody, and a waiting learner is not taken for a voter. */
export async function showingAddsNobody() {
  const url = `http://${new URL(base).hostname}:2381`;
  const { member } = await call('/v3/cluster/member/add', { peerURLs: [url], isLearner: true });
  const page = await open('members');
  await button(page, 'Add a member').click();
  await page.getByLabel('Name').fill('m2');
  await page.getByLabel('Peer URL').fill(url);
  await button(page, 'Add it now').click();
  await button(page, 'Add it and stop').click();
  await page.getByText('A learner with this peer URL waits to be started.').waitFor();
  await button(page, 'Cancel').click();

  await button(page, 'Start command').click();
  await page.getByLabel('Name').fill('m2');
  await call('/v3/cluster/member/remove', { ID: member.ID });
  await button(page, 'Show the command').click();
  await page.getByText('This member was removed meanwhile.').waitFor();
  assert.equal((await members()).length, 1);
}

/** A key that had a lease comes back only after a question: with that lease while it lives, and else as a permanent key. */
export async function leasesStay() {
  const lease = await grant();
  const release = () => call('/v3/kv/deleterange', { key: base64('/held/key') });
  await put('/held/key', 'mine', lease);
  await release();
  const page = await open('key?key=/held/key');
  const question = page.getByRole('dialog', { name: 'This key had a lease' });
  const restore = async () => {
    await button(page, 'Restore').first().click();
    await button(page.getByRole('dialog'), 'Restore').click();
  };
  await restore();
  await answer(page, 'Write it with that lease', 'Restored');
  assert.deepEqual(await stored('/held/'), { key: `mine@${lease}` });
  await release();
  run(await shownCommand(page, 'put'));
  assert.deepEqual(await stored('/held/'), { key: `mine@${lease}` });

  await visit(page, 'key?key=/held/key&edit=1');
  await page.getByLabel('Value').fill('typed');
  await call('/v3/lease/revoke', { ID: lease });
  await button(page, 'Save').click();
  await button(page, 'Save mine over it').click();
  await question.getByText('That lease has ended').waitFor();
  await button(question, 'Cancel').click();
  assert.equal(await page.getByLabel('Value').inputValue(), 'typed');
  await button(page, 'Cancel').click();
  await page.getByText('This key does not exist.').waitFor();
  await restore();
  await question.waitFor();
  assert.deepEqual(await stored('/held/'), {});
  await answer(page, 'Write it as a permanent key', 'Restored');
  assert.deepEqual(await stored('/held/'), { key: 'mine' });
}

/** A save and a defragmentation show that they wait, and the editor takes no text that it would lose. */
export async function pendingWrites() {
  const page = await open('key?key=/pending&edit=1');
  const field = page.getByLabel('Value');
  await field.fill('typed');
  let held = hold(page, '**/v3/kv/txn');
  await button(page, 'Save').click();
  await page.getByText('Waiting for the cluster.').waitFor();
  assert.deepEqual([await field.isEditable(), await button(page, 'Saving…').isEnabled()], [false, false]);
  await (await held).fulfill({ status: 503, json: { code: 14, message: 'no leader' } });
  await page.getByText('no leader').waitFor();
  await field.fill('typed again');
  await button(page, 'Save').click();
  await page.locator('.value', { hasText: 'typed again' }).waitFor();

  await visit(page, 'maintenance');
  held = hold(page, '**/console/relay');
  await button(page, 'Defragment').click();
  await button(page.getByRole('dialog'), 'Defragment').click();
  await page.getByText('Defragmenting m1…').waitFor();
  await (await held).continue();
  await notice(page, 'm1 was defragmented.');
  assert.equal(await page.locator('.notice.running').count(), 0);
}

/** While the members' state is overdue, none is green, and a removal is judged by the state that arrives afterwards. */
export async function overdueMembers() {
  const { member } = await call('/v3/cluster/member/add', {
    peerURLs: [`http://${new URL(base).hostname}:2382`],
    isLearner: true,
  });
  const page = await open('members');
  const colour = () =>
    row(page, 'm1')
      .locator('.state')
      .evaluate((state) => getComputedStyle(state).color);
  await page.locator('main:not(.stale) tbody .good').waitFor();
  const green = await colour();
  const held = await hold(page, '**/console/members');
  await page.getByText('This may be out of date').waitFor();
  assert.notEqual(await colour(), green);

  await page.route('**/console/members', async (route) => {
    const { result } = JSON.parse((await (await route.fetch()).text()).trim().split('\n').at(-1));
    result.members.forEach((each) => (each.obstacle = 'The cluster would lose its quorum.'));
    await route.fulfill({ body: `${JSON.stringify({ result })}\n` });
  });
  await button(row(page, 'unstarted'), 'Remove').click();
  await button(page.getByRole('dialog'), 'Remove').click();
  await notice(page, 'was not removed. The cluster would lose its quorum.');
  assert.equal((await members()).length, 2);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await held.continue().catch(() => {});
  await page.getByText('This may be out of date').waitFor({ state: 'hidden' });
  await call('/v3/cluster/member/remove', { ID: member.ID });
}

/** To the pages, the cluster is first 1,000 revisions ahead, and then back at its real revision, as after a restore. */
export async function rewoundCluster() {
  await put('/rewound', 'before');
  for (const [place, sign] of [
    ['watch?prefix=/rewound', '.events li:has-text("after")'],
    ['key?key=/rewound', ':text("Somebody wrote to this key")'],
  ]) {
    let isAhead = true;
    const { promise: created, resolve } = Promise.withResolvers();
    const prepare = (page) =>
      page.routeWebSocket(/\/v3\/watch/, (socket) => {
        let isLive = false;
        const server = socket.connectToServer();
        socket.onMessage((text) => ((isLive ||= /create/.test(text) && !/fragment/.test(text)), server.send(text)));
        server.onMessage((text) => {
          if (isLive && isAhead) {
            isAhead = false;
            const { result } = JSON.parse(text);
            const revision = Number(result.header.revision) + 1000;
            const events = [{ kv: { key: base64('/rewound'), mod_revision: revision } }];
            socket.send(JSON.stringify({ result: { header: { revision }, events } }));
            resolve(socket);
          } else {
            socket.send(text);
          }
        });
      });
    const page = await open(place, { prepare });
    await (await created).close();
    await page.getByText(/The cluster went back from revision 1\d\d\d to \d+,/).waitFor();
    assert.equal(await page.getByText('Live', { exact: true }).count(), 0);
    await put('/rewound', 'after');
    await page.locator(sign).waitFor();
  }
}

/** A date begins at local midnight, and a time of a day is the latest one that has passed. */
export async function localTimes() {
  const page = await open('members', { timezoneId: 'Asia/Tokyo' });
  await page.clock.setFixedTime('2040-03-10T00:20:00+09:00');
  await page.route('**/quorate/revisions', (route) => route.fulfill({ json: { revisions: [[1, 1]] } }));
  for (const [query, expected] of Object.entries({
    'since=2040-03-10': 'Since 10/03/2040, 00:00:00.',
    'since=23:50': 'Since 09/03/2040, 23:50:00.',
    'since=23:50&until=23:55': 'Since 09/03/2040, 23:50:00. Until 09/03/2040, 23:55:00.',
    'since=00:10&until=01:00': 'Since 10/03/2040, 00:10:00. Until 10/03/2040, 01:00:00.',
    'since=2040-03-11': '“2040-03-11” is in the future.',
  })) {
    await visit(page, `changes?${query}`);
    await page.getByText(expected, { exact: true }).waitFor();
  }

  await visit(page, 'calls');
  assert.doesNotMatch(await page.getByText('Records begin').textContent(), /\dZ/);
}

/** Long keys are shown whole, a list of calls can be continued, and a prefix leads from its size to its keys. */
export async function longLists() {
  const folder = `/long/${'folder'.repeat(40)}/`;
  for (let number = 0; number < 101; number++) {
    await put(`${folder}${number}`, '');
  }

  const page = await open('changes?prefix=/long/');
  const name = page.getByText(`${folder}100`);
  assert.ok(await name.evaluate(({ scrollWidth, clientWidth }) => scrollWidth <= clientWidth));

  await visit(page, 'calls?key=/long/&kind=write');
  assert.doesNotMatch(await page.getByText('Older calls match').textContent(), /--/);
  await button(page, 'Show older calls').click();
  await page.locator('tbody tr').nth(100).waitFor();

  await visit(page, 'sizes?prefix=/long/');
  await page.getByRole('table', { name: 'Largest prefixes' }).getByRole('link', { name: '101' }).click();
  await page.locator('.summary', { hasText: '101 keys' }).waitFor();
}

/** A link to revisions that are gone leaves the others free to be compared, and a third choice replaces the first. */
export async function oldComparison() {
  const revisions = [await put('/compared', 'a'), await put('/compared', 'b'), await put('/compared', 'c')];
  const page = await open('key?key=/compared&compare=1,900000');
  await page.getByText('This history has no revision 1 or 900000').waitFor();
  for (const revision of revisions) {
    await page.getByLabel(`Compare revision ${revision}`).check();
  }

  await page.getByText(`From revision ${revisions[1]} to ${revisions[2]}`).waitFor();
  assert.equal(await page.locator('.history :checked').count(), 2);
}

/** A broken array is noticed, the section of an INI file is not, and "Format" names the error. */
export async function jsonWarnings() {
  const page = await open('key?key=/json/new&edit=1');
  const field = page.getByLabel('Value');
  await field.fill('[true, fals]');
  await button(page, 'Save').click();
  await button(page.getByRole('dialog', { name: 'This is not valid JSON' }), 'Keep editing').click();
  await field.fill('[section]\na = 1, 2');
  await button(page, 'Save').click();
  await notice(page, 'Saved');

  await put('/json/old', '{"a":1}');
  await visit(page, 'key?key=/json/old&edit=1');
  await field.fill('{"a":}');
  await button(page, 'Format').click();
  await page.getByText('This is not valid JSON. Line 1, column 6: expected a value.').waitFor();
}

/** A value that a program has merely written again is no conflict. */
export async function sameValue() {
  await put('/same', 'old');
  const page = await open('key?key=/same&edit=1');
  await page.getByLabel('Value').fill('typed');
  await put('/same', 'old');
  await button(page, 'Save').click();
  await page.locator('.value', { hasText: 'typed' }).waitFor();

  await button(page, 'Edit').click();
  await page.getByLabel('Value').fill('more');
  await put('/same', 'typed', await grant());
  await button(page, 'Save').click();
  await page.getByText('has the value that you started from, but somebody has changed its lease').waitFor();
  await button(page, 'Keep theirs').click();
}

/** "New key" says that a key exists, and "Delete all" that a prefix has more than its folder. */
export async function surprisingNames() {
  await put('/svc/a', '1');
  await put('/svc2/b', '2');
  const page = await open('keys?prefix=/svc');
  await button(page, 'Delete all').click();
  await page.getByText('this includes 1 key with a longer name, such as /svc2/b.').waitFor();
  await button(page, 'Cancel').click();
  await button(page, 'New key').click();
  await page.getByRole('dialog').getByLabel('Key').fill('/svc/a');
  await button(page, 'Write its value').click();
  await button(page.getByRole('dialog', { name: 'This key exists already' }), 'Edit it').click();
  await page.locator('.editor').waitFor();

  await visit(page, 'keys?prefix=/svc2/');
  await button(page, 'Delete all').click();
  await answer(page, 'Delete', 'Deleted 1 key.');
}

/** A member whose database is above its quota is not green, even without an alarm, and the page's own member is called that. */
export async function memberWarnings() {
  const prepare = (page) =>
    page.route('**/console/members', async (route) => {
      const { result } = JSON.parse((await (await route.fetch()).text()).trim().split('\n').at(-1));
      Object.assign(result, { failureTolerance: 1, concerns: [] });
      result.members.forEach((each) => Object.assign(each, { obstacle: null, quotaUsed: 1.01 * each.status.dbSizeQuota }));
      await route.fulfill({ body: `${JSON.stringify({ result })}\n` });
    });
  const page = await open('members', { prepare });
  await page.locator('.verdict:has(h2.bad)', { hasText: /The quota is used up at m1.*Delete keys/ }).waitFor();
  await page.locator('#cluster', { hasText: 'm1' }).waitFor();
  await button(row(page, 'm1'), 'Remove').click();
  await page.getByRole('dialog').getByText('This console works through m1').waitFor();
  await page.unrouteAll({ behavior: 'ignoreErrors' });
}
