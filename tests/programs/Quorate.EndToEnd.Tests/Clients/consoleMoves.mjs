// Copies, renames and imports.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { base64, button, call, open, picture, put, shownCommand } from './consoleBrowser.mjs';
import { grant, keysOf, MARKUP, numbered, openAs, putAll, runAsUser } from './consoleWork.mjs';
import { answer, notice, redrawn, sendTwice, stored, visit } from './consoleWork.mjs';

/** Returns the dialog, which then shows the plan or an error. */
async function plan(page, action, name) {
    await button(page, action).click();
    await page.getByLabel(/^New (key|prefix)/).fill(name);
    await button(page, 'Show the plan').click();
    return page.getByRole('dialog');
}

async function inFolder(work) {
    const folder = mkdtempSync(`${tmpdir()}/quorate-console-`);
    await work(folder).finally(() => rmSync(folder, { recursive: true }));
}

/** A rename keeps the lease and a copy does not. Nothing is overwritten without consent, or after a concurrent change. */
export async function moveKey() {
    const lease = await grant();
    await putAll({ '/w/one/\xff': MARKUP }, lease);
    await putAll({ '/w/one/taken': `old ${MARKUP}` });
    const page = await openAs('ann', `key?key=~${Buffer.from('/w/one/').toString('hex')}ff`);
    const dialog = await plan(page, 'Rename…', '/w/one/taken');
    await dialog.getByText(`old ${MARKUP} → ${MARKUP}`).waitFor();
    await button(dialog, 'Compare').click();
    assert.equal(await dialog.locator('.diff').textContent(), `− old ${MARKUP}\n+ ${MARKUP}\n`);
    assert.ok(await button(dialog, 'Rename').isDisabled());
    await dialog.getByLabel('Overwrite 1 existing key').check();
    await put('/w/one/taken', 'theirs');
    await answer(page, 'Rename', /Somebody has changed "\/w\/one\/taken".* Nothing was changed\./);

    await plan(page, 'Rename…', '/elsewhere');
    await dialog.getByText('You may not change /elsewhere.').waitFor();
    await button(dialog, 'Cancel').click();
    await sendTwice(page, '**/move/write');
    await plan(page, 'Rename…', '/w/one/\\xfeü');
    await answer(page, 'Rename', 'Renamed 1 key.');
    const renamed = { taken: 'theirs', '\xfe\xc3\xbc': `${MARKUP}@${lease}` };
    assert.deepEqual(await stored('/w/one/'), renamed);
    await putAll({ '/w/one/\xff': MARKUP }, lease);
    await putAll({ '/w/one/\xfe\xc3\xbc': 'other' });
    runAsUser(`${await shownCommand(page, 'rename')} --yes --overwrite`);
    assert.deepEqual(await stored('/w/one/'), renamed);

    await page.getByRole('heading', { name: '\\xfe' }).waitFor();
    await plan(page, 'Copy to…', '/w/one/copy');
    await dialog.getByText('The key or its destination has a lease.').waitFor();
    await dialog.getByLabel('Leased keys').selectOption('make permanent');
    await button(dialog, 'Show the plan').click();
    await dialog.getByText('1 key will be made permanent').waitFor();
    await answer(page, 'Copy', 'Copied 1 key.');
    assert.deepEqual(await stored('/w/one/'), { ...renamed, copy: MARKUP });

    // A destination that was equal to its source before does not pass for a copy of the changed source.
    await put('/w/one/taken', MARKUP);
    await (await plan(page, 'Copy to…', '/w/one/taken')).getByText('Copies that are there already: 1.').waitFor();
    await put('/w/one/copy', 'changed');
    await answer(page, 'Copy', 'Nothing was changed.');
}

