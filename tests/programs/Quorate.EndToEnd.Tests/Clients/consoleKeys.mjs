import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { base, base64, button, call, env, open, picture, put, run, shownCommand } from './consoleBrowser.mjs';

const PATIENT = '--dial-timeout=30s --command-timeout=30s';

const value = (page, text) => page.locator('.value', { hasText: text });

/** Two users edit the same key, and the second one to save sees the conflict. */
export async function edit() {
  const [ann, ben] = [await open('key?key=%2Fshared'), await open('key?key=%2Fshared')];
  for (const [page, text] of [
    [ann, 'from ann'],
    [ben, 'from ben'],
  ]) {
    await page.getByRole('button', { name: /Edit|Create/ }).click();
    await page.getByLabel('Value').fill(text);
  }

  await button(ann, 'Save').click();
  await value(ann, 'from ann').waitFor();
  await ben.getByText('Somebody wrote to this key').waitFor();
  await button(ben, 'Save').click();
  const dialog = ben.getByRole('dialog');
  await dialog.getByText('Somebody else saved first').waitFor();
  assert.match(await dialog.locator('.diff').textContent(), /− from ann\n\+ from ben/);
  await button(dialog, 'Save mine over it').click();
  await value(ben, 'from ben').waitFor();
}

/**
 * A key's history lists its revisions and its deletion. A diff of two revisions survives a page reload, and an old value can be
 * restored.
 */
export async function history() {
  const key = '/features/checkout';
  const first = await put(key, '{"enabled":true,"percent":5,"salt":12345678901234567890}');
  await put(key, '{"enabled":true,"percent":25,"salt":12345678901234567890}');
  await call('/v3/kv/deleterange', { key: base64(key) });
  const last = await put(key, '{"enabled":false}');
  const page = await open(`key?key=${key}`);
  const items = page.locator('.history li');
  await items.nth(3).waitFor();
  const shown = await items.allInnerTexts();
  assert.deepEqual(
    shown.map((text) => text.match(/Revision (\d+)/)[1]),
    [last, last - 1, first + 1, first].map(String),
  );
  assert.match(shown[1], /deleted/);
  assert.match(shown[0], /\d\d:\d\d:\d\d/);

  await page.getByText(/revision \d+, between .+ and /).first().waitFor();
  await page.getByLabel(`Compare revision ${first}`).check();
  await page.getByLabel(`Compare revision ${first + 1}`).check();
  const difference = /−\s+"percent": 5,\n\+\s+"percent": 25,\n\s+"salt": 12345678901234567890/;
  const text = page.locator('.comparison .diff');
  assert.match(await text.textContent(), difference);
  await page.reload();
  assert.match(await text.textContent(), difference);
  await picture(page, 'key', 1020);

  await button(items.last(), 'Restore').click();
  await button(page.getByRole('dialog'), 'Restore').click();
  await value(page, 'percent: 5').waitFor();
  await items.nth(4).waitFor();

  // The page reports the compaction, and still shows the value at the compacted revision.
  await call('/v3/kv/compaction', { revision: String(last), physical: true });
  await page.reload();
  await page.getByText(`before revision ${last} is compacted`).waitFor();
  assert.equal(await items.count(), 2);
}

/** The page of an old revision restores that one. Each page of the key keeps its separator, which decides what is exported. */
export async function oldRevision() {
  const [good, bad] = [await put('app.db.pool', 'good'), await put('app.db.pool', 'bad')];
  await put('app.other', '');
  const page = await open(`key?key=app.db.pool&revision=${good}&separator=.`);
  const restorable = page.locator('.history li', { has: button(page, 'Restore') });
  await restorable.waitFor();
  assert.deepEqual(await restorable.getByRole('link').allTextContents(), [`Revision ${good}`]);
  await button(page, 'Restore this value').click();
  await button(page.getByRole('dialog'), 'Restore').click();
  await page.locator('.history li', { hasText: `Revision ${bad + 2}` }).waitFor();
  await value(page, 'good').waitFor();

  await button(page, 'Edit').click();
  await page.getByLabel('Value').fill('better');
  await button(page, 'Save').click();
  await value(page, 'better').waitFor();
  await button(page, 'Export its folder').click();
  await page.getByText('Exported 1 key ').waitFor();

  const filtered = await open('keys?prefix=app.&filter=pool');
  await button(filtered, 'Export').click();
  await filtered.getByText('not only those that have “pool”').waitFor();
  await button(filtered.getByRole('dialog'), 'Export').click();
  await filtered.getByText('Exported 2 keys').waitFor();
}

