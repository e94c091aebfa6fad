import { session } from './api.js';
import { counted, showText, toBytes, toText } from './bytes.js';
import { fill, h } from './dom.js';

/** What the user does is shown as the command that does the same, to learn from and to put into scripts. */

const MOST = 5;
const LONGEST_VALUE = 1000;
const DASH = 0x2d;
const ZERO_WARNING = '# No argument can contain a zero byte: ';

/** @type {string[]} */
const recent = [];

/** @type {HTMLElement[]} */
let waysBack = [];

/** Whether the latest command is a change, after which its page has yet to be read again. */
let isChangeFresh = false;

/**
 * Quotes a word for a shell. Invisible characters and bytes that are not UTF-8 need the `$'…'` form of bash.
 *
 * @param {string | Uint8Array} word
 */
export function quote(word) {
  const text = typeof word === 'string' ? word : toText(word);
  if (text !== null && showText(text) === text) {
    return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
  }

  return `$'${escape(typeof word === 'string' ? toBytes(word) : word)}'`;
}

/** @param {Uint8Array} bytes As `$'…'` and `printf %b` read them, in any locale. */
const escape = (bytes) =>
  Array.from(bytes, (byte) => String.fromCharCode(byte))
    .join('')
    .replace(/[^ -~]|['\\]/g, (found) => (found === '\n' ? '\\n' : `\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`));

/**
 * @typedef {{ flag: string, value?: Uint8Array }} Flag Without a value, it takes that of the shell variable with its name.
 * @typedef {string | Uint8Array | Flag} Word An argument of etcdctl. Keys, values and names are bytes.
 * @typedef {{ endpoint?: string, before?: string, after?: string, program?: string }} Setting With text for the shell around it.
 */

/**
 * Shows the equivalent of what was just done.
 *
 * @param {...Word} words
 */
export const told = (...words) => tell(words);

/** @type {(key: Uint8Array, value: Uint8Array, flags: string[]) => void} */
export const toldPut = (key, value, flags) => toldChange(putCommand(key, value, flags));

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} value
 * @param {string[]} flags
 */
function putCommand(key, value, flags) {
  const words = ['put', ...flags, key];
  if (value.length > LONGEST_VALUE) {
    return commandOf(words, { after: ' < FILE_WITH_THE_VALUE' });
  }

  return value.includes(0) ? commandOf(words, { before: `printf %b '${escape(value)}' | ` }) : commandOf([...words, value]);
}

/**
 * @param {Word[]} words
 * @param {Setting & { isMinor?: boolean }} [options]
 */
export const tell = (words, options) => remember(commandOf(words, options), options?.isMinor);

/**
 * @param {Word[]} words
 * @param {Setting} [setting]
 */
export function commandOf(words, { endpoint = session.endpoints, before = '', after = '', program = 'etcdctl' } = {}) {
  const data = words.filter((word) => word instanceof Uint8Array);
  const hasZero = words.some((word) => typeof word !== 'string' && ('flag' in word ? word.value : word)?.includes(0));
  if (data.some((bytes) => bytes[0] === DASH)) {
    // A key or value that begins with a dash would be read as a flag, so it goes behind "--". For watch, the words behind "--"
    // are a program to run, so its key is passed in a variable.
    words = words.filter((word) => !(word instanceof Uint8Array));
    if (words[0] === 'watch') {
      before = `ETCDCTL_WATCH_KEY=${quote(data[0])} `;
    } else {
      words.push('--', ...data);
    }
  }

  // A shell would cut the key at the zero, and the command would affect other keys.
  const warning = hasZero ? ZERO_WARNING : '';
  return warning + before + [invocation(program, endpoint), ...words.map(toArgument)].join(' ') + after;
}

/** @param {Word} word */
function toArgument(word) {
  if (typeof word === 'string' || word instanceof Uint8Array) {
    return quote(word);
  }

  return `--${word.flag}=${word.value ? quote(word.value) : `"$${word.flag}"`}`;
}

/** @param {string[]} commands Each runs only if the one before it has succeeded. If one is commented out, all are. */
export function chain(commands) {
  const warning = commands.some((text) => text.startsWith(ZERO_WARNING)) ? ZERO_WARNING : '';
  return warning + commands.map((text) => text.slice(text.startsWith(ZERO_WARNING) ? ZERO_WARNING.length : 0)).join(' && ');
}

/** @param {string} command It stays the latest one when the page is read again after it. */
export function toldChange(command) {
  remember(command);
  isChangeFresh = true;
}

/** @param {...Word} words The command that reads what a page shows. */
export function toldPage(...words) {
  tell(words, { isMinor: isChangeFresh });
  isChangeFresh = false;
}

/**
 * Shows a command at the bottom of the page.
 *
 * @param {string} text
 * @param {boolean} [isMinor] A minor command is listed behind the latest one.
 */
function remember(text, isMinor = false) {
  const place = isMinor ? 1 : 0;
  if (recent[place] !== text) {
    recent.splice(place, 0, text);
    recent.length = Math.min(recent.length, MOST);
    draw();
  }
}

/** The beginning of a command for this cluster, whatever the shell has exported. */
export function invocation(program = 'etcdctl', endpoint = session.endpoints) {
  const flags = [`--endpoints=${endpoint}`, ...session.flags, ...(session.user ? [`--user=${session.user}`] : [])];

  // etcdctl refuses a flag whose variable is set as well.
  const unset = flags.flatMap((flag) => ['-u', `ETCDCTL_${flag.slice(2).split('=')[0].toUpperCase().replaceAll('-', '_')}`]);
  return ['env', ...unset, program, ...flags].map(quote).join(' ');
}

/** @param {HTMLElement[]} items They lead the list "Earlier", and are never pushed out of it. */
export function listWaysBack(items) {
  waysBack = items;
  draw();
}

function draw() {
  const place = document.getElementById('commands');
  if (place) {
    const earlier = [...waysBack, ...recent.slice(1).map((text) => h('li', {}, h('code', {}, text)))];
    const count = waysBack.length > 0 && `, with ${counted(waysBack.length, 'way')} back`;
    const open = place.querySelector('details')?.open;
    fill(
      place,
      recent.length > 0 && [h('code', {}, recent[0]), copyButton(recent[0])],
      earlier.length > 0 && h('details', { open }, h('summary', {}, 'Earlier', count), h('ul', {}, earlier)),
    );
  }
}

/** @param {string} text */
export function copyButton(text) {
  const button = h('button', { type: 'button', class: 'plain', onclick: () => copy(text, button) }, 'Copy');
  return button;
}

/**
 * @param {string} text
 * @param {HTMLElement} button Says whether it was done.
 */
async function copy(text, button) {
  let isDone = true;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Browsers offer the clipboard API only over HTTPS or on localhost. Elsewhere, copy from a hidden field.
    const field = h('textarea', { value: text, class: 'copied' });
    button.after(field);
    field.select();
    isDone = document.execCommand('copy');
    field.remove();
    button.focus();
  }

  button.textContent = isDone ? 'Copied' : 'Select the text to copy it';
  setTimeout(() => (button.textContent = 'Copy'), 2000);
}

/**
 * A command to copy.
 *
 * @param {string} text
 */
export const copyable = (text) => h('div', { class: 'copyable' }, h('pre', {}, text), copyButton(text));
