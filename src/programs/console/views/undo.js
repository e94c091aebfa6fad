import { fromParameter, show, toBase64 } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { faultView } from '../parts/fault.js';
import { planView, readPlan } from '../parts/plan.js';

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const [revision, until] = ['revision', 'until'].map((name) => Number(parameters.get(name) ?? 0));
  const title = `Put ${prefix.length ? show(prefix) : 'all keys'} back to revision ${revision}`;
  const content = h('div', {}, h('p', { role: 'status' }, 'Reading…'));
  fill(page, h('div', { class: 'head' }, h('h1', {}, h('bdi', {}, title))), content);
  const flags = [`--revision=${revision}`, ...(until ? [`--until-revision=${until}`] : [])];
  tell(['undo', prefix.length ? prefix : '--all-keys', ...flags], { program: 'etcdutl' });
  const job = {
    title,
    action: 'Undo',
    prefix,
    hint: until > 0 && `Only the changes up to revision ${until} are undone.`,
    whenEmpty: 'There is nothing to undo.',
    afterFailure: 'Reload the page to see what is left, and to continue.',
  };
  await readPlan('undo/plan', { prefix: toBase64(prefix), revision, until }, signal).then(
    (plan) => fill(content, planView(plan, job, signal)),
    (error) => fill(content, faultView(error)),
  );
}
