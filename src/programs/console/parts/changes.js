import { ApiError, backend, call, session, UNAVAILABLE } from './api.js';
import { administer, judgedMembers } from './cluster.js';
import { copyable, quote, tell, told } from './command.js';
import { addAtGateway, callMember, planStartAtGateway } from './direct.js';
import { fill, h } from './dom.js';
import { dependsOn } from './identity.js';
import { ask, confirm, inform, notify } from './notice.js';

/**
 * What the page of members can change, with the dialogs for it.
 *
 * @typedef {import('./cluster.js').Member} Member
 * @typedef {{ name: string, peerUrl: string, clientUrl: string, isLearner: boolean }} Newcomer
 */

/** After this long, a move of the leadership is given up, so that it does not surprise anybody much later. */
const MOVE_MS = 15_000;

/** @param {Member} member */
export async function promote(member) {
  await administer(() => call('/v3/cluster/member/promote', { ID: member.decimal }));
  told('member', 'promote', member.id);
  notify(`${member.name} votes now.`);
}

/**
 * Only the leader can hand leadership over.
 *
 * @param {Member} member
 */
export async function moveLeader(member) {
  const leader = await administer(async () => {
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(new ApiError('The move of the leadership has timed out', UNAVAILABLE)), MOVE_MS);
    try {
      const found = (await judgedMembers(limit.signal)).list.find((each) => each.isLeader);
      if (!found) {
        throw new ApiError('the cluster has no leader', UNAVAILABLE);
      }

      await callMember(found.decimal, '/v3/maintenance/transfer-leadership', { targetID: member.decimal }, limit.signal);
      return found;
    } finally {
      clearTimeout(timer);
    }
  });
  tell(['move-leader', member.id], { endpoint: leader.clientUrls[0] });
  notify(`${member.name} leads now.`);
}

/** @param {Member} member One that is about to leave the cluster. */
const servingWarning = ({ decimal, name }) =>
  dependsOn(decimal) &&
  h(
    'p',
    { class: 'fault' },
    `This console works through ${name}, and stops when ${name} is removed. Use that of another member.`,
  );

/** @param {Member} member */
export async function remove(member) {
  const label = member.name || member.peerUrls.join(', ');
  const effect = `Member ${member.id} leaves the cluster, and its process ends.`;
  if (member.obstacle) {
    await inform(`${label} cannot be removed`, h('p', {}, member.obstacle));
  } else if (await confirm(`Remove ${label}?`, 'Remove', servingWarning(member), h('p', {}, effect))) {
    await administer(async () => {
      // The page may be many seconds old, above all while another member hangs.
      const obstacle = (await judgedMembers()).list.find(({ id }) => id === member.id)?.obstacle;
      if (obstacle) {
        throw new ApiError(`${label} was not removed. ${obstacle}`, UNAVAILABLE);
      }

      await call('/v3/cluster/member/remove', { ID: member.decimal });
    });
    told('member', 'remove', member.id);
    notify(`${label} was removed.`);
  }
}

/** @type {(newcomer: Newcomer) => Promise<{ command: string[] }>} For a member that waits to be started. It changes nothing. */
const planStart = (newcomer) => (session.hasRoutes ? backend('members/start', newcomer) : planStartAtGateway(newcomer));

export async function add() {
  const addNow = async (/** @type {Newcomer} */ newcomer) => {
    const voters = (await judgedMembers()).list.filter((each) => !each.isLearner);
    const stops = !newcomer.isLearner && 2 * voters.filter((each) => each.isUp).length <= voters.length + 1;
    const risk =
      'A new voter counts for the quorum at once, so the cluster serves nothing until it runs. A learner stops nothing.';
    if (stops && !(await confirm(`Stop the cluster until ${newcomer.name} runs?`, 'Add it and stop', h('p', {}, risk)))) {
      throw new Error('Nothing was added.');
    }

    const added = await administer(() => (session.hasRoutes ? backend('members/add', newcomer) : addAtGateway(newcomer)));
    told('member', 'add', newcomer.name, `--peer-urls=${newcomer.peerUrl}`, ...(newcomer.isLearner ? ['--learner'] : []));
    return added;
  };
  const ways =
    'With “Show the command”, a member of Quorate adds itself, gets all data, and then votes. “Add it now” is for Go etcd, and ' +
    'for a learner that you promote later.';
  await showStart(
    session.hasRoutes
      ? askForNewcomer(
          'Add a member',
          [about(ways)],
          {},
          { 'Show the command': (each) => backend('members/join', each), 'Add it now': addNow },
        )
      : askForNewcomer('Add a member', [about('Unless it is a learner, it counts for the quorum at once.')], {}, { Add: addNow }),
  );
}

