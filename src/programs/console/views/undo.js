import { range } from '../parts/api.js';
import { fromParameter, show, toParameter } from '../parts/bytes.js';
import { toHexId } from '../parts/cluster.js';
import { tell } from '../parts/command.js';
import { diffView } from '../parts/diff.js';
import { fill, h, whenSeen } from '../parts/dom.js';
import { faultView } from '../parts/fault.js';
import { unlessCompacted } from '../parts/history.js';
import { isReadOnly } from '../parts/mode.js';
import { confirm } from '../parts/notice.js';
import { summary } from '../parts/protobuf.js';
import { link } from '../parts/route.js';
import { DO_NOT_COMPACT, findObstacle, plan, write } from '../parts/undo.js';
import { toLines } from '../parts/values.js';

/** @typedef {import('../parts/undo.js').Step} Step */

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const [revision, until] = ['revision', 'until'].map((name) => Number(parameters.get(name) ?? 0));
  const head = async () => (await range(prefix, { countOnly: true, signal })).revision;
  const title = `Put ${prefix.length ? show(prefix) : 'all keys'} back to revision ${revision}`;
  const state = h('div', { role: 'status' }, 'Reading…');
  const list = h('div');
  fill(page, h('div', { class: 'head' }, h('h1', {}, h('bdi', {}, title))), state, list);
  const flags = [`--revision=${revision}`, ...(until ? [`--until-revision=${until}`] : [])];
  tell(['undo', prefix.length ? prefix : '--all-keys', ...flags], { program: 'etcdutl' });
  /** @type {Step[]} */
  let steps;
  try {
    const last = await head();
    if (![revision, until || last].every(Number.isInteger) || revision < 1 || (until || last) < revision || until > last) {
      throw new Error(`Choose revisions from 1 to ${last}, the earlier one first.`);
    }

    const found = await plan(prefix, until ? [revision, last, until] : [revision, last], signal).catch(unlessCompacted);
    if (!found) {
      throw new Error(`Revision ${revision} is compacted. With --from, the command below reads it from a backup.`);
    }

    steps = found;
  } catch (error) {
    fill(state, faultView(/** @type {Error} */ (error)));
    return;
  }

  const writes = steps.filter((step) => !step.skipped);
  const obstacle = await findObstacle(writes, signal);
  const count = (/** @type {string} */ kind) => `${steps.filter((step) => kindOf(step) === kind).length} to ${kind}`;
  const counts = `Keys: ${['create', 'update', 'delete', 'skip'].map(count).join(', ')}.`;
  const leased = writes.filter((step) => leaseText(step)).length;
  const leases = leased > 0 && `Keys with a lease: ${leased}. They may be locks or registrations of running programs.`;
  const run = async () => {
    const promise = 'A key that somebody has changed since this plan is skipped.';
    if (!(await confirm(`${title}?`, 'Undo', ...[counts, leases, promise].map((text) => h('p', {}, text))))) {
      return;
    }

    const progress = h('p', {}, 'Writing…');
    fill(state, progress);
    let written = 0;
    try {
      const back = { prefix: toParameter(prefix), revision: await head() };
      const onWritten = (/** @type {number} */ more, /** @type {number} */ last) => {
        const reverse = h('a', { href: link('undo', { ...back, until: last }) }, 'Undo this undo');
        fill(progress, `Keys written: ${(written += more)} of ${writes.length}. `, reverse);
      };
      await write(writes, onWritten, signal);
      state.append(h('p', {}, written < writes.length ? 'Done, except for these keys:' : 'Done.'));
    } catch (error) {
      state.append(faultView(/** @type {Error} */ (error)), h('p', {}, `Reload the page to continue. ${DO_NOT_COMPACT}`));
    }

    if (!written) {
      fill(progress, 'No key was written.');
    }

    drawSteps(
      list,
      writes.filter((step) => step.skipped),
      signal,
    );
  };
  fill(
    state,
    until > 0 && h('p', { class: 'hint' }, `Only the changes up to revision ${until} are undone.`),
    h('p', {}, steps.length ? counts : 'There is nothing to undo.'),
    leases && h('p', {}, leases),
    obstacle && h('p', {}, `${obstacle} Use the command at the bottom of the page.`),
    writes.length > 0 && !obstacle && !isReadOnly && h('p', {}, h('button', { class: 'danger', onclick: run }, 'Undo')),
  );
  drawSteps(list, steps, signal);
}

const kindOf = (/** @type {Step} */ { now, then, skipped }) =>
  (skipped && 'skip') || (!now && 'create') || (then ? 'update' : 'delete');

/** @param {Step} step */
function leaseText({ now, then }) {
  const names = [now, then].flatMap((pair) => (pair ? [pair.lease === '0' ? 'no lease' : `lease ${toHexId(pair.lease)}`] : []));
  return names.every((name) => name === 'no lease') ? '' : [...new Set(names)].join(' → ');
}

/**
 * @param {HTMLElement} place
 * @param {Step[]} steps
 * @param {AbortSignal} signal
 */
function drawSteps(place, steps, signal) {
  const [list, end] = [h('ol', { class: 'events' }), h('div')];
  const more = () => list.append(...steps.slice(list.children.length, list.children.length + 200).map(row));
  more();
  fill(place, list, end);
  whenSeen(end, more, signal);
}

/** @param {Step} step */
function row(step) {
  const { key, now, then, skipped } = step;
  const values = [now, then].flatMap((pair) => (pair ? [pair.value] : []));
  const compare = () => button.replaceWith(diffView(toLines(values[0]), toLines(values[1])));
  const button = h('button', { class: 'plain', onclick: compare }, 'Compare');
  return h(
    'li',
    { class: !then && 'deleted' },
    h('span', { class: 'kind' }, kindOf(step)),
    h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key))),
    h('bdi', { class: 'preview' }, skipped || values.map((value) => summary(value, 60)).join(' → ')),
    h('span', { class: 'about' }, leaseText(step)),
    values.length === 2 && button,
  );
}
