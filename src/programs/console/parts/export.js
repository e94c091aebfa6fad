import { backend } from './api.js';
import { counted, show, toBase64 } from './bytes.js';
import { told } from './command.js';
import { fill, save } from './dom.js';
import { actionButton, confirm, filterWarning, notify } from './notice.js';

/**
 * Saves the keys with a prefix as `etcdctl export` does, and only if all have arrived.
 *
 * @param {string} title
 * @param {Uint8Array} prefix
 * @param {AbortSignal} signal
 * @param {string} [filter] That of the page, which an export does not apply.
 */
export function exportButton(title, prefix, signal, filter) {
  const download = async () => {
    if (filter && !(await confirm('Export without the filter?', 'Export', filterWarning(filter)))) {
      return;
    }

    /** @type {Blob[]} The browser keeps them on disk if they are many. */
    const pieces = [];
    const onProgress = (/** @type {{ text: string, count: number }} */ { text, count }) => {
      pieces.push(new Blob([text]));
      fill(button, `${count.toLocaleString('en')} keys…`);
    };
    const words = show(prefix).slice(0, 100).match(/\w+/g) ?? ['keys'];
    const name = `${words.join('-')}.json`;
    told('export', prefix, `--out=${name}`);
    const onRetry = () => (pieces.length = 0);
    try {
      const { count, revision, leased } = await backend('export', { prefix: toBase64(prefix) }, { signal, onProgress, onRetry });
      save(new Blob(pieces), name, signal);
      const leases = leased ? ` By default, an import skips the ${leased} with a lease.` : '';
      notify(`Exported ${counted(count, 'key')} at revision ${revision}.${leases}`);
    } finally {
      fill(button, title);
    }
  };
  const button = actionButton(title, download);
  return button;
}
