import { range } from '../parts/api.js';
import { endOfPrefix, fromParameter, show, toParameter } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { optional } from '../parts/fault.js';
import { readChanges } from '../parts/history.js';
import { go, link } from '../parts/route.js';
import { clock, marks, timeOf } from '../parts/times.js';

/** Revisions that are read if the user gives no beginning, and those that are shown. */
const RECENT = 10_000;
const MOST = 500;

/** @type {Record<string, number>} The units of an age, in seconds. */
const UNITS = { ms: 0.001, s: 1, m: 60, h: 3600, d: 86400 };
const AGE_PART = /(\d+(?:\.\d+)?)(ms|[smhd])/g;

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
  const hasTime = /\D/.test(given.since + given.until);
  const times = hasTime ? marks(signal) : optional('the times of revisions', marks(signal));
  const [known, head] = await Promise.all([times, range(prefix, { countOnly: true, signal })]);
  const last = Math.min(revisionOf(given.until, known, true) ?? Infinity, head.revision);
  const since = revisionOf(given.since, known, false);
  let first = Math.max(1, since ?? last - RECENT);
  if (since === 0 && /\D/.test(given.since)) {
    page.append(h('p', { class: 'hint' }, 'The member has no times that far back, so earlier changes are listed too.'));
  }

  const state = page.appendChild(h('p', { class: 'hint', role: 'status' }, 'Reading…'));

  /** @type {{ revision: number, counts: number[], keys: string[] }[]} */
  let rows = [];
  const add = (/** @type {import('../parts/api.js').KeyValue} */ { key, modified, version }) => {
    if (rows.at(-1)?.revision !== modified && rows.push({ revision: modified, counts: [0, 0, 0], keys: [] }) > MOST) {
      first = rows.splice(0, 1)[0].revision + 1;
    }

    const { counts, keys } = rows[rows.length - 1];
    counts[Math.min(version, 2)]++;
    if (keys.length < 5) {
      keys.push(show(key));
    }
  };
  let [note, fault] = ['', ''];
  for (let attempt = 1; first <= last; attempt++) {
    const end = await readChanges({ key: prefix, end: endOfPrefix(prefix) }, first, last, add, signal);
    if (!end.compacted || attempt === 5) {
      fault = end.compacted ? 'the cluster compacts all the time' : end.fault;
      break;
    }

    [first, rows, note] = [end.compacted + 1, [], ` The changes up to revision ${end.compacted} are compacted.`];
  }

  if (signal.aborted) {
    return;
  }

  tell(['changes', prefix, `--since-revision=${first}`, `--until-revision=${last}`]);
  const earlier = link('changes', { prefix: given.prefix, until: first - 1 });
  const summary = `${rows.length ? 'The changes' : 'Nothing was changed'} from revision ${first} to ${last}.`;
  fill(
    state,
    fault && h('span', { class: 'fault' }, `Changes may be missing: ${fault}.`),
    !fault && (first <= last ? summary : !note && 'The cluster made no revision in this period.'),
    note || (first > 1 && [' ', h('a', { href: earlier }, 'Earlier changes')]),
  );
  const undo = (/** @type {number} */ revision, /** @type {number | null} */ until, /** @type {string} */ text) =>
    h('a', { href: link('undo', { prefix: toParameter(prefix), revision: revision - 1, until }) }, text);
  const items = rows.reverse().map(({ revision, counts, keys }) => {
    const kinds = ['deleted', 'created', 'updated'].flatMap((kind, index) => (counts[index] ? `${counts[index]} ${kind}` : []));
    return h(
      'li',
      { class: counts[0] > 0 && 'deleted' },
      h('span', { class: 'about time' }, timeOf(known, revision)),
      h('span', { class: 'revision' }, revision),
      h('span', { class: 'kind' }, kinds.join(', ')),
      h('bdi', { class: 'preview' }, keys.join(' ')),
      undo(revision, revision, 'Undo only this'),
      undo(revision, null, 'Undo from here on'),
    );
  });
  page.append(h('ol', { class: 'events' }, items));
}

/**
 * A member notes its revision every five seconds, so a time includes the changes of some seconds more.
 *
 * @param {string} text A revision, an age, a time of today, or a date with a time.
 * @param {import('../parts/times.js').Mark[] | null} known
 * @param {boolean} isEnd
 * @returns {number | null} 0 for a beginning that is earlier than the member's times.
 */
function revisionOf(text, known, isEnd) {
  if (!text || /^\d+$/.test(text)) {
    return text ? Number(text) : null;
  }

  const seconds = secondsOf(text);
  if (!known || Number.isNaN(seconds)) {
    throw new Error(known ? `“${text}” is neither a revision nor a time.` : 'This member records no times: give a revision.');
  }

  const mark = known.findLast(([time]) => time < seconds + (isEnd ? 6 : 0));
  if (!mark && isEnd) {
    throw new Error(`The member has no times before ${clock(known[0]?.[0] ?? Date.now() / 1000)}: give a revision for “Until”.`);
  }

  return mark ? mark[1] + (isEnd ? 0 : 1) : 0;
}

/**
 * @param {string} text An age such as 10m or -1h30m, a time of today, or a date with a time.
 * @returns {number} Seconds since 1970; NaN if it is none of these.
 */
function secondsOf(text) {
  if (text !== '-' && ['', '-'].includes(text.replace(AGE_PART, '')) && !text.includes('-', 1)) {
    return [...text.matchAll(AGE_PART)].reduce((time, [, count, unit]) => time - Number(count) * UNITS[unit], Date.now() / 1000);
  }

  // Browsers take 01.12.2026 for January 12.
  const [, first, second] = (/(?:^|\s)(\d\d?)[./-] ?(\d\d?)(?![\d:])/.exec(text) ?? []).map(Number);
  if (first <= 12 && second <= 12 && first !== second) {
    throw new Error(`“${text}” is ambiguous: write the date as year-month-day.`);
  }

  if (/^\d\d?:/.test(text)) {
    return Date.parse(`${new Date().toDateString()} ${text}`) / 1000;
  }

  // Browsers also take almost any text with a number for a year or a month, so a date must have three parts, and a full year.
  const isDate = /\b\d{4}\b/.test(text) && (text.match(/\w+/g) ?? []).length >= 3;
  return isDate ? Date.parse(text) / 1000 : NaN;
}
