import { size } from '../parts/bytes.js';
import { fullDatabaseWarning, judgedMembers, latestStatus, metrics, quotaShare, series } from '../parts/cluster.js';
import { copyable, invocation, told } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { repeat } from '../parts/frame.js';
import { mayAdminister } from '../parts/mode.js';
import { actionButton } from '../parts/notice.js';
import { mayMaintain } from '../parts/rights.js';
import { LiveTable } from '../parts/table.js';

/**
 * @typedef {import('../parts/cluster.js').Member} Member
 *
 * @typedef {object} Row What is known of a member now.
 * @property {Member} member
 * @property {string} latency
 * @property {string[]} alarms
 * @property {boolean} limitsOthers Whether it is the voter with the lowest quota, and another has a higher one.
 */

const INTERVAL = 1000;

/** @type {Record<string, [kind: string, explanation?: string]>} By the state, as `etcdctl member status` names it. */
const STATES = {
  running: ['good'],
  connected: ['good', 'It cannot be asked from here, but the other members are in contact with it.'],
  silent: ['about', 'It cannot be asked from here, and Go etcd does not tell whether its peers reach it.'],
  waiting: ['good'],
  drained: ['about', 'It takes no seat until it restarts.'],
};

/** The fields of a member that a spare does not have, so that it can be a row of the same table. */
const SPARE = { id: '', decimal: '', isLearner: false, isLeader: false, isUp: false, lag: 0, obstacle: null, status: null };

/** @type {import('../main.js').View} */
export function view(page, _, signal) {
  /** @type {Row[]} */
  let rows = [];
  let shownVerdict = '';
  const verdictPlace = h('section', { class: 'verdict', role: 'status' });
  const summary = h('p', { class: 'summary' });
  const changes = h('div');
  const past = h('details', { hidden: true }, h('summary', {}, 'Latest automatic changes'), changes);
  const all = () => rows.map((row) => row.member);
  const table = new LiveTable(
    '',
    [
      {
        title: 'Name and ID',
        cell: (/** @type {Row} */ { member }) => [
          h('div', {}, member.name || 'no name yet'),
          member.id && h('code', {}, member.id),
        ],
        state: ({ member }) => `${member.id} ${member.name}`,
        isHeading: true,
      },
      { title: 'State', cell: statusCell, state: (row) => `${row.member.condition} ${row.member.status?.notices}` },
      {
        title: 'Role',
        cell: ({ member }) => (member.id ? roleOf(member) : 'spare'),
      },
      { title: 'Zone', cell: ({ member }) => member.zone ?? '', isNeeded: ({ member }) => Boolean(member.zone) },
      {
        title: 'Priority',
        cell: ({ member }) => (member.isUp ? String(member.priority ?? 0) : ''),
        isNeeded: ({ member }) => Boolean(member.priority),
        isNumber: true,
      },
      {
        title: 'Version',
        cell: ({ member }) => versionCell(member),
        state: ({ member }) => `${member.quorateVersion} ${member.status?.version}`,
      },
      { title: 'Raft index', cell: ({ member }) => member.status?.index ?? '', isNumber: true },
      {
        title: 'Lag',
        cell: lagCell,
        state: ({ member: { lag, status, isLearner } }) => `${lag} ${status === null} ${isLearner && status?.applied}`,
        isNumber: true,
      },
      {
        title: 'Database',
        cell: ({ member, limitsOthers }) => member.status && databaseCell(member.status, quotaShare(member), limitsOthers),
        state: ({ member: { status, quotaUsed }, limitsOthers }) =>
          `${status?.size} ${quotaUsed} ${status?.quota} ${limitsOthers}`,
        isNumber: true,
      },
      { title: 'Latency', cell: ({ latency }) => latency, isNumber: true },
      {
        title: 'Alarms',
        cell: ({ alarms }) => alarms.length > 0 && h('span', { class: 'bad' }, alarms.join(', ')),
        state: ({ alarms }) => alarms.join(),
        isNeeded: ({ alarms }) => alarms.length > 0,
      },
      {
        title: 'Peer and client URLs',
        cell: ({ member }) => h('div', {}, ...[...member.peerUrls, ...member.clientUrls].map((url) => h('div', {}, url))),
        state: ({ member }) => [...member.peerUrls, '', ...member.clientUrls].join(' '),
      },
      {
        title: 'Actions',
        state: ({ member }) => `${member.condition} ${member.name} ${roleOf(member)} ${mayMoveLeader(all())}`,
        cell: (row) => mayMaintain() && row.member.id !== '' && actions(row, all, refresh),
      },
    ],
    ({ member }) => member.id || member.peerUrls.join(),
  );
  const refresh = async () => {
    const [{ list, verdict }, text] = await Promise.all([judgedMembers(), metrics()]);
    const full = fullDatabaseWarning(list);
    const state = JSON.stringify([verdict?.summary, verdict?.concerns, verdict?.obstacles, verdict?.survivesZone, full]);
    if (state !== shownVerdict) {
      // Redraw only after a change, because redrawing would clear the text that the user has selected.
      shownVerdict = state;
      fill(
        verdictPlace,
        verdict ? verdictView(verdict, full) : h('p', {}, 'For a verdict on this cluster, use etcdctl console.'),
      );
    }

    rows = toRows(list, text);
    const spares = (verdict?.spares ?? []).map((spare) => ({ ...SPARE, ...spare }));
    table.update([...rows, ...toRows(spares, '')]);
    past.hidden = !verdict?.changes?.length;
    fill(changes, ...(verdict?.changes ?? []).map((sentence) => h('p', { class: 'about' }, sentence)));
    const leader = rows.find((row) => row.member.isLeader);
    const silent = rows.filter((row) => !row.member.status && !row.member.isUp).length;
    fill(
      summary,
      `${rows.length} ${rows.length === 1 ? 'member' : 'members'}, `,
      leader ? `led by ${leader.member.name}` : 'no leader',
      silent > 0 && `, ${silent} without an answer`,
      spares.length > 0 && `, ${spares.length} ${spares.length === 1 ? 'spare' : 'spares'}`,
    );
  };
  fill(
    page,
    h(
      'div',
      { class: 'head' },
      h('h1', {}, 'Members'),
      summary,
      mayAdminister() &&
        actionButton(
          'Add a member',
          change(({ add }) => add(), refresh),
          { class: 'main' },
        ),
    ),
    verdictPlace,
    table.element,
    past,
  );
  told('member', 'status');
  void repeat(refresh, INTERVAL, signal);
}

