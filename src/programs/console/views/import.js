import { backend, call, session } from '../parts/api.js';
import { counted, fromBase64, fromParameter, show, size, toBase64, toParameter } from '../parts/bytes.js';
import { told } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { faultView } from '../parts/fault.js';
import { startsWith } from '../parts/folders.js';
import { isReadOnly } from '../parts/mode.js';
import { leasedKeysField, planView, readPlan, replaceLeases } from '../parts/plan.js';
import { importParameters, importWords } from '../parts/reverse.js';
import { link } from '../parts/route.js';

/**
 * The host reads the file and plans with the code of `etcdctl import`. Its messages quote the labels (OptionNames).
 *
 * @typedef {{ file: File, prefix: Uint8Array, destination: Uint8Array, deletes: boolean, leasedKeys: string }} Options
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
  const leases = leasedKeysField();
  const result = h('div');
  let planning = new AbortController();

  // A plan must never be shown, or written, beside options other than its own.
  const discard = () => {
    planning.abort();
    planning = new AbortController();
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
      leasedKeys: leases.read(),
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
    h('label', {}, 'Only keys under', prefix),
    h('label', {}, 'Put them under', destination),
    leases.elements,
    h('label', { class: 'check' }, deletes, 'Delete keys that the file lacks'),
    h('button', {}, 'Show the plan'),
  );
  const form = h('form', { onsubmit, oninput: discard }, fields);
  fill(page, head, form, result);
}

/**
 * @param {Options} options
 * @param {HTMLFieldSetElement} fields They are disabled while the plan is written.
 * @param {AbortSignal} signal
 */
async function plan(options, fields, signal) {
  const { file, prefix, destination, deletes, leasedKeys } = options;
  const named = { ...options, name: file.name };
  told(...importWords(named));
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
    leasedKeys,
  };
  const found = await readPlan('import/plan', request, signal);
  replaceLeases(found.steps, leasedKeys);
  const scope = fromBase64(found.prefix);
  const title = `Import ${counted(found.count, 'key')}${scope.length ? ` under ${show(scope)}` : ''}`;
  const href = link('keys', { prefix: toParameter(scope) });
  const reviewed = { ...request, revision: found.revision, digest: found.digest };
  const run = {
    identity: `import ${found.requestDigest}`,
    parameters: importParameters(named, { scope, revision: found.revision, digest: found.digest }),
    prefix: scope,
    lastChange: found.lastChange,
    upload: request,
  };
  const job = {
    title,
    action: 'Import',
    check: () => backend('import/check', reviewed),
    run,
    prefix: scope,
    whenEmpty: 'The cluster has all of this already.',
    afterFailure: 'Show the plan again to see what is left, and to continue.',
    grantLease: async () => (await call('/v3/lease/grant', { TTL: String(parseInt(leasedKeys)) })).ID,
    onWriting: (/** @type {boolean} */ isWriting) => void (fields.disabled = isWriting),
  };
  return {
    scope,
    element: h('div', {}, h('h2', {}, h('a', { href }, h('bdi', {}, title))), planView(found, job, signal)),
  };
}
