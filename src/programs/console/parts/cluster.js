import { ApiError, call, range, readDocument, UNAVAILABLE } from './api.js';
import { observeMembers } from './direct.js';
import { optional } from './fault.js';
import { whilePending } from './notice.js';
import { mayRead } from './rights.js';

/**
 * The members as `etcdctl member status` sees them from the host of the pages.
 *
 * @typedef {object} Member
 * @property {string} id Hexadecimal.
 * @property {string} decimal The same as the API takes it.
 * @property {string} name Empty while it has not been started.
 * @property {string[]} peerUrls
 * @property {string[]} clientUrls
 * @property {string} [zone]
 * @property {number} [priority]
 * @property {boolean} isLearner
 * @property {boolean} [isReplica] Whether it is meant to stay a learner.
 * @property {boolean} isLeader
 * @property {boolean} isUp Whether it is known to take part in the cluster.
 * @property {string} condition A MemberCondition, in lower case.
 * @property {string | null} [quorateVersion] Missing for Go etcd.
 * @property {number} lag Entries of the log that it has not applied yet.
 * @property {number} [quotaUsed] The bytes that count towards its quota; 0 if it does not tell, as for Go etcd's whole file.
 * @property {string | null} obstacle Why it cannot be removed.
 * @property {Status | null} status Null if there is no response from it.
 *
 * @typedef {object} Status
 * @property {string} version
 * @property {number} revision
 * @property {number} index The last entry of the log that is committed there.
 * @property {number} applied
 * @property {number} size Bytes of the database.
 * @property {number} used Bytes of it that are in use.
 * @property {number} quota Bytes that it may have; 0 if the member does not say, Infinity for no limit.
 * @property {string[]} notices What an operator should know although the member is healthy.
 * @property {Alarm[]} alarms Those of all members. The status has them, and the call that lists them would write to the log.
 *
 * @typedef {{ memberID: string, alarm: string }} Alarm As the API takes it.
 *
 * @typedef {object} Verdict How many more members the cluster can lose, and what needs attention.
 * @property {string} summary Continues "The cluster".
 * @property {number} failureTolerance
 * @property {boolean} survivesZone Whether it survives the loss of any one zone.
 * @property {string[]} obstacles Sentences about what keeps spares from their work.
 * @property {string[]} changes Sentences about the latest automatic changes.
 * @property {Pick<Member, 'name' | 'zone' | 'condition' | 'peerUrls' | 'clientUrls'>[]} spares
 * @property {{ isFault: boolean, text: string, command: string | null }[]} concerns
 */

/**
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ list: Member[], verdict: Verdict | null }>} In the order of their names.
 */
export async function judgedMembers(signal) {
  const { members, verdict } = await observeMembers(signal);
  /** @type {Member[]} */
  const list = members.map((each) => ({ ...each, status: each.status && toStatus(each.status) }));
  list.sort((one, other) =>
    one.name && other.name ? one.name.localeCompare(other.name, 'en', { numeric: true }) : other.name.length - one.name.length,
  );
  return { list, verdict };
}

/**
 * @param {any} answer
 * @returns {Status}
 */
const toStatus = (answer) => ({
  revision: Number(answer.header?.revision ?? 0),
  version: answer.version ?? '',
  index: Number(answer.raftIndex ?? 0),
  applied: Number(answer.raftAppliedIndex ?? answer.raftIndex ?? 0),
  size: Number(answer.dbSize ?? 0),
  used: Number(answer.dbSizeInUse ?? 0),
  quota: Number(answer.dbSizeQuota) < 0 ? Infinity : Number(answer.dbSizeQuota ?? 0),
  notices: answer.notices ?? [],
  alarms: (answer.errors ?? []).flatMap((/** @type {string} */ error) => {
    const [, memberID = '0', alarm] = /^(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)/.exec(error) ?? [];
    return alarm ? [{ memberID, alarm }] : [];
  }),
});

/** @type {(all: Member[]) => Status | undefined} That of the member which has applied the most. */
export const latestStatus = (all) =>
  all.flatMap((each) => each.status ?? []).sort((one, other) => other.applied - one.applied)[0];

/** @type {(member: Member) => number} From 0 on; 0 if it has no quota, or does not tell. */
export const quotaShare = ({ status, quotaUsed }) => (status?.quota ? (quotaUsed || status.size) / status.quota : 0);

/**
 * Only a refused write raises the alarm, so a database can be full without one, as after somebody has ended the alarm too early.
 *
 * @param {Member[]} all
 * @returns {string | false} False if no voter is at its quota, or if an alarm says so.
 */
export function fullDatabaseWarning(all) {
  const names = all.filter((each) => !each.isLearner && quotaShare(each) >= 1).map(({ name }) => name);
  return (
    names.length > 0 &&
    !latestStatus(all)?.alarms.some(({ alarm }) => alarm === 'NOSPACE') &&
    `The quota is used up at ${names.join(', ')}, so the next put raises the NOSPACE alarm. ` +
      'Delete keys that you do not need, compact and defragment, or raise the quota.'
  );
}

/**
 * The series of a member's metrics whose names begin so.
 *
 * @param {string} text
 * @param {string} name
 * @returns {{ labels: Record<string, string>, value: number }[]}
 */
export function series(text, name) {
  const found = [];
  for (const line of text.split('\n')) {
    if (line.startsWith(name) && /^[{ ]/.test(line.slice(name.length))) {
      const labels = Object.fromEntries([...line.matchAll(/(\w+)="([^"]*)"/g)].map(([, label, value]) => [label, value]));
      found.push({ labels, value: Number(line.slice(line.lastIndexOf(' ') + 1)) });
    }
  }

  return found;
}

/** @returns {Promise<string>} The member's metrics as text; empty if it does not tell them. */
export const metrics = async () => (await optional('the metrics', readDocument('/metrics'))) ?? '';

/** After this long, the page gives up waiting for a quorum. */
const QUORUM_MS = 20_000;

/** With these status codes, a read is refused for another reason than the lack of a quorum: its rights, or an alarm. */
const OTHER_REFUSALS = [7, 9, 15];

/**
 * Makes an administrative change. A cluster without a quorum can keep such a change, and apply it whenever its members
 * return, so it is sent only after a read has proved that there is a quorum.
 *
 * @template T
 * @param {() => Promise<T>} send
 */
export const administer = (send) => whilePending(sendWithQuorum(send));

/** @type {<T>(send: () => Promise<T>) => Promise<T>} */
async function sendWithQuorum(send) {
  // A maintainer's read of a key would be refused and audited. Only Quorate has maintainers, and etcd 3.4 lists members locally.
  const [key, signal] = [new Uint8Array(), AbortSignal.timeout(QUORUM_MS)];
  const proof = mayRead({ key })
    ? range(key, { countOnly: true, signal })
    : call('/v3/cluster/member/list', { linearizable: true }, { signal });
  await proof.catch(({ code, message }) => {
    if (!OTHER_REFUSALS.includes(code)) {
      throw new ApiError(`Nothing was changed, because the cluster may have no quorum: ${message}`, UNAVAILABLE);
    }
  });
  return send().catch((error) => {
    error.message += /timed out|deadline|does not answer|has ended/.test(error.message)
      ? '. The change may still take effect'
      : '';
    throw error;
  });
}