/** A small folder moves in one revision, and not at all if it has gained or lost a key since the plan. */
export async function moveFolder() {
    const lease = await grant();
    const content = { db: 'pool=20', 'mail/host': 'smtp.example', 'mail/mail/\xff': MARKUP };
    await putAll(Object.fromEntries(Object.entries(content).map(([name, value]) => [`/w/staging/${name}`, value])));
    await putAll({ '/w/staging/lock': '' }, lease);
    await putAll({ '/w/prod/db': 'pool=10' }, lease);
    await putAll({ '/w/prod/own': '1' });
    const page = await openAs('ann', 'keys?prefix=/w/staging/mail/');
    const dialog = page.getByRole('dialog');
    const refusals = {
        '/w/staging/': 'Choose another name',
        '/w/staging/mail/old/': 'Choose another name',
        '/w/post': 'Both must',
    };
    for (const [name, reason] of Object.entries(refusals)) {
        await (await plan(page, 'Rename…', name)).getByText(reason).waitFor();
        await button(dialog, 'Cancel').click();
    }

    await visit(page, 'keys?prefix=/w/staging/');
    await (await plan(page, 'Copy to…', '/w/test/')).locator('li', { hasText: /^skip.*lockit has a lease/ }).waitFor();
    await answer(page, 'Copy', 'Copied 3 keys. Skipped 1 key for a lease.');
    assert.deepEqual(await stored('/w/test/'), content);

    await visit(page, 'keys?prefix=/w/staging/');
    await page.getByRole('link', { name: 'lock', exact: true }).waitFor();
    const changes = [() => put('/w/staging/new', ''), () => call('/v3/kv/deleterange', { key: base64('/w/staging/new') })];
    for (const change of changes) {
        await (await plan(page, 'Rename…', '/w/prod/')).getByLabel('Overwrite 1 existing key').check();
        await change();
        await answer(page, 'Rename', 'Nothing was changed.');
        assert.deepEqual(await stored('/w/prod/'), { db: `pool=10@${lease}`, own: '1' });
    }

    const before = await put('/w/other', '');
    await (await plan(page, 'Rename…', '/w/prod/')).getByLabel('Overwrite 1 existing key').check();
    await dialog.getByText('1 key will be made permanent, as under the old name, in spite of a lease').waitFor();
    await picture(page, 'rename', 640);
    await answer(page, 'Rename', 'Renamed 4 keys.');
    assert.deepEqual([await stored('/w/staging/'), await stored('/w/prod/')], [{}, { ...content, lock: `@${lease}`, own: '1' }]);
    assert.equal(await put('/w/other', ''), before + 2);

    await putAll({ '/w/staging/\xfe': 'by command' });
    await putAll({ '/w/prod/\xfe': 'leased' }, lease);
    await page.getByRole('link', { name: 'own', exact: true }).waitFor();
    runAsUser((await page.locator('#commands > code').textContent()).replace(' rename ', ' rename --yes '));
    assert.deepEqual([await stored('/w/staging/'), (await stored('/w/prod/'))['\xfe']], [{}, 'by command']);
}

/**
 * A folder that needs many transactions is not begun after a change, and another rename finishes one whose response was lost. The
 * member allows only 40 operations in a transaction.
 */
export async function moveLargeFolder() {
    const lease = await grant();
    await putAll(numbered('/w/from/', 100, 'v'), lease);
    const content = await stored('/w/from/');
    const page = await openAs('ann', 'keys?prefix=/w/from/');
    const dialog = page.getByRole('dialog');
    await (await plan(page, 'Rename…', '/w/to/')).getByText('This takes several transactions').waitFor();
    await put('/w/from/0099', 'v', lease);
    await answer(page, 'Rename', 'Nothing was changed.');
    assert.deepEqual(await stored('/w/to/'), {});

    await putAll(numbered('/w/to/', 30, 'v'), lease);
    await page.route('**/move/write', (route) => route.fulfill({ body: '{"progress":{"copied":30,"deleted":0}}\n' }), {
        times: 1,
    });
    await (await plan(page, 'Rename…', '/w/to/')).getByText('copied and verified before the first is deleted').waitFor();
    await redrawn(page, () => button(dialog, 'Rename').click());
    await dialog.getByText('No key is lost.').waitFor();
    assert.match(await dialog.innerText(), /Copied: 30 keys. Deleted: 0. More may have been written/);
    await button(dialog, 'Close').click();

    await sendTwice(page, '**/move/write');
    await (await plan(page, 'Rename…', '/w/to/')).getByText('Copies that are there already: 30.').waitFor();
    await answer(page, 'Rename', 'Renamed 100 keys.');
    assert.deepEqual([await stored('/w/from/'), await stored('/w/to/')], [{}, content]);

    // These keys would fit one transaction with the usual limit.
    await visit(page, 'keys?prefix=/w/to/000');
    await putAll({ ...numbered('/w/to/000', 20, 'v'), ...numbered('/w/to/', 10, 'v') });
    await (await plan(page, 'Copy to…', '/w/few/x')).getByText('This is one transaction').waitFor();
    await button(dialog, 'Copy').click();
    await dialog.getByText('This takes several transactions').waitFor();
    await answer(page, 'Copy', 'Copied 30 keys.');
}

