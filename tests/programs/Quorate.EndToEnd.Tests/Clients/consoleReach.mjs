// The console of clusters with authentication, certificates, tunnels and load balancers.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import http2 from 'node:http2';
import { connect, createServer } from 'node:net';
import { extname } from 'node:path';
import { pipeline } from 'node:stream';
import tls from 'node:tls';
import { base, button, call, logIn, open, put, row, serve } from './consoleBrowser.mjs';
import { start } from './consoleMembers.mjs';

async function defragment(page, name) {
    await button(row(page, name), 'Defragment').click();
    await button(page.getByRole('dialog'), 'Defragment').click();
}

const defragmentations = async (url) =>
    Number((await (await fetch(`${url}/metrics`)).text()).match(/backend_defrag_duration_seconds_count (\d+)/)[1]);

/** Nothing responds at the client URLs. No member is red, and an action for the other member is refused. */
export async function tunnel() {
    const page = await open('members');
    await row(page, 'm2').waitFor();
    assert.equal(await page.locator('tr .state.bad').count(), 0);
    await page.getByRole('link', { name: 'Maintenance' }).click();
    await defragment(page, 'm2');
    await page.getByText('m2 cannot be reached from here').waitFor();
}

/**
 * Behind a balancer, the console works under a host name that --cors lists, and under any name if the balancer ends TLS. Under
 * another name, which DNS rebinding would give too, it shows the flag to add.
 */
export async function hostNames(certificate) {
    const { port, hostname } = new URL(base);
    const forward = (socket) => pipeline(socket, connect(port, hostname), socket, () => {});
    const [cert, key] = await Promise.all(['crt', 'key'].map((kind) => readFile(`${certificate}.${kind}`)));
    const servers = [createServer(forward), tls.createServer({ cert, key }, forward)];
    await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
    const [plain, secure] = servers.map((server) => server.address().port);

    for (const origin of [`http://listed.test:${plain}`, `https://unlisted.test:${secure}`]) {
        const page = await open('watch?prefix=%2Fnamed', { from: `${origin}/console/`, ignoreHTTPSErrors: true });
        await page.getByRole('status').filter({ hasText: 'Live' }).waitFor();
        await put('/named', origin);
        await page.locator('.events li', { hasText: origin }).waitFor();
        await page.getByRole('link', { name: 'Members' }).click();
        await row(page, 'm2').waitFor();
    }

    const refused = `http://unlisted.test:${plain}`;
    const page = await open('members', { from: `${refused}/console/` });
    await page.getByText(`add --cors=${refused} `).first().waitFor();
    const results = await page.evaluate(async () => {
        const { status } = await fetch('/v3/kv/range', { method: 'POST', body: JSON.stringify({ key: btoa('/named') }) });
        const socket = new WebSocket(`ws://${location.host}/v3/kv/range`);
        return [status, (await new Promise((resolve) => (socket.onopen = socket.onerror = resolve))).type];
    });
    assert.deepEqual(results, [403, 'error']);
}

/** An action reaches its member through a balancer of connections, and is refused if the URL cannot be relied on. */
export async function sharedUrl(shared, second) {
    let next = 0;
    let targets = [base];
    const pick = () => new URL(targets[next++ % targets.length]);
    const byCall = http2.createServer().on('stream', (stream, headers) => {
        const upstream = http2.connect(pick()).request(headers);
        let trailers = {};
        upstream.on('response', (head) => stream.destroyed || stream.respond(head, { waitForTrailers: true }));
        upstream.on('trailers', (last) => (trailers = last));
        stream.on('wantTrailers', () => stream.sendTrailers(trailers));
        pipeline(stream, upstream, stream, () => {});
    });
    let accept = (socket) => {
        const { port, hostname } = pick();
        pipeline(socket, connect(port, hostname), socket, () => {});
    };
    const { port, hostname } = new URL(shared);
    await once(createServer((socket) => accept(socket)).listen(port, hostname), 'listening');

    const page = await open('maintenance');
    const check = async (notice, counts) => {
        await defragment(page, 'm2');
        await page
            .locator('#notices')
            .getByText(/m2 (was|cannot)/)
            .first()
            .waitFor();
        assert.match(await page.innerText('#notices'), notice);
        assert.deepEqual(await Promise.all([base, second].map(defragmentations)), counts);
        await page.reload();
    };
    await check(/leads to another member/, [0, 0]);
    targets = [base, base, second];
    await check(/m2 was defragmented/, [0, 1]);
    accept = (socket) => byCall.emit('connection', socket);
    await check(/spreads the calls/, [0, 1]);
}

