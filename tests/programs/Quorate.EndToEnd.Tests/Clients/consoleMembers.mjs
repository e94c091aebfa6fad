import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { kill } from 'node:process';
import { base, button, call, env, open, picture, put, row } from './consoleBrowser.mjs';
import { openAs, visit } from './consoleWork.mjs';

/** Starts a command in an empty directory, and kills it when this script exits. */
export function start(command) {
    const cwd = mkdtempSync(join(tmpdir(), 'quorate-console-'));
    const child = spawn('bash', ['-c', `exec ${command}`], { cwd, env, stdio: 'inherit' });
    process.on('exit', () => {
        child.kill('SIGKILL');
        rmSync(cwd, { recursive: true, maxRetries: 5 });
    });
    return child;
}

/**
 * Adds a member before it starts, and runs the start command, which the page can display again. The page must show the member as
 * started without a reload.
 */
export async function add(name, url, kind, flag) {
    const page = await open('members');
    await row(page, 'm3').getByText('running', { exact: true }).waitFor();
    assert.equal(await page.locator('tbody tr').count(), 3);
    await button(page, 'Add a member').click();
    await page.getByLabel('Name').fill(name);
    await page.getByLabel('Peer URL').fill(url);
    await page.getByLabel('As a learner').setChecked(kind === 'learner');
    const command = page.locator('dialog pre');
    for (let tries = 0; tries < 30 && !(await command.isVisible()); tries++) {
        // Retry, because the page shows "unhealthy cluster" until the members have been connected for five seconds.
        await button(page, 'Add it now').click();
        await command
            .or(page.locator('dialog .fault', { hasText: 'unhealthy cluster' }))
            .first()
            .waitFor();
        await page.waitForTimeout(1000);
    }

    const text = await command.textContent();
    await button(page, 'Close').click();
    await row(page, url).getByText('unstarted').waitFor();
    await button(row(page, url), 'Start command').click();
    await page.getByLabel('Name').fill(name);
    await button(page, 'Show the command').click();
    assert.equal(await command.textContent(), text);
    await button(page, 'Close').click();
    start(`${text} ${flag} --console=false --log-level=error`);
    await row(page, url).filter({ hasText: name }).getByText('running', { exact: true }).waitFor();
    assert.equal((await fetch(`${text.match(/--advertise-client-urls (\S+)/)[1]}/console/`)).status, 404);
}

/**
 * The displayed "etcd --join" command lists the voters' client URLs, and needs no URL of the new member. Displaying the command
 * does not add a member.
 */
export async function joinLine() {
    const page = await open('members');
    await page.getByRole('heading', { name: 'The cluster can lose 1 more member' }).waitFor();
    await button(page, 'Add a member').click();
    await page.getByLabel('Name').fill('m2');
    await button(page, 'Show the command').click();
    await page.getByText('The member m2 has this name.').waitFor();
    await page.getByLabel('Name').fill('new;');
    await page.getByLabel('As a learner').check();
    await button(page, 'Show the command').click();
    const text = await page.locator('dialog pre').textContent();
    const { members } = await call('/v3/cluster/member/list', {});
    const urls = ['m1', 'm2', 'm3'].map((name) => members.find((each) => each.name === name).clientURLs);
    assert.equal(text, `etcd --name 'new;' \\\n  --join ${urls.join()} \\\n  --join-as-learner`);
    assert.equal(members.length, 3);
}

/**
 * Replaces a member, and runs the start command that the page displays. The old member is removed before the new one starts if it
 * is down, and afterwards if it is up.
 */
