import { fill, h, svg } from './dom.js';
import { clock } from './times.js';

const WIDTH = 480;
const HEIGHT = 140;

/**
 * A line for each series over the last hour. Where the pointer is, the values of that time are given.
 *
 * @param {string} title
 * @param {number[]} times Seconds since 1970.
 * @param {{ name: string, values: (number | null)[] }[]} lines
 * @param {(value: number) => string} format
 */
export function plot(title, times, lines, format) {
  const most = Math.max(0, ...lines.flatMap((line) => line.values.map((value) => value ?? 0)));
  const [first, last] = [times[0] ?? 0, times.at(-1) ?? 0];
  const x = (/** @type {number} */ time) => ((time - first) / Math.max(1, last - first)) * WIDTH;
  const y = (/** @type {number} */ value) => HEIGHT - 4 - (value / (most || 1)) * (HEIGHT - 8);
  const tell = (/** @type {number | null | undefined} */ value) => (typeof value === 'number' ? format(value) : '–');
  const summary = lines.map(({ name, values }) => `${name} ${tell(values.at(-1))}`).join(', ');
  const drawing = svg('svg', {
    viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
    preserveAspectRatio: 'none',
    role: 'img',
    'aria-label': `${title}: now ${summary}; at most ${format(most)}`,
  });
  for (const height of [4, HEIGHT / 2, HEIGHT - 4]) {
    drawing.append(svg('line', { x1: 0, x2: WIDTH, y1: height, y2: height, class: 'grid' }));
  }

  lines.forEach((line, index) => {
    let path = '';
    let isDrawing = false;
    line.values.forEach((value, at) => {
      if (value === null) {
        isDrawing = false;
      } else {
        // Begin each segment with a line of zero length, so that a sample between two gaps appears as a dot.
        path += `${isDrawing ? 'L' : 'M'}${x(times[at]).toFixed(1)} ${y(value).toFixed(1)}${isDrawing ? '' : 'h0'}`;
        isDrawing = true;
      }
    });
    drawing.append(svg('path', { d: path, class: `line line${index}` }));
  });

  const pointer = svg('line', { y1: 0, y2: HEIGHT, class: 'pointer', visibility: 'hidden' });
  drawing.append(pointer);
  const legend = h('p', { class: 'legend' });
  const until = h('span', {});
  const show = (/** @type {number | null} */ at) => {
    fill(
      legend,
      ...lines.map(({ name, values }, index) => h('span', { class: `line${index}` }, `${name} ${tell(values.at(at ?? -1))}`)),
    );
    fill(until, times.length > 0 && clock(times[at ?? times.length - 1]));
    pointer.setAttribute('visibility', at === null ? 'hidden' : 'visible');
    for (const end of ['x1', 'x2']) {
      pointer.setAttribute(end, String(x(times[at ?? 0] ?? 0)));
    }
  };
  show(null);
  const move = (/** @type {PointerEvent} */ event) => {
    const box = drawing.getBoundingClientRect();
    const time = first + ((event.clientX - box.left) / box.width) * (last - first);
    const next = times.findIndex((each) => each >= time);
    const at = next < 0 ? times.length - 1 : next;
    show(at > 0 && time - times[at - 1] < times[at] - time ? at - 1 : at);
  };
  return h(
    'figure',
    { onpointermove: times.length > 0 && move, onpointerleave: () => show(null) },
    h('figcaption', {}, title, h('span', { class: 'about' }, `at most ${format(most)}`)),
    drawing,
    h('p', { class: 'axis' }, h('span', {}, times.length > 0 && clock(first)), until),
    legend,
  );
}
