// Previews, the search in values, and the warning about broken JSON.
import assert from 'node:assert/strict';
import { base64, button, call, open, put } from './consoleBrowser.mjs';
import { MARKUP, numbered, openAs, putAll, redrawn, stored, visit } from './consoleWork.mjs';

const item = (page, hasText) => page.locator('.keys li', { hasText });

/** Collects the requests that read values. */
function valueReads(page) {
  const reads = [];
  page.on('request', (request) => {
    const body = request.url().endsWith('/v3/kv/range') && request.postDataJSON();
    reads.push(...(body && !body.keys_only && !body.count_only ? [body] : []));
  });
  return reads;
}

/** Previews are text, never show a secret, and stay off once they are switched off. */
export async function previews() {
  await putAll({
    '/w/see/markup': MARKUP,
    '/w/see/\xff': '\xfe\x00',
    '/w/see/copied': '{"apiVersion":"v1","data":{"a":"hunter2"},"kind":"Secret"}',
    '/w/see/encoded': 'k8s\0\n\x0c\n\x02v1\x12\x06Secret\x12\x09\x12\x07hunter2',
    '/w/see/secrets/default/db': 'hunter2',
    '/w/see/url': 'postgres://app:hunter2@db',
  });
  const page = await openAs('ann', 'keys?prefix=/w/none/');
  const reads = valueReads(page);
  await visit(page, 'keys?prefix=/w/see/&flat=1');
  for (const text of [`markup${MARKUP}`, '\\xff\\xfe\\x00', 'copiedsecret, not shown', 'encodedsecret, not shown']) {
    await item(page, text).waitFor();
  }

  await item(page, 'default/dbsecret, not shown').waitFor();
  await button(item(page, 'url'), 'may be a credential: show').click();
  await item(page, 'app:hunter2@db').waitFor();
  assert.equal(reads.length, 5);
  await visit(page, 'watch?prefix=/w/see/&revision=1');
  await page.locator('.events li').nth(5).waitFor();
  assert.doesNotMatch(await page.innerText('main'), /hunter2/);
  await visit(page, 'keys?prefix=/w/see/&filter=HUNTER&values=1');
  await page.getByText(/^4 of 6 keys have “HUNTER”$/).waitFor();
  assert.deepEqual(await page.locator('.preview').allTextContents(), [
    ...Array(3).fill('secret, not shown'),
    'may be a credential: show',
  ]);

  await page.getByLabel('Previews').uncheck();
  const later = await openAs('ann', 'keys?prefix=/w/see/&filter=img&values=1', {
    storageState: await page.context().storageState(),
  });
  assert.equal(await item(later, 'markup').locator('.preview').textContent(), 'previews are off: show');
}

/** Large values cost a few reads until the user asks for more, and a search drops a page that has too many of them. */
export async function largeValues() {
  await putAll(numbered('/w/large/a', 130, 'small'));
  for (let number = 10; number < 24; number++) {
    await put(`/w/large/b/${number}`, `begin${number}`.padEnd(1e6, '.') + `end${number}`);
  }

  const page = await openAs('ann', 'keys?prefix=/w/none/');
  const reads = valueReads(page);
  await visit(page, 'keys?prefix=/w/large/b/');
  const last = page.locator('.keys li').last();
  await button(last, 'Show a preview').waitFor();
  assert.ok(reads.length <= 6, `${reads.length} reads`);
  await button(last, 'Show a preview').click();
  await last.getByText('begin23').waitFor();

  await visit(page, 'keys?prefix=/w/large/&filter=end17&values=1');
  await page.getByText(/^1 of 144 keys have “end17”$/).waitFor();
  assert.match(await item(page, 'b/17').locator('.preview').textContent(), /^…\.{20}end17$/);
  const limits = reads.filter(({ limit }) => limit).map(({ limit }) => Number(limit));
  assert.deepEqual(limits.slice(0, 11), [1, 2, 4, 8, 16, 32, 64, 64, 4, 4, 1]);
}

/** A search can be stopped and continued, does not see later writes, and says so if a compaction cuts it short. */
export async function search() {
  await putAll({ ...numbered('/w/find/', 300, 'hay'), '/w/find/0001': 'a (Needle)', '/w/find/\xff': `\xff(needle)${MARKUP}` });
  const page = await openAs('ann', 'keys?prefix=/w/find/');
  const stopped = async (start, meanwhile) => {
    const held = new Promise((resolve) =>
      page.route('**/v3/kv/range', (route) => (route.request().postDataJSON().limit === '8' ? resolve(route) : route.continue())),
    );
    await start();
    const route = await held;
    await button(page, 'Stop').click();
    await route.continue();
    await page.getByText('1 of 15 keys have “(needle)”. The search is stopped.').waitFor();
    await meanwhile();
    await button(page, 'Continue').click();
  };
  await page.getByLabel('Filter').fill('(needle)');
  await stopped(
    () => page.getByLabel('Search values too').check(),
    () => put('/w/find/0299', '(needle)'),
  );
  await page.getByText(/^2 of 301 keys have “\(needle\)”$/).waitFor();
  await item(page, `\\xff(needle)${MARKUP}`).waitFor();

  await stopped(
    () => button(page, 'Show').click(),
    async () => call('/v3/kv/compaction', { revision: await put('/w/other', '') }),
  );
  await page.getByText('The search is incomplete').waitFor();
}

