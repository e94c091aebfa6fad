import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { base, button, call, env, logIn, open, picture, put, row } from './consoleBrowser.mjs';

/** Opens a page, as root if a password is given. */
async function openAs(place, password) {
  const page = await open(place);
  if (password) {
    await logIn(page, 'root', password);
  }

  return page;
}

async function confirm(page, place, action) {
  await button(place, action).click();
  await button(page.getByRole('dialog'), action).click();
}

/** Recovers from a full database by compacting, defragmenting and disarming the alarm. Each action needs a confirmation. */
export async function fullDatabase() {
  const revisions = [];
  for (const letter of 'abcdefgh') {
    revisions.push(await put('/large', letter.repeat(500_000)));
  }

  const last = revisions.at(-1);
  const { members } = await call('/v3/cluster/member/list', {});
  const { ID, clientURLs } = members.find((each) => each.name === 'm2');
  await call('/v3/maintenance/alarm', { action: 'ACTIVATE', memberID: ID, alarm: 'NOSPACE' });
  const page = await open('maintenance');
  await page.getByText(`The latest revision is ${last}.`).waitFor();
  await picture(page, 'maintenance', 720);
  assert.equal(await page.getByLabel('before revision').inputValue(), '');
  await page.getByLabel('before revision').fill(String(last));
  for (const action of ['Compact', 'End']) {
    await button(page, action).click();
    await button(page.getByRole('dialog'), 'Cancel').click();
  }

  await call('/v3/kv/range', { key: 'AA==', revision: '1' });
  await assert.rejects(put('/refused', ''), /database space exceeded/);
  await page.getByLabel('before revision').fill(String(last + 1));
  await confirm(page, page, 'Compact');
  await page.getByText('required revision is a future revision').waitFor();
  await page.getByLabel('before revision').fill(String(last));
  await confirm(page, page, 'Compact');
  await page.getByText(`The history begins at ${last}.`).waitFor();
  await assert.rejects(call('/v3/kv/range', { key: 'AA==', revision: String(last - 1) }), /compacted/);

  // Defragment m2, to test a member other than the one that serves the page.
  await confirm(page, row(page.getByRole('table', { name: 'Databases' }), 'm2'), 'Defragment');
  await page.getByText('m2 was defragmented.').waitFor();
  for (const [url, count] of [
    [base, 0],
    [clientURLs[0], 1],
  ]) {
    assert.match(await (await fetch(`${url}/metrics`)).text(), new RegExp(`backend_defrag_duration_seconds_count ${count}\n`));
  }

  await confirm(page, row(page, 'NOSPACE').filter({ hasText: 'm2' }), 'End');
  await row(page, 'NOSPACE').waitFor({ state: 'detached' });
  await put('/accepted', '');

  // The page for a compacted revision links to the remaining history of the key.
  await page.goto(`${base}/console/#/key?key=/large&revision=${revisions[0]}`);
  await page.getByText(`Revision ${revisions[0]} is compacted`).waitFor();
  await page.locator('.value', { hasText: 'hhhh' }).waitFor();
  await page.locator('.history li', { hasText: `Revision ${last}` }).waitFor();
}

/** A downloaded snapshot passes the checksum check of "etcdutl snapshot restore". A truncated download is not saved. */
export async function snapshot(password) {
  const page = await openAs('maintenance', password);
  const revision = (await page.getByText('The latest revision').textContent()).match(/\d+/)[0];
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download a snapshot').click()]);
  const file = await download.path();
  const etcdutl = (...words) => execFileSync('etcdutl', ['snapshot', ...words], { env, stdio: 'pipe' });
  assert.equal(JSON.parse(etcdutl('status', file, '--write-out=json')).revision, Number(revision));
  etcdutl('restore', file, `--data-dir=${file}.restored`);

  let downloads = 0;
  page.on('download', () => downloads++);
  await page.route('**/v3/maintenance/snapshot', async (route) => {
    const lines = (await (await route.fetch()).text()).trimEnd().split('\n');
    await route.fulfill({ body: `${lines.slice(0, -1).join('\n')}\n` });
  });
  await button(page, 'Download a snapshot').click();
  await page.getByText('The snapshot is incomplete').waitFor();
  assert.equal(downloads, 0);
}

/**
 * Open console pages add no Raft log entries, however long they poll. The exceptions are a login, which adds one entry, and
 * loading "Users and roles", whose reads go through the Raft log.
 */
export async function quietLog(password) {
  const token = password && (await call('/v3/auth/authenticate', { name: 'root', password })).token;
  const request = { method: 'POST', body: '{}', headers: token ? { authorization: token } : {} };
  const index = async () => Number((await (await fetch(`${base}/v3/maintenance/status`, request)).json()).raftIndex);
  let expected = (await index()) + (password ? 1 : 0);
  const page = await openAs('members', password);
  await page.clock.install();
  for (const [place, content, polled] of [
    ['members', 'tbody tr', '/quorate/console/members'],
    ['users', ':is(table, :text("There are no users"))'],
    ['maintenance', 'p:text("The latest revision")', '/quorate/console/members'],
    ['keys', 'form'],
    ['key?key=/none', 'p:text("Nothing is known")'],
    ['watch', 'form'],
    ['leases', 'tbody.known', '/v3/lease/leases'],
    ['limits', 'p:text("limit set")', '/quorate/console/limits'],
    ['load', 'figure', '/quorate/load'],
  ]) {
    await page.goto(`${base}/console/#/${place}`);
    await page.locator(`main ${content}`).first().waitFor();
    expected = place === 'users' ? await index() : expected;
    await Promise.all([polled && page.waitForResponse(base + polled), page.clock.fastForward('10:00')]);
    assert.equal(await index(), expected, place);
  }
}
