// What the pages do when a request fails, a login ends, or the user leaves. These scenarios run with authentication.
import assert from 'node:assert/strict';
import { base64, button, call, isFullSize, logIn, open, put, row } from './consoleBrowser.mjs';
import { answer, grant, keysOf, notice, numbered, openAs, PASSWORD, putAll, stored, visit } from './consoleWork.mjs';

const API = /\/(v3|quorate)\/|\/metrics$/;

/** Ends all tokens of a user, as a restart of Go etcd does. */
const endLogins = (name, password = PASSWORD) => call('/v3/auth/user/changepw', { name, password });

const changeSession = (page, change) =>
    page.evaluate(
        async (fields) => Object.assign((await import(new URL('parts/api.js', location.href))).session, fields),
        change,
    );

/** Opens a page whose WebSockets pass through the handler, which only a new document can have. */
async function openWithSockets(user, place, handler) {
    return openAs(user, place, { prepare: (page) => page.routeWebSocket(/\/v3\/watch/, handler) });
}

/** The address of each page, and what it shows when it has read everything. */
async function allPages() {
    const lease = await grant();
    const revision = await put('/w/all/folder/key', 'old');
    await put('/w/all/key', 'first');
    await put('/w/all/key', 'second', lease);
    await call('/v3/lock/lock', { name: base64('/w/all/lock'), lease });
    await call('/v3/limit/set', { limits: [{ kind: 'KEYS', subject: base64('/w/all/'), max: 9 }] });
    return {
        import: ['text=File from Export'],
        members: ['text=led by m1', 'text=Add a member'],
        'keys?prefix=/w/all/': ['.summary:text("3 keys")', '.preview:text("second")', '.folder:has-text("folder/1 key")'],
        'keys?prefix=/w/all/&filter=old&values=1': ['text=1 of 3 keys have'],
        [`key?key=/w/all/key&compare=${revision + 1},${revision + 2}`]: [
            '.diff',
            'text=of 1 h left',
            '.calls td',
            'aside :text("lock/")',
        ],
        'changes?prefix=/w/all/': ['text=Undo only this'],
        [`undo?prefix=/w/all/&revision=${revision}`]: ['text=2 to skip'],
        sizes: ['.treemap'],
        [`watch?prefix=/w/all/&revision=${revision}`]: ['.events li'],
        leases: ['text=holds it', 'text=Revoke…'],
        users: ['text=What each role may do', 'text=Add a user'],
        limits: ['td:text("keys")'],
        load: ['figure', 'caption:text("Callers")'],
        'calls?kind=write': ['.calls td'],
        maintenance: ['text=The latest revision', 'text=Defragment'],
    };
}

/** Each request of each page fails in turn, and the page shows that error. With an expired token, it logs in or asks to. */
export async function everyFailure() {
    const pages = await allPages();
    let [seen, failing, error] = [new Set(), null, null];
    const fails = (request) => (seen.add(request), request === failing);
    const page = await openWithSockets('root', 'members', (socket) => {
        const server = socket.connectToServer();
        socket.onMessage((text) =>
            /create/.test(text) && fails(text) ? socket.send(JSON.stringify({ error })) : server.send(text),
        );
    });
    await page.route(API, (route) =>
        fails(`${route.request().url()} ${route.request().postData()}`)
            ? route.fulfill({ status: 503, json: error })
            : route.continue(),
    );

    // The page "Import" requests nothing but what all pages do, so none of an earlier page's requests is taken for the next one's.
    const visitAnew = async (place, prepare) => {
        failing = null;
        await Promise.all([page.waitForResponse('**/member/list'), page.evaluate(() => (location.hash = '#/import?between'))]);
        await page.getByText('File from Export').waitFor();
        await prepare();
        await page.evaluate((hash) => (location.hash = hash), `#/${place}`);
    };

    // Each way to read: through the console's host, the gateway, a stream of lines and a WebSocket.
    const asksForLogin = (place) => (isFullSize ? place !== 'import' : /^(members|key|sizes|watch)\b/.test(place));
    let [count, common] = [0, null];
    for (const [place, parts] of Object.entries(pages)) {
        const isComplete = () => Promise.all(parts.map((part) => page.locator(part).first().waitFor()));
        await visitAnew(place, () => (seen = new Set()));
        await isComplete();

        // The frame sends the same requests for each page, and shows their failures itself.
        const requests = isFullSize || !common ? [...seen] : [...seen.difference(common)];
        common ??= new Set(seen);
        for (const request of requests) {
            [failing, error] = [request, { code: 14, message: `failure number ${++count}!` }];
            await page.evaluate((hash) => (location.hash = hash), `#/${place}${place.includes('?') ? '&' : '?'}visit=${count}`);
            await page
                .getByText(error.message)
                .first()
                .waitFor()
                .catch(() => assert.fail(`${place} hides the failure of ${request}`));
        }

        await visitAnew(place, () => changeSession(page, { token: 'expiredexpiredex.1' }));
        await isComplete();
        if (asksForLogin(place)) {
            await visitAnew(place, () => changeSession(page, { token: 'expiredexpiredex.1', password: 'changed' }));
            await logIn(page, 'root', PASSWORD);
            await isComplete();
        }
    }

    assert.ok(count > (isFullSize ? 60 : 30), `${count} requests`);

    // On a slow machine, the token of this script has expired by now. End it on every machine.
    await endLogins('root');
    await put('/w/all/key', 'third');
}

