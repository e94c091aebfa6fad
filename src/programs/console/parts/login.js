import { observer, refreshSession, requestToken, session } from './api.js';
import { fill, h } from './dom.js';
import { optional, outageView } from './fault.js';
import { askForm } from './form.js';
import { redraw } from './route.js';

/**
 * Whether a call has been refused for lack of a login. The page does not ask the cluster whether authentication is on, because
 * that call writes to the Raft log.
 */
let hasUsers = false;

/** @type {Promise<boolean> | null} A user who closes the dialog is asked again on the next page, not on the same one. */
let asking = null;

observer.askForLogin = () => (asking ??= askForLogin(false));

export const beginPage = () => void (asking = null);

export function drawAccount() {
  fill(
    /** @type {HTMLElement} */ (document.getElementById('account')),
    session.token || !session.canLogIn
      ? [h('span', {}, session.user), session.canLogIn && h('button', { onclick: logOut }, 'Log out')]
      : hasUsers && h('button', { class: 'plain', onclick: () => (asking = askForLogin(true)) }, 'Log in'),
  );
}

function logOut() {
  Object.assign(session, { user: '', token: '', password: null });
  redraw();
}

/**
 * The requests that wait for the login continue afterwards, so the page is drawn again only if it was made for somebody else.
 *
 * @param {boolean} hasPageFailed Whether its requests have given up already.
 */
async function askForLogin(hasPageFailed) {
  hasUsers = true;
  const { user, isRoot } = session;
  const name = h('input', { name: 'name', autocomplete: 'username', required: true, autofocus: !user, value: user });
  const password = h('input', { name: 'password', type: 'password', autocomplete: 'current-password', autofocus: Boolean(user) });
  const hint =
    location.protocol === 'https:' && h('p', { class: 'about' }, 'To be the user of a certificate, run etcdctl console.');
  const fields = [outageView(), h('label', {}, 'User', name), h('label', {}, 'Password', password), hint];
  const isDone = await askForm('Log in', fields, { action: 'Log in' }, async () => {
    const login = { user: name.value, password: password.value };
    return Object.assign(session, login, { token: await requestToken(login.user, login.password) });
  });
  drawAccount();
  if (!isDone) {
    return false;
  }

  asking = null;
  const isSame = !hasPageFailed && user === session.user;
  if (isSame) {
    await optional('your rights', refreshSession());
  }

  if (!isSame || isRoot !== session.isRoot) {
    redraw();
  }

  return true;
}
