import { fromParameter, show, toBase64, toParameter } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { faultView, optional } from '../parts/fault.js';
import { planView, readPlan } from '../parts/plan.js';
import { originOf } from '../parts/reverse.js';
import { restOfRevision } from '../parts/revision.js';
import { link } from '../parts/route.js';

/** @typedef {import('../parts/reverse.js').Origin} Origin */

const TEXTS = {
  action: 'Undo',
  whenEmpty: 'There is nothing to undo.',
  afterFailure: 'Reload the page to see what is left, and to continue.',
};

/** @type {import('../main.js').View} Undoes the changes of a prefix, or with the parameter "start", the writes of a plan. */
export async function view(page, parameters, signal) {
  const prefix = fromParameter(parameters.get('prefix') ?? '');
  const [revision, until, start] = ['revision', 'until', 'start'].map((name) => Number(parameters.get(name) ?? 0));
  const keys = prefix.length ? show(prefix) : 'all keys';
  const flags = [`--revision=${revision}`, ...(until ? [`--until-revision=${until}`] : [])];
  const origin = originOf(parameters) ?? {
    title: start ? `Revert the undo of ${keys} to revision ${revision}` : `Put ${keys} back to revision ${revision}`,
    route: 'undo/plan',
    request: { prefix: toBase64(prefix), revision, until },
    prefix,
    words: ['undo', prefix.length ? prefix : '--all-keys', ...flags],
  };
  const content = h('div', {}, h('p', { role: 'status' }, 'Reading…'));
  fill(page, h('div', { class: 'head' }, h('h1', {}, h('bdi', {}, origin.title))), content);
  const program = origin.route === 'undo/plan' ? 'etcdutl' : 'etcdctl';
  tell([...origin.words, ...(start ? [`--start-revision=${start}`, '--reverse'] : [])], { program });
  await (start ? wayBackView(origin, start, signal) : undoView(origin, revision, until, signal)).then(
    (plan) => fill(content, plan),
    (error) => fill(content, faultView(error)),
  );
}

/** @type {(origin: Origin, revision: number, until: number, signal: AbortSignal) => Promise<HTMLElement>} */
async function undoView({ title, route, request, prefix }, revision, until, signal) {
  const plan = await readPlan(route, request, signal);
  const rest =
    prefix.length > 0 &&
    plan.steps.length > 0 &&
    (await optional(`the other keys of revision ${revision + 1}`, restOfRevision(prefix, revision + 1, signal)));
  const job = {
    ...TEXTS,
    title,
    prefix,
    hint: until > 0 && `Only the changes up to revision ${until} are undone.`,
    linkBack: (/** @type {number} */ start) => link('undo', { prefix: toParameter(prefix), revision, until: plan.until, start }),
  };
  return h('div', {}, rest, planView(plan, job, signal));
}

/** @type {(origin: Origin, start: number, signal: AbortSignal) => Promise<HTMLElement>} */
async function wayBackView({ title, route, request, prefix }, start, signal) {
  const hint = 'Only the keys that it has written are reverted, and only if they still hold what it wrote.';
  return planView(await readPlan(route, { ...request, start }, signal), { ...TEXTS, title, prefix, hint }, signal);
}
