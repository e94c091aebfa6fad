import { backend } from '../parts/api.js';
import { fromBase64, show, size } from '../parts/bytes.js';
import { isUnsupported, notesView } from '../parts/calls.js';
import { told } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { repeat } from '../parts/frame.js';
import { LiveTable } from '../parts/table.js';

/** @typedef {{ kind: string, subject: string, max: number, used: number, refusals: number }} Limit */

/** @type {(limit: Limit, amount: number) => string} */
const amountOf = ({ kind }, amount) => (kind.includes('bytes') ? size(amount) : amount.toLocaleString('en'));

/** @param {Limit} limit */
function share({ used, max }) {
  const part = max === 0 ? 1 : used / max;
  const text = h('span', { class: part >= 0.9 && 'bad' }, ` ${Math.floor(100 * part)} %`);
  return [h('progress', { value: String(Math.min(part, 1)), 'aria-label': 'Share in use' }), text];
}

/** @type {import('../main.js').View} */
export function view(page, _, signal) {
  const table = new LiveTable(
    '',
    [
      {
        title: 'For',
        cell: (/** @type {Limit} */ { kind, subject }) => [
          kind === 'bytes' || kind === 'keys' ? 'prefix ' : 'user ',
          h('bdi', {}, show(fromBase64(subject))),
        ],
        state: ({ subject }) => subject,
        isHeading: true,
      },
      { title: 'Limit', cell: ({ kind }) => kind },
      { title: 'Used', cell: (limit) => amountOf(limit, limit.used), isNumber: true },
      { title: 'Maximum', cell: (limit) => amountOf(limit, limit.max), isNumber: true },
      { title: 'Share', cell: share, state: ({ used, max }) => `${used}/${max}` },
      { title: 'Refusals', cell: ({ refusals }) => refusals, isNumber: true },
    ],
    ({ kind, subject }) => `${kind} ${subject}`,
  );
  const summary = h('p', { class: 'summary' });
  const gaps = h('div');
  fill(page, h('div', { class: 'head' }, h('h1', {}, 'Limits'), summary), gaps, table.element);
  told('limit', 'list');
  const update = async () => {
    const { limits, notes } = await backend('limits', {}, { signal }).catch((error) =>
      isUnsupported(error) ? {} : Promise.reject(error),
    );
    table.element.hidden = !limits;
    if (!limits) {
      fill(summary, 'Go etcd has no limits for users or prefixes.');
      return;
    }

    fill(summary, limits.length ? 'The highest use at any member, and the refusals of all.' : 'Set one with etcdctl limit set.');
    fill(gaps, notesView(notes));
    table.update(limits);
  };
  void repeat(update, 1000, signal);
}