/** A watch and the page of a key see all later changes after the loss of their connection and token, and an edit is saved. */
export async function endedLogin() {
    const sockets = [];
    const keep = (socket) => sockets.push(socket.connectToServer());
    await put('/w/login/key', 'first');
    const watch = await openWithSockets('ann', 'watch?prefix=/w/login/', keep);
    await watch.getByRole('status').getByText('Live').waitFor();
    const key = await openWithSockets('ann', 'key?key=/w/login/key', keep);
    await key.locator('.history li').waitFor();
    await button(key, 'Edit').click();
    await key.getByLabel('Value').fill('typed');

    // The page says only for a moment that it is connecting again, so the page itself records that.
    await watch.locator('body').evaluate((body) => {
        const record = () => body.textContent.includes('Connecting again') && body.setAttribute('data-was-away', '');
        new globalThis.MutationObserver(record).observe(body, { childList: true, characterData: true, subtree: true });
    });
    await endLogins('ann');
    await Promise.all(sockets.splice(0).map((socket) => socket.close()));
    await watch.locator('body[data-was-away]').waitFor();
    await watch.getByRole('status').getByText('Live').waitFor();
    await put('/w/login/key', 'theirs');
    await watch.locator('.events li', { hasText: 'theirs' }).waitFor();
    await key.getByText('Somebody wrote to this key').waitFor();

    // The edit also outlasts a visit to another page. Escape does not agree to overwrite anything.
    await button(key, 'Show it').click();
    await key.locator('.value', { hasText: 'theirs' }).waitFor();
    await key.getByRole('link', { name: 'Your edit is not saved yet' }).click();
    await endLogins('ann');
    await button(key, 'Save').click();
    await key.getByText('Somebody else saved first').waitFor();
    await key.keyboard.press('Escape');
    await key.locator('dialog').waitFor({ state: 'detached' });
    await button(key, 'Save').click();
    await answer(key, 'Save mine over it', 'Saved at revision');
    assert.deepEqual(await stored('/w/login/'), { key: 'typed' });
}

/** If the password no longer holds, the page asks, and then makes the change and shows it. Needs the console of a member. */
export async function askedLogin() {
    await call('/v3/auth/user/add', { name: 'chief', password: PASSWORD });
    await call('/v3/auth/user/grant', { user: 'chief', role: 'root' });
    const page = await openAs('chief', 'users');
    await button(page, 'Add a role').click();
    await page.getByLabel('Name').fill('late');
    await endLogins('chief', 'other');
    await button(page, 'Add').click();
    await logIn(page, 'chief', 'other');
    await page.getByRole('table', { name: 'Roles', exact: true }).getByText('late').waitFor();

  // An automatic login that is still under way does not undo "Log out".
  const held = new Promise((resolve) => page.route('**/v3/auth/authenticate', resolve, { times: 1 }));
  await endLogins('chief', 'other');
  await page.getByRole('link', { name: 'Limits' }).click();
  const route = await held;
  await button(page, 'Log out').click();
  await route.continue();
  await page.getByRole('dialog', { name: 'Log in' }).waitFor();
  await page.keyboard.press('Escape');
  await button(page.locator('header'), 'Log in').waitFor();
}