/** Going back leaves the keys of others alone, half of a rename is called that, and a repeated copy counts only its writes. */
export async function goBack() {
    await putAll({ ...numbered('/w/former/', 70, 'v'), '/w/half/one/a': '1', '/w/half/one/b': '2' });
    const page = await openAs('ann', 'keys?prefix=/w/former/');
    const undo = async () => {
        await button(page, 'Undo').click();
        await button(page.getByRole('dialog'), 'Undo').click();
        await page.getByText(/^Done/).waitFor();
    };
    await plan(page, 'Rename…', '/w/latter/');
    await redrawn(page, () => button(page.getByRole('dialog'), 'Rename').click());
    const back = page.getByRole('link', { name: 'Undo this rename' });
    await back.waitFor();
    await putAll({ '/w/latter/0001': 'theirs', '/w/latter/own': 'theirs', '/w/former/0002': 'default' });
    await back.click();
    await notice(page, 'Renamed 70 keys.');
    const counts = 'Keys: 69 to create, 0 to update, 68 to delete, 3 to skip.';
    await page.getByText(counts).waitFor();
    assert.ok(runAsUser(`${await shownCommand(page, '--reverse')} --dry-run`).includes(counts));
    await undo();
    assert.deepEqual(await stored('/w/former/'), { ...numbered('', 70, 'v'), '0002': 'default' });
    assert.deepEqual(await stored('/w/latter/'), { '0001': 'theirs', '0002': 'v', own: 'theirs' });

    await visit(page, 'keys?prefix=/w/half/one/');
    await page.getByRole('link', { name: 'b', exact: true }).waitFor();
    await plan(page, 'Rename…', '/w/half/two/');
    await answer(page, 'Rename', 'Renamed 2 keys.');
    await visit(page, 'changes?prefix=/w/half/two/');
    await page.getByRole('link', { name: 'Undo only this' }).click();
    await page.getByText('also changed 2 keys outside this prefix').waitFor();
    await page.getByRole('link', { name: 'Undo all of revision' }).click();
    await page.getByText('Keys: 2 to create, 0 to update, 2 to delete, 0 to skip.').waitFor();
    await undo();
    assert.deepEqual(await stored('/w/half/'), { 'one/a': '1', 'one/b': '2' });

    await putAll({ '/w/half/two/a': '1' });
    await visit(page, 'keys?prefix=/w/half/one/');
    await plan(page, 'Copy to…', '/w/half/two/');
    await answer(page, 'Copy', 'Copied 1 key. Copies that were there already: 1.');
}

