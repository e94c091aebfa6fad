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

/** gRPC's status codes. */
const DEADLINE_EXCEEDED = 4;
export const PERMISSION_DENIED = 7;
export const UNAVAILABLE = 14;
const UNAUTHENTICATED = 16;

/** How often a request is sent if its token is refused. With JWTs, each change of users or roles ends even a fresh token. */
const ATTEMPTS = 3;

/** If a new token is of no use at some other member, this long passes before the page logs in for such a member again. */
const FUTILE_MS = 60_000;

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
    /** Whether the refusal is from a member whose response the page can do without. The user is then not asked to log in. */
    this.isMinor = false;
    /** Whether the host of the pages could not be reached. */
    this.isUnanswered = false;
  }

  /** The cluster or the way to it is in trouble, so the same request may succeed later. */
  get isTransient() {
    return [DEADLINE_EXCEEDED, UNAVAILABLE].includes(this.code) || /timed out|deadline exceeded|no leader/.test(this.message);
  }

  get isDenied() {
    return this.message.includes('permission denied');
  }

  /** Another attempt would only cost an audit record or a password hash. */
  get isRefusedLogin() {
    return this.wantsLogin || this.message.includes('authentication failed');
  }

  /** The member wants a login, or another one. */
  get wantsLogin() {
    return (
      this.code === UNAUTHENTICATED ||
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
 * The user who is logged in, and what the host has said about the session. The token and the password are stored only here, so they
 * are gone when the page is closed.
 */
export const session = {
  user: '',
  token: '',
  password: /** @type {string | null} */ (null),
  /** The name in the certificate of `etcdctl console`. */
  certifiedUser: '',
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

/** Asks the host about the session. */
export async function refreshSession() {
  const { user } = session;

  // Without the routes, only the roles of a user who has logged in tell whether that is root.
  const guess = user ? {} : { isRoot: true };
  const found = await backend('session').catch((error) => (session.hasRoutes ? Promise.reject(error) : guess));
  Object.assign(session, user === session.user ? found : {});
}

export const observer = {
  /** @type {() => Promise<boolean>} Opens the dialog for a login, and tells whether there is one now. login.js sets it. */
  askForLogin: async () => false,
  /** Is told of each request that is refused for lack of a permission. */
  onDenied: () => {},
};

/** @type {(name: string, password: string) => Promise<string>} */
export const requestToken = async (name, password) =>
  (await (await send('/v3/auth/authenticate', requestOf({ name, password }))).json()).token;

/** @type {Promise<boolean> | null} All requests that are refused at the same time share one login. */
let renewal = null;
let futileUntil = 0;

/** Logs in with the password of the last login. Returns false if there is none, or it no longer holds. */
function renewLogin() {
  const { user, password } = session;
  const forget = (/** @type {ApiError} */ error) => {
    if (!error.isRefusedLogin) {
      throw error;
    }

    Object.assign(session, { token: '', password: null });
    return false;
  };

  // The user may have logged out meanwhile.
  const keep = (/** @type {string} */ token) => session.password === password && Boolean((session.token = token));
  return (
    password !== null &&
    (renewal ??= requestToken(user, password)
      .then(keep, forget)
      .finally(() => (renewal = null)))
  );
}

/**
 * Makes a request. If its token is refused, the page logs in again, or asks the user to, and repeats it. That is safe for writes
 * too, because a member checks the token before it does anything. Every request of the pages goes through here.
 *
 * @template T
 * @param {() => Promise<T>} request
 * @returns {Promise<T>}
 */
export async function withLogin(request) {
  for (let attempt = 1; ; attempt++) {
    const { token } = session;
    try {
      return await request();
    } catch (error) {
      if (error instanceof ApiError && error.isDenied) {
        observer.onDenied();
      }

      if (!(error instanceof ApiError && error.wantsLogin)) {
        throw error;
      }

      // `etcdctl console` has the password, and gets a new token by itself. So may another request have done.
      const isRenewed = () => !session.canLogIn || (session.token !== '' && session.token !== token);
      const isPaused = error.isMinor && performance.now() < futileUntil;
      const renew = async () => isRenewed() || (await renewLogin()) || (!error.isMinor && (await observer.askForLogin()));
      if (attempt === ATTEMPTS || isPaused || !(await renew().catch((reason) => !error.isMinor && Promise.reject(reason)))) {
        futileUntil = error.isMinor && !isPaused && session.token ? performance.now() + FUTILE_MS : futileUntil;
        throw error;
      }
    }
  }
}

/**
 * For `catch`: replaces the errors that are an answer, and lets all others through.
 *
 * @template T
 * @param {RegExp} expected
 * @param {T} value
 * @returns {(error: Error) => T | Promise<never>}
 */
export const ifError = (expected, value) => (error) => (expected.test(error.message) ? value : Promise.reject(error));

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
export const post = (path, body, { signal }) => withLogin(() => send(path, { ...requestOf(body), signal }));

/** @type {(path: string, request: RequestInit) => Promise<Response>} */
async function send(path, request) {
  const response = await fetch(host + path, request).catch((error) => {
    const unanswered = Object.assign(new ApiError(`${origin} does not answer`, UNAVAILABLE), { isUnanswered: true });
    throw request.signal?.aborted ? error : unanswered;
  });
  return response.ok ? response : Promise.reject(errorOf(await response.text(), response.status));
}

/** @type {(body: object) => RequestInit} */
export const requestOf = (body) => ({
  method: 'POST',
  headers: { 'content-type': 'application/json', ...(session.token && { authorization: session.token }) },
  body: JSON.stringify(body),
});

/**
 * Calls one of the host's ConsoleRoutes, which run the code of the commands. The signal also ends their work.
 *
 * @param {string} name
 * @param {object} [body]
 * @param {{ signal?: AbortSignal, onProgress?: (progress: any) => void, onRetry?: () => void }} [options] After a new login, the
 *   route and its progress begin again.
 * @returns {Promise<any>}
 */
export function backend(name, body = {}, options = {}) {
  let attempts = 0;
  /** @type {any} What the other members have answered, if one has refused the token. */
  let partial;
  return withLogin(async () => {
    if (attempts++) {
      options.onRetry?.();
    }

    partial = undefined;
    const result = await runRoute(name, body, options);
    if (result.isTokenRefused && session.token && !result.lacksLeader) {
      partial = result;
      throw Object.assign(new ApiError('invalid auth token', UNAUTHENTICATED), { isMinor: true });
    }

    return result;
  }).catch((error) => partial ?? Promise.reject(error));
}

/** @type {typeof backend} */
async function runRoute(name, body = {}, { signal, onProgress } = {}) {
  const response = await send(`/quorate/console/${name}`, { ...requestOf(body), signal }).catch((error) => {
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
      throw new ApiError(`the connection to ${origin} has ended`, UNAVAILABLE);
    }

    const lines = (rest + piece.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines.filter(Boolean)) {
      const { result, error, progress } = JSON.parse(line);
      if (error) {
        throw new ApiError(error.message, error.code, error.unsent);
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
    return new ApiError(message ?? error?.message ?? error ?? text, code ?? error?.code ?? error?.grpc_code ?? 2);
  } catch {
    return new ApiError(
      text.trim() || `HTTP status ${status}`,
      { 401: UNAUTHENTICATED, 404: 5 }[status] ?? (status > 501 ? UNAVAILABLE : 2),
    );
  }
}

/**
 * Fetches a document such as the metrics, or the times of revisions, which only Quorate's members serve.
 *
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<string | null>} Null if the member has no such document.
 */
export const readDocument = (path, signal) =>
  withLogin(() => send(path, { headers: session.token ? { authorization: session.token } : {}, signal })).then(
    (response) => response.text(),
    (error) => (error.code === 5 ? null : Promise.reject(error)),
  );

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
