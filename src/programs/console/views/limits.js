import { ApiError, call } from '../parts/api.js';
import { fromBase64, show, size } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h, repeat } from '../parts/dom.js';
import { LiveTable } from '../parts/table.js';

/** @typedef {{ kind: string, subject: string, max: string, used?: string, refusals?: string }} Limit As the gateway has it. */

/** @type {(limit: Limit, amount?: string) => string} */
const amountOf = ({ kind }, amount = '0') => (kind === 'BYTES' ? size(Number(amount)) : Number(amount).toLocaleString('en'));

/** @param {Limit} limit */
function share({ used = '0', max }) {
  const part = max === '0' ? 1 : Number(used) / Number(max);
  const text = h('span', { class: part >= 0.9 && 'bad' }, ` ${Math.floor(100 * part)} %`);
  return [h('progress', { value: String(Math.min(part, 1)), 'aria-label': 'Share in use' }), text];
}

/** @type {import('../main.js').View} */
export async function view(page, _, signal) {
  const table = new LiveTable(
    '',
    [
      {
        title: 'For',
        cell: (/** @type {Limit} */ { kind, subject }) => [
          kind === 'BYTES' || kind === 'KEYS' ? 'prefix ' : 'user ',
          h('bdi', {}, show(fromBase64(subject))),
        ],
        state: ({ subject }) => subject,
        isHeading: true,
      },
      { title: 'Limit', cell: ({ kind }) => kind.toLowerCase().replaceAll('_', ' ') },
      { title: 'Used', cell: (limit) => amountOf(limit, limit.used), isNumber: true },
      { title: 'Maximum', cell: (limit) => amountOf(limit, limit.max), isNumber: true },
      { title: 'Share', cell: share, state: ({ used, max }) => `${used}/${max}` },
      { title: 'Refusals', cell: ({ refusals = '0' }) => refusals, isNumber: true },
    ],
    ({ kind, subject }) => `${kind} ${subject}`,
  );
  const summary = h('p', { class: 'summary' });
  const fault = h('p', { class: 'fault', role: 'alert' });
  fill(page, h('div', { class: 'head' }, h('h1', {}, 'Limits'), summary), fault, table.element);
  told('limit', 'list');
  const update = async () => {
    const { limits = [] } = await call('/v3/limit/list', {}, { signal }).catch((error) => {
      if (error instanceof ApiError && [5, 12].includes(error.code)) {
        return { limits: null };
      }

      throw error;
    });
    table.element.hidden = !limits;
    if (!limits) {
      fill(summary, 'Go etcd has no limits for users or prefixes.');
      return;
    }

    fill(summary, limits.length ? 'Writes, watchers and refusals are those of this member.' : 'Set one with etcdctl limit set.');
    table.update(limits);
  };
  await repeat(update, 1000, signal, fault);
}
