import { preview, show, toHex, toParameter } from '../parts/bytes.js';
import { notesView } from '../parts/calls.js';
import { toldPage } from '../parts/command.js';
import { fill, h, repeat } from '../parts/dom.js';
import { revoke } from '../parts/expiry.js';
import { LeaseReader } from '../parts/leases.js';
import { isReadOnly } from '../parts/mode.js';
import { link } from '../parts/route.js';
import { LiveTable } from '../parts/table.js';
import { duration } from '../parts/times.js';

/**
 * @typedef {import('../parts/leases.js').Lease} Lease
 * @typedef {import('../parts/api.js').KeyValue & { name: Uint8Array, position: number, behind: number }} Place In a queue.
 */

const INTERVAL = 2000;

/** The number of leases on a page. Each refresh also reads at most this many of the leases that belong to locks. */
const PAGE = 20;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const reader = new LeaseReader(signal);
  const wanted = Math.max(1, parseInt(parameters.get('page') ?? '') || 1);
  const summary = h('p', { class: 'summary' });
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
      { title: 'Candidate', cell: ({ value }) => preview(value, 200) },
      {
        title: 'Key',
        cell: ({ key }) => h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key))),
        state: ({ key }) => show(key),
      },
      { title: 'Time left', cell: ({ lease }) => timeLeft(reader.known.get(lease)), isNumber: true },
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
      ...(isReadOnly ? [] : [{ title: 'Actions', cell: revokeButton, state: () => '' }]),
    ],
    ({ id }) => id,
  );
  const fault = h('p', { class: 'fault', role: 'alert' });
  const head = h('div', { class: 'head' }, h('h1', {}, 'Leases and locks'), summary);
  const notes = h('div');
  const [previous, next] = ['Previous', 'Next'].map((title) => h('a', { class: 'button', hidden: true }, title));
  fill(page, head, fault, notes, queues.element, leases.element, h('div', { class: 'buttons' }, previous, next));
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
    const places = locks.flatMap(placesOf);
    const others = mayList ? places.map(({ lease }) => lease).filter((id) => !shown.includes(id)) : [];
    await Promise.all([reader.read(shown, PAGE), reader.read(others, PAGE)]);
    const count = `${ids.length.toLocaleString('en')} ${ids.length === 1 ? 'lease' : 'leases'}`;
    fill(summary, mayList && count, pages > 1 && `, page ${number} of ${pages}`);
    const missing = [
      omitted ? `Further locks that are left out: ${omitted}.` : '',
      unsearched ? `Locks may be missing: this member cannot list them, and ${unsearched} leases are yet to be searched.` : '',
      mayList ? '' : 'Listing leases needs permission to read all their keys, so locks may be missing too.',
    ];
    fill(notes, notesView(missing.filter(Boolean)));
    Object.assign(previous, { hidden: number === 1, href: link('leases', { page: number - 1 }) });
    Object.assign(next, { hidden: number === pages, href: link('leases', { page: number + 1 }) });
    leases.element.hidden = !mayList;
    leases.update(shown.flatMap((id) => reader.known.get(id) ?? []).filter(({ left }) => left >= 0));
    queues.update(places);
  };
  await repeat(refresh, INTERVAL, signal, fault);
}

/** @type {(lock: import('../parts/leases.js').Lock) => Place[]} */
const placesOf = ({ name, contenders, omitted }) =>
  contenders.map((pair, position) => ({ ...pair, name, position, behind: position === contenders.length - 1 ? omitted : 0 }));

/** @param {Lease} [lease] */
const timeLeft = (lease) => (lease?.isDenied ? 'not known' : lease && lease.left >= 0 ? duration(lease.left) : '');

/** @param {Lease} lease */
const revokeButton = ({ ID }) => h('button', { onclick: () => revoke(ID) }, 'Revoke…');

/** @param {Lease} lease */
function keyLinks({ keys, keyCount, isDenied }) {
  if (isDenied) {
    return 'You may not read all of them.';
  }

  const shown = keys.map((key) =>
    h('div', {}, h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key)))),
  );
  return keyCount > 0 && h('div', {}, ...shown, keyCount > keys.length && `and ${keyCount - keys.length} more`);
}