/** The page detects the format of each value and displays it accordingly. */
export async function values() {
  const field = (number, bytes) => Buffer.concat([Buffer.from([(number << 3) | 2, bytes.length]), Buffer.from(bytes)]);
  const metadata = field(1, Buffer.concat([field(1, 'mail-0'), field(3, 'default')]));
  const pod = [Buffer.from('k8s\0'), field(1, Buffer.concat([field(1, 'v1'), field(2, 'Pod')])), field(2, metadata)];
  const expected = [
    ['database', '{"name":"a","pool":{"max":20}}', /^JSON, 30 B.*pool: { 1 }max: 20/],
    ['limits.yaml', '# limits\nrequests: 500\nroutes:\n  - path: /a\n', /^YAML, .*requests: 500/],
    ['retries', '42', /^number, 2 B42$/],
    ['greeting', 'Grüße: two words', /^text, .*Grüße: two words$/],
    ['state', Buffer.concat([Buffer.from([8, 150, 1]), field(2, 'testing')]), /^protobuf, .*2 fields1: 1502: "testing"/],
    ['mail-0', Buffer.concat(pod), /^Kubernetes, .*KindPod \(v1\)Namemail-0Namespacedefault/],
    ['nightly', '{"apiVersion":"a.org/v1","kind":"Job","metadata":{"name":"nightly"}}', /KindJob \(a.org\/v1\)Namenightly/],
  ];
  for (const [name, stored] of expected) {
    await put(`/config/${name}`, stored);
  }

  const page = await open('keys?prefix=%2Fconfig%2F');
  await page.getByRole('link', { name: 'nightly' }).waitFor();
  await picture(page, 'keys');
  for (const [name, , shown] of expected) {
    await page.getByRole('link', { name, exact: true }).click();
    assert.match((await page.locator('.value').textContent()).replaceAll('\n', ' '), shown);
    await page.goBack();
  }

  // Clicking a JSON object collapses it.
  await page.getByRole('link', { name: 'database' }).click();
  await page.getByText('pool: { 1 }').click();
  assert.equal(await page.getByText('max:').isVisible(), false);
}

/** Keys and values are always displayed as text, never interpreted as HTML. */
export async function text() {
  const large = 10_000_000;
  await put('/text/<img src=x onerror=alert(1)>', '<script>alert(2)</script> \u202egnp.exe');
  await put('/text/a b&c=d?e#f%25+ü~/', 'a name with all that links use');
  await put('/text/bytes', Buffer.from([0xff, 0xfe, 0, 65]));
  await put(Buffer.from([0x2f, 0x74, 0x65, 0x78, 0x74, 0x2f, 0xff]), 'a key of bytes');
  await put('/text/large', '<b>'.padEnd(large, 'x'));
  const page = await open('keys');
  await page.getByRole('link', { name: '/text/' }).click();
  await page.getByRole('link', { name: '<img src=x onerror=alert(1)>' }).click();
  await value(page, '<script>alert(2)</script> \\u202egnp.exe').waitFor();
  assert.equal(await page.locator('main script, main img').count(), 0);
  await page.goBack();
  await page.getByRole('link', { name: 'a b&c=d?e#f%25+ü~/' }).click();
  await page.getByRole('link', { name: '/text/a b&c=d?e#f%25+ü~/' }).click();
  await value(page, 'a name with all that links use').waitFor();
  await page.goBack();
  await page.goBack();
  await page.getByRole('link', { name: '\\xff' }).click();
  await value(page, 'a key of bytes').waitFor();
  await page.goto(`${base}/console/#/key?key=%2Ftext%2Fbytes`);
  await value(page, '00000000  ff fe 00 41').waitFor();
  await page.goto(`${base}/console/#/key?key=%2Ftext%2Flarge`);
  await value(page, '10 MB').waitFor();
  await button(page, 'Show more').click();
  const shown = (await page.locator('.value pre').textContent()).length;
  assert.ok(shown > 60_000 && shown < 200_000, `${shown} characters`);
  assert.equal(await page.locator('main b').count(), 0);
  await page.locator('.history li', { hasText: '<b>xxx' }).waitFor();
}

