import { ApiError, errorOf, host, PERMISSION_DENIED, range, session, UNAVAILABLE, withLogin } from './api.js';
import { toBase64 } from './bytes.js';
import { nextClick } from './dom.js';

/** @typedef {{ key: Uint8Array, end?: Uint8Array }} Keys */

const RECONNECT_MS = 1000;

/** A member says that a watch has delivered all past changes only if it is asked, and ignores a request that comes too early. */
const ASK_AGAIN_MS = 250;
const GIVE_UP_MS = 30_000;

/** A frozen member keeps its connections open, and so does one without a leader. A read at this interval reveals both. */
const PROBE_MS = 5000;
const PROBE_LIMIT_MS = 10_000;

const RESOURCE_EXHAUSTED = 8;

/**
 * Finds out whether the member serves reads. A refusal of this user proves that too.
 *
 * @param {Uint8Array} key
 * @param {AbortSignal} signal
 * @returns {Promise<{ error: ApiError | null, revision: number }>} Why it does not, and the cluster's revision or 0.
 */
async function probe(key, signal) {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(new ApiError('the member does not answer', UNAVAILABLE)), PROBE_LIMIT_MS);
  return range(key, { countOnly: true, signal: AbortSignal.any([signal, limit.signal]) })
    .then(
      ({ revision }) => ({ error: null, revision }),
      (error) => ({ error: [PERMISSION_DENIED, RESOURCE_EXHAUSTED].includes(error.code) ? null : error, revision: 0 }),
    )
    .finally(() => clearTimeout(timer));
}

/**
 * Browsers do not tell why a handshake has failed. Only if other requests succeed is its origin likely to be the cause.
 *
 * @param {Uint8Array} key
 * @param {AbortSignal} signal
 */
async function explainRefusal(key, signal) {
  const origin = `${location.protocol}//${location.hostname}:${location.port || (location.protocol === 'https:' ? 443 : 80)}`;
  const advice = `no connection (behind a proxy that changes the Host header, the member needs --cors=${origin})`;
  return (await probe(key, signal)).error ?? new ApiError(advice, UNAVAILABLE);
}

/**
 * Runs one watch over a WebSocket. It fails with the reason if the member or the connection ends it.
 *
 * @param {Keys} keys
 * @param {number} from The first revision.
 * @param {(response: any) => unknown} onResponse Ends the watch by returning true.
 * @param {{ signal: AbortSignal, isOfPast?: boolean }} options A watch of the past gets fragments, and reports of its progress.
 * @returns {Promise<number>} The compacted revision if that has ended the watch; otherwise 0.
 */
export function watch({ key, end }, from, onResponse, { signal, isOfPast }) {
  const keys = { key: toBase64(key.length ? key : Uint8Array.of(0)), range_end: end && toBase64(end) };
  const request = { create_request: { ...keys, start_revision: String(from), fragment: isOfPast } };
  return withLogin(() => {
    signal.throwIfAborted();

    // A script cannot set the headers of a WebSocket, so the token is sent as a subprotocol.
    const socket = new WebSocket(`${host.replace(/^http/, 'ws')}/v3/watch`, session.token ? ['Bearer', session.token] : []);
    const ended = new AbortController();
    let [asking, heard, isOpen, isRunning] = [0, performance.now(), false, false];
    return new Promise((resolve, reject) => {
      const ask = () =>
        performance.now() - heard > GIVE_UP_MS
          ? reject(new ApiError('the member does not say whether these are all changes', UNAVAILABLE))
          : socket.send(JSON.stringify({ progress_request: {} }));
      socket.onopen = () => {
        isOpen = true;
        socket.send(JSON.stringify(request));
        asking = isOfPast ? setInterval(ask, ASK_AGAIN_MS) : 0;
      };
      socket.onmessage = ({ data }) => {
        const { result, error } = JSON.parse(data);
        if (Number(result?.compact_revision) > 0) {
          resolve(Number(result.compact_revision));
        } else if (error || result.canceled) {
          const cause = result?.cancel_reason?.replace(/^rpc error: .* desc = /, '') ?? 'the member ended the watch';
          const refusal = error ? errorOf(data, 0) : new ApiError(cause, 1);

          // A watch that has run must be opened again from a later revision, which only the caller knows.
          reject(isRunning && refusal.wantsLogin ? new ApiError('the login has ended', UNAVAILABLE) : refusal);
        } else if (!ended.signal.aborted) {
          [isRunning, heard] = [true, result.events ? performance.now() : heard];
          if (onResponse(result) === true) {
            resolve(0);
          }
        }
      };
      socket.onclose = async () =>
        reject(isOpen || signal.aborted ? new ApiError('the connection ended', UNAVAILABLE) : await explainRefusal(key, signal));
      signal.addEventListener('abort', () => reject(signal.reason), { signal: ended.signal });
    }).finally(() => (ended.abort(), clearInterval(asking), socket.close()));
  });
}

