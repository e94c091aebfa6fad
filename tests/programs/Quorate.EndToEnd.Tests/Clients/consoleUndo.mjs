import assert from 'node:assert/strict';
import { base, base64, button, call, open, put, run, serve, shownCommand } from './consoleBrowser.mjs';

const text = (bytes) => Buffer.from(bytes ?? '', 'base64').toString();
const keysOf = (prefix) => ({ key: base64(`${prefix}/`), range_end: base64(`${prefix}0`) });
const link = (place, name) => place.getByRole('link', { name, exact: true });

async function stored(prefix) {
  const { kvs = [] } = await call('/v3/kv/range', keysOf(prefix));
  return kvs.map(({ key, value, lease }) => `${text(key)}=${text(value)}${lease ? `@${lease}` : ''}`);
}

/**
 * Finds and undoes an accidental deletion. Restored keys keep their leases, a key that was written after the preview is left
 * alone, and the undo can itself be undone without touching that key.
 */
export async function undo() {
  const [alive, ended] = [await call('/v3/lease/grant', { TTL: 3600 }), await call('/v3/lease/grant', { TTL: 3600 })];
  await put('/shop/alive', '1', alive.ID);
  await put('/shop/ended', '2', ended.ID);
  await put('/shop/markup<img src=x onerror=alert(1)>\u202e', '<script>alert(1)</script>\u001b');
  await put('/shop/raced', '4');
  for (const first of [100, 200]) {
    const puts = Array.from({ length: 100 }, (_, index) => ({ request_put: { key: base64(`/shop/z${first + index}`) } }));
    await call('/v3/kv/txn', { success: puts });
  }

  const good = await stored('/shop');
  await call('/v3/kv/deleterange', keysOf('/shop'));
  await call('/v3/lease/revoke', { ID: ended.ID });
  await put('/shop/later', '5');

  const page = await open('keys?prefix=/shop/');
  await link(page, 'Changes').click();
  const mistake = page.locator('.events li', { hasText: '204 deleted' });
  await mistake.waitFor();
  assert.match(run(await shownCommand(page, 'changes')), /in all 0 created, 0 updated, 204 deleted/);
  await link(mistake, 'Undo from here on').click();
  await page.getByText('Keys: 203 to create, 0 to update, 1 to delete, 1 to skip.').waitFor();
  await page.goBack();
  await link(mistake, 'Undo only this').click();
  await page.getByText('Keys: 203 to create, 0 to update, 0 to delete, 1 to skip.').waitFor();
  assert.match(run(`${await shownCommand(page, 'undo')} --dry-run`), /Keys: 203 to create, 0 to update, 0 to delete, 1 to skip/);
  const rows = await page.locator('.events li').allTextContents();
  assert.match(rows[1], /^skip\/shop\/endedits lease has ended/);
  assert.match(rows[2], /<img src=x onerror=alert\(1\)>\\u202e<script>alert\(1\)<\/script>\\u001b/);

  await button(page, 'Undo').click();
  await put('/shop/raced', 'theirs');
  await button(page.getByRole('dialog'), 'Undo').click();
  await page.getByText('Done, except for these keys:').waitFor();
  const [raced, planned, ...others] = await page.locator('.events li').allTextContents();
  assert.deepEqual([raced, planned, others], ['skip/shop/racedit was changed later', rows[1], []]);
  assert.deepEqual(await stored('/shop'), [good[0], '/shop/later=5', good[2], '/shop/raced=theirs', ...good.slice(4)]);

  await link(page, 'Undo this undo').click();
  await page.getByText('Keys: 0 to create, 0 to update, 202 to delete, 0 to skip.').waitFor();
  await button(page, 'Undo').click();
  await button(page.getByRole('dialog'), 'Undo').click();
  await page.getByText('Done.', { exact: true }).waitFor();
  assert.deepEqual(await stored('/shop'), ['/shop/later=5', '/shop/raced=theirs']);
}

/** The page does not write a plan that has objects of Kubernetes, or that would stop at a limit. */
export async function refusedUndo() {
  const limits = [{ kind: 'BYTES', subject: base64('/tenant/'), max: 200 }];
  await call('/v3/limit/set', { limits });
  for (const [prefix, reason] of Object.entries({ '/registry': 'belong to Kubernetes', '/tenant': 'is limited to 200 bytes' })) {
    const revision = await put(`${prefix}/key`, '1');
    await call('/v3/kv/deleterange', keysOf(prefix));
    const page = await open(`undo?prefix=${prefix}/&revision=${revision}`);
    await page.getByText(reason).waitFor();
    assert.equal(await button(page, 'Undo').count(), 0);
  }

  await call('/v3/limit/delete', { limits });
}

/**
 * After a compaction, the pages show the remaining history, and the commands that they display avoid compacted revisions. Run
 * this scenario after all others that need old revisions.
 */
export async function afterCompaction() {
  const large = 'x'.repeat(1_400_000);
  const good = await put('/planned/key', large);
  await put('/planned/key', 'wrong');
  const planned = await open(`undo?prefix=/planned/&revision=${good}`, { from: await serve(`--endpoints=${base}`) });
  await button(planned, 'Undo').click();
  await put('/planned/unseen', '1');

  const first = await put('/old/key', '1');
  const compacted = await put('/old/key', '2');
  await put('/old/key', '3');
  await call('/v3/kv/compaction', { revision: compacted });

  // What was confirmed is written, although the cluster has forgotten it, and nothing else is.
  await button(planned.getByRole('dialog'), 'Undo').click();
  await planned.getByText('Done.', { exact: true }).waitFor();
  assert.deepEqual(await stored('/planned'), [`/planned/key=${large}`, '/planned/unseen=1']);

  const page = await open('key?key=/old/key');
  await page.locator('.history li').nth(1).waitFor();
  assert.match(await shownCommand(page, 'watch'), new RegExp(` --rev=${compacted} `));

  const watch = await open('watch?prefix=/old/&revision=1');
  await watch.locator('.events li').waitFor();
  assert.match(await shownCommand(watch, 'watch'), new RegExp(` --rev=${compacted + 1}$`));

  await (await open('changes?prefix=/old/&since=01.12.2026')).getByText('is ambiguous').waitFor();
  const changes = await open('changes?prefix=/old/');
  await changes.getByText(`The changes up to revision ${compacted} are compacted.`).waitFor();
  assert.equal(await changes.locator('.events li').count(), 1);

  await (await open(`undo?prefix=/old/&revision=${first}`)).getByText(`Revision ${first} is compacted.`).waitFor();
}