/** Before deleting, the page previews the affected keys. It then deletes exactly those keys. */
export async function deletion() {
  for (const name of ['a', 'b', 'c']) {
    await put(`/old/${name}`, name);
  }

  await put('/older', 'stays');
  const page = await open('keys?prefix=%2Fold%2F');
  const dialog = page.getByRole('dialog');
  await button(page, 'Delete all').click();
  await dialog.waitFor();
  assert.deepEqual(await dialog.locator('li').allTextContents(), ['/old/a', '/old/b', '/old/c']);
  await put('/old/b', 'new');
  await button(dialog, 'Delete').click();
  await page.getByText('Nothing was deleted').waitFor();

  await button(page, 'Delete all').click();
  await dialog.getByText('Delete 3 keys?').waitFor();
  await button(dialog, 'Delete').click();
  await page.getByText('There are no keys here.').waitFor();

  await page.goto(`${base}/console/#/key?key=%2Folder`);
  await button(page, 'Delete').click();
  await dialog.getByText('stays').waitFor();
  await button(dialog, 'Delete').click();
  await page.getByText('This key does not exist.').waitFor();
}

/** Keys can be shown as a tree with a custom separator, or as a list. Each view has its own URL, so the back button works. */
export async function links() {
  for (const key of ['app:one:x', 'app:one:y', 'app:two']) {
    await put(key, '1');
  }

  const page = await open('members');
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByLabel('Prefix').fill('app:');
  await page.getByLabel('Separator').fill(':');
  await button(page, 'Show').click();
  const list = page.locator('.keys li');
  await list.filter({ hasText: /^one:2 keys$/ }).waitFor();
  assert.equal(await list.count(), 2);
  await page.getByRole('link', { name: 'As a list' }).click();
  await page.getByRole('link', { name: 'app:one:y' }).waitFor();
  assert.equal(await list.count(), 3);
  await page.getByLabel('Filter').fill('TWO');
  await page.keyboard.press('Enter');
  await page.getByText('1 of 3 keys').waitFor();
  const place = page.url();
  await page.getByRole('link', { name: 'app:two' }).click();
  await page.getByRole('heading', { name: 'app:two' }).waitFor();
  await page.goBack();
  await page.getByText('1 of 3 keys').waitFor();
  assert.equal(page.url(), place);
  await page.reload();
  await page.getByText('1 of 3 keys').waitFor();
  await page.goBack();
  await page.goBack();
  await list.filter({ hasText: /^one:2 keys$/ }).waitFor();
  await page.goForward();
  await page.getByRole('link', { name: 'app:one:y' }).waitFor();
}

/** A key can be created with the keyboard alone. */
export async function keyboard() {
  const page = await open('members');
  await page.locator('tbody tr').first().waitFor();
  const focus = async (text) => {
    for (let steps = 0; steps < 40; steps++) {
      await page.keyboard.press('Tab');
      if ((await page.evaluate(() => document.activeElement?.textContent)) === text) {
        return;
      }
    }

    assert.fail(`${text} has no focus`);
  };
  await focus('Skip to the content');
  await page.keyboard.press('Enter');
  await focus('Add a member');
  await page.getByRole('heading', { name: 'Members' }).waitFor();
  await focus('Keys');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Keys' }).waitFor();
  await focus('New key');
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor();
  await page.keyboard.type('/typed');
  await page.keyboard.press('Enter');
  await page.getByRole('textbox', { name: 'Value' }).waitFor();
  await page.keyboard.type('without a mouse');
  await focus('Save');
  await page.keyboard.press('Enter');
  await value(page, 'without a mouse').waitFor();
}

/** The page shows an etcdctl command for each action. Running that command in a shell has the same effect as the action. */
export async function commands() {
  const key = "-it's";
  const { ID } = await call('/v3/lease/grant', { TTL: 600 });
  const stored = async () => (await call('/v3/kv/range', { key: base64(key) })).kvs?.map((pair) => [pair.value, pair.lease]);
  const repeats = async (page, verb, expected) => {
    const command = await shownCommand(page, verb);
    assert.deepEqual(await stored(), expected);
    await put(key, 'other', ID);
    run(command);
    assert.deepEqual(await stored(), expected, command);
  };
  const bytes = Buffer.from([0xff, 0, 0x25, 0x5c, 0x27, 0x0a]);
  const first = await put(key, bytes, ID);
  await put(key, 'text', ID);
  const page = await open(`key?key=${key}`);
  assert.equal(run(await shownCommand(page, 'get')), `${key}\ntext\n`);

  const text = '-1 ü\u202e \\n $HOME\n';
  await button(page, 'Edit').click();
  await page.getByLabel('Value').fill(text);
  await button(page, 'Save').click();
  await repeats(page, 'put', [[base64(text), ID]]);

  await page.reload();
  await button(page.locator('.history li', { has: page.getByLabel(`Compare revision ${first}`) }), 'Restore').click();
  await button(page.getByRole('dialog'), 'Restore').click();
  await repeats(page, 'put', [[base64(bytes), ID]]);

  await page.reload();
  await button(page, 'Delete').click();
  await button(page.getByRole('dialog'), 'Delete').click();
  await repeats(page, 'del', undefined);

  await page.goto(`${base}/console/#/watch?prefix=-&revision=${first}`);
  const watch = spawn('bash', ['-c', `exec env ${await shownCommand(page, 'watch --prefix')}`], { env });
  const [output] = await Promise.race([once(watch.stdout, 'data'), once(watch.stderr, 'data')]);
  watch.kill();
  assert.match(String(output), /^PUT/);
}

