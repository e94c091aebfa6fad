import { observer, requestToken, session } from './api.js';
import { fill, h } from './dom.js';
import { optional, outageView, showGap } from './fault.js';
import { askForm } from './form.js';
import { whileLoginIsOpen } from './frame.js';
import { confirm, unfinished } from './notice.js';
import { refreshRights } from './rights.js';
import { redraw } from './route.js';
import { forgetWays } from './ways.js';

/**
 * Whether a call has been refused for lack of a login. The page does not ask the cluster whether authentication is on, because
 * that call writes to the Raft log.
 */
let hasUsers = false;

/** @type {Promise<boolean> | null} A user who closes the dialog is asked again on the next page, not on the same one. */
let asking = null;

observer.askForLogin = () => (asking ??= askForLogin(false));

let isCheckingRights = false;

// Drawing the page again unasked would close its dialogs, and remove the error that the user has yet to read.
observer.onDenied = async () => {
  if (!isCheckingRights) {
    isCheckingRights = true;
    if (await optional('your rights', refreshRights())) {
      announceNewRights();
    }

    isCheckingRights = false;
  }
};

export const announceNewRights = () =>
  showGap('changed rights', 'Your rights have changed. ', h('button', { onclick: redraw }, 'Show what you may do now'));

export const beginPage = () => void (asking = null);

export function drawAccount() {
  fill(
    /** @type {HTMLElement} */ (document.getElementById('account')),
    h('span', {}, session.user),
    hasUsers && !session.token && h('button', { class: 'plain', onclick: () => (asking = askForLogin(true)) }, 'Log in'),
    session.user && session.canLogIn && h('button', { onclick: logOut }, 'Log out'),
  );
}

/**
 * Loads the console anew, without the address of the page. That ends everything which holds data of this user: commands, notices,
 * edits and running work. For the same reason, another user can log in only after this.
 */
async function logOut() {
  const loss = h('p', {}, 'Edits that are not saved are lost, and writes that are still running stop.');
  if (unfinished.size === 0 || (await confirm('Log out?', 'Log out', loss))) {
    unfinished.clear();
    forgetWays();
    Object.assign(session, { token: '', password: null });
    document.body.replaceChildren();
    history.replaceState(null, '', location.pathname + location.search);
    location.reload();
  }
}

/**
 * The requests that wait for the login continue afterwards, so the page is drawn again only if it was made for somebody else.
 *
 * @param {boolean} hasPageFailed Whether its requests have given up already.
 */
async function askForLogin(hasPageFailed) {
  hasUsers = true;
  const { user } = session;
  const name = h('input', { name: 'name', autocomplete: 'username', required: true, autofocus: !user, value: user });
  name.readOnly = user !== '';
  const password = h('input', { name: 'password', type: 'password', autocomplete: 'current-password', autofocus: Boolean(user) });
  const hint =
    location.protocol === 'https:' && h('p', { class: 'about' }, 'To be the user of a certificate, run etcdctl console.');
  const other = user && h('p', {}, h('button', { type: 'button', onclick: logOut }, 'Log in as somebody else'));
  const fields = [outageView(), h('label', {}, 'User', name), h('label', {}, 'Password', password), hint, other];
  const dialog = askForm('Log in', fields, { action: 'Log in' }, async () => {
    const login = { user: name.value, password: password.value };
    return Object.assign(session, login, { token: await requestToken(login.user, login.password) });
  });
  const isDone = await whileLoginIsOpen(dialog);
  drawAccount();
  if (!isDone) {
    return false;
  }

  asking = null;
  if (hasPageFailed || !user || (await optional('your rights', refreshRights()))) {
    redraw();
  }

  return true;
}
