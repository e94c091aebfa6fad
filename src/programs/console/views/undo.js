import { toParameter } from '../parts/bytes.js';
import { tell } from '../parts/command.js';
import { fill, h } from '../parts/dom.js';
import { optional } from '../parts/fault.js';
import { planView, readPlan } from '../parts/plan.js';
import { originOf } from '../parts/reverse.js';
import { restOfRevision } from '../parts/revision.js';
import { go, link } from '../parts/route.js';
import { setState, uploadAt, wayAt } from '../parts/ways.js';

/**
 * @typedef {import('../parts/reverse.js').Origin} Origin
 * @typedef {(origin: Origin, parameters: Record<string, string>, signal: AbortSignal) => Promise<HTMLElement>} PlanView
 */

const TEXTS = { action: 'Undo', whenEmpty: 'There is nothing to undo.' };

/** @type {import('../main.js').View} Undoes the changes of a prefix, or with the parameter "start", the writes of a plan. */
export async function view(page, parameters, signal) {
  const origin = originOf(parameters);
  const content = h('div', {}, h('p', { role: 'status' }, 'Reading…'));
  fill(page, h('div', { class: 'head' }, h('h1', {}, h('bdi', {}, origin.title))), content);
  tell(origin.words, { program: origin.program });
  const read = parameters.has('start') ? wayBackView : undoView;
  fill(content, await read(origin, Object.fromEntries(parameters), signal).finally(() => fill(content)));
}

/** @param {Parameters<typeof go>[1]} parameters */
const continueButton = (parameters) => h('button', { onclick: () => go('undo', parameters) }, 'Show what is left, and continue');

/** @type {PlanView} */
async function undoView({ title, route, request, prefix }, parameters, signal) {
  const [revision, until] = [parameters.revision, parameters.until].map((text) => Number(text ?? 0));
  const plan = await readPlan(route, request, signal);
  const rest =
    prefix.length > 0 &&
    plan.steps.length > 0 &&
    (await optional(`the other keys of revision ${revision + 1}`, restOfRevision(prefix, revision + 1, signal)));

  // With its last revision, the address names exactly this plan, so that a reload continues it.
  const exact = { prefix: toParameter(prefix), revision, until: plan.until };
  const job = {
    ...TEXTS,
    title,
    prefix,
    hint: until > 0 && `Only the changes up to revision ${until} are undone.`,
    afterFailure: continueButton(exact),
    run: { identity: link('undo', exact), parameters: exact, prefix, lastChange: plan.lastChange },
    onWriting: (/** @type {boolean} */ isWriting) => isWriting && history.replaceState(null, '', link('undo', exact)),
  };
  return h('div', {}, rest, planView(plan, job, signal));
}

/** @type {PlanView} */
async function wayBackView({ title, route, request, prefix }, parameters, signal) {
  const href = link('undo', parameters);
  const [way, upload] = [wayAt(href), uploadAt(href)];
  if (parameters.of === 'import' && !upload) {
    throw new Error('This tab no longer has the imported file. To go back, run the command at the bottom of the page.');
  }

  const plan = await readPlan(route, { ...upload, ...request, start: parameters.start }, signal);
  const job = {
    ...TEXTS,
    title,
    prefix,
    hint: 'Only the keys that it has written are reverted, and only if they still hold what it wrote.',
    afterFailure: continueButton(parameters),
    onDone: () => way && setState(way, 'undone'),
  };
  const warning = 'This reverts only the latest run, because the keys were changed or compacted after an interrupted one. Then ';
  const earlier =
    way?.earlierRun && h('p', { class: 'news' }, warning, h('a', { href: way.earlierRun }, 'undo that run'), ' too.');
  return h('div', {}, earlier, planView(plan, job, signal));
}
