import { call, session } from '../parts/api.js';
import { size, toHexId } from '../parts/bytes.js';
import { administer, fullDatabaseWarning, judgedMembers, latestStatus, metrics, series } from '../parts/cluster.js';
import { tell, told } from '../parts/command.js';
import { callMember } from '../parts/direct.js';
import { fill, h, save } from '../parts/dom.js';
import { repeat } from '../parts/frame.js';
import { actionButton, confirm, notify, whilePending } from '../parts/notice.js';
import { ignoredRolesView, mayMaintain, mayTakeSnapshot } from '../parts/rights.js';
import { receiveSnapshot } from '../parts/snapshot.js';
import { LiveTable } from '../parts/table.js';

/**
 * @typedef {import('../parts/cluster.js').Member} Member
 * @typedef {import('../parts/cluster.js').Alarm & { name: string }} Alarm With the name of its member.
 */

/** The alarm for a full memory belongs to no member, and has this id. */
const MEMORY_ID = '120282395144825';

/** @type {Record<string, string>} */
const ADVICE = {
  NOSPACE:
    'Compact and defragment first. If that is not enough, delete keys and compact again, or raise the quota. ' +
    'The alarm comes back while a database is above its quota, or memory is full.',
  CORRUPT: 'Replace the member first: its data differs from that of the others, and clients could read it.',
};

/** @type {(member: Member) => boolean} Go etcd's learners refuse it. */
const mayDefragment = (member) =>
  mayMaintain(member) && member.condition !== 'down' && (!member.isLearner || Boolean(member.quorateVersion));

/** @type {import('../main.js').View} */
export function view(page, _, signal) {
  const full = h('p', { class: 'fault' });
  const revisions = h('p', { class: 'hint' });
  const revision = h('input', { type: 'number', min: 1, required: true });
  const alarms = new LiveTable(
    'Alarms',
    [
      { title: 'Member', cell: (/** @type {Alarm} */ { name }) => name, isHeading: true },
      { title: 'Alarm', cell: ({ alarm }) => h('span', { class: 'bad' }, alarm), state: () => '' },
      { title: 'Advice', cell: ({ alarm }) => ADVICE[alarm] },
      { title: 'Actions', cell: endButton, state: ({ name }) => name },
    ],
    ({ memberID, alarm }) => `${memberID} ${alarm}`,
  );
  const databases = new LiveTable(
    'Databases',
    [
      { title: 'Member', cell: (/** @type {Member} */ { name }) => name, isHeading: true },
      { title: 'Size', cell: ({ status }) => (status ? size(status.size) : 'unknown'), isNumber: true },
      { title: 'Free inside', cell: ({ status }) => status && size(status.size - status.used), isNumber: true },
      {
        title: 'Quota',
        cell: ({ status }) => (status?.quota && status.quota < Infinity ? size(status.quota) : ''),
        isNumber: true,
      },
      {
        title: 'Actions',
        cell: (member) => mayDefragment(member) && actionButton('Defragment', () => defragment(member)),
        state: (member) => String(mayDefragment(member)),
      },
    ],
    ({ id }) => id,
  );
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    return compact(revision.value);
  };
  fill(
    page,
    h('div', { class: 'head' }, h('h1', {}, 'Maintenance')),
    full,
    ignoredRolesView(),
    alarms.element,
    databases.element,
    h('h2', {}, 'History'),
    revisions,
    mayMaintain() &&
      h(
        'form',
        { class: 'controls', onsubmit: submit },
        h('label', {}, 'Discard the history before revision', revision),
        h('button', {}, 'Compact'),
      ),
    h('h2', {}, 'Snapshot'),
    h('p', { class: 'hint' }, 'A backup of all keys, leases and users, for etcdutl snapshot restore.'),
    mayTakeSnapshot() ? downloadControls(signal) : h('p', {}, 'It needs the role root or quorate-backup.'),
  );
  told('endpoint', 'status', '--cluster', '--write-out=table');
  const refresh = async () => {
    const [{ list: all }, text] = await Promise.all([judgedMembers(), metrics()]);
    const own = latestStatus(all);
    const nameOf = (/** @type {string} */ id) => all.find((each) => each.decimal === id)?.name || toHexId(id);
    const ownerOf = (/** @type {string} */ id) => (id === MEMORY_ID ? 'all members (memory)' : nameOf(id));
    databases.update(all.filter((each) => each.name));
    if (!own) {
      throw new Error('No member tells its status');
    }

    alarms.update(own.alarms.map((each) => ({ ...each, name: ownerOf(each.memberID) })));
    fill(full, fullDatabaseWarning(all));
    const compacted = series(text, 'etcd_debugging_mvcc_compact_revision')[0]?.value ?? 0;
    fill(revisions, `The latest revision is ${own.revision}.`, compacted > 0 && ` The history begins at ${compacted}.`);
  };
  void repeat(refresh, 1000, signal);
}

/** @param {Alarm} alarm */
const endButton = (alarm) => mayMaintain() && actionButton('End', () => endAlarm(alarm));

/** @param {string} revision */
async function compact(revision) {
  const effect =
    'Older values cannot be shown, restored or undone afterwards, and watches that are further behind are cancelled.';
  if (await confirm(`Discard the history before revision ${revision}?`, 'Compact', h('p', {}, effect))) {
    await administer(() => call('/v3/kv/compaction', { revision, physical: true }));
    told('compaction', '--physical', revision);
    notify(`Compacted at revision ${revision}. Defragment to make the files smaller.`);
  }
}

/** @param {Member} member */
async function defragment({ name, decimal, clientUrls }) {
  const effect = 'It writes its database anew, without the free space. Its clients may have to wait meanwhile.';
  if (await confirm(`Defragment ${name}?`, 'Defragment', h('p', {}, effect))) {
    await whilePending(callMember(decimal, '/v3/maintenance/defragment'), `Defragmenting ${name}…`);
    tell(['defrag'], { endpoint: clientUrls[0] });
    notify(`${name} was defragmented.`);
  }
}

/** @param {Alarm} alarm */
async function endAlarm({ memberID, alarm, name }) {
  if (await confirm(`End the alarm ${alarm} of ${name}?`, 'End', h('p', {}, ADVICE[alarm]))) {
    await administer(() => call('/v3/maintenance/alarm', { action: 'DEACTIVATE', memberID, alarm }));
    told('alarm', 'disarm');
    notify(`The alarm ${alarm} of ${name} was ended.`);
  }
}

/** @param {AbortSignal} signal Leaving the page ends a download. */
function downloadControls(signal) {
  const progress = h('span', { class: 'about' });
  const download = async () => {
    try {
      const blob = await receiveSnapshot((received, total) => fill(progress, `${size(received)} of ${size(total)}`), signal);
      const name = `snapshot-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.db`;
      save(blob, name, signal);

      // The command refuses several endpoints.
      tell(['snapshot', 'save', name], { endpoint: session.endpoints.split(',')[0] });
    } finally {
      fill(progress);
    }
  };
  return h('div', { class: 'controls' }, actionButton('Download a snapshot', download), progress);
}
