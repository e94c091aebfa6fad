import { showLines } from './bytes.js';

/**
 * Makes elements. Children that are strings become text and nothing else, so stored data can never be markup. Their invisible
 * characters are escaped here, so that a view can show any name or message as it has arrived.
 *
 * @typedef {Node | string | number | null | undefined | false} Child
 */

/** Attributes that the browser shows or reads aloud. All others, such as links and the values of fields, must stay exact. */
const SHOWN = new Set(['title', 'aria-label', 'data-title', 'placeholder']);

/** @type {(name: string, value: unknown) => string} */
const attributeText = (name, value) => (SHOWN.has(name) ? showLines(String(value)) : String(value));

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Record<string, any>} [attributes] Names that begin with "on" are listeners; the rest are attributes, and `false` leaves one out.
 * @param {...(Child | Child[])} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) {
      element.addEventListener(name.slice(2), value || null);
    } else if (name === 'value') {
      /** @type {any} */ (element).value = value;
    } else if (value !== false && value !== null && value !== undefined) {
      element.setAttribute(name, value === true ? '' : attributeText(name, value));
    }
  }

  element.append(...nodes(children));
  return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} [attributes]
 * @param {...Node} children
 * @returns {SVGElement}
 */
export function svg(tag, attributes = {}, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, attributeText(name, value));
  }

  element.append(...children);
  return element;
}

/**
 * What is known of something; facts that are empty are left out.
 *
 * @param {[string, Child][]} list
 */
export const facts = (list) =>
  h('dl', {}, ...list.filter(([, fact]) => fact).map(([title, fact]) => h('div', {}, h('dt', {}, title), h('dd', {}, fact))));

/**
 * A list to select from.
 *
 * @param {Record<string, string>} titles By value.
 * @param {string} chosen
 */
export const choice = (titles, chosen) =>
  h(
    'select',
    {},
    Object.entries(titles).map(([value, title]) => h('option', { value, selected: value === chosen }, title)),
  );

/**
 * Replaces what an element holds.
 *
 * @param {Element} element
 * @param {...(Child | Child[])} children
 */
export function fill(element, ...children) {
  element.replaceChildren(...nodes(children));
}

/** @param {(Child | Child[])[]} children */
function nodes(children) {
  return /** @type {(Node | string)[]} */ (
    children
      .flat()
      .filter((child) => child !== null && child !== undefined && child !== false)
      .map((child) => (typeof child === 'number' || typeof child === 'string' ? showLines(String(child)) : child))
  );
}

/** @type {(content: Blob, name: string, signal: AbortSignal) => void} Downloads a file. The signal frees its memory. */
export function save(content, name, signal) {
  const url = URL.createObjectURL(content);
  h('a', { href: url, download: name }).click();
  signal.addEventListener('abort', () => URL.revokeObjectURL(url));
}

/**
 * Calls back each time that an element comes into view, until the signal ends it.
 *
 * @param {Element} element
 * @param {() => void} callback
 * @param {AbortSignal} signal
 */
export function whenSeen(element, callback, signal) {
  const observer = new IntersectionObserver((entries) => entries.some((entry) => entry.isIntersecting) && callback(), {
    rootMargin: '400px',
  });
  observer.observe(element);
  signal.addEventListener('abort', () => observer.disconnect());
}

/** @type {(signal: AbortSignal) => Promise<unknown>} Waits for a click on the page, or for its end. */
export const nextClick = (signal) =>
  new Promise((resolve) => {
    document.getElementById('main')?.addEventListener('click', resolve, { once: true, signal });
    signal.addEventListener('abort', resolve, { once: true });
  });
