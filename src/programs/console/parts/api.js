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

/** An error that the member answered, or that kept the call from reaching it. */
export class ApiError extends Error {
  /**
   * @param {string} message
   * @param {number} code gRPC's status code.
   */
  constructor(message, code) {
    super(message);
    this.code = code;
  }

  /** The member wants a login, or another one. */
  get wantsLogin() {
    return (
      this.code === 16 ||
      /invalid auth token|user name is empty|revision of auth store is old|token is not provided/.test(this.message)
    );
  }
}

/** Whoever is logged in; the token is nowhere but here, and gone with the page. */
export const session = { user: '', token: '' };

/** What is told of each call that has an equivalent on the command line; set by the page. */
export const observer = {
  /** @type {() => void} */
  onLoginWanted: () => {},
};

/** The member that the console talks to. Another one can be given where its own server allows that: `?member=http://host:2379`. */
export const member = new URL(
  new URLSearchParams(location.search).get('member') ?? new URL('..', location.href).href,
).href.replace(/\/$/, '');

/** @typedef {{ signal?: AbortSignal, base?: string, fetch?: typeof fetch }} CallOptions */

/**
 * @param {string} path
 * @param {object} [body]
 * @param {CallOptions} [options]
 * @returns {Promise<any>}
 */
export async function call(path, body = {}, options = {}) {
  const text = await (await post(path, body, options)).text();
  return text ? JSON.parse(text) : {};
}

/**
 * @param {string} path
 * @param {object} body
 * @param {CallOptions} options
 * @returns {Promise<Response>} A successful one, whose body is not read yet.
 */
export async function post(path, body, { signal, base = member, fetch: send = fetch }) {
  /** @type {Record<string, string>} */
  const headers = { 'content-type': 'application/json' };
  if (session.token) {
    headers.authorization = session.token;
  }

  /** @type {Response} */
  let response;
  try {
    response = await send(base + path, { method: 'POST', headers, body: JSON.stringify(body), signal });
  } catch (error) {
    if (signal?.aborted) {
      throw error;
    }

    throw new ApiError(`${base} does not answer`, 14);
  }

  if (response.ok) {
    return response;
  }

  const error = errorOf(await response.text(), response.status);
  if (error.wantsLogin && path !== '/v3/auth/authenticate') {
    observer.onLoginWanted();
  }

  throw error;
}

/**
 * @param {string} text
 * @param {number} status
 */
function errorOf(text, status) {
  try {
    const { message, error, code } = JSON.parse(text);
    return new ApiError(message ?? error?.message ?? error ?? text, code ?? error?.code ?? 2);
  } catch {
    return new ApiError(text.trim() || `HTTP status ${status}`, status === 404 ? 5 : 2);
  }
}

/**
 * Something that only members of Quorate tell, such as the times of revisions; null where it is not known.
 *
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function extra(path, signal) {
  try {
    const response = await fetch(member + path, { headers: session.token ? { authorization: session.token } : {}, signal });
    if (response.status === 401) {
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
  // Scripts cannot set headers of a WebSocket: the token travels as a protocol.
  const socket = new WebSocket(member.replace(/^http/, 'ws') + path, session.token ? ['Bearer', session.token] : []);
  let isClosed = false;
  let reason = 'the connection ended';
  socket.onopen = () => socket.send(JSON.stringify(request));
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
 * @property {AbortSignal} [signal]
 */

/**
 * @param {Uint8Array} key
 * @param {RangeOptions} [options]
 * @returns {Promise<{ pairs: KeyValue[], count: number, more: boolean, revision: number }>}
 */
export async function range(key, { end, limit, revision, keysOnly, countOnly, signal } = {}) {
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
    { signal },
  );
  return {
    pairs: (answer.kvs ?? []).map(toKeyValue),
    count: Number(answer.count ?? 0),
    more: answer.more ?? false,
    revision: Number(answer.header?.revision ?? 0),
  };
}

/**
 * Writes only if a key is still as the user saw it.
 *
 * @param {Uint8Array} key
 * @param {number} modified The revision of the value that was seen; 0 for none.
 * @param {object} operation The request to make then.
 * @returns {Promise<{ done: boolean, revision: number, now: KeyValue | null }>} Else what is there now.
 */
export async function writeIfUnchanged(key, modified, operation) {
  const name = toBase64(key);
  const answer = await call('/v3/kv/txn', {
    compare: [{ key: name, target: 'MOD', result: 'EQUAL', mod_revision: String(modified) }],
    success: [operation],
    failure: [{ request_range: { key: name } }],
  });
  const found = answer.responses?.[0]?.response_range?.kvs?.[0];
  return { done: answer.succeeded ?? false, revision: Number(answer.header.revision), now: found ? toKeyValue(found) : null };
}
