import { fromParameter } from '../parts/bytes.js';
import { drawCalls } from '../parts/calls.js';
import { choice, fill, h } from '../parts/dom.js';
import { load } from '../parts/frame.js';
import { link } from '../parts/route.js';

const ROWS = 100;
const ALL_BUT_LOGINS = 'write,delete,admin,failed,slow';
const ABOUT_READS = 'Reads are recorded only if they were slow or refused.';

const KINDS = {
  '': 'Automatic',
  all: 'All recorded calls',
  write: 'Writes',
  delete: 'Deletions',
  admin: 'Administration',
  failed: 'Failed or refused',
  slow: 'Slow',
  login: 'Logins',
};

/** @type {Record<string, string>} */
const HINTS = {
  'delete,admin': 'Deletions, lease expiries and administrative changes. A key or a caller selects all kinds but logins.',
  all: ABOUT_READS,
  [ALL_BUT_LOGINS]: ABOUT_READS,
  slow: 'Queue is the time until a write entered the log, commit until a quorum had stored it, and apply until it took effect.',
};

/** @type {import('../main.js').View} */
export function view(page, parameters, signal) {
  const key = h('input', { placeholder: 'all', value: parameters.get('key') ?? '' });
  const match = choice({ '': 'Prefix', 1: 'Exact' }, parameters.get('exact') ?? '');
  const user = h('input', { placeholder: 'all', value: parameters.get('user') ?? '' });
  const kinds = choice(KINDS, parameters.get('kind') ?? '');
  const results = h('div', { class: 'calls' });

  // An input field drops line breaks, which a key may contain. So the value from the address is used until the user edits the
  // field.
  const chosen = Object.fromEntries(parameters);
  for (const [name, field] of Object.entries({ key, exact: match, user, kind: kinds })) {
    field.addEventListener('input', () => (chosen[name] = field.value));
  }

  const draw = async () => {
    const kind = chosen.kind || (chosen.key || chosen.user ? ALL_BUT_LOGINS : 'delete,admin');
    const selection = { key: fromParameter(chosen.key ?? ''), isPrefix: !chosen.exact, user: chosen.user, kind, limit: ROWS };
    const list = h('div');
    fill(results, Object.hasOwn(HINTS, kind) && h('p', { class: 'hint' }, HINTS[kind]), list);
    await drawCalls(list, selection, { signal });
  };
  let shown = new AbortController();
  const show = () => {
    shown.abort();
    shown = new AbortController();
    void load(draw, AbortSignal.any([signal, shown.signal]));
  };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    history.replaceState(null, '', link('calls', chosen));
    show();
  };
  const labels = Object.entries({ Key: key, Match: match, Caller: user, Kind: kinds }).map((each) => h('label', {}, each));
  fill(
    page,
    h('div', { class: 'head' }, h('h1', {}, 'Calls')),
    h('form', { class: 'controls', onsubmit }, labels, h('button', {}, 'Show')),
    results,
  );
  show();
}