/** The search of a large folder, which it reads in narrower ranges, looks at each key once. */
export async function searchMany(count) {
  await put('/many/0054321', 'needle');
  const page = await open('keys?prefix=/many/005&filter=needle&values=1');
  await page.getByText(new RegExp(`^1 of ${Number(count).toLocaleString('en')} keys have “needle”$`)).waitFor();
}

export async function brokenJson() {
  await putAll({ '/w/json/\xff': '{"a":true}', '/w/json/text': 'plain' });
  const page = await openAs('ann', `key?key=~${Buffer.from('/w/json/').toString('hex')}ff`);
  const [field, dialog] = [page.getByLabel('Value'), page.getByRole('dialog')];
  await button(page, 'Edit').click();
  await field.fill(`{\n  "😀": ${MARKUP}\n}`);
  await button(page, 'Save').click();
  await dialog.getByText('Line 2, column 8: expected a value.').waitFor();
  // The cursor is at the error before the browser can handle the next key.
  const cursor = await button(dialog, 'Keep editing').evaluate(async (element) => {
    element.click();
    for (let turn = 0; turn < 100; turn++) {
      await Promise.resolve();
    }

    return [document.activeElement.selectionStart, document.querySelectorAll('dialog').length];
  });
  assert.deepEqual(cursor, [10, 0]);
  assert.equal((await stored('/w/json/'))['\xff'], '{"a":true}');

  await field.fill('{"a":true,');
  await button(page, 'Save').click();
  await dialog.getByText('Line 1, column 11: expected a name in double quotes.').waitFor();
  await putAll({ '/w/json/\xff': '{"theirs":1}' });
  await button(dialog, 'Save anyway').click();
  await button(dialog, 'Save mine over it').click();
  await page.locator('.value', { hasText: '{"a":true,' }).waitFor();

  // The old value is broken too now.
  await button(page, 'Edit').click();
  await field.fill('{"a":false,');
  await button(page, 'Save').click();
  await button(dialog, 'Keep editing').click();
  await field.fill(String.raw`{"b":1.0,"2":[ ],"b":["\u0041, \"{",{}]}`);
  await button(page, 'Save').click();
  await button(page, 'Edit').click();
  await button(page, 'Format').click();
  const formatted = ['{', '  "b": 1.0,', '  "2": [],', '  "b": [', String.raw`    "\u0041, \"{",`, '    {}', '  ]', '}'];
  assert.equal(await field.inputValue(), formatted.join('\n'));
  await redrawn(page, () => button(page, 'Cancel').click());

  await visit(page, 'key?key=/w/json/text&edit=1');
  await page.getByRole('heading', { name: 'text' }).waitFor();
  await field.fill('a {');
  await button(page, 'Save').click();
  await page.locator('.value', { hasText: 'text, 3 Ba {' }).waitFor();

  // The page's scanner and the browser's parser agree on which of many damaged texts are JSON.
  const disagreements = await page.evaluate(async () => {
    const { findJsonError, parseJson } = await import(new URL('parts/json.js', location.href));
    const [sample, marks] = [
      String.raw`{"a":[1,-0.5e+3,true,null,{},[ ]],"\u00e9\n":{"b":"","c":[[false]]}} `,
      '{}[]",:\\0e.- \n',
    ];
    let seed = 1;
    const random = (bound) => (seed = (seed * 48271) % 2147483647) % bound;
    const damage = (text, at = random(text.length)) =>
      text.slice(0, at) + marks.charAt(random(marks.length + 4)) + text.slice(at + random(3));
    const texts = Array.from({ length: 20_000 }, (_, index) => (index % 2 ? damage(sample) : damage(damage(sample))));
    return [sample, '', ...texts].filter((text) => !findJsonError(text) !== (parseJson(text) !== undefined));
  });
  assert.deepEqual(disagreements, []);
}

/** A new key in a folder whose name is not text gets the bytes of that name. */
export async function newBinaryKey() {
  const page = await openAs('ann', `keys?prefix=~${Buffer.from('/w/new/').toString('hex')}ff5c2f`);
  await button(page, 'New key').click();
  await page.keyboard.type('a\n');
  await button(page, 'Save').click();
  await page.locator('.value').waitFor();
  assert.equal((await call('/v3/kv/range', { key: base64(Buffer.from('/w/new/\xff\\/a', 'latin1')) })).count, '1');
}

/** A search above the user's limit of reads is slowed down, and looks at all keys. Only Quorate has such limits. */
export async function searchAtRateLimit() {
  await putAll({ ...numbered('/w/heavy/', 7, 'hay'.repeat(20_000)), '/w/heavy/last': 'needle' });
  const page = await openAs('ann', 'keys?prefix=/w/heavy/');
  await item(page, 'last').waitFor();
  const limits = [{ kind: 'READ_BYTES_PER_SECOND', subject: base64('ann'), max: 100_000 }];
  await call('/v3/limit/set', { limits });
  await page.getByLabel('Filter').fill('needle');
  await page.getByLabel('Search values too').check();
  await page.getByText(/^1 of 8 keys have “needle”$/).waitFor();
  await call('/v3/limit/delete', { limits });
}
