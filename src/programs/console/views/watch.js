import { call, PERMISSION_DENIED, toKeyValue } from '../parts/api.js';
import { counted, endOfPrefix, fromParameter, show, toBase64 } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { faultView, optional } from '../parts/fault.js';
import { glance } from '../parts/previews.js';
import { keyHref, mayRead, readableView } from '../parts/rights.js';
import { go, link } from '../parts/route.js';
import { clock, markAt, marks, timeOf } from '../parts/times.js';
import { follow } from '../parts/watch.js';

/** @typedef {import('../parts/api.js').KeyValue & { isDeleted: boolean, received: number }} Change */

/** Changes that are shown, or wait while the page is paused. Older ones leave the page, which says so. */
const MOST = 1000;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const isExact = parameters.get('exact') === '1';
  const filter = (parameters.get('filter') ?? '').toLowerCase();
  const minutes = Number(parameters.get('minutes') ?? 0);
  const keys = { key: prefix, end: isExact ? undefined : endOfPrefix(prefix) };
  if (!mayRead(keys)) {
    fill(page, h('div', { class: 'head' }, h('h1', {}, 'Watch')), controls(parameters, 0), readableView('watch'));
    return;
  }

  const times = minutes ? marks(signal) : optional('the times of revisions', marks(signal));
  let [known, last] = await Promise.all([times, currentRevision(prefix, signal)]);
  let from = Number(parameters.get('revision') ?? 0);
  let since = '';
  if (minutes && known?.length) {
    const [seconds, revision] = markAt(known, Date.now() / 1000 - 60 * minutes);
    from = revision + 1;
    since = `Since ${clock(Math.max(seconds, Math.floor(Date.now() / 1000) - 60 * minutes))}`;
  } else if (minutes) {
    since = 'This member does not record times: choose a revision';
  }

  const list = h('ol', { class: 'events', 'aria-live': 'off' });
  const hint = h('div', { class: 'hint' }, 'Changes appear here.');
  const state = h('p', { class: 'summary', role: 'status' });
  const refusalPlace = h('div');
  const rewind = h('p', { class: 'fault', role: 'alert' });
  const overflow = h('p', { class: 'news', hidden: true });
  let [isPaused, trouble] = [false, 'Connecting…'];
  /** @type {Change[]} The latest of the changes that wait. */
  let waiting = [];
  let [waitingCount, dropped] = [0, 0];
  const pause = h(
    'button',
    {
      'aria-pressed': 'false',
      onclick: () => {
        isPaused = !isPaused;
        pause.setAttribute('aria-pressed', String(isPaused));
        fill(pause, isPaused ? 'Continue' : 'Pause');
        if (!isPaused) {
          add(waiting, waitingCount);
          [waiting, waitingCount] = [[], 0];
        }

        tell();
      },
    },
    'Pause',
  );
  const clear = () => {
    fill(list);
    dropped = 0;
    overflow.hidden = true;
  };
  fill(
    page,
    h('div', { class: 'head' }, h('h1', {}, 'Watch'), state, pause, h('button', { onclick: clear }, 'Clear')),
    controls(parameters, known === null ? last : 0),
    refusalPlace,
    rewind,
    overflow,
    list,
    hint,
  );

  const tell = () =>
    fill(
      state,
      trouble ||
        (isPaused && `Paused; ${waitingCount.toLocaleString('en')} ${waitingCount === 1 ? 'change waits' : 'changes wait'}`) ||
        since ||
        (from ? `From revision ${from} on` : 'Live'),
    );
  const timeFor = (/** @type {number} */ revision, /** @type {number} */ received) =>
    timeOf(known, revision) || (revision > last ? `received ${clock(received)}` : '');
  const linkFrom = (/** @type {number} */ revision) =>
    link('watch', { ...Object.fromEntries(parameters), minutes: '', revision });
  /** @type {(changes: Change[], count: number) => void} The count includes earlier changes that are gone already. */
  const add = (changes, count) => {
    const rows = changes
      .slice(-MOST)
      .map((event) =>
        h(
          'li',
          { class: event.isDeleted && 'deleted' },
          h('span', { class: 'about time' }, timeFor(event.modified, event.received)),
          h('a', { class: 'revision', title: 'Watch from here', href: linkFrom(event.modified) }, event.modified),
          h('span', { class: 'kind' }, event.isDeleted ? 'delete' : event.version === 1 ? 'create' : 'put'),
          h('a', { href: keyHref(event.key) }, h('bdi', {}, show(event.key))),
          h('bdi', { class: 'preview' }, event.isDeleted ? '' : glance(event.key, event.value, 200)),
        ),
      );
    dropped += Math.max(0, list.children.length + count - MOST);
    list.prepend(...rows.reverse());
    while (list.children.length > MOST) {
      list.lastElementChild?.remove();
    }

    overflow.hidden = !dropped;
    fill(
      overflow,
      `Not shown: ${counted(dropped, 'earlier change')}. Narrow the prefix or the filter, or use the command below.`,
    );
  };

  const tellCommand = () => told('watch', ...(isExact ? [] : ['--prefix']), prefix, ...(from ? [`--rev=${from}`] : []));
  /** @type {Parameters<typeof follow>[2]} */
  const listeners = {
    onEvents: (arrived) => {
      const changes = arrived
        .map((event) => ({ ...toKeyValue(event.kv), isDeleted: event.type === 'DELETE', received: Date.now() / 1000 }))
        .filter((change) => !filter || show(change.key).toLowerCase().includes(filter));
      if (isPaused) {
        waiting = [...waiting, ...changes].slice(-MOST);
        waitingCount += changes.length;
      } else {
        add(changes, changes.length);
      }
    },
    onCompacted: (revision) => {
      from = revision + 1;
      since = `From revision ${from} on; what was before it is compacted`;
      tellCommand();
    },
    onRewound: (text, revision) => {
      [known, last, from, since] = [null, revision, revision + 1, ''];
      fill(rewind, text, ' The changes that were listed before may be lost.');
      tellCommand();
    },
    onState: (text, refusal) => {
      trouble = text;
      tell();
      fill(refusalPlace, refusal && faultView(refusal));
      hint.hidden = Boolean(refusal);
    },
  };
  tell();
  tellCommand();
  void follow(keys, from || last + 1, listeners, signal);
}

