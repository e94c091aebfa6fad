import { fromBase64, toBase64 } from './bytes.js';

/**
 * The JSON gateway of a member: every call is one that any client may make. 64-bit numbers come as text, bytes as base64.
 *
 * @typedef {object} KeyValue
 * @property {Uint8Array} key
 * @property {Uint8Array} value
 * @property {number} created The revision that created the key.
 * @property {number} modified The revision that wrote this value.
 * @property {number} version How often the key was written since it was created.
 * @property {string} lease The lease's id, a decimal number; "0" for none.
 */

/** The gRPC status code of a call for which the user lacks the rights. */
export const PERMISSION_DENIED = 7;

/** An error that the member answered, or that kept the call from reaching it. */
export class ApiError extends Error {
  /**
   * @param {string} message
   * @param {number} code gRPC's status code.
   * @param {boolean} [isUnsent] The host has not relayed the request to its member.
   */
  constructor(message, code, isUnsent = false) {
    super(message);
    this.code = code;
    this.isUnsent = isUnsent;
  }

  /** The member wants a login, or another one. */
  get wantsLogin() {
    return (
      this.code === 16 ||
      /invalid auth token|user name is empty|revision of auth store is old|token is not provided/.test(this.message)
    );
  }
}

/** A member and `etcdctl console` set this when they serve the page. A plain web server leaves it "static". */
export const mode = document.querySelector('meta[name=console-mode]')?.getAttribute('content');
export const isStatic = mode === 'static';

const named = new URLSearchParams(location.search).get('member') ?? '';

/** Why `?member=` cannot be followed. A link to a member's console must not send its login elsewhere. */
export const addressFault =
  named &&
  !(isStatic && /^https?:/.test(named) && URL.canParse(named)) &&
  (isStatic
    ? '?member= needs a URL such as http://HOST:2379.'
    : 'Remove ?member= from the address, or open that member’s console.');

/** A member, or `etcdctl console` with its token in the path. */
export const host = new URL(named && !addressFault ? named : '..', location.href).href.replace(/\/$/, '');
const { origin } = new URL(host);

/**
 * The user who is logged in, and what the host has said about the session. The token is stored only here, so it is gone when the
 * page is closed.
 */
export const session = {
  user: '',
  token: '',
  isRoot: false,
  lacksLeader: false,
  /** False if the host has the credentials. */
  canLogIn: true,
  /** False for Go etcd, which lacks the ConsoleRoutes. */
  hasRoutes: true,
  /** The size of the largest file that the host imports. */
  maxImportBytes: Infinity,
  /** For the commands that the pages show. */
  endpoints: origin,
  flags: /** @type {string[]} */ ([]),
};

/** Asks the host about the session. If that fails, the calls of the view say why. */
export async function refreshSession() {
  const { token } = session;

  // Without the routes, all buttons are offered, and the member refuses what the user may not do.
  const found = await backend('session').catch(() => (session.hasRoutes ? {} : { isRoot: true }));
  Object.assign(session, token === session.token ? found : {});
}

/** Called when a request is refused for lack of a login. main.js sets it to open the dialog. */
export const observer = {
  /** @type {() => void} */
  onLoginWanted: () => {},
};

/** @typedef {{ signal?: AbortSignal, maxBytes?: number }} CallOptions A longer response fails with RESOURCE_EXHAUSTED. */

/**
 * @param {string} path
 * @param {object} [body]
 * @param {CallOptions} [options]
 * @returns {Promise<any>}
 */
export async function call(path, body = {}, options = {}) {
  const response = await post(path, body, options);
  const text = await (options.maxBytes ? readAtMost(response, options.maxBytes) : response.text());
  return text ? JSON.parse(text) : {};
}

/**
 * @param {Response} response
 * @param {number} maxBytes
 */
