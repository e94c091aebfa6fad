import assert from 'node:assert/strict';
import { base, button, logIn, open, put, row, run, serve, shownCommand } from './consoleBrowser.mjs';

const PATIENT = '--dial-timeout=40s --command-timeout=40s';

const navigate = (page, name) => page.locator('#nav').getByRole('link', { name }).click();

/** Root finds who deleted a key, and an ordinary user learns that other users' calls are left out. Stored names stay text. */
export async function culprit(name, password) {
  const key = '/app/gone/<img src=x onerror=alert(1)>\u202e\n';
  run(`etcdctl --endpoints=${base} ${PATIENT} --user=root:${password} put '${key}' 1`);
  run(`etcdctl --endpoints=${base} ${PATIENT} --user=${name}:${password} del --prefix /app/gone/`);
  const place = `key?key=${encodeURIComponent(key)}`;
  const page = await open(place, { from: await serve(`--endpoints=${base}`, `--user=root:${password}`) });
  await row(page, 'Put').waitFor();
  const calls = await page.locator('tbody tr').allTextContents();
  assert.match(calls[0], new RegExp(`m1${name}127.*delete prefix /app/gone/ \\(1 deleted\\)$`));
  assert.match(calls[1], /m1root127.*put "\/app\/gone\/<img src=x onerror=alert\(1\)>\\u202e\\n"$/);

  await page.getByRole('link', { name: 'All recorded calls' }).click();
  await page.getByText('Records begin when a member starts').waitFor();
  await page.getByLabel('Caller').fill('root');
  await button(page, 'Show').click();
  await row(page, 'Put').waitFor();
  assert.deepEqual(await row(page, /Put|Delete/).allTextContents(), [calls[1]]);
  const command = await shownCommand(page, '--caller=root');
  assert.match(run(`${command} ${PATIENT} --password=${password}`), / root .* Put /);

  await navigate(page, 'Load');
  await page.getByRole('table', { name: 'Callers' }).getByRole('link', { name }).click();
  await row(page, 'delete prefix /app/gone/').waitFor();

  const own = await open(place);
  await logIn(own, name, password);
  await own.getByText('Only your own calls').waitFor();
  assert.deepEqual(await own.locator('tbody tr').allTextContents(), [calls[0]]);
  await navigate(own, 'Load');
  await own.getByRole('table', { name: 'Callers' }).waitFor();
  assert.deepEqual(await own.locator('tbody th').allTextContents(), [name]);
}

/** Needs members to which each call is slow, and one that is down. */
export async function slowCalls(down) {
  await put('/slow/key', '1');
  const page = await open('calls?kind=slow&key=/slow/');
  assert.match(await row(page, 'put /slow/key').textContent(), /Put([\d.]+m?s){4}OK/);
  await page.locator('.calls .fault', { hasText: down }).first().waitFor();
  await page.getByText(`Calls served by ${down} are missing`).waitFor();
}
