import { backend, call, session } from '../parts/api.js';
import { counted, fromBase64, fromParameter, show, size, toBase64, toBytes, toParameter } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { choice, fill, h } from '../parts/dom.js';
import { faultView } from '../parts/fault.js';
import { startsWith } from '../parts/folders.js';
import { durationField } from '../parts/form.js';
import { isReadOnly } from '../parts/mode.js';
import { NEW_LEASE, planView, readPlan } from '../parts/plan.js';
import { link } from '../parts/route.js';

/**
 * The host reads the file and plans with the code of `etcdctl import`. Its messages name flags, so the labels do too.
 *
 * @typedef {{ file: File, prefix: Uint8Array, destination: Uint8Array, deletes: boolean, leases: string, ttl: number }} Options
 */

/** @type {import('../main.js').View} */
export function view(page, parameters, signal) {
  const head = h('div', { class: 'head' }, h('h1', {}, 'Import'));
  if (isReadOnly) {
    fill(page, head, h('p', {}, 'This console is read-only.'));
    return;
  }

  const file = h('input', { type: 'file', required: true, onchange: () => form.requestSubmit() });
  const [prefix, destination] = [0, 1].map(() => h('input', { placeholder: 'as in the file', spellcheck: false }));
  const deletes = h('input', { type: 'checkbox' });
  const leases = choice({ skip: 'skip', permanent: 'make permanent', ttl: 'give a time to live' }, 'skip');
  const ttl = durationField();
  const result = h('div');
  let planning = new AbortController();

  // A plan must never be shown, or written, beside options other than its own.
  const discard = () => {
    planning.abort();
    planning = new AbortController();
    ttl.element.hidden = ttl.element.disabled = leases.value !== 'ttl';
    fill(result);
  };
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    discard();
    const current = AbortSignal.any([signal, planning.signal]);
    fill(result, h('p', { role: 'status' }, 'Reading…'));
    const options = {
      file: /** @type {FileList} */ (file.files)[0],
      prefix: fromParameter(prefix.value),
      destination: fromParameter(destination.value),
      deletes: deletes.checked,
      leases: leases.value,
      ttl: ttl.seconds(),
    };
    const content = await plan(options, fields, current).then(
      ({ scope, element }) => [!destination.value && elsewhereHint(scope), element],
      (error) => faultView(error),
    );
    if (!current.aborted) {
      fill(result, content);
    }
  };
  const folder = fromParameter(parameters.get('prefix') ?? '');
  const importHere = () => ((destination.value = toParameter(folder)), form.requestSubmit());
  const elsewhereHint = (/** @type {Uint8Array} */ scope) =>
    !startsWith(scope, folder) &&
    h(
      'p',
      { class: 'news' },
      'The file is for another folder. ',
      h('button', { onclick: importHere }, `Put it in ${show(folder)}`),
    );
  const fields = h(
    'fieldset',
    { class: 'controls' },
    h('label', {}, 'File from Export', file),
    h('label', {}, 'Only keys under (--prefix)', prefix),
    h('label', {}, 'Put them under (--dest-prefix)', destination),
    h('label', {}, 'Leased keys', leases),
    ttl.element,
    h('label', { class: 'check' }, deletes, 'Delete keys that the file lacks (--delete)'),
    h('button', {}, 'Show the plan'),
  );
  const form = h('form', { onsubmit, oninput: discard }, fields);
  discard();
  fill(page, head, form, result);
}

/**
 * @param {Options} options
 * @param {HTMLFieldSetElement} fields They are disabled while the plan is written.
 * @param {AbortSignal} signal
 */
async function plan(options, fields, signal) {
  const { file, prefix, destination, deletes, leases, ttl } = options;
  tellCommand(options);
  if (file.size > session.maxImportBytes) {
    const limit = size(session.maxImportBytes);
    throw new Error(`This console imports at most ${limit}, and the file has ${size(file.size)}. Use the command below.`);
  }

  const content = await file.arrayBuffer().catch(() => Promise.reject(new Error('The file has changed. Choose it again.')));
  const request = {
    file: toBase64(new Uint8Array(content)),
    prefix: toBase64(prefix),
    destination: toBase64(destination),
    deletes,
    writesLeasedKeys: leases !== 'skip',
  };
  const found = await readPlan('import/plan', request, signal);
  for (const { then } of found.steps) {
    if (then && then.lease !== '0') {
      then.lease = leases === 'ttl' ? NEW_LEASE : '0';
    }
  }

  const scope = fromBase64(found.prefix);
  const title = `Import ${counted(found.count, 'key')}${scope.length ? ` under ${show(scope)}` : ''}`;
  const href = link('keys', { prefix: toParameter(scope) });
  const job = {
    title,
    action: 'Import',
    check: () => backend('import/check', { ...request, revision: found.revision, missing: found.missing }),
    prefix: scope,
    notes: found.notes,
    whenEmpty: 'The cluster has all of this already.',
    afterFailure: 'Show the plan again to see what is left, and to continue.',
    grantLease: async () => (await call('/v3/lease/grant', { TTL: String(ttl) })).ID,
    onWriting: (/** @type {boolean} */ isWriting) => void (fields.disabled = isWriting),
  };
  return {
    scope,
    element: h('div', {}, h('h2', {}, h('a', { href }, h('bdi', {}, title))), planView(found, job, signal)),
  };
}

/** @param {Options} options */
function tellCommand({ file, prefix, destination, deletes, leases, ttl }) {
  const prefixes = [
    { flag: 'prefix', value: prefix },
    { flag: 'dest-prefix', value: destination },
  ];
  told(
    'import',
    toBytes(file.name),
    ...prefixes.filter(({ value }) => value.length),
    ...(deletes ? ['--delete'] : []),
    ...(leases === 'skip' ? [] : [`--leased-keys=${leases === 'ttl' ? `${ttl}s` : leases}`]),
  );
}
