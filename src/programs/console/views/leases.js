import { preview, show, toHex } from '../parts/bytes.js';
import { notesView } from '../parts/calls.js';
import { toldPage } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { repeat } from '../parts/frame.js';
import { revoke } from '../parts/expiry.js';
import { LeaseReader } from '../parts/leases.js';
import { isRestricted, keyHref, mayChangeAny, mayRead, under } from '../parts/rights.js';
import { link } from '../parts/route.js';
import { LiveTable } from '../parts/table.js';
import { duration } from '../parts/times.js';

/**
 * @typedef {import('../parts/leases.js').Lease} Lease
 * @typedef {import('../parts/api.js').KeyValue & { name: Uint8Array, user: string, position: number, behind: number }} Place In a queue.
 */

const INTERVAL = 2000;

/** The number of leases on a page. Each refresh also reads at most this many of the leases that belong to locks. */
const PAGE = 20;

/** @type {import('../main.js').View} */
export function view(page, parameters, signal) {
  const reader = new LeaseReader(signal);
  const wanted = Math.max(1, parseInt(parameters.get('page') ?? '') || 1);
  const summary = h('p', { class: 'summary' });
  const mayRevoke = (/** @type {string} */ ID) => (isRestricted() ? Boolean(reader.known.get(ID)?.mayRevoke) : mayChangeAny());
  /** @type {<T>(leaseOf: (row: T) => string) => import('../parts/table.js').Column<T>} */
  const revokeColumn = (leaseOf) => ({
    title: 'Actions',
    cell: (row) => mayRevoke(leaseOf(row)) && h('button', { onclick: () => revoke(leaseOf(row)) }, 'Revoke…'),
    state: (row) => String(mayRevoke(leaseOf(row))),
    isNeeded: (row) => mayRevoke(leaseOf(row)),
  });
  const queues = new LiveTable(
    'Locks and elections',
    [
      {
        title: 'Name',
        cell: (/** @type {Place} */ { name }) => h('bdi', {}, show(name)),
        state: ({ name }) => show(name),
        isHeading: true,
      },
      {
        title: 'State',
        cell: ({ position, behind }) =>
          position
            ? `waits, ${position} before it${behind ? `, ${behind} more behind it` : ''}`
            : h('span', { class: 'state good' }, 'holds it'),
        state: ({ position, behind }) => `${position} ${behind}`,
      },
      { title: 'User', cell: ({ user }) => user, isNeeded: ({ user }) => user !== '' },
      { title: 'Candidate', cell: ({ value }) => preview(value, 200) },
      {
        title: 'Key',
        cell: ({ key }) => h('a', { href: keyHref(key) }, h('bdi', {}, show(key))),
        state: ({ key }) => show(key),
      },
      { title: 'Time left', cell: ({ lease }) => timeLeft(reader.known.get(lease)), isNumber: true },
      revokeColumn((/** @type {Place} */ { lease }) => lease),
    ],
    ({ key }) => toHex(key),
  );
  const leases = new LiveTable(
    'Leases',
    [
      { title: 'ID', cell: (/** @type {Lease} */ { id }) => id, isHeading: true },
      { title: 'Time left', cell: timeLeft, isNumber: true },
      { title: 'Granted', cell: ({ granted, isDenied }) => (isDenied ? '' : duration(granted)), isNumber: true },
      { title: 'Keys', cell: keyLinks, state: ({ keys, keyCount }) => [keyCount, ...keys.map(show)].join('\n') },
      revokeColumn((/** @type {Lease} */ { ID }) => ID),
    ],
    ({ id }) => id,
  );
  const head = h('div', { class: 'head' }, h('h1', {}, 'Leases and locks'), summary);
  const notes = h('div');
  const [previous, next] = ['Previous', 'Next'].map((title) => h('a', { class: 'button', hidden: true }, title));
  /** @type {import('../parts/leases.js').Lock[]} */
  let allLocks = [];
  const filter = h('input', { type: 'search', placeholder: 'part of a name or user', value: parameters.get('filter') ?? '' });
  const linkTo = (/** @type {number} */ number) => link('leases', { page: number > 1 && number, filter: filter.value });
  const filtered = () => allLocks.filter((lock) => matches(lock, filter.value)).flatMap(placesOf);
  filter.oninput = () => {
    history.replaceState(null, '', linkTo(wanted));
    queues.update(filtered());
  };
  const controls = h('div', { class: 'controls' }, h('label', {}, 'Filter of locks', filter));
  fill(page, head, notes, controls, queues.element, leases.element, h('div', { class: 'buttons' }, previous, next));
  toldPage('lease', 'list');
  let mayList = true;
  const refuse = (/** @type {import('../parts/api.js').ApiError} */ error) => {
    mayList = error.code !== 7;
    return mayList ? Promise.reject(error) : [];
  };
  const refresh = async () => {
    const ids = mayList ? await reader.list().catch(refuse) : [];
    const { locks, omitted, unsearched } = await reader.locks(ids);
    const pages = Math.max(1, Math.ceil(ids.length / PAGE));
    const number = Math.min(wanted, pages);
    const shown = ids.slice((number - 1) * PAGE, number * PAGE);
    allLocks = locks;
    const others = filtered()
      .map(({ lease }) => lease)
      .filter((id) => !shown.includes(id));
    if (!mayList) {
      reader.keepOnly(new Set(others));
    }

    await Promise.all([reader.read(shown, PAGE), reader.read(others, PAGE)]);
    const count = `${ids.length.toLocaleString('en')} ${ids.length === 1 ? 'lease' : 'leases'}`;
    fill(summary, mayList && count, pages > 1 && `, page ${number} of ${pages}`);
    const isPartial = !mayList || !mayRead(under(new Uint8Array()));
    const missing = [
      omitted ? `Further locks that are left out: ${omitted}.` : '',
      unsearched ? `Locks may be missing: this member cannot list them, and ${unsearched} leases are yet to be searched.` : '',
      isPartial ? 'Locks and elections on keys that you may not read are hidden.' : '',
      mayList ? '' : 'Listing leases needs permission to read all their keys, so locks may be missing too.',
    ];
    queues.element.classList.toggle('partial', isPartial);
    fill(notes, notesView(missing.filter(Boolean)));
    Object.assign(previous, { hidden: number === 1, href: linkTo(number - 1) });
    Object.assign(next, { hidden: number === pages, href: linkTo(number + 1) });
    leases.element.hidden = !mayList;
    leases.update(shown.flatMap((id) => reader.known.get(id) ?? []).filter(({ left }) => left >= 0));
    queues.update(filtered());
  };
  void repeat(refresh, INTERVAL, signal);
}

/** @type {(lock: import('../parts/leases.js').Lock) => Place[]} */
const placesOf = ({ name, contenders, users = [], omitted }) =>
  contenders.map((pair, position) => ({
    ...pair,
    name,
    user: users[position] ?? '',
    position,
    behind: position === contenders.length - 1 ? omitted : 0,
  }));

/** @type {(lock: import('../parts/leases.js').Lock, filter: string) => boolean} */
const matches = ({ name, users = [] }, filter) =>
  [show(name), ...users].some((text) => text.toLowerCase().includes(filter.trim().toLowerCase()));

/** @param {Lease} [lease] */
const timeLeft = (lease) => (lease?.isDenied ? 'not known' : lease && lease.left >= 0 ? duration(lease.left) : '');

/** @param {Lease} lease */
function keyLinks({ keys, keyCount, isDenied }) {
  if (isDenied) {
    return 'You may not read all of them.';
  }

  const shown = keys.map((key) => h('div', {}, h('a', { href: keyHref(key) }, h('bdi', {}, show(key)))));
  return keyCount > 0 && h('div', {}, ...shown, keyCount > keys.length && `and ${keyCount - keys.length} more`);
}
