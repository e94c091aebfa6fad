/** Every state of the page has its own link: `#/view?name=value`. */

/**
 * @typedef {object} Place
 * @property {string} view
 * @property {URLSearchParams} parameters
 */

/** @returns {Place} */
export function here() {
  const [view, query = ''] = location.hash.replace(/^#\/?/, '').split(/\?(.*)/s);
  return { view: view || 'members', parameters: new URLSearchParams(query) };
}

/**
 * @param {string} view
 * @param {Record<string, string | number | boolean | null | undefined>} [parameters] Empty ones are left out.
 */
export function link(view, parameters = {}) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== '' && value !== null && value !== undefined && value !== false) {
      query.set(name, value === true ? '1' : String(value));
    }
  }

  const text = query.toString();
  return `#/${view}${text && `?${text}`}`;
}

/**
 * Shows a page. If it is the current one, it is read again.
 *
 * @param {string} view
 * @param {Record<string, string | number | boolean | null | undefined>} [parameters]
 */
export function go(view, parameters = {}) {
  const before = location.hash;
  location.hash = link(view, parameters);
  if (location.hash === before) {
    redraw();
  }
}

/** Reads and shows the current page again. */
export function redraw() {
  dispatchEvent(new HashChangeEvent('hashchange'));
}