/** @param {Member} member One that was added, and has not been started. The cluster does not know its name yet. */
export const startCommand = ({ peerUrls: [peerUrl] }) =>
  showStart(
    askForNewcomer(
      'Start a member',
      [about('It was added already.')],
      { peerUrl, isAdded: true },
      { 'Show the command': planStart },
    ),
  );

/** @param {Promise<{ name: string, command: string[] } | null>} answer */
async function showStart(answer) {
  const start = await answer;
  if (start) {
    await inform(
      `Start ${start.name} on its host`,
      ...startView(start.command),
      h('p', {}, 'Its row turns green when it has joined.'),
    );
  }
}

/**
 * The host runs `etcdctl member replace` while a dialog is open.
 *
 * @param {Member} old
 */
export async function replace(old) {
  if (!session.hasRoutes) {
    await inform(`Replace ${old.name}`, h('p', {}, 'With this member, that needs etcdctl console or etcdctl member replace.'));
    return;
  }

  const effect = old.isUp
    ? `${old.name} stays until the new member votes. Then it is removed, and its process ends.`
    : `If ${old.name} stays down, it is removed first, and cannot come back with its data.`;
  const ended = new AbortController();
  let isOver = false;
  const commands = h('div');
  const hint = h('p', {}, 'Closing this dialog stops the replacement. The command at the bottom of the page continues it.');
  const progress = h('p', { role: 'status' });
  const fault = h('p', { class: 'fault', role: 'alert' });

  /** @type {(newcomer: Newcomer) => Promise<object>} The form stays until the first step, so that it can show a refusal. */
  const begin = (newcomer) =>
    new Promise((resolve, reject) => {
      const { name, peerUrl } = newcomer;
      const onProgress = (/** @type {{ text: string, command?: string[], goCommand?: string[] }} */ step) => {
        resolve({});
        fill(progress, `${step.text}.`);
        if (step.command) {
          const forGo = step.goCommand && h('details', {}, h('summary', {}, 'For Go etcd'), commandView(step.goCommand));
          const emptied = `If that host has the data directory of ${old.name}, move it away first. The new member must start empty.`;
          fill(commands, h('p', {}, `Start ${name} on its host:`), startView(step.command), h('p', {}, emptied), forGo);
        }
      };
      fill(fault);
      told('member', 'replace', old.id, `--name=${name}`, ...(peerUrl ? [`--peer-urls=${peerUrl}`] : []));
      backend('members/replace', { ...newcomer, member: old.decimal }, { signal: ended.signal, onProgress }).then(
        () => {
          isOver = true;
          commands.hidden = hint.hidden = true;
          onProgress({ text: `${name} has replaced ${old.name}` });
        },
        (error) => {
          fill(fault, error.message);
          reject(error);
        },
      );
    });
  if (
    await askForNewcomer(`Replace ${old.name}?`, [servingWarning(old), about(effect)], old.isUp ? {} : successorOf(old), {
      Replace: begin,
    })
  ) {
    await inform(`Replacing ${old.name}`, commands, hint, progress, fault);
    if (!isOver) {
      notify(`The replacement of ${old.name} has stopped. etcdctl member replace continues it.`, 'error');
    }
  }

  ended.abort();
}

/**
 * A dead member usually comes back on its own host. A client URL on another host may be that of a load balancer.
 *
 * @param {Member} old
 */