async function readAtMost(response, maxBytes) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  for (let piece; (piece = (await reader?.read())?.value) !== undefined;) {
    text += piece;
    if (text.length > maxBytes) {
      await reader?.cancel();
      throw new ApiError('the response is too large for the page', 8);
    }
  }

  return text;
}

/**
 * @param {string} path
 * @param {object} body
 * @param {CallOptions} options
 * @returns {Promise<Response>} A successful one, whose body is not read yet.
 */
export async function post(path, body, { signal }) {
  const { token } = session;
  /** @type {Response} */
  let response;
  try {
    response = await fetch(host + path, { ...requestOf(body), signal });
  } catch (error) {
    if (signal?.aborted) {
      throw error;
    }

    throw new ApiError(`${origin} does not answer`, 14);
  }

  if (response.ok) {
    return response;
  }

  const error = errorOf(await response.text(), response.status);
  throw path === '/v3/auth/authenticate' ? error : noticed(error, token);
}

/** @type {(body: object) => RequestInit} */
export const requestOf = (body) => ({
  method: 'POST',
  headers: { 'content-type': 'application/json', ...(session.token && { authorization: session.token }) },
  body: JSON.stringify(body),
});

/**
 * @param {ApiError} error
 * @param {string} token That of the request. Its refusal may arrive after a new login.
 */
function noticed(error, token) {
  if (error.wantsLogin && token === session.token) {
    observer.onLoginWanted();
  }

  return error;
}

/**
 * Calls one of the host's ConsoleRoutes, which run the code of the commands. The signal also ends their work.
 *
 * @param {string} name
 * @param {object} [body]
 * @param {{ signal?: AbortSignal, onProgress?: (progress: any) => void }} [options]
 * @returns {Promise<any>}
 */
export async function backend(name, body = {}, { signal, onProgress } = {}) {
  const { token } = session;
  const response = await post(`/quorate/console/${name}`, body, { signal }).catch((error) => {
    if (isStatic && error.code === 5) {
      session.hasRoutes = false;
      throw new ApiError(`with this member, that needs etcdctl console --endpoints=${origin}`, 12);
    }

    throw error;
  });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const piece = await reader?.read().catch(() => signal?.throwIfAborted());
    if (!piece?.value) {
      throw new ApiError(`the connection to ${origin} has ended`, 14);
    }

    const lines = (rest + piece.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines.filter(Boolean)) {
      const { result, error, progress } = JSON.parse(line);
      if (error) {
        throw noticed(new ApiError(error.message, error.code, error.unsent), token);
      }

      if (result) {
        return result;
      }

      onProgress?.(progress);
    }
  }
}

/**
 * @param {string} text
 * @param {number} status
 */
export function errorOf(text, status) {
  try {
    const { message, error, code } = JSON.parse(text);
    return new ApiError(message ?? error?.message ?? error ?? text, code ?? error?.code ?? 2);
  } catch {
    return new ApiError(text.trim() || `HTTP status ${status}`, status === 404 ? 5 : 2);
  }
}

/**
 * Fetches a document that only Quorate's members serve, such as the times of revisions. Returns null if it is not available.
 *
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function extra(path, signal) {
  const { token } = session;
  try {
    const response = await fetch(host + path, { headers: token ? { authorization: token } : {}, signal });
    if (response.status === 401 && token === session.token) {
      observer.onLoginWanted();
    }

    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

/**
 * Opens a stream over a WebSocket.
 *
 * @param {string} path
 * @param {object} request The first one.
 * @param {{ onMessage: (result: any) => void, onEnd: (reason: string) => void }} listeners
 * @returns {{ send: (request: object) => void, close: () => void }} What is sent before the stream is open is lost.
 */
