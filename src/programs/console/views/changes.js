import { range } from '../parts/api.js';
import { fromParameter, show, toParameter } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { optional } from '../parts/fault.js';
import { readChanges } from '../parts/history.js';
import { secondsOf } from '../parts/moments.js';
import { mayChange, mayRead, readableView, under } from '../parts/rights.js';
import { go, link } from '../parts/route.js';
import { clock, marks, timeOf } from '../parts/times.js';

/** Revisions that are read if the user gives no beginning, and those that are shown. */
const RECENT = 10_000;
const MOST = 500;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const given = Object.fromEntries(parameters);
  for (const name of ['since', 'until']) {
    given[name] = (given[name] ?? '').trim();
  }

  const prefix = fromParameter(given.prefix ?? '');
  const fields = [
    ['prefix', 'Prefix', 'all'],
    ['since', 'Since', 'revision, 10m or 14:30'],
    ['until', 'Until', 'now'],
  ].map(([name, label, placeholder]) => h('label', {}, label, h('input', { name, placeholder, value: given[name] ?? '' })));
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go('changes', Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)])));
  };
  const form = h('form', { class: 'controls', onsubmit: submit }, fields, h('button', {}, 'Show'));
  fill(page, h('div', { class: 'head' }, h('h1', {}, 'Changes')), form);
  if (!mayRead(under(prefix))) {
    page.append(readableView('changes'));
    return;
  }

  const start = momentOf(given.since);
  const stop = momentOf(given.until, start);
  const hasTime = /\D/.test(given.since + given.until);
  const times = hasTime ? marks(signal) : optional('the times of revisions', marks(signal));
  const [known, head] = await Promise.all([times, range(prefix, { countOnly: true, signal })]);
  const last = Math.min(revisionOf(given.until, stop, known, true) ?? Infinity, head.revision);
  const since = revisionOf(given.since, start, known, false);
  let first = Math.max(1, since ?? last - RECENT);
  if (hasTime) {
    const ends = Object.entries({ Since: start, Until: stop }).filter(([, seconds]) => seconds !== undefined);
    const texts = ends.map(([name, seconds]) => `${name} ${new Date(1000 * Number(seconds)).toLocaleString()}.`);
    page.append(h('p', { class: 'hint' }, texts.join(' ')));
  }

  if (since === 0 && start !== undefined) {
    page.append(h('p', { class: 'hint' }, 'The member has no times that far back, so earlier changes are listed too.'));
  }

  const state = page.appendChild(h('p', { class: 'hint', role: 'status' }, 'Reading…'));

  /** @type {{ revision: number, counts: number[], keys: string[], isForbidden: boolean }[]} */
  let rows = [];
  const add = (/** @type {import('../parts/api.js').KeyValue} */ { key, modified, version }) => {
    if (
      rows.at(-1)?.revision !== modified &&
      rows.push({ revision: modified, counts: [0, 0, 0], keys: [], isForbidden: false }) > MOST
    ) {
      first = rows.splice(0, 1)[0].revision + 1;
    }

    const row = rows[rows.length - 1];
    const { counts, keys } = row;
    row.isForbidden ||= !mayChange({ key });
    counts[Math.min(version, 2)]++;
    if (keys.length < 5) {
      keys.push(show(key));
    }
  };
  let [compacted, fault] = [0, ''];
  for (let attempt = 1; first <= last; attempt++) {
    const end = await readChanges(under(prefix), first, last, add, signal);
    if (!end.compacted || attempt === 5) {
      fault = end.compacted ? 'the cluster compacts all the time' : end.fault;
      break;
    }

    [first, rows, compacted] = [end.compacted + 1, [], end.compacted];
  }

  if (signal.aborted) {
    return;
  }

  tell(['changes', prefix, `--since-revision=${first}`, `--until-revision=${last}`]);
  const earlier = link('changes', { prefix: given.prefix, until: first - 1 });

  // If the list is cut, there are changes between the compaction and its first row.
  const note = compacted > 0 && first === compacted + 1 && ` The changes up to revision ${compacted} are compacted.`;
  const summary = `${rows.length ? 'The changes' : 'Nothing was changed'} from revision ${first} to ${last}.`;
  fill(
    state,
    fault && h('span', { class: 'fault' }, `Changes may be missing: ${fault}.`),
    !fault && (first <= last ? summary : !note && 'The cluster made no revision in this period.'),
    note || (first > 1 && [' ', h('a', { href: earlier }, 'Earlier changes')]),
  );
  const undo = (/** @type {number} */ revision, /** @type {number | null} */ until, /** @type {string} */ text) =>
    h('a', { href: link('undo', { prefix: toParameter(prefix), revision: revision - 1, until }) }, text);
  const lastForbidden = rows.findLast((row) => row.isForbidden)?.revision ?? 0;
  const items = rows.reverse().map(({ revision, counts, keys, isForbidden }) => {
    const more = counts.reduce((sum, count) => sum + count) - keys.length;
    const kinds = ['deleted', 'created', 'updated'].flatMap((kind, index) => (counts[index] ? `${counts[index]} ${kind}` : []));
    return h(
      'li',
      { class: counts[0] > 0 && 'deleted' },
      h('span', { class: 'about time' }, timeOf(known, revision)),
      h('span', { class: 'revision' }, revision),
      h('span', { class: 'kind' }, kinds.join(', ')),
      h(
        'span',
        { class: 'names' },
        keys.map((key) => h('bdi', {}, key)),
        more > 0 && `and ${more.toLocaleString('en')} more`,
      ),
      !isForbidden && undo(revision, revision, 'Undo only this'),
      revision > lastForbidden && undo(revision, null, 'Undo from here on'),
    );
  });
  page.append(h('ol', { class: 'events' }, items));
}

/**
 * @param {string} text Empty, a revision, or a time.
 * @param {number} [start] The time at which the period begins, if this is its end.
 * @returns {number | undefined} Seconds since 1970, if it is meant as a time.
 */
const momentOf = (text, start) => (/\D/.test(text) ? secondsOf(text, start) : undefined);

/**
 * A member notes its revision every five seconds, so a time includes the changes of some seconds more.
 *
 * @param {string} text What the user has typed.
 * @param {number | undefined} seconds The time that it stands for.
 * @param {import('../parts/times.js').Mark[] | null} known
 * @param {boolean} isEnd
 * @returns {number | null} 0 for a beginning that is earlier than the member's times.
 */
function revisionOf(text, seconds, known, isEnd) {
  if (seconds === undefined) {
    return text ? Number(text) : null;
  }

  if (!known || Number.isNaN(seconds)) {
    throw new Error(known ? `“${text}” is neither a revision nor a time.` : 'This member records no times: give a revision.');
  }

  if (!isEnd && seconds > Date.now() / 1000) {
    throw new Error(`“${text}” is in the future.`);
  }

  const mark = known.findLast(([time]) => time < seconds + (isEnd ? 6 : 0));
  if (!mark && isEnd) {
    throw new Error(`The member has no times before ${clock(known[0]?.[0] ?? Date.now() / 1000)}: give a revision for “Until”.`);
  }

  return mark ? mark[1] + (isEnd ? 0 : 1) : 0;
}
