import { backend } from './api.js';
import { counted, show, toBase64 } from './bytes.js';
import { told } from './command.js';
import { fill, h, save } from './dom.js';
import { notify } from './notice.js';

/**
 * Saves the keys with a prefix as `etcdctl export` does, and only if all have arrived.
 *
 * @param {string} title
 * @param {Uint8Array} prefix
 * @param {AbortSignal} signal
 */
export function exportButton(title, prefix, signal) {
  const onclick = async () => {
    /** @type {Blob[]} The browser keeps them on disk if they are many. */
    const pieces = [];
    const onProgress = (/** @type {{ text: string, count: number }} */ { text, count }) => {
      pieces.push(new Blob([text]));
      fill(button, `${count.toLocaleString('en')} keys…`);
    };
    const words = show(prefix).slice(0, 100).match(/\w+/g) ?? ['keys'];
    const name = `${words.join('-')}.json`;
    told('export', prefix, `--out=${name}`);
    button.disabled = true;
    try {
      const { count, revision, leased } = await backend('export', { prefix: toBase64(prefix) }, { signal, onProgress });
      save(new Blob(pieces), name, signal);
      const leases = leased ? ` By default, an import skips the ${leased} with a lease.` : '';
      notify(`Exported ${counted(count, 'key')} at revision ${revision}.${leases}`);
    } finally {
      button.disabled = false;
      fill(button, title);
    }
  };
  const button = h('button', { onclick }, title);
  return button;
}
