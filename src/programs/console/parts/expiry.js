import { ApiError, call, ifError, PERMISSION_DENIED } from './api.js';
import { compare, counted, show, toBase64, toHexId } from './bytes.js';
import { chain, commandOf, toldChange } from './command.js';
import { fill, h } from './dom.js';
import { askForm, durationField } from './form.js';
import { confirm, notify } from './notice.js';
import { redraw } from './route.js';
import { clock, duration } from './times.js';
import { readLease, write, writeIfUnchanged } from './writes.js';

/**
 * The dialogs that change when keys expire: a time to live for a key, its removal, and the revocation of a lease.
 *
 * @typedef {import('./api.js').KeyValue} KeyValue
 */

const SHOWN_KEYS = 1000;

/** etcd refuses a longer time to live. */
const MOST_SECONDS = 9e9;

/** @param {KeyValue} seen */
export async function giveTimeToLive(seen) {
  const when = h('p', { role: 'status' });
  const field = durationField({ autofocus: true });
  field.element.oninput = () => {
    const seconds = field.seconds();
    fill(when, seconds > 0 && seconds <= MOST_SECONDS && `The key will be deleted in ${duration(seconds)}, at ${end(seconds)}.`);
  };
  const fields = [
    h('p', {}, h('bdi', {}, show(seen.key))),
    seen.lease !== '0' && h('p', {}, `It leaves the lease ${toHexId(seen.lease)}, which a program may be keeping alive.`),
    field.element,
    when,
  ];
  await askForm('Delete this key after some time?', fields, { action: 'Let it expire', isDangerous: true }, async (closed) => {
    const { ID, TTL } = await write('/v3/lease/grant', { TTL: String(field.seconds()) });

    // Revoking the lease would delete the key if the put was applied after all. After any doubt, it is left to expire.
    const discard = () => call('/v3/lease/revoke', { ID }).catch(() => {});
    if (closed.aborted) {
      await discard();
      return;
    }

    try {
      if ((await attach(seen, ID)).done) {
        const grant = commandOf(['lease', 'grant', TTL], { before: 'read -r _ lease _ < <(', after: ')' });
        toldChange(chain([grant, commandOf(['put', '--ignore-value', { flag: 'lease' }, seen.key])]));
        notify(`The key expires at ${end(Number(TTL))}.`);
      } else {
        await discard();
        notifyChanged();
      }
    } catch (error) {
      if (error instanceof ApiError && error.code === PERMISSION_DENIED) {
        await discard();
        throw error;
      }

      notify(`The key may or may not expire now; its page shows any lease. ${/** @type {Error} */ (error).message}`, 'error');
    }

    redraw();
  });
}

/** @param {KeyValue} seen */
export async function makePermanent(seen) {
  const risk = 'If it is a lock or a registration, it will then outlive its program.';
  if (!(await confirm('Keep this key without a lease?', 'Keep it', h('p', {}, h('bdi', {}, show(seen.key))), h('p', {}, risk)))) {
    return;
  }

  const { done, now } = await attach(seen, '0');
  if (done && (!now || compare(now.value, seen.value) === 0)) {
    toldChange(commandOf(['put', '--ignore-value', seen.key]));
    notify('The key no longer expires.');
  } else {
    notifyChanged();
  }

  redraw();
}

/** @param {number} seconds From now. */
const end = (seconds) => clock(Date.now() / 1000 + seconds);

/** @type {(seen: KeyValue, lease: string) => ReturnType<typeof writeIfUnchanged>} */
const attach = (seen, lease) =>
  writeIfUnchanged(seen.key, seen, { request_put: { key: toBase64(seen.key), ignore_value: true, lease } });

const notifyChanged = () => notify('Somebody has written to the key meanwhile. Nothing was changed: look again.', 'error');

/**
 * Shows the keys of a lease, and revokes it if the user agrees. The API has no conditional revocation, so the keys are read again
 * just before it.
 *
 * @param {string} ID Decimal.
 */
export async function revoke(ID) {
  const id = toHexId(ID);
  const shown = await readKeys(ID);
  const isSure = await confirm(
    `Revoke the lease ${id}?`,
    shown.length ? `Revoke and delete ${counted(shown.length, 'key')}` : 'Revoke',
    h('ul', { class: 'plan', tabindex: 0 }, ...shown.slice(0, SHOWN_KEYS).map((key) => h('li', {}, h('bdi', {}, show(key))))),
    shown.length > SHOWN_KEYS && h('p', {}, `and ${counted(shown.length - SHOWN_KEYS, 'further key')}`),
    h('p', {}, shown.length ? 'These keys are deleted with it.' : 'It has no keys.'),
    h('p', {}, 'A program that holds the lease loses its locks and registrations, and may not notice that at once.'),
  );
  if (!isSure) {
    return;
  }

  const now = await readKeys(ID);
  if (now.length === shown.length && now.every((key, index) => compare(key, shown[index]) === 0)) {
    // If the lease is not found, it has just expired, or the browser has sent the request twice.
    await write('/v3/lease/revoke', { ID }).catch(ifError(/lease not found/, null));
    toldChange(commandOf(['lease', 'revoke', id]));
    notify(`The lease has ended, with ${counted(now.length, 'key')}.`);
  } else {
    notify('The lease has other keys now. It was not revoked: look again.', 'error');
  }

  redraw();
}

/** @type {(ID: string) => Promise<Uint8Array[]>} In their order. */
async function readKeys(ID) {
  const lease = await readLease(ID);
  if (!lease) {
    throw new ApiError('The lease has keys that you may not read.', PERMISSION_DENIED);
  }

  if (lease.left < 0) {
    throw new ApiError('The lease has already ended.', 5);
  }

  return lease.keys.sort(compare);
}