/** A user without the role root gets none of root's buttons, and none of root's rights from the member. */
export async function ordinaryUser(name, password) {
    for (const isLocal of [false, true]) {
        const page = await open(
            'members',
            isLocal ? { from: await serve(`--endpoints=${base}`, `--user=${name}:${password}`) } : {},
        );
        await (isLocal || logIn(page, name, password));
        await page.getByText('led by m1').waitFor();
        assert.deepEqual(await page.locator('.head button, td button').allTextContents(), []);
        await page.getByRole('link', { name: 'Maintenance' }).click();
        await page.getByText('The latest revision').waitFor();
        assert.deepEqual(await page.locator('main button').allTextContents(), []);
        const defragmenting = page.evaluate(async () => {
            const { call } = await import(new URL('parts/api.js', location.href));
            const { header } = await call('/v3/maintenance/status');
            const { callMember } = await import(new URL('parts/direct.js', location.href));
            await callMember(header.member_id, '/v3/maintenance/defragment');
        });
        await assert.rejects(defragmenting, /permission denied/);
    }

    assert.match((await call('/quorate/console/members', {})).error.message, /user name is empty/);
}

/** With etcdctl console, a user that has only a certificate needs no login. */
export async function certificateUser(...flags) {
    const page = await open('maintenance', { from: await serve(`--endpoints=${base}`, ...flags) });
    await defragment(page, 'm1');
    await page.getByText('m1 was defragmented.').waitFor();
    await page.locator('#commands > code', { hasText: `--endpoints=${base} ${flags.join(' ')} defrag` }).waitFor();
    await Promise.all([page.waitForEvent('download'), button(page, 'Download a snapshot').click()]);

    // The command for a snapshot takes only one endpoint.
    const twice = await open('maintenance', { from: await serve(`--endpoints=${base},${base}/`, ...flags) });
    await button(twice, 'Download a snapshot').click();
    await twice.locator('#commands > code', { hasText: `--endpoints=${base} ${flags.join(' ')} snapshot save` }).waitFor();
}

/** A second member starts from a snapshot, so it does not know the page's token. Then it dies, and the quorum is lost. */
export async function joinAndOutage(password, address) {
    const page = await open('members');
    await logIn(page, 'root', password);
    await page.getByText('led by m1').waitFor();

    // The member keeps a short log whole, and would send that instead of a snapshot.
    await page.evaluate(async () => {
        const { call } = await import('/console/parts/api.js');
        await Promise.all(Array.from({ length: 300 }, () => call('/v3/kv/put', { key: btoa('/filler') })));
    });
    const urls = `--listen-peer-urls=http://${address}:2380 --listen-client-urls=http://${address}:2379`;
    const second = start(`etcd --name=m2 --join=${base} --join-user=root:${password} ${urls} --log-level=error`);
    await row(page, 'm2').getByText('voter').waitFor();

    // Only a new login gets the status of m2.
    await row(page, 'm2')
        .getByText(/^[\d.]+ [kM]B$/)
        .waitFor();
    assert.equal(await page.locator('dialog, tr .state.bad').count(), 0);

    second.kill('SIGKILL');
    await page.locator('.summary', { hasText: 'no leader' }).waitFor();
    await button(row(page, 'm2'), 'Remove').click();
    await button(page.getByRole('dialog'), 'Remove').click();
    await page.getByText('Nothing was changed, because the cluster may have no quorum').waitFor();
    await page.reload();
    await page.locator('.banner', { hasText: 'no leader' }).waitFor();
    const local = await open('members', {
        from: await serve(`--endpoints=${base}`, `--user=root:${password}`),
    });
    await local.locator('.banner', { hasText: 'no leader' }).waitFor();
}

/** Hands leadership to the only follower, and back. */
async function moveLeaderTwice(page) {
    for (let moves = 0; moves < 2; moves++) {
        const name = await row(page, 'voter').locator('th div').innerText();
        await button(row(page, name), 'Make leader').click();
        await page.getByText(`led by ${name}`).waitFor();
    }
}