/** A page reads again when asked to, says what it cannot know, and reports no change that the cluster has not made. */
export async function truthfulPages() {
    const [first, last] = [await put('/w/other', ''), await put('/w/other', '')];
    const page = await openAs('root', `changes?prefix=/w/truth/&since=${first}&until=${last}`);
    await page.getByText(`Nothing was changed from revision ${first} to ${last}.`).waitFor();
    await visit(page, 'changes?prefix=/w/truth/&until=2001-01-01');
    await page.getByText(/has no times before|records no times/).waitFor();
    for (const [since, expected] of Object.entries({
        [`%20${last}%20`]: `Nothing was changed from revision ${last} `,
        '10m': /Nothing was changed|records no times/,
        '-1h30m': /Nothing was changed|records no times/,
        '41,': /neither a revision nor a time|records no times/,
    })) {
        await visit(page, `changes?prefix=/w/truth/&since=${since}`);
        await page.getByText(expected).waitFor();
    }

    await page.getByLabel('Since').fill('');
    await button(page, 'Show').click();
    await page.getByText('Nothing was changed').waitFor();
    await put('/w/truth/key', '1');
    await button(page, 'Show').click();
    await page.getByText('1 created').waitFor();

    await visit(page, 'key?key=/w/truth/key');
    await button(page, 'Delete').click();
    await page.getByRole('dialog').waitFor();
    await page.goBack();
    await page.locator('dialog').waitFor({ state: 'detached' });

    await visit(page, 'key?key=/w/truth/new&edit=1');
    await page.getByLabel('Value').fill('{"a":1,}');
    await button(page, 'Save').click();
    await button(page.getByRole('dialog', { name: 'This is not valid JSON' }), 'Keep editing').click();
    await button(page, 'Cancel').click();
    await page.getByText('This key does not exist.').waitFor();

    // A grant replaces only the first permission that begins at a key. Quorate then reports an error, and Go etcd success.
    await call('/v3/auth/user/add', { name: 'certified', options: { no_password: true } });
    await call('/v3/auth/role/add', { name: 'twice' });
    await call('/v3/auth/role/grant', { name: 'twice', perm: { key: base64('/t/') } });
    await call('/v3/auth/role/grant', { name: 'twice', perm: { permType: 'READWRITE', ...keysOf('/t/') } });
    await visit(page, 'users?user=unknown&key=/t/');
    await page.getByText('The access of unknown is not known').waitFor();
    await button(row(page, 'twice'), 'Grant keys').click();
    await page.getByLabel('Key or prefix').fill('/t/');
    await button(page, 'Grant').click();
    await button(page, 'Replace').click();
    await page.getByText(/twice may still read and write|the role keeps an earlier one/).waitFor();
  await visit(page, 'users?again');

  await button(row(page, 'certified'), 'Set password').click();
    await page.getByLabel('New password').fill('p');
    await page.getByLabel('The same again').fill('p');
    await button(page, 'Set it').click();
    await page.locator('.fault, .notice.error').getByText('password').waitFor();
    assert.equal(await page.getByText('Set the password of certified.').count(), 0);
}

/** An undo goes on after the user has left its page, and a notice shows its outcome. */
export async function leftUndo() {
    await putAll(numbered('/w/left/', 300, 'v'));
    const { header } = await call('/v3/kv/deleterange', keysOf('/w/left/'));
    const page = await openAs('ann', `undo?prefix=/w/left/&revision=${header.revision - 1}`);
    const held = new Promise((resolve) => page.route('**/undo/write', resolve, { times: 1 }));
    await button(page, 'Undo').click();
    await button(page.getByRole('dialog'), 'Undo').click();
    const route = await held;
    await visit(page, 'keys?prefix=/w/none/');
    await route.continue();
    await notice(page, /Keys written: 300 of 300.*Done\./);
    assert.deepEqual(await stored('/w/left/'), numbered('', 300, 'v'));
}

/** A comparison shows every difference, however long the values are, and its rows add up to both of them. */
export async function differences() {
    const page = await open('import');
    const compare = (pairs) =>
        page.evaluate(async (all) => {
            const { diffView } = await import(new URL('parts/diff.js', location.href));
            return all.map((pair) => diffView(...pair.map((text) => new TextEncoder().encode(text))).textContent);
        }, pairs);
    const fields = Array.from({ length: 6000 }, (_, index) => `"k${index}": 1`).join(', ');
    const lines = (mark) => Array.from({ length: 3000 }, (_, index) => mark + index).join('\n');
    const [long, spaced, repeated, other] = await compare([
        [`{"a": 1, ${fields}, "z": 1}`, `{"a": 2, ${fields}, "z": 2}`],
        ['{"a":1}', '{ "a": 1 }'],
        ['{"a":1,"a":2}', '{"a":2}'],
        [lines('a'), lines('b')],
    ]);
    assert.match(long, /^− {"a": 1,\n\+ {"a": 2,\n[^]*… 5,994 unchanged lines\n[^]*− ↪ {2}"z": 1}\n\+ ↪ {2}"z": 2}\n/);
    assert.match(spaced, /^− {"a":1}\n\+ { "a": 1 }\n/);
    assert.match(repeated, /^− {"a":1,"a":2}\n/);
    assert.match(other, /^… the comparison is cut[^]*4,001 lines not shown$/);

    // These texts are too short to be folded.
    let seed = 1;
    const random = (bound) => (seed = (seed * 48271) % 2147483647) % bound;
    const text = () => Array.from({ length: 1 + random(3) }, () => 'abc'[random(3)]).join('\n');
    const pairs = Array.from({ length: 500 }, () => [text(), text()]).filter(([one, two]) => one !== two);
    for (const [index, shown] of (await compare(pairs)).entries()) {
        const without = (sign) =>
            shown
                .split('\n')
                .slice(0, -1)
                .filter((line) => line[0] !== sign)
                .map((line) => line.slice(2))
                .join('\n');
        assert.ok(without('+') === pairs[index][0] && without('−') === pairs[index][1], shown);
    }
}