/**
 * Delivers all changes from a revision on until the signal ends it, across restarts and new logins.
 *
 * @param {Keys} keys
 * @param {number} from
 * @param {object} listeners
 * @param {(events: any[]) => void} listeners.onEvents
 * @param {(revision: number) => void} listeners.onCompacted The changes up to that revision are missed.
 * @param {(text: string, revision: number) => void} listeners.onRewound The cluster has gone back to that revision, and the watch
 *   goes on from there.
 * @param {(state: string, refusal?: Error) => void} listeners.onState Empty while the watch runs, and its member answers.
 * @param {AbortSignal} signal
 */
export async function follow(keys, from, { onEvents, onCompacted, onRewound, onState }, signal) {
  let isRunning = false;
  let highest = 0;
  let rewound = new AbortController();

  // A member that lags reports an older revision too. A linearizable read does not, unless the cluster has lost revisions.
  const check = async () => {
    const known = highest;
    const { error, revision } = await probe(keys.key, signal);
    if (revision > 0 && revision < known && known <= highest && !signal.aborted) {
      [from, highest] = [revision + 1, revision];
      rewound.abort();
      onRewound(`The cluster went back from revision ${known} to ${revision}, as after a restore.`, revision);
    }

    highest = Math.max(highest, revision);
    if (isRunning && !signal.aborted) {
      onState(error && !error.isRefusedLogin ? `Changes may not arrive: ${error.message}` : '');
    }

    return error;
  };
  const keepProbing = async () => {
    for (let error = null; !signal.aborted && !error?.isRefusedLogin;) {
      await new Promise((resolve) => setTimeout(resolve, PROBE_MS));
      if (isRunning && !document.hidden && !signal.aborted) {
        error = await check();
      }
    }
  };
  void keepProbing();
  const onResponse = (/** @type {{ events?: any[], header?: { revision?: string } }} */ { events, header }) => {
    const revision = Number(header?.revision ?? 0);
    if (!isRunning && revision < highest) {
      void check();
    }

    if (events) {
      from = Number(events.at(-1).kv.mod_revision) + 1;
      onEvents(events);
    }

    highest = Math.max(highest, revision);
    isRunning = true;
    onState('');
  };
  while (!signal.aborted) {
    rewound = new AbortController();
    try {
      const options = { signal: AbortSignal.any([signal, rewound.signal]) };
      const compacted = await watch(keys, from, onResponse, options).finally(() => (isRunning = false));
      from = compacted + 1;
      onCompacted(compacted);
    } catch (reason) {
      if (rewound.signal.aborted || signal.aborted) {
        continue;
      }

      const error = /** @type {ApiError} */ (reason);
      const isRefused = error.code === 1 || error.isRefusedLogin;
      onState(
        isRefused ? 'Click on the page to connect again' : `Connecting again: ${error.message}`,
        isRefused ? error : undefined,
      );
      await (isRefused ? nextClick(signal) : new Promise((resolve) => setTimeout(resolve, RECONNECT_MS)));
    }
  }
}
