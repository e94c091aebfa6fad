import { range } from './api.js';
import { fill, h } from './dom.js';
import { kubernetesObject, summary } from './protobuf.js';

/** The beginnings of values in lists, which anybody who passes the screen can read. */

/** A cookie keeps the choice, because it holds for all ports of a host, and `etcdctl console` has another port at each start. */
const COOKIE = 'quorate-previews=off';
let isOn = !document.cookie.split('; ').includes(COOKIE);

/** The bytes of a value that a row of keys shows. */
export const PREVIEW_BYTES = 160;

/** The API sends only whole values. After this many bytes, further previews wait until the user asks for one. */
const BUDGET_BYTES = 4e6;
const READS_AT_ONCE = 3;

const HIDDEN = 'secret, not shown';
const singleBytes = new TextDecoder('latin1');

/** @param {Uint8Array} key Kubernetes keeps its secrets in a folder of that name, whatever its --etcd-prefix is. */
const isAmongSecrets = (key) => singleBytes.decode(key).includes('/secrets/');

/** @param {Uint8Array} value An encrypted object of Kubernetes, or a Secret in protobuf, JSON, YAML or CBOR. */
const isSecret = (value) =>
  kubernetesObject(value)?.kind === 'Secret' || /^k8s:enc:|kind.{1,6}Secret/s.test(singleBytes.decode(value));

/** The signs of a credential in a key or a value. They are often wrong, so a click shows such a preview. */
const CREDENTIAL =
  /secret|passw|pwd|[\W_]pass\b|token|credential|private.?key|api.?key|\.key$|:\/\/[^\s/:]{0,99}:[^\s/@]{1,999}@/i;

/**
 * What a list may show of a value.
 *
 * @param {Uint8Array} key
 * @param {Uint8Array} value
 * @param {number} length In bytes.
 * @param {string} [excerpt] A part of the value to show in place of its beginning.
 * @returns {string | Node}
 */
export function glance(key, value, length, excerpt) {
  if (isAmongSecrets(key) || isSecret(value)) {
    return HIDDEN;
  }

  // An excerpt may lack the words that would give its meaning away, so the whole value is checked for them.
  const text = excerpt ?? summary(value, length);
  const isSuspect = [singleBytes.decode(key), excerpt ? singleBytes.decode(value) : text].some((each) => CREDENTIAL.test(each));
  return isOn && !isSuspect ? text : cover(text);
}

/** @param {string} text */
function cover(text) {
  const reason = isOn ? 'may be a credential' : 'previews are off';
  const button = h('button', { class: 'plain', onclick: () => button.replaceWith(h('span', {}, text)) }, `${reason}: show`);
  return button;
}

/** @param {() => void} onChange */
export function previewSwitch(onChange) {
  const onchange = () => {
    isOn = box.checked;
    document.cookie = `${COOKIE}; Path=/; SameSite=Strict; Max-Age=${isOn ? 0 : 365 * 86400}`;
    onChange();
  };
  const box = h('input', { type: 'checkbox', checked: isOn, onchange });
  return h('label', { class: 'check' }, box, 'Previews');
}

/** Reads the values of the rows that are in view, so that a long list costs no more than a short one. */
export class PreviewReader {
  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.signal = signal;
    /** @type {Map<Element, { key: Uint8Array, place: Element }>} By row. */
    this.unread = new Map();
    /** @type {Set<Element>} The unread rows that are in view. */
    this.due = new Set();
    this.budget = BUDGET_BYTES;
    this.reads = 0;
    this.observer = new IntersectionObserver((entries) => {
      for (const { target, isIntersecting } of entries) {
        this.due[isIntersecting && this.unread.has(target) ? 'add' : 'delete'](target);
      }

      this.advance();
    });
    signal.addEventListener('abort', () => this.observer.disconnect());
  }

  /**
   * @param {Element} row
   * @param {Uint8Array} key
   * @param {Element} place The part of the row that gets the preview.
   */
  add(row, key, place) {
    if (isOn && isAmongSecrets(key)) {
      fill(place, HIDDEN);
    } else if (isOn) {
      this.unread.set(row, { key, place });
      this.observer.observe(row);
    }
  }

  advance() {
    for (const row of this.due) {
      const entry = this.unread.get(row);
      if (!entry || this.signal.aborted) {
        continue;
      }

      if (this.budget > 0 && this.reads < READS_AT_ONCE) {
        void this.read(row, entry.key, entry.place);
      } else if (this.budget <= 0 && !entry.place.firstChild) {
        fill(entry.place, h('button', { class: 'plain', onclick: () => this.resume(row) }, 'Show a preview'));
      }
    }
  }

  /** @param {Element} first The row to read before the others. */
  resume(first) {
    this.budget = BUDGET_BYTES;
    this.due = new Set([first, ...this.due]);
    this.advance();
  }

  /**
   * @param {Element} row
   * @param {Uint8Array} key
   * @param {Element} place
   */
  async read(row, key, place) {
    this.unread.delete(row);
    this.due.delete(row);
    this.observer.unobserve(row);
    this.reads++;
    try {
      const [pair] = (await range(key, { signal: this.signal })).pairs;
      this.budget -= pair?.value.length ?? 0;
      fill(place, pair ? glance(key, pair.value, PREVIEW_BYTES) : 'deleted meanwhile');
    } catch (error) {
      // The other rows would fail too, and each refusal adds a record to the audit log.
      this.budget = 0;
      fill(place, h('span', { class: 'bad' }, /** @type {Error} */ (error).message));
    }

    this.reads--;
    this.advance();
  }
}
