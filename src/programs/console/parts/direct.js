import { ApiError, backend, call, errorOf, host, isStatic, requestOf, session, withLogin } from './api.js';
import { toHexId } from './bytes.js';

/**
 * Calls that the browser makes directly when its host cannot. The host may lack the ConsoleRoutes, or the client certificate that
 * the browser has.
 *
 * @typedef {Omit<import('./cluster.js').Member, 'status'> & { status: any }} Listed With its status as the gateway has it.
 */

const STATUS = '/v3/maintenance/status';
const TIMEOUT = 2000;
const LOOPBACK = /^https?:\/\/(localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\])(:|$)/i;

/**
 * Before a change, this many requests to a URL must be answered by the right member, because the URL may belong to a load
 * balancer.
 */
const PROOFS = 16;

/** How long polling skips a member that did not respond, so that timeouts do not slow down every refresh. */
const PAUSE = 10_000;

/** @type {Map<string, number>} By member ID. */
const pausedUntil = new Map();

/** @type {{ urls: string, frame: HTMLIFrameElement, loaded: Promise<unknown> } | undefined} */
let connector;

/**
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ members: Listed[], verdict: import('./cluster.js').Verdict | null }>}
 */
export async function observeMembers(signal) {
  const verdict = session.hasRoutes ? await backend('members', {}, { signal }) : null;
  /** @type {Listed[]} */
  const members = session.hasRoutes ? verdict.members : await listAtGateway();
  const unasked = members.filter((each) => ['connected', 'silent'].includes(each.condition));
  await Promise.all(unasked.map(async (each) => (each.status ??= await pollStatus(each, members))));
  const last = Math.max(...members.map(({ status }) => Number(status?.raftIndex ?? 0)));
  for (const each of unasked.filter(({ status }) => status)) {
    Object.assign(each, { condition: 'running', isUp: true, lag: Math.max(0, last - (each.status.raftAppliedIndex ?? last)) });
  }

  return { members, verdict };
}

/**
 * Makes a call at one given member, or fails.
 *
 * @param {string} member Its decimal ID.
 * @param {string} path
 * @param {object} [request]
 * @param {AbortSignal} [signal] Once it has ended, the call is no longer sent.
 */
export async function callMember(member, path, request = {}, signal) {
  try {
    return await backend('relay', { member, path, request }, { signal });
  } catch (error) {
    // After any other error, the member may have received the request.
    if (session.hasRoutes && !(error instanceof ApiError && error.isUnsent)) {
      throw error;
    }

    const all = await listAtGateway();
    const urls = all.find((each) => each.decimal === member)?.clientUrls ?? [];
    for (const url of usable(session.hasRoutes ? urls : [...urls, host], member, all)) {
      const proofs = await Promise.all(Array.from({ length: PROOFS }, () => statusAt(url, member, all, 3 * TIMEOUT)));
      if (proofs.every(Boolean)) {
        return send(url + path, request, all, () => signal);
      }
    }

    throw session.hasRoutes ? error : new ApiError('the browser cannot reach that member; use etcdctl console', 14);
  }
}

/**
 * Adds a member unless it waits to be started already, and returns its command.
 *
 * @param {import('./changes.js').Newcomer} newcomer
 */
export async function addAtGateway(newcomer) {
  const { waiting, others } = await findPlace(newcomer);
  if (!waiting) {
    await call('/v3/cluster/member/add', { peerURLs: [newcomer.peerUrl], isLearner: newcomer.isLearner });
  } else if (waiting.isLearner !== newcomer.isLearner) {
    const role = waiting.isLearner ? 'learner' : 'voter';
    throw new ApiError(`A ${role} with this peer URL waits to be started. Start it, or remove it first.`, 3);
  }

  return describeStart(newcomer, others);
}

/** @param {import('./changes.js').Newcomer} newcomer One that waits to be started. */
export async function planStartAtGateway(newcomer) {
  const { waiting, others } = await findPlace(newcomer);
  if (!waiting) {
    throw new ApiError('This member was removed or started meanwhile.', 3);
  }

  return describeStart(newcomer, others);
}

/** @param {import('./changes.js').Newcomer} newcomer */
async function findPlace({ name, peerUrl }) {
  const all = await listAtGateway();
  if (all.some((each) => each.name === name)) {
    throw new ApiError(`The member ${name} has this name.`, 3);
  }

  const waiting = all.find((each) => !each.name && each.peerUrls.includes(peerUrl));
  return { waiting, others: all.filter((each) => each !== waiting) };
}

