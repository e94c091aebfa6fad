import { addressFault, ApiError, refreshSession, session, UNAVAILABLE } from './parts/api.js';
import { fromParameter } from './parts/bytes.js';
import { fill, h } from './parts/dom.js';
import { clearGaps, faultView } from './parts/fault.js';
import { holdHeight, isFailing, isInUse, load, releaseHeight, repeat, showPage } from './parts/frame.js';
import { clusterView, identify } from './parts/identity.js';
import { announceNewRights, beginPage, drawAccount } from './parts/login.js';
import { isReadOnly } from './parts/mode.js';
import { dismissDialogs, notify } from './parts/notice.js';
import { mayChangeAny, mayMeasure, mayReadAny, refreshRights, under } from './parts/rights.js';
import { here, link, redraw } from './parts/route.js';
import { restoreWays } from './parts/ways.js';

/**
 * A view fills the page, and keeps it current until its signal ends it. It returns when the page is drawn. If it throws, the
 * frame shows the error, and may call it again.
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
  sizes: { title: 'Sizes', load: () => import('./views/sizes.js'), isOffered: mayMeasure },
  watch: { title: 'Watch', load: () => import('./views/watch.js'), isOffered: mayReadAny },
  leases: { title: 'Leases and locks', load: () => import('./views/leases.js') },
  users: { title: 'Users and roles', load: () => import('./views/users.js') },
  limits: { title: 'Limits', load: () => import('./views/limits.js') },
  load: { title: 'Load', load: () => import('./views/load.js') },
  calls: { title: 'Calls', load: () => import('./views/calls.js') },
  maintenance: { title: 'Maintenance', load: () => import('./views/maintenance.js') },
};

const SESSION_INTERVAL = 2000;

let leaving = new AbortController();
let drawnAddress = '';

/** @param {string} current */
function drawNavigation(current) {
  const nav = /** @type {HTMLElement} */ (document.getElementById('nav'));
  const links = Object.entries(views)
    .filter(([, each]) => !each.under && (each.isOffered?.() ?? true))
    .map(([name, each]) => h('a', { href: link(name), 'aria-current': name === current && 'page' }, each.title));
  if (links.length !== nav.children.length || links.some((each, index) => !each.isEqualNode(nav.children[index]))) {
    fill(nav, links);
    nav.querySelector('[aria-current=page]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }
}

function draw() {
  if (addressFault) {
    showPage(faultView(new Error(addressFault)));
    return;
  }

  const place = here();
  const known = views[place.view] ?? views.members;
  leaving.abort();
  leaving = new AbortController();
  dismissDialogs();
  beginPage();
  const { signal } = leaving;
  const current = known.under ?? (views[place.view] ? place.view : 'members');
  document.title = `${known.title} – Quorate console`;
  drawNavigation(current);
  if (location.hash === drawnAddress) {
    holdHeight();
  } else {
    releaseHeight();
  }

  drawnAddress = location.hash;
  showPage(h('p', { class: 'loading' }, 'Loading…'));
  let attempt = new AbortController();
  void load(() => {
    attempt.abort();
    attempt = new AbortController();
    return drawView(known, current, place.parameters, AbortSignal.any([signal, attempt.signal]));
  }, signal);
}

/**
 * @param {Page} known
 * @param {string} current The entry of the navigation.
 * @param {URLSearchParams} parameters
 * @param {AbortSignal} signal
 */
async function drawView(known, current, parameters, signal) {
  clearGaps();

  // A page can do without the rights, but not without its host. Browsers do not fetch a module again that has failed to load.
  const areRightsKnown = await refreshRights().then(
    () => !session.lacksLeader,
    (error) => (error.isUnanswered ? Promise.reject(error) : false),
  );
  const { view } = await known.load().catch(() => {
    throw new ApiError('This page could not be loaded. If that lasts, reload the tab.', UNAVAILABLE);
  });
  signal.throwIfAborted();
  drawAccount();
  drawNavigation(current);
  restoreWays();
  void drawCluster();
  followSession(areRightsKnown, signal);

  // Each view gets a new element. A view that still waits for a response when the user leaves it can then not write into the next
  // one.
  const content = h('div');
  showPage(content);
  if (!isReadOnly && known.mayWrite?.(fromParameter(parameters.get('prefix') ?? '')) === false) {
    fill(content, h('div', { class: 'head' }, h('h1', {}, known.title)), h('p', {}, 'You may not change these keys.'));
    return;
  }

  await view(content, parameters, signal);
}

async function drawCluster() {
  await identify();
  fill(/** @type {HTMLElement} */ (document.getElementById('cluster')), clusterView());
}

/**
 * While there is trouble, asks whether the cluster has a leader, which the frame shows. Afterwards, it reads the rights that
 * could not be read during the trouble.
 *
 * @param {boolean} areRightsKnown
 * @param {AbortSignal} signal
 */
function followSession(areRightsKnown, signal) {
  const check = async () => {
    if (session.lacksLeader || isFailing()) {
      await refreshSession();
    }

    if (areRightsKnown || session.lacksLeader) {
      return;
    }

    const haveChanged = await refreshRights();
    areRightsKnown = true;
    if (signal.aborted) {
      return;
    }

    if (!haveChanged) {
      await drawCluster();
    } else if (isInUse()) {
      announceNewRights();
    } else {
      redraw();
    }
  };
  void repeat(check, SESSION_INTERVAL, signal);
}

addEventListener('hashchange', draw);
document.querySelector('.skip')?.addEventListener('click', (event) => {
  // Following this link would change the address, and "#main" names no view.
  event.preventDefault();
  document.getElementById('main')?.focus();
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
