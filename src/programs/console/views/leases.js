import { call, range } from '../parts/api.js';
import { endOfPrefix, fromBase64, preview, show, toBytes, toHexId, toParameter, toText } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h, repeat } from '../parts/dom.js';
import { link } from '../parts/route.js';
import { LiveTable } from '../parts/table.js';
import { duration } from '../parts/times.js';

/**
 * @typedef {object} Lease
 * @property {string} id Hexadecimal.
 * @property {number} left Seconds.
 * @property {number} granted Seconds.
 * @property {Uint8Array[]} keys
 *
 * @typedef {object} Place One place in the queue of a lock or an election.
 * @property {string} name What is contended for.
 * @property {Uint8Array} key
 * @property {string} lease
 * @property {number} created
 * @property {string} value What a candidate says of itself; empty for a lock.
 * @property {number} position 0 for who holds it.
 */

/** Leases whose details are read. */
const MOST = 500;

/** @type {import('../main.js').View} */
export async function view(page, _, signal) {
  const summary = h('p', { class: 'summary' });
  const queues = new LiveTable(
    'Locks and elections',
    [
      {
        title: 'Name',
        cell: (/** @type {Place & { left: number }} */ { name }) => h('bdi', {}, show(toBytes(name))),
        state: ({ name }) => name,
        isHeading: true,
      },
      {
        title: 'State',
        cell: ({ position }) => (position ? `waits, ${position} before it` : h('span', { class: 'state good' }, 'holds it')),
        state: ({ position }) => String(position),
      },
      { title: 'Candidate', cell: ({ value }) => value },
      {
        title: 'Key',
        cell: ({ key }) => h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key))),
        state: ({ key }) => show(key),
      },
      { title: 'Time left', cell: ({ left }) => duration(left), isNumber: true },
    ],
    ({ key }) => show(key),
  );
  const leases = new LiveTable(
    'Leases',
    [
      { title: 'ID', cell: (/** @type {Lease} */ { id }) => id, isHeading: true },
      { title: 'Time left', cell: ({ left }) => duration(left), isNumber: true },
      { title: 'Granted', cell: ({ granted }) => duration(granted), isNumber: true },
      { title: 'Keys', cell: ({ keys }) => keyLinks(keys), state: ({ keys }) => keys.map(show).join('\n') },
    ],
    ({ id }) => id,
  );
  const fault = h('p', { class: 'fault', role: 'alert' });
  const head = h('div', { class: 'head' }, h('h1', {}, 'Leases and locks'), summary);
  fill(page, head, fault, queues.element, leases.element);
  told('lease', 'list');
  await repeat(
    async () => {
      const { list, count } = await read(signal);
      if (signal.aborted) {
        return;
      }

      const places = await contention(list, signal);
      fill(
        summary,
        `${count.toLocaleString('en')} ${count === 1 ? 'lease' : 'leases'}${count > list.length ? `; ${list.length} are shown` : ''}`,
      );
      leases.update(list);
      queues.update(places);
    },
    1000,
    signal,
    fault,
  );
}

/** @param {Uint8Array[]} keys */
function keyLinks(keys) {
  const shown = keys
    .slice(0, 5)
    .map((key) => h('div', {}, h('a', { href: link('key', { key: toParameter(key) }) }, h('bdi', {}, show(key)))));
  return keys.length > 0 && h('div', {}, ...shown, keys.length > 5 && `and ${keys.length - 5} more`);
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<{ list: Lease[], count: number }>}
 */
async function read(signal) {
  const { leases = [] } = await call('/v3/lease/leases', {}, { signal });
  const details = await Promise.all(
    leases
      .slice(0, MOST)
      .map((/** @type {any} */ { ID }) => call('/v3/lease/timetolive', { ID, keys: true }, { signal }).catch(() => null)),
  );
  const list = details
    .filter((lease) => lease && Number(lease.TTL ?? 0) >= 0)
    .map((lease) => ({
      id: toHexId(lease.ID),
      left: Number(lease.TTL ?? 0),
      granted: Number(lease.grantedTTL ?? 0),
      keys: (lease.keys ?? []).map(fromBase64),
    }))
    .sort((one, other) => one.id.length - other.id.length || (one.id < other.id ? -1 : 1));
  return { list, count: leases.length };
}

/**
 * Who holds and who waits: clients of etcd put a key `name/lease` into the queue, and the one that was created first holds it.
 *
 * @param {Lease[]} leases
 * @param {AbortSignal} signal
 * @returns {Promise<(Place & { left: number })[]>}
 */
async function contention(leases, signal) {
  const names = new Set();
  for (const { id, keys } of leases) {
    for (const key of keys) {
      const text = toText(key) ?? '';
      if (text.endsWith(`/${id}`)) {
        names.add(text.slice(0, -id.length));
      }
    }
  }

  const queues = await Promise.all(
    [...names].sort().map(async (name) => {
      const prefix = toBytes(name);
      const { pairs } = await range(prefix, { end: endOfPrefix(prefix), limit: 1000, signal });
      return pairs
        .filter((pair) => pair.lease !== '0')
        .sort((left, right) => left.created - right.created)
        .map((pair, position) => ({
          name: name.slice(0, -1),
          key: pair.key,
          lease: toHexId(pair.lease),
          created: pair.created,
          value: preview(pair.value, 200),
          position,
          left: leases.find((lease) => lease.id === toHexId(pair.lease))?.left ?? 0,
        }));
    }),
  );
  return queues.flat();
}