/**
 * Returns the settings that `etcdctl member add` prints.
 *
 * @param {import('./changes.js').Newcomer} newcomer
 * @param {Listed[]} others
 */
function describeStart({ name, peerUrl, clientUrl }, others) {
  const peers = others.flatMap((each) => each.peerUrls.map((url) => `${each.name || each.id}=${url}`));
  const flags = {
    '--name': name,
    '--initial-advertise-peer-urls': peerUrl,
    '--advertise-client-urls': clientUrl,
    '--initial-cluster': [...peers, `${name}=${peerUrl}`].join(),
    '--initial-cluster-state': 'existing',
  };
  return { command: ['etcd', ...Object.entries(flags).flat()] };
}

/** @returns {Promise<Listed[]>} */
async function listAtGateway() {
  const [{ members }, own] = await Promise.all([call('/v3/cluster/member/list'), call(STATUS)]);
  return members.map((/** @type {any} */ { ID, name = '', peerURLs = [], clientURLs = [], isLearner = false }) => {
    return {
      id: toHexId(ID),
      decimal: ID,
      name,
      peerUrls: peerURLs,
      clientUrls: clientURLs,
      isLearner,
      isLeader: own.leader === ID,
      isUp: false,
      condition: name ? 'silent' : 'unstarted',
      lag: 0,
      obstacle: null,
      status: own.header.member_id === ID ? own : null,
    };
  });
}

/** @type {(member: Listed, all: Listed[]) => Promise<any>} */
async function pollStatus({ decimal, clientUrls }, all) {
  if (performance.now() >= (pausedUntil.get(decimal) ?? 0)) {
    for (const url of usable(clientUrls, decimal, all)) {
      const status = await statusAt(url, decimal, all, TIMEOUT);
      if (status) {
        return status;
      }
    }

    pausedUntil.set(decimal, performance.now() + PAUSE);
  }

  return null;
}

/** @type {(urls: string[], member: string, all: Listed[]) => string[]} None in `etcdctl console`, which has the credentials. */
function usable(urls, member, all) {
  const shared = all.flatMap((each) => (each.decimal === member ? [] : each.clientUrls));
  const scheme = session.token && host.startsWith('https:') ? /^https:/ : /^https?:/;

  // A member's loopback URL leads to the browser's computer, where another program would get the token.
  const isLocal = LOOPBACK.test(host) && all.some((each) => each.clientUrls.includes(host));
  const safe = urls.filter((url) => !session.token || isLocal || url === host || !LOOPBACK.test(url));
  return safe.filter((url) => session.canLogIn && scheme.test(url) && !shared.includes(url));
}

/** @type {(url: string, member: string, all: Listed[], timeout: number) => Promise<any>} Null unless that member responds. */
async function statusAt(url, member, all, timeout) {
  const status = await send(url + STATUS, {}, all, () => AbortSignal.timeout(timeout)).catch(() => null);
  return status?.header?.member_id === member ? status : null;
}

/** @type {(url: string, request: object, all: Listed[], limit: () => AbortSignal | undefined) => Promise<any>} */
async function send(url, request, all, limit) {
  const sender = isStatic ? window : await connectorFor(all);
  return withLogin(async () => {
    const response = await sender.fetch(url, { ...requestOf(request), redirect: 'error', signal: limit() });
    if (!response.ok) {
      throw Object.assign(errorOf(await response.text(), response.status), { isMinor: true });
    }

    return response.json();
  });
}

/**
 * A member's pages may connect only to their origin. This frame may connect to the members that there were when it was loaded.
 * An earlier frame stays, because removing it would end its calls in flight.
 *
 * @param {Listed[]} all
 */
async function connectorFor(all) {
  const urls = String(all.flatMap((each) => each.clientUrls).sort());
  if (connector?.urls !== urls) {
    const frame = Object.assign(document.createElement('iframe'), { hidden: true, src: 'connect.html' });
    connector = { urls, frame, loaded: new Promise((resolve) => (frame.onload = resolve)) };
    document.body.append(frame);
  }

  const { frame, loaded } = connector;
  await loaded;
  return /** @type {Window} */ (frame.contentWindow);
}