/** The page imports its own export by the rules of the command, and the import can be undone. */
export const importFile = () =>
    inFolder(async (folder) => {
        await putAll({ '/w/out/\xff': '\x00\xfe', '/w/out/markup': MARKUP, '/w/out/raced': 'file', '/w/out/same': '1' });
        await putAll({ '/w/out/leased': 'l' }, await grant());
        await putAll({ '/w/in/markup': 'old', '/w/in/extra': 'e', '/w/in/same': '1' });
        const page = await openAs('ann', 'keys?prefix=/w/out/');
        const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()]);
        const file = `${folder}/-out.json`;
        await download.saveAs(file);
        await visit(page, 'keys?prefix=/w/in/');
        await page.getByRole('link', { name: 'extra' }).waitFor();
        await page.getByRole('link', { name: 'Import' }).click();
        await page.getByLabel('File from Export').setInputFiles(file);
        await page.getByText('The cluster has all of this already.').waitFor();
        await button(page, 'Put it in /w/in/').click();
        await page.getByText('Keys: 2 to create, 1 to update, 0 to delete, 1 to skip.').waitFor();

        await page.getByLabel('Delete keys that the file lacks').check();
        assert.equal(await button(page, 'Import').count(), 0);
        await page.getByLabel('Leased keys').selectOption('give a time to live');
        await page.getByLabel('Time to live', { exact: true }).fill('10');
        await button(page, 'Show the plan').click();
        const counts = 'Keys: 3 to create, 1 to update, 1 to delete, 0 to skip.';
        await page.getByText(counts).waitFor();
        await page.locator('.events li', { hasText: `old → ${MARKUP}` }).waitFor();
        const command = (await shownCommand(page, 'import')).replace(' import ', ' import --dry-run ');
        assert.ok(runAsUser(`cd ${folder} && ${command}`).includes(counts));

        await sendTwice(page, '**/undo/write');
        await button(page, 'Import').click();
        await put('/w/in/raced', 'theirs');
        await button(page.getByRole('dialog'), 'Import').click();
        await page.getByText('somebody has changed "/w/in/raced" meanwhile').waitFor();
        assert.deepEqual(await stored('/w/in/'), { extra: 'e', markup: 'old', raced: 'theirs', same: '1' });
        await button(page, 'Show the plan').click();
        await button(page, 'Import').click();
        await button(page.getByRole('dialog'), 'Import').click();
        await page.getByText('Done.', { exact: true }).waitFor();
        const { leased, ...others } = await stored('/w/in/');
        assert.deepEqual(others, { markup: MARKUP, raced: 'file', same: '1', '\xff': '\x00\xfe' });
        assert.equal((await call('/v3/lease/timetolive', { ID: leased.split('@')[1] })).grantedTTL, '600');

        await putAll({ '/w/in/later': 'theirs' });
        await page.getByRole('link', { name: 'Undo this import' }).click();
        await button(page, 'Undo').click();
        await button(page.getByRole('dialog'), 'Undo').click();
        await page.getByText('Done.', { exact: true }).waitFor();
        assert.deepEqual(await stored('/w/in/'), { extra: 'e', later: 'theirs', markup: 'old', raced: 'theirs', same: '1' });

        await call('/v3/kv/deleterange', keysOf('/w/out/'));
        await call('/v3/auth/role/grant', { name: 'ann', perm: { permType: 'READ', ...keysOf('/shown/') } });
        await visit(page, 'import');
        const text = readFileSync(file, 'utf8');
        const outcomes = [
            ['line 1: the file is empty', ''],
            ['ends too early', text.slice(0, -5)],
            ['permission denied', text.replaceAll('/w/out/', '/w').replace(/.*keyBase64.*/, '')],
            ['You may not change /shown/key.', JSON.stringify({ kvs: [{ key: base64('/shown/key'), value: base64('1') }] })],
            ['is too large for a transaction', text.replace('"file"', `"${'x'.repeat(1_700_000)}"`)],
            ['This console imports at most', ' '.repeat(17e6)],
            ['Keys: 4 to create', Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
        ];
        for (const [index, [expected, content]] of outcomes.entries()) {
            writeFileSync(`${folder}/${index}`, content);
            await page.getByLabel('File from Export').setInputFiles(`${folder}/${index}`);
            await page.getByText(expected).waitFor();
            assert.equal(await button(page, 'Import').count(), index === outcomes.length - 1 ? 1 : 0);
        }

        await call('/v3/auth/role/revoke', { role: 'ann', ...keysOf('/shown/') });
    });

/** The plan for a folder of any size shows its first keys. */
export async function planForMany(count) {
    const dialog = await plan(await open('keys?prefix=/many/'), 'Rename…', '/more/');
    await dialog.getByText(`and ${(count - 200).toLocaleString('en')} further keys`).waitFor();
}

/** Copies that would stop halfway, at the member's quota of 40 MB or at a limit of Quorate, are not begun. */
export async function noRoomToMove(host) {
    for (let number = 0; number < 12; number++) {
        await put(`/w/large/c/${number}`, 'v'.repeat(1e6));
    }

    const page = await openAs('ann', 'keys?prefix=/w/large/');
    await (await plan(page, 'Rename…', '/w/larger/')).getByText('its quota is 40000000').waitFor();
    await button(page, 'Cancel').click();
    if (host === 'member') {
        const limits = [{ kind: 'KEYS', subject: base64('/w/small/'), max: 129 }];
        await call('/v3/limit/set', { limits });
        const root = await openAs('root', 'keys?prefix=/w/large/a');
        await (await plan(root, 'Copy to…', '/w/small/a')).getByText('limited to 129 keys, and needs 130').waitFor();
    }
}

/** A user whose writes are limited to a rate is slowed down, and not stopped halfway. Only Quorate has such limits. */
export async function moveAtRateLimit() {
    await putAll(numbered('/w/slow/', 100, 'v'));
    await call('/v3/limit/set', { limits: [{ kind: 'WRITES_PER_SECOND', subject: base64('ann'), max: 30 }] });
    const page = await openAs('ann', 'keys?prefix=/w/slow/');
    await plan(page, 'Rename…', '/w/slower/');
    await answer(page, 'Rename', 'Renamed 100 keys.');
    assert.deepEqual([await stored('/w/slow/'), await stored('/w/slower/')], [{}, numbered('', 100, 'v')]);
}
