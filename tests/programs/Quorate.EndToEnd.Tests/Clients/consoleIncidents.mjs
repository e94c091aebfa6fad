// The pages that explain the incidents of ConsoleIncidentTests.
import assert from 'node:assert/strict';
import { base, open, picture, row, serve } from './consoleBrowser.mjs';

let from;

const rowsOf = (page, name) => page.getByRole('table', { name }).locator('tbody tr');

/** Starts etcdctl console for the scenarios that follow. */
export async function operator(...flags) {
  from = await serve(`--endpoints=${base}`, ...flags);
}

/** Sorts by bytes, because the other incidents add calls and time that depend on the machine. */
export async function heaviestCaller(user, prefix) {
  const page = await open('load?seconds=600&sort=bytes', { from });
  assert.match(await rowsOf(page, 'Callers').first().textContent(), new RegExp(`^${user}127.*Range ${prefix}$`));
  await picture(page, 'load', 760);
}

export async function deleter(user, key) {
  const page = await open(`key?key=${key}`, { from });
  assert.match(await row(page, `delete ${key}`).textContent(), new RegExp(`m3${user}127.*DeleteRange`));
  await picture(page, 'deleted', 620);
}

export async function largestPrefix(prefix) {
  const page = await open('sizes', { from });
  const tile = page.locator('.treemap').getByRole('link', { name: `${prefix},` });
  await tile.waitFor();
  assert.match(await rowsOf(page, 'Largest prefixes').nth(1).textContent(), new RegExp(`^${prefix}.*MB[89]\\d %`));
  await picture(page, 'sizes', 760);
}

export async function slowDisks(key, ...members) {
  const page = await open('calls?kind=slow', { from });
  assert.match(await row(page, `put ${key}`).first().textContent(), /Put([\d.]+m?s){4}OK/);
  for (const member of members) {
    await page.locator('.calls .fault', { hasText: `The disk of ${member} is slow` }).waitFor();
  }

  await picture(page, 'slow', 560, 1400);
}