/**
 * @param {Member[]} list
 * @param {string} text The metrics.
 * @returns {Row[]}
 */
function toRows(list, text) {
  const alarms = latestStatus(list)?.alarms ?? [];
  const quotas = list.map(clusterQuotaOf).filter((quota) => quota > 0);
  return list.map((member) => {
    return {
      member,
      latency: member.isUp ? latencyTo(member.id, text) : '',
      limitsOthers: clusterQuotaOf(member) === Math.min(...quotas) && new Set(quotas).size > 1,
      alarms: alarms.filter(({ memberID }) => memberID === member.decimal).map(({ alarm }) => alarm),
    };
  });
}

/** @type {(member: Member) => number} A learner's quota limits nobody. */
const clusterQuotaOf = ({ isLearner, status }) => (isLearner ? 0 : (status?.quota ?? 0));

/** @type {Map<string, { sum: number, count: number, latency: string }>} What was measured up to the last look. */
const measured = new Map();

/**
 * @param {string} id
 * @param {string} text The metrics.
 * @returns {string} The mean since the last measurements; at first, since the member was started.
 */
function latencyTo(id, text) {
  const [sum, count] = ['sum', 'count'].map(
    (kind) =>
      series(text, `etcd_network_peer_round_trip_time_seconds_${kind}`).find(({ labels }) => labels.To === id)?.value ?? 0,
  );
  const before = measured.get(id) ?? { sum: 0, count: 0, latency: '' };
  if (count < before.count) {
    measured.delete(id);
  } else if (count > before.count) {
    const latency = `${((1000 * (sum - before.sum)) / (count - before.count)).toFixed(1)} ms`;
    measured.set(id, { sum, count, latency });
  }

  return measured.get(id)?.latency ?? '';
}

/** @param {Member} member */
const roleOf = ({ isLeader, isReplica, isLearner }) =>
  isLeader ? 'leader' : isReplica ? 'replica' : isLearner ? 'learner' : 'voter';

/** @param {Row} row */
function statusCell(row) {
  const [kind, title] = STATES[row.member.condition] ?? ['bad'];
  return [
    h('span', { class: `state ${kind}`, title }, row.member.condition),
    ...(row.member.status?.notices ?? []).map((notice) => h('div', { class: 'about' }, notice)),
  ];
}