/**
 * @param {URLSearchParams} parameters
 * @param {number} last The last revision where times are not known; else 0.
 */
function controls(parameters, last) {
  const value = (/** @type {string} */ name) => parameters.get(name) ?? '';
  const prefix = h('input', { value: value('prefix'), placeholder: 'all', spellcheck: false });
  const filter = h('input', { value: value('filter'), placeholder: 'part of a key', spellcheck: false });
  const revision = h('input', {
    value: value('revision'),
    placeholder: 'now',
    inputmode: 'numeric',
    pattern: '\\d*',
    size: 10,
  });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const exact = value('exact') && prefix.value === value('prefix');
    go('watch', { prefix: prefix.value, filter: filter.value, revision: revision.value, exact: Boolean(exact) });
  };
  const back = { prefix: value('prefix'), exact: value('exact'), filter: value('filter') };
  return h(
    'form',
    { class: 'controls', onsubmit: submit },
    h('label', {}, 'Prefix', prefix),
    h('label', {}, 'Filter', filter),
    h('label', {}, 'From revision', revision),
    h('button', {}, 'Show'),
    last
      ? h(
          'a',
          { class: 'button', href: link('watch', { ...back, revision: Math.max(1, last - 999) }) },
          'The last 1,000 revisions',
        )
      : h('a', { class: 'button', href: link('watch', { ...back, minutes: 10 }) }, 'The last ten minutes'),
  );
}

/**
 * Counts the first watched key. Unlike Go etcd's status, that needs no more rights than the watch, and like the watch, no leader.
 *
 * @param {Uint8Array} key
 * @param {AbortSignal} signal
 * @returns {Promise<number>} 0 if the user may not read the key; the watch then says so.
 */
async function currentRevision(key, signal) {
  const request = { key: toBase64(key.length ? key : Uint8Array.of(0)), count_only: true, serializable: true };
  const { header } = await call('/v3/kv/range', request, { signal }).catch((error) =>
    error.code === PERMISSION_DENIED ? {} : Promise.reject(error),
  );
  return Number(header?.revision ?? 0);
}
