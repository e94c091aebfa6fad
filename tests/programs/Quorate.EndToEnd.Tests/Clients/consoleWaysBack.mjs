// Going back from each kind of plan, through the screens alone. These scenarios run with authentication, on a member of Quorate.
import assert from 'node:assert/strict';
import { base64, button, call, isFullSize, logIn, put } from './consoleBrowser.mjs';
import { grant, keysOf, numbered, openAs, PASSWORD, putAll, redrawn, runAsUser, stored, visit } from './consoleWork.mjs';

const LARGE = 300;

const press = (page, name) => button(page.getByRole('dialog').last(), name).click();

async function planMove(page, action, folder) {
  await button(page, action).click();
  await page.getByLabel('New prefix').fill(`${folder}to/`);
  await (action.startsWith('Copy') && page.getByLabel('Leased keys').selectOption('make permanent'));
  await press(page, 'Show the plan');
}

const move = (action, verb, outcome) => ({
  prepare: async (page, folder) => (await visit(page, `keys?prefix=${folder}from/`), planMove(page, action, folder)),
  verb,
  done: (page) => page.locator('.notice', { hasText: outcome }),
  failure: 'This is not finished',
  resume: async (page, folder) => (await press(page, 'Close'), planMove(page, action, folder)),
});

/**
 * Each kind of plan writes the keys of a folder's from/ to its to/. `prepare` leads to the dialog that confirms the plan, and
 * `resume` does so again after a failure, in the way that the page advises.
 */
const KINDS = {
  rename: move('Rename…', 'Rename', 'Renamed'),
  copy: move('Copy to…', 'Copy', 'Copied'),
  import: {
    async prepare(page, folder) {
      await visit(page, `keys?prefix=${folder}from/`);
      const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()]);
      await visit(page, 'import');
      await page.getByLabel('Put them under').fill(`${folder}to/`);
      await page.getByLabel('Leased keys').selectOption('give a time to live');
      await page.getByLabel('Time to live', { exact: true }).fill('60');
      await page.getByLabel('File from Export').setInputFiles(await download.path());
      await button(page, 'Import').click();
    },
    verb: 'Import',
    done: (page) => page.getByText('Done.', { exact: true }),
    failure: 'Show the plan again',
    resume: async (page) => (await button(page, 'Show the plan').click(), button(page, 'Import').click()),
  },
  undo: {
    fills: 'to/',
    async prepare(page, folder) {
      await visit(page, `changes?prefix=${folder}to/`);
      await page.getByRole('link', { name: 'Undo from here on' }).first().click();
      await button(page, 'Undo').click();
    },
    verb: 'Undo',
    done: (page) => page.getByText('Done.', { exact: true }),
    failure: 'Show what is left',
    resume: async (page) => (await button(page, 'Show what is left, and continue').click(), button(page, 'Undo').click()),
  },
};

/** Writes keys of which one has a lease. For an undo, it deletes them again. Returns the content of the folder. */
async function fillFolder(kind, folder, count) {
  const place = folder + (kind.fills ?? 'from/');
  await putAll(numbered(place, count - 1, 'v'));
  await put(`${place}0000-leased`, 'l', await grant());
  await (kind.fills && call('/v3/kv/deleterange', keysOf(place)));
  return stored(folder);
}

/** Confirms a plan after its destination has got a limit, at which the writes stop. Then it lifts the limit. */
async function interrupt(page, kind, folder) {
  await button(page.getByRole('dialog'), kind.verb).waitFor();
  const limits = [{ kind: 'KEYS', subject: base64(`${folder}to/`), max: LARGE / 2 }];
  await call('/v3/limit/set', { limits });
  await press(page, kind.verb);
  await page.getByText(kind.failure).waitFor();
  await call('/v3/limit/delete', { limits });
  assert.notDeepEqual(await stored(`${folder}to/`), {});
}

/** Confirms a plan, and dismisses all notices when it is written. */
async function finish(page, kind) {
  await press(page, kind.verb);
  await kind.done(page).waitFor({ state: 'attached' });
  await page.locator('.notice').evaluateAll((all) => all.forEach((each) => each.remove()));
}

/** Leaves the page, and returns the entries of the list "Earlier" that go back. */
async function waysBack(page) {
  for (const place of isFullSize ? ['users', 'limits', 'maintenance', 'members'] : ['limits']) {
    await visit(page, place);
  }

  await page.locator('#commands details:not([open]) summary').evaluateAll((all) => all.forEach((each) => each.click()));
  return page.locator('#commands .way');
}