/** The list and tree views open without reading all keys, and load more as the user scrolls. */
export async function many(count) {
  const total = `${Number(count).toLocaleString('en')} keys`;
  const scrolls = async (page) => {
    await page.locator('.summary', { hasText: total }).waitFor();
    await page.getByRole('link', { name: '0000000' }).waitFor();
    const first = await page.locator('.keys li').count();
    assert.ok(first >= 200 && first < 5000, `${first} rows`);
    await page.locator('.end').scrollIntoViewIfNeeded();
    await page.locator('.keys li').nth(first).waitFor();
  };
  await scrolls(await open('keys?flat=1'));

  // The tree view must skip the large folder to find the next key, without reading all keys in it.
  await put('/next', '');
  const page = await open('members');
  let reads = 0;
  const isListing = (request) => request.url().endsWith('/v3/kv/range') && request.postDataJSON().range_end;
  page.on('request', (request) => (reads += isListing(request) ? 1 : 0));
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: '/next' }).waitFor();
  await page.locator('.folder', { hasText: total }).waitFor();
  assert.ok(reads < 10, `${reads} reads`);
  await page.getByRole('link', { name: '/many/' }).click();
  await scrolls(page);

  // The tree beside a value reaches a key in the middle of that folder just as cheaply.
  reads = 0;
  await page.goto(`${base}/console/#/key?key=/many/0054321`);
  const tree = page.getByLabel('Tree of keys');
  await tree.locator('[aria-current]', { hasText: '0054321' }).waitFor();
  assert.ok(reads < 15, `${reads} reads`);
  await tree.getByRole('link', { name: '0054322' }).waitFor();
  await tree.getByRole('link', { name: '0000000' }).waitFor();
  await button(tree, 'More…').last().click();
  await tree.getByRole('link', { name: '0054600' }).click();
  await page.locator('h1', { hasText: '0054600' }).waitFor();
  await tree.getByRole('link', { name: '0000000' }).waitFor();
  await button(tree, 'More…').first().click();
  await tree.getByRole('link', { name: '0000200' }).waitFor();
  await tree.getByRole('link', { name: '/next' }).waitFor();
}

/** The downloaded file equals that of etcdctl export, also if it arrives in several pieces. */
export async function exported() {
  for (const [name, text] of Object.entries({ binary: Uint8Array.of(0, 255), large: '😀\n'.repeat(20_000), text: '<ü>' })) {
    await put(`/out/${name}`, text);
  }

  for (const place of ['key?key=/out/text', 'keys?prefix=/out/']) {
    const page = await open(place);
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export' }).click()]);
    await page.getByText('Exported 3 keys').waitFor();
    assert.equal(readFileSync(await download.path(), 'utf8'), run(`${await shownCommand(page, 'export')} ${PATIENT} --out=-`));
  }
}

/** The header and a destructive dialog name the cluster, and a copied command goes there whatever the shell has exported. */
export async function whichCluster() {
  await put('/which', 'here');
  const { header } = await call('/v3/cluster/member/list', {});
  const name = `Cluster m1 at ${base}, ID ${BigInt(header.cluster_id).toString(16)}`;
  const page = await open('key?key=/which');
  await page.locator('header', { hasText: name }).waitFor();
  assert.equal(run(`${await shownCommand(page, 'get')} ${PATIENT}`, { ETCDCTL_ENDPOINTS: base }), '/which\nhere\n');
  await button(page, 'Delete').click();
  await page.locator('dialog', { hasText: name }).waitFor();
}