/** The second member serves the page, and has no certificate for the first. The browser has one. */
export async function pastTheHost(certificate, password, second) {
    const files = { certPath: `${certificate}.crt`, keyPath: `${certificate}.key` };
    const clientCertificates = [base, second].map((origin) => ({ origin, ...files }));
    const page = await open('members', { from: `${second}/console/`, clientCertificates, ignoreHTTPSErrors: true });
    await logIn(page, 'root', password);
    await row(page, 'm1')
        .getByText(/^[\d.]+ [kM]B$/)
        .waitFor();
    await moveLeaderTwice(page);
    await page.getByRole('link', { name: 'Maintenance' }).click();
    const [response] = await Promise.all([page.waitForResponse('**/v3/maintenance/defragment'), defragment(page, 'm1')]);
    assert.equal(new URL(response.url()).origin, base);
    await page.getByText('m1 was defragmented.').waitFor();

    // A refused token neither opens the login nor turns the member red.
    await page.route(`${base}/**`, (route) => route.fulfill({ status: 401, json: { code: 16, message: 'invalid auth token' } }));
    await page.getByRole('link', { name: 'Members' }).click();
    await row(page, 'm1').getByText('connected').waitFor();
    assert.equal(await page.locator('dialog, tr .state.bad').count(), 0);
}

/** Opens the source files of the console from a plain web server. */
async function openStatic(place) {
    const types = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' };
    const server = http.createServer(async (request, response) => {
        const path = request.url.split('?')[0];
        const content = await readFile(new URL(`pages${path}`, import.meta.url)).catch(() => null);
        response.writeHead(content ? 200 : 404, { 'content-type': types[extname(path)] ?? 'text/plain' }).end(content);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return open(place, { from: `http://127.0.0.1:${server.address().port}/index.html?member=${base}` });
}

/** Static pages use the routes of the member in ?member=. A member's own pages refuse that parameter. */
export async function staticPages(password) {
    const page = await openStatic('members');
    await logIn(page, 'root', password);
    await page.locator('.verdict h2').waitFor();
    await page.getByRole('link', { name: 'Sizes' }).click();
    await page.locator('.treemap').waitFor();
    await page.goto(`${base}/console/?member=${new URL(page.url()).origin}`);
    await page.getByText('Remove ?member=').waitFor();
}

/** Static pages manage a cluster that has only the JSON gateway, and name etcdctl console for the rest. */
export async function staticGateway(address, ...program) {
    const page = await openStatic('members');
    const [peer, client] = [2380, 2379].map((port) => `http://${address}:${port}`);
    await button(page, 'Add a member').click();
    await page.getByLabel('Name').fill('m2');
    await page.getByLabel('Peer URL').fill(peer);
    await page.getByLabel('Client URL').fill(client);
    await page.getByLabel('As a learner').check();
    await button(page, 'Add').click();
    const command = (await page.textContent('dialog pre')).replace('etcd', `'${program.join(' ')}'`);
    start(`${command} --listen-peer-urls=${peer} --listen-client-urls=${client} --log-level=fatal`);
    await button(page, 'Close').click();
    await row(page, 'm2').getByText('caught up').waitFor();
    await button(page, 'Promote').click();
    await moveLeaderTwice(page);

    const visit = (place) => page.goto(page.url().replace(/#.*/, `#/${place}`));
    await visit('maintenance');
    await defragment(page, 'm2');
    await page.getByText('m2 was defragmented.').waitFor();
    assert.deepEqual(await Promise.all([base, client].map(defragmentations)), [0, 1]);

    // The URL of m2 now leads to m1.
    await page.route(`${client}/**`, (route) => route.continue({ url: route.request().url().replace(client, base) }));
    await defragment(page, 'm2');
    await page.getByText('cannot reach that member').waitFor();

    const headings = { sizes: 'Sizes', calls: 'Calls', 'undo?revision=1': 'back to', load: 'Load' };
    for (const [place, heading] of Object.entries(headings)) {
        await visit(place);
        await page.locator('main', { hasText: heading }).getByText('needs etcdctl console').waitFor();
    }

    await page.locator('figure', { hasText: 'Memory' }).waitFor();
    await visit('key?key=/key');
    await page.locator('.history li', { hasText: 'one' }).waitFor();
    await visit('members');
    await button(row(page, 'm2'), 'Remove').click();
    await button(page.getByRole('dialog'), 'Remove').click();
    await page.getByText('1 member, led by m1').waitFor();
}