function successorOf({ name, peerUrls: [peerUrl], clientUrls }) {
  const hostOf = (/** @type {string} */ url) => URL.canParse(url) && new URL(url).hostname;
  return { name, peerUrl, clientUrl: clientUrls.find((url) => hostOf(url) === hostOf(peerUrl)) };
}

/** @param {string} text */
const about = (text) => h('p', { class: 'about' }, text);

/** @param {string[]} words Each flag after the first gets a line. */
const commandView = (words) =>
  copyable(words.map((word, index) => (index > 1 && word.startsWith('--') ? '\\\n  ' : '') + quote(word)).join(' '));

/** @param {string[]} words */
const startView = (words) => [
  commandView(words),
  !session.hasRoutes && h('p', {}, 'Add --listen-peer-urls and --listen-client-urls for that host.'),
  h('p', {}, 'Add the flags that the other members have, such as those for TLS and compaction.'),
  session.user &&
    words.includes('--join') &&
    h('p', {}, 'Add --join-user and --join-password-file for a user with the role root.'),
];

/**
 * @template {object} T
 * @param {string} title
 * @param {import('./dom.js').Child[]} effect
 * @param {Partial<Newcomer> & { isAdded?: boolean }} known It is only proposed, except for the peer URL of an added member.
 * @param {Record<string, (newcomer: Newcomer) => Promise<T>>} actions By their buttons.
 * @returns {Promise<(T & { name: string }) | null>}
 */
function askForNewcomer(title, effect, known, actions) {
  const name = h('input', {
    required: true,
    pattern: '(?!-)[^=,\\s]+',
    placeholder: 'etcd04',
    autofocus: true,
    value: known.name ?? '',
  });
  const pattern = 'https?://.+:\\d+';
  const required = !session.hasRoutes;
  const optional = required ? '' : ' (optional)';
  const peer = h('input', { type: 'url', pattern, required, placeholder: 'http://192.168.10.117:2380' });
  Object.assign(peer, known.peerUrl && { value: known.peerUrl, readOnly: Boolean(known.isAdded) });
  const client = h('input', { type: 'url', pattern, required, placeholder: !required && 'the same host, one port lower' });
  client.value = known.clientUrl ?? '';

  // The proposed client URL belongs to the proposed peer URL.
  peer.oninput = () => client.value === known.clientUrl && (client.value = '');
  const learner = h('input', { type: 'checkbox' });
  const asLearner = session.hasRoutes
    ? 'with “Add it now”, you can promote it; otherwise it is a read replica, and never votes'
    : 'it does not vote until you promote it';
  const fault = h('p', { class: 'fault', role: 'alert' });
  const isReplacement = 'Replace' in actions;
  return ask(title, (close) => {
    const submit = async (/** @type {SubmitEvent} */ event) => {
      event.preventDefault();
      event.submitter?.toggleAttribute('disabled', true);
      try {
        const newcomer = { name: name.value, peerUrl: peer.value, clientUrl: client.value, isLearner: learner.checked };
        close({ name: name.value, ...(await actions[event.submitter?.textContent ?? ''](newcomer)) });
      } catch (error) {
        fill(fault, /** @type {Error} */ (error).message);
        if (!fault.isConnected) {
          notify(fault.textContent, 'error');
        }

        event.submitter?.toggleAttribute('disabled', false);
      }
    };
    const main = isReplacement ? 'danger' : 'main';
    return [
      h(
        'form',
        { onsubmit: submit },
        effect,
        h('label', {}, isReplacement ? 'Name of the new member' : 'Name', name),
        h('label', {}, `Peer URL${optional}`, peer),
        h('label', {}, `Client URL${optional}`, client),
        !isReplacement && !known.isAdded && h('label', { class: 'check' }, learner, `As a learner: ${asLearner}`),
        fault,
        h(
          'div',
          { class: 'buttons' },
          h('button', { type: 'button', onclick: () => close(null) }, 'Cancel'),
          Object.keys(actions).map((text, index) => h('button', { class: index === 0 && main }, text)),
        ),
      ),
    ];
  });
}