export async function replace(old, name, url, state, flag) {
    const names = async () =>
        (await call('/v3/cluster/member/list', { linearizable: true })).members
            .map((each) => each.name)
            .filter(Boolean)
            .sort();
    const others = (await names()).filter((each) => each !== old);
    const page = await open('members');
    if (state === 'down') {
        await page.locator('.verdict pre', { hasText: `etcdctl --endpoints=${base} member replace ${old}` }).waitFor();
        await page.getByRole('heading', { name: 'The cluster cannot lose a member' }).waitFor();
    } else {
        const handOver = button(row(page, old), 'Make leader');
        await row(page, old).getByText('running', { exact: true }).waitFor();
        await ((await handOver.isVisible()) && handOver.click());
        await row(page, old).getByText('leader', { exact: true }).waitFor();
    }

    await button(row(page, old), 'Replace').click();
    const urls = () => Promise.all(['Peer URL', 'Client URL'].map((label) => page.getByLabel(label).inputValue()));
    const { peerURLs, clientURLs } = (await call('/v3/cluster/member/list', {})).members.find((each) => each.name === old);
    assert.deepEqual(await urls(), state === 'down' ? [...peerURLs, ...clientURLs] : ['', '']);
    await page.getByLabel('Name of the new member').fill(name);
    await page.getByLabel('Peer URL').fill(url);
    assert.deepEqual(await urls(), [url, '']);
    await button(page.getByRole('dialog'), 'Replace').click();
    await page.getByText(`Waiting for ${name} to start.`).waitFor();
    await page.getByText(`the data directory of ${old}, move it away first`).waitFor();
    assert.deepEqual(await names(), state === 'down' ? others : [...others, old].sort());
    start(`${await page.locator('dialog pre').first().textContent()} ${flag} --log-level=error`);
    await page.getByText(`${name} has replaced ${old}.`).waitFor();
    assert.doesNotMatch(await page.getByRole('dialog').innerText(), /on its host|Closing this dialog/);
    await button(page, 'Close').click();
    await page.getByRole('heading', { name: 'The cluster can lose 1 more member' }).waitFor();
    assert.deepEqual(await names(), [...others, name].sort());
    if (state === 'up') {
        await row(page, name).getByText('leader', { exact: true }).waitFor();
    }
}

/** Adding a second voter before it runs would stop the cluster, so the page asks first. */
export async function secondVoter() {
    const page = await open('members');
    await button(page, 'Add a member').click();
    await page.getByLabel('Name').fill('m2');
    await page.getByLabel('Peer URL').fill(`http://${new URL(base).hostname}:2381`);
    await button(page, 'Add it now').click();
    await button(page.getByRole('dialog', { name: 'Stop the cluster until m2 runs?' }), 'Cancel').click();
    await page.getByText('Nothing was added.').waitFor();
    assert.equal((await call('/v3/cluster/member/list', {})).members.length, 1);
}

/** The "lowest quota" note appears only on the voter whose backend quota is lower than that of the others. */
export async function lowestQuota(name) {
    const page = await open('members');
    await row(page, name).getByText('lowest quota: 105 MB').waitFor();
    assert.equal(await page.getByText('lowest quota').count(), 1);
}

/** The member table shows the version, database size, peer latency and current alarms. */
export async function columns() {
    const page = await open('members');
    await row(page, 'm3').waitFor();
    const titles = await page.locator('thead th').allTextContents();
    const shows = (name, title, hasText) =>
        row(page, name).locator('th, td').nth(titles.indexOf(title)).filter({ hasText }).waitFor({ state: 'attached' });
    const { version, header } = await call('/v3/maintenance/status', {});
    await shows('m2', 'Version', new RegExp(`^Quorate \\d.*etcd ${version}$`));
    await shows('m2', 'Database', /^[\d.]+ [kM]B0 % of the quota$/);
    const alarm = { memberID: header.member_id, alarm: 'NOSPACE' };
    await call('/v3/maintenance/alarm', { action: 'ACTIVATE', ...alarm });
    await shows('m1', 'Alarms', 'NOSPACE');
    await shows('m2', 'Alarms', /^$/);
    await call('/v3/maintenance/alarm', { action: 'DEACTIVATE', ...alarm });
    await shows('m1', 'Alarms', /^$/);
    await shows('m2', 'Latency', /^\d+\.\d ms$/);
}

/** A move of the leadership that gets no response is announced, and given up. */
export async function stuckMove() {
    const page = await open('members', { prepare: (each) => each.clock.install() });
    const held = new Promise((resolve) => page.route('**/console/relay', resolve));
    await button(page, 'Make leader').first().click();
    await held;
    await page.clock.fastForward(2000);
    await page.getByText('Waiting for the cluster.').waitFor();
    const ended = page.waitForEvent('requestfailed', (request) => request.url().endsWith('/relay'));
    await page.clock.fastForward(15_000);
    await page.getByText('The move of the leadership has timed out. The change may still take effect').waitFor();
    await ended;
}