/** @param {Member} member */
const versionCell = ({ quorateVersion, status }) =>
  Boolean(quorateVersion || status) &&
  h(
    'div',
    { class: 'version' },
    quorateVersion && h('div', {}, `Quorate ${quorateVersion}`),
    status && h('div', { class: quorateVersion && 'about' }, `etcd ${status.version}`),
  );

/** @param {Row} row */
function lagCell({ member, member: { lag } }) {
  if (!member.status) {
    return '';
  }

  const last = member.status.applied + lag;
  return lag > 100 || (member.isLearner && !member.isReplica)
    ? [
        h('progress', { max: last, value: member.status.applied, 'aria-label': 'Catches up' }),
        h('div', { class: 'about' }, lag > 0 ? `${lag} behind` : 'caught up'),
      ]
    : String(lag);
}

/**
 * @param {import('../parts/cluster.js').Status} status
 * @param {number} share Of the quota.
 * @param {boolean} limitsOthers
 */
const databaseCell = (status, share, limitsOthers) =>
  h(
    'div',
    {},
    h('div', {}, size(status.size)),
    status.quota > 0 &&
      status.quota < Infinity &&
      h('div', { class: share >= 1 ? 'bad' : 'about' }, `${Math.round(100 * share)} % of the quota`),
    limitsOthers &&
      h('div', { class: 'bad', title: 'The lowest quota limits all members.' }, `lowest quota: ${size(status.quota)}`),
  );

/**
 * Runs one of the changes, whose code the first view does not need, and shows its effect at once.
 *
 * @param {(changes: typeof import('../parts/changes.js')) => Promise<void>} work
 * @param {() => Promise<void>} refresh
 */
const change = (work, refresh) => () => import('../parts/changes.js').then(work).then(refresh);

/**
 * @param {Row} row
 * @param {() => Member[]} all
 * @param {() => Promise<void>} refresh
 */
function actions(row, all, refresh) {
  const { member } = row;
  /** @type {(title: string, name: 'promote' | 'moveLeader' | 'replace' | 'remove' | 'startCommand', disabled?: boolean) => HTMLElement} */
  const button = (title, name, disabled = false) =>
    actionButton(
      title,
      change((changes) => changes[name](latest()), refresh),
      { disabled },
    );
  const latest = () => all().find((each) => each.id === member.id) ?? member;
  const isVoter = member.name !== '' && !member.isLearner;
  const move = isVoter && !member.isLeader && member.isUp && mayMoveLeader(all()) && button('Make leader', 'moveLeader');
  if (!mayAdminister()) {
    return move;
  }

  return h(
    'div',
    { class: 'buttons' },
    member.isLearner && !member.isReplica && member.name !== '' && button('Promote', 'promote', !member.isUp),
    move,
    member.name === '' && button('Start command', 'startCommand'),
    isVoter && button('Replace', 'replace'),
    button('Remove', 'remove'),
  );
}

/** @param {Member[]} members Their leader serves the call. */
const mayMoveLeader = (members) => mayMaintain(members.find((each) => each.isLeader));

/**
 * @param {import('../parts/cluster.js').Verdict} verdict
 * @param {string | false} full The warning of a full database.
 */
function verdictView({ summary, failureTolerance, concerns, obstacles, survivesZone }, full) {
  const isGood = failureTolerance > 0 && !full && !concerns.some(({ isFault }) => isFault);
  const margin = `${summary}${survivesZone ? ', or any one zone' : ''}`;
  const heading = h('h2', { class: `state ${isGood ? 'good' : 'bad'}` }, `The cluster ${margin}`);
  return [
    // A frozen member delays the next verdict by seconds, during which the last one must not invite stopping another member.
    failureTolerance <= 0 ? heading : h('div', { class: 'while-current' }, heading),
    failureTolerance > 0 &&
      h(
        'div',
        { class: 'while-stale' },
        h('h2', {}, 'The state of the cluster is not known'),
        h('p', {}, `Earlier, it ${margin.replace(/^can /, 'could ')}. A member may have failed since.`),
      ),
    full && h('p', {}, full),
    ...concerns.flatMap(({ text, command }) => [
      h('p', {}, text + (command ? ':' : '.')),
      command && copyable(command.replace(/^etcdctl/, () => invocation())),
    ]),
    ...obstacles.map((sentence) => h('p', {}, sentence)),
  ];
}
