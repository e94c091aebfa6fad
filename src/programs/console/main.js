import { addressFault, ApiError } from './parts/api.js';
import { fromParameter } from './parts/bytes.js';
import { fill, h } from './parts/dom.js';
import { clearGaps, faultView, optional } from './parts/fault.js';
import { clusterView, identify } from './parts/identity.js';
import { beginPage, drawAccount } from './parts/login.js';
import { isReadOnly } from './parts/mode.js';
import { dismissDialogs, notify } from './parts/notice.js';
import { mayChangeAny, mayReadAny, refreshRights, under } from './parts/rights.js';
import { here, link } from './parts/route.js';

/**
 * A view fills the page until its signal ends it.
 *
 * @typedef {(page: HTMLElement, parameters: URLSearchParams, signal: AbortSignal) => void | Promise<void>} View
 */

/**
 * @typedef {object} Page
 * @property {string} title
 * @property {() => Promise<{ view: View }>} load
 * @property {string} [under] The entry of the navigation to which it belongs, if it has none of its own.
 * @property {() => boolean} [isOffered] Whether the navigation has it.
 * @property {(prefix: Uint8Array) => boolean} [mayWrite] For a page whose only purpose is to write.
 */

/** @type {Record<string, Page>} */
const views = {
  members: { title: 'Members', load: () => import('./views/members.js') },
  keys: { title: 'Keys', load: () => import('./views/keys.js'), isOffered: mayReadAny },
  key: { title: 'Key', load: () => import('./views/key.js'), under: 'keys' },
  changes: { title: 'Changes', load: () => import('./views/changes.js'), under: 'keys' },
  undo: {
    title: 'Undo',
    load: () => import('./views/undo.js'),
    under: 'keys',
    mayWrite: (prefix) => mayChangeAny(under(prefix)),
  },
  import: { title: 'Import', load: () => import('./views/import.js'), under: 'keys', mayWrite: () => mayChangeAny() },
  sizes: { title: 'Sizes', load: () => import('./views/sizes.js') },
  watch: { title: 'Watch', load: () => import('./views/watch.js'), isOffered: mayReadAny },
  leases: { title: 'Leases and locks', load: () => import('./views/leases.js') },
  users: { title: 'Users and roles', load: () => import('./views/users.js') },
  limits: { title: 'Limits', load: () => import('./views/limits.js') },
  load: { title: 'Load', load: () => import('./views/load.js') },
  calls: { title: 'Calls', load: () => import('./views/calls.js') },
  maintenance: { title: 'Maintenance', load: () => import('./views/maintenance.js') },
};

const page = /** @type {HTMLElement} */ (document.getElementById('main'));
let leaving = new AbortController();

/** @param {string} current */
function drawNavigation(current) {
  fill(
    /** @type {HTMLElement} */ (document.getElementById('nav')),
    Object.entries(views)
      .filter(([, each]) => !each.under && (each.isOffered?.() ?? true))
      .map(([name, each]) => h('a', { href: link(name), 'aria-current': name === current && 'page' }, each.title)),
  );
  document.querySelector('#nav [aria-current=page]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
}

async function draw() {
  if (addressFault) {
    fill(page, faultView(new Error(addressFault)));
    return;
  }

  const place = here();
  const known = views[place.view] ?? views.members;
  leaving.abort();
  leaving = new AbortController();
  dismissDialogs();
  clearGaps();
  beginPage();
  const { signal } = leaving;
  const current = known.under ?? (views[place.view] ? place.view : 'members');
  document.title = `${known.title} – Quorate console`;
  drawNavigation(current);
  const couldRead = mayReadAny();
  const [{ view }] = await Promise.all([known.load(), optional('your rights', refreshRights())]);
  drawAccount();
  void identify().then(() => fill(/** @type {HTMLElement} */ (document.getElementById('cluster')), clusterView()));
  if (signal.aborted) {
    return;
  }

  if (mayReadAny() !== couldRead) {
    drawNavigation(current);
  }

  // Each view gets a new element. A view that still waits for a response when the user leaves it can then not write into the next
  // one.
  const content = h('div');
  fill(page, content);
  if (!isReadOnly && known.mayWrite?.(fromParameter(place.parameters.get('prefix') ?? '')) === false) {
    fill(content, h('div', { class: 'head' }, h('h1', {}, known.title)), h('p', {}, 'You may not change these keys.'));
    return;
  }

  try {
    await view(content, place.parameters, signal);
  } catch (error) {
    if (!signal.aborted) {
      content.append(faultView(/** @type {Error} */ (error)));
    }
  }
}

addEventListener('hashchange', draw);
document.querySelector('.skip')?.addEventListener('click', (event) => {
  // Following this link would change the address, and "#main" names no view.
  event.preventDefault();
  page.focus();
});
addEventListener('unhandledrejection', (event) => {
  if (event.reason?.name !== 'AbortError') {
    notify(event.reason?.message ?? String(event.reason), 'error');
  }

  if (event.reason instanceof ApiError) {
    // The user has been told. A member's refusal is not a bug in the page, so the browser need not log it.
    event.preventDefault();
  }
});
draw();
