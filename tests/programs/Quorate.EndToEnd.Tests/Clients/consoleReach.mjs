// The console of clusters with authentication, certificates, tunnels and load balancers.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http2 from 'node:http2';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { base, button, call, logIn, open, row, serve } from './consoleBrowser.mjs';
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
    const page = await open('members', isLocal ? { from: await serve(`--endpoints=${base}`, `--user=${name}:${password}`) } : {});
    await (isLocal || logIn(page, name, password));
    await page.getByText('led by m1').waitFor();
    assert.deepEqual(await page.locator('.head button, td button').allTextContents(), []);
    await page.getByRole('link', { name: 'Maintenance' }).click();
    await page.getByText('The latest revision').waitFor();
    assert.deepEqual(await page.locator('main button').allTextContents(), []);
    const defragmenting = page.evaluate(async () => {
      const { call } = await import(new URL('parts/api.js', location.href));
      const { header } = await call('/v3/maintenance/status');
      await call('/v3/maintenance/defragment', {}, { member: header.member_id });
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
  await row(page, 'm2').getByText('follower').waitFor();
  await page.waitForResponse('**/metrics');
  assert.equal(await page.locator('dialog, tr .state.bad').count(), 0);

  second.kill('SIGKILL');
  await page.locator('.summary', { hasText: 'no leader' }).waitFor();
  await page.reload();
  await page.locator('.verdict', { hasText: 'no leader' }).waitFor();
  const local = await open('members', {
    from: await serve(`--endpoints=${base}`, `--user=root:${password}`),
  });
  await local.locator('.verdict', { hasText: 'no leader' }).waitFor();
}