/** Space that a compaction has freed inside the file counts towards the quota on neither page. */
export async function quotaShare() {
    let revision;
    for (let round = 0; round < 10; round++) {
        revision = await put('/w/share', 'v'.repeat(1e6));
    }

    await call('/v3/kv/compaction', { revision, physical: true });
    const sizes = await openAs('root', 'sizes');
    const members = await openAs('root', 'members');
    const shareIn = async (page, pattern) => pattern.exec(await page.getByText(pattern).textContent())[1];

    // The file has a quarter of the quota. Its pages are freed in the background, and then only half of it counts.
    for (let attempt = 1; ; attempt++) {
        const shares = [await shareIn(sizes, /^(\d+) % of 40/), await shareIn(members, /^(\d+) % of the quota/)];
        if (shares[0] < 25 && shares[0] === shares[1]) {
            return;
        }

        assert.ok(attempt < 300, `the shares are ${shares}`);
        await visit(sizes, `sizes?attempt=${attempt}`);
    }
}

/** Waits until a member is shown as running, and removes it. */
export async function remove(name) {
    const page = await open('members');
    const member = row(page, name);
    await member.getByText('running', { exact: true }).waitFor();
    await button(member, 'Remove').click();
    await button(page.getByRole('dialog'), 'Remove').click();
    await member.waitFor({ state: 'detached' });
    assert.equal(await page.locator('tbody tr').count(), 3);
    await page.locator('#commands', { hasText: 'member remove' }).waitFor();
}

/** Checks a learner's progress, promotes it once it has caught up, and moves leadership to the promoted member and then to m1. */
export async function promote(name) {
    const page = await open('members');
    const member = row(page, name);
    await member.getByText('learner', { exact: true }).waitFor();
    await member.getByText('caught up').waitFor();
    const { text, value, max } = await member
        .locator('progress')
        .evaluate(({ value, max, parentElement }) => ({ value, max, text: parentElement.textContent }));
    assert.ok(max > 1 && (value === max) === (text === 'caught up'), `${text}: ${value} of ${max}`);
    assert.equal(await page.getByText(/lowest quota|limits the whole/).count(), 0, 'the quota of a learner limits nobody');
    await picture(page, 'members', 640, 1400);
    await button(member, 'Promote').dblclick();
    await member.getByText('voter', { exact: true }).waitFor();
    for (const next of [member, row(page, 'm1')]) {
        await button(next, 'Make leader').dblclick();
        await next.getByText('leader', { exact: true }).waitFor();
    }

    assert.deepEqual(await page.locator('.notice.error').allTextContents(), []);

    // The displayed command must target the leader, because only the leader accepts move-leader.
    const { clientURLs } = (await call('/v3/cluster/member/list', {})).members.find((each) => each.name === name);
    await page.locator('#commands > code', { hasText: `--endpoints=${clientURLs[0]} move-leader` }).waitFor();
}

/**
 * Kills one of three members while the page is open. The page marks that member as not answering, and refuses to remove a live
 * member because the cluster would lose its quorum.
 */
export async function killed(process) {
    const page = await open('members');
    await row(page, 'm3').getByText('running', { exact: true }).waitFor();
    await row(page, 'm3')
        .getByText(/\d ms$/)
        .waitFor();
    kill(Number(process), 'SIGKILL');
    await row(page, 'm3').getByText('down', { exact: true }).waitFor();
    await page.getByRole('heading', { name: 'The cluster cannot lose a member' }).waitFor();
    assert.equal(
        await row(page, 'm3')
            .getByText(/\d ms$/)
            .count(),
        0,
    );
    await button(row(page, 'm2'), 'Remove').click();
    await page.getByRole('dialog').getByText('would lose its quorum').waitFor();
    assert.equal(await button(page.getByRole('dialog'), 'Remove').count(), 0);
}