export function stream(path, request, { onMessage, onEnd }) {
  // A script cannot set the headers of a WebSocket, so the token is sent as a subprotocol.
  const socket = new WebSocket(host.replace(/^http/, 'ws') + path, session.token ? ['Bearer', session.token] : []);
  let isClosed = false;
  // Browsers do not tell why a handshake has failed.
  const origin = `${location.protocol}//${location.hostname}:${location.port || (location.protocol === 'https:' ? 443 : 80)}`;
  let reason = `no connection (behind a proxy that changes the Host header, the member needs --cors=${origin})`;
  socket.onopen = () => {
    reason = 'the connection ended';
    socket.send(JSON.stringify(request));
  };
  socket.onmessage = ({ data }) => {
    const answer = JSON.parse(data);
    if (answer.error) {
      reason = answer.error.message ?? answer.message;
    } else if (!isClosed) {
      onMessage(answer.result);
    }
  };
  socket.onclose = () => isClosed || onEnd(reason);
  return {
    send: (more) => socket.readyState === WebSocket.OPEN && socket.send(JSON.stringify(more)),
    close: () => {
      isClosed = true;
      socket.close();
    },
  };
}

/**
 * @param {any} pair As the gateway has it.
 * @returns {KeyValue}
 */
export const toKeyValue = (pair) => ({
  key: fromBase64(pair.key),
  value: fromBase64(pair.value),
  created: Number(pair.create_revision ?? 0),
  modified: Number(pair.mod_revision ?? 0),
  version: Number(pair.version ?? 0),
  lease: pair.lease ?? '0',
});

/**
 * @typedef {object} RangeOptions
 * @property {Uint8Array} [end] Of several keys.
 * @property {number} [limit]
 * @property {number} [revision]
 * @property {boolean} [keysOnly]
 * @property {boolean} [countOnly]
 * @property {number} [maxBytes] Of the response.
 * @property {AbortSignal} [signal]
 */

/**
 * @param {Uint8Array} key
 * @param {RangeOptions} [options]
 * @returns {Promise<{ pairs: KeyValue[], count: number, more: boolean, revision: number }>}
 */
export async function range(key, { end, limit, revision, keysOnly, countOnly, maxBytes, signal } = {}) {
  const answer = await call(
    '/v3/kv/range',
    {
      key: toBase64(key.length ? key : Uint8Array.of(0)),
      range_end: end && toBase64(end),
      limit: limit && String(limit),
      revision: revision && String(revision),
      keys_only: keysOnly,
      count_only: countOnly,
    },
    { signal, maxBytes },
  );
  return {
    pairs: (answer.kvs ?? []).map(toKeyValue),
    count: Number(answer.count ?? 0),
    more: answer.more ?? false,
    revision: Number(answer.header?.revision ?? 0),
  };
}

/**
 * Writes only if a key is still as the user saw it. A browser sends a request again if its connection closes before the response.
 * The condition then fails because of the first attempt, so a key that is already as the operation leaves it counts as written.
 *
 * @param {Uint8Array} key
 * @param {number} modified The revision of the value that was seen; 0 for none.
 * @param {{ request_put?: Record<string, unknown>, request_delete_range?: object }} operation The request to make then.
 * @returns {Promise<{ done: boolean, revision: number, now: KeyValue | null }>} With what is there if the condition failed.
 */
export async function writeIfUnchanged(key, modified, operation) {
  const name = toBase64(key);
  const answer = await call('/v3/kv/txn', {
    compare: [{ key: name, target: 'MOD', result: 'EQUAL', mod_revision: String(modified) }],
    success: [operation],
    failure: [{ request_range: { key: name } }],
  });
  if (answer.succeeded) {
    return { done: true, revision: Number(answer.header.revision), now: null };
  }

  const [found] = answer.responses[0].response_range.kvs ?? [];
  const put = operation.request_put;
  const hasValue = put?.ignore_value || put?.value === (found?.value ?? '');
  const hasLease = put?.ignore_lease || (put?.lease ?? '0') === (found?.lease ?? '0');
  const done = put ? Boolean(found && hasValue && hasLease) : !found;
  return { done, revision: Number(found?.mod_revision ?? answer.header.revision), now: found ? toKeyValue(found) : null };
}
