import { show, showText, toBytes, toParameter, toText } from './bytes.js';
import { h } from './dom.js';
import { link } from './route.js';

/**
 * A key or a prefix, in which each folder is a link.
 *
 * @param {Uint8Array} key
 * @param {string} separator
 * @param {Record<string, any>} state What the links to the folders have beside their prefix.
 * @param {string} [view] The page that the links open.
 * @returns {Node[]}
 */
export function trail(key, separator, state, view = 'keys') {
  const text = toText(key);
  if (text === null) {
    return [h('bdi', {}, show(key))];
  }

  const steps = [];
  let at = 0;
  for (let next; (next = nextSeparator(text, separator, at)) >= 0; at = next + separator.length) {
    const end = next + separator.length;
    steps.push(
      h(
        'a',
        { href: link(view, { ...state, prefix: toParameter(toBytes(text.slice(0, end))) }) },
        h('bdi', {}, showText(text.slice(at, end))),
      ),
    );
  }

  return at < text.length ? [...steps, h('bdi', {}, showText(text.slice(at)))] : steps;
}

/**
 * Separators at the beginning belong to the first name.
 *
 * @param {string} text
 * @param {string} separator
 * @param {number} from
 */
function nextSeparator(text, separator, from) {
  while (text.startsWith(separator, from)) {
    from += separator.length;
  }

  return text.indexOf(separator, from);
}