async function goBack(page, link) {
  await redrawn(page, () => link.click());
  await button(page, 'Undo').click();
  await press(page, 'Undo');
  await page.getByText(/^Done/).waitFor();
}

/** One way back covers a small plan, or both runs of a large one. It stays listed, with a command that has the same plan. */
export async function everyWayBack() {
  const page = await openAs('ann', 'members');
  let listed = 0;
  for (const [name, kind] of Object.entries(KINDS)) {
    for (const count of [3, LARGE]) {
      const folder = `/w/${name}${count}/`;
      const before = await fillFolder(kind, folder, count);
      await kind.prepare(page, folder);
      if (count === LARGE) {
        await interrupt(page, kind, folder);
        await kind.resume(page, folder);
      }

      await finish(page, kind);
      assert.equal(Object.keys(await stored(`${folder}to/`)).length, count);
      const ways = await waysBack(page);
      assert.equal(await ways.count(), ++listed);
      const command = await ways.first().locator('code').textContent();
      assert.match(command, / --start-revision=\d+ --reverse$/);
      if (count === LARGE && name !== 'import') {
        assert.match(runAsUser(`${command} --dry-run`), new RegExp(` ${LARGE} to delete, 0 to skip`));
      }

      await goBack(page, ways.first().getByRole('link'));
      assert.deepEqual(await stored(folder), before, folder);
      await ways.first().getByText('(undone)').waitFor();
    }
  }
}

/** What somebody writes between two runs survives going back, because each run then has its own way back. */
export async function changeBetweenRuns() {
  const [folder, kind] = ['/w/between/', KINDS.rename];
  const before = await fillFolder(kind, folder, LARGE);
  const page = await openAs('ann', 'members');
  await kind.prepare(page, folder);
  await interrupt(page, kind, folder);
  await putAll({ [`${folder}from/0298`]: 'newer', [`${folder}from/added`]: 'theirs' });
  await kind.resume(page, folder);
  await finish(page, kind);
  await goBack(page, (await waysBack(page)).first().getByRole('link'));
  await goBack(page, page.getByRole('link', { name: 'undo that run' }));
  assert.deepEqual(await stored(folder), { ...before, 'from/0298': 'newer', 'from/added': 'theirs' });
}

/** A way back outlasts a reload, revives no deleted key, and is gone after logging out. */
export async function lastingWayBack() {
  const [folder, kind] = ['/w/lasting/', KINDS.rename];
  await fillFolder(kind, folder, 3);
  const page = await openAs('ann', 'members');
  await kind.prepare(page, folder);
  await finish(page, kind);
  await call('/v3/kv/deleterange', { key: base64(`${folder}to/0000-leased`) });
  await page.reload();
  await page.getByLabel('Password').waitFor();
  assert.equal(await page.locator('.way').count(), 0);
  await redrawn(page, () => logIn(page, 'ann', PASSWORD));
  await goBack(page, (await waysBack(page)).getByRole('link'));
  await page.getByText(`it was deleted under its new name, "${folder}to/0000-leased"`).waitFor();
  assert.deepEqual(await stored(folder), { 'from/0000': 'v', 'from/0001': 'v' });

  await Promise.all([page.waitForEvent('load'), button(page, 'Log out').click()]);
  await logIn(page, 'ann', PASSWORD);
  await page.getByText('led by m1').waitFor();
  assert.deepEqual([await page.locator('.way').count(), await page.evaluate(() => sessionStorage.length)], [0, 0]);
}

/** A list of changes that is cut leads on to those that are not compacted. Run this after all that need old revisions. */
export async function changesBehindTheCut() {
  const compacted = await put('/w/cut/lost', 'v');
  await call('/v3/kv/compaction', { revision: compacted });
  await call('/v3/kv/deleterange', { key: base64('/w/cut/lost') });
  await Promise.all(
    Array.from({ length: 10 }, async () => {
      for (let number = 0; number < 50; number++) {
        await put('/w/cut/busy', '');
      }
    }),
  );
  const page = await openAs('ann', 'changes?prefix=/w/cut/');
  await page.getByRole('link', { name: 'Earlier changes' }).click();
  await page.locator('.events li', { hasText: '1 deleted' }).waitFor();
  await page.getByText(`The changes up to revision ${compacted} are compacted.`).waitFor();
}
