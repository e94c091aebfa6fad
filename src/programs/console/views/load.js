import { readDocument } from '../parts/api.js';
import { size } from '../parts/bytes.js';
import { series } from '../parts/cluster.js';
import { fill, h } from '../parts/dom.js';
import { repeat } from '../parts/frame.js';
import { told } from '../parts/command.js';
import { plot } from '../parts/plot.js';
import { drawTop } from '../parts/top.js';

/**
 * One look at the member. What is counted from its start on is given as such; the page draws the differences.
 *
 * @typedef {object} Sample
 * @property {number} time Seconds since 1970.
 * @property {number} puts
 * @property {number} ranges
 * @property {number} syncs
 * @property {number} syncSeconds
 * @property {number} commits
 * @property {number} commitSeconds
 * @property {number} size
 * @property {number} used
 * @property {number} watchers
 * @property {number} memory
 */

/** How often the member records its load, and how often this page looks where it does not; in milliseconds. */
const INTERVAL = 10_000;
const OWN_INTERVAL = 2000;
const HOUR = 1800;

/** @type {import('../main.js').View} */
export async function view(page, parameters, signal) {
  const plots = h('div', { class: 'plots' });
  const top = h('section', { class: 'calls' });
  const hint = h('p', { class: 'hint' });
  fill(page, h('div', { class: 'head' }, h('h1', {}, 'Load')), top, h('h2', {}, 'This member'), hint, plots);
  told('endpoint', 'status', '--write-out=table');
  drawTop(top, parameters, signal);
  /** @type {Sample[]} */
  let samples = [];
  const record = () => readDocument('/quorate/load', signal);
  const keepsHistory = (await record()) !== null;
  fill(hint, !keepsHistory && 'This member keeps no history: the plots begin with this page.');
  const refresh = async () => {
    samples = keepsHistory ? JSON.parse((await record()) ?? '{}').samples : [...samples, await look()].slice(-HOUR);
    draw(plots, samples);
  };
  void repeat(refresh, keepsHistory ? INTERVAL : OWN_INTERVAL, signal);
}

/** @returns {Promise<Sample>} From the metrics, as any member of etcd has them. */
async function look() {
  const text = await readDocument('/metrics');
  if (text === null) {
    throw new Error('This address serves no metrics');
  }

  const value = (/** @type {string} */ name) => series(text, name).reduce((sum, each) => sum + each.value, 0);
  return {
    time: (performance.timeOrigin + performance.now()) / 1000,
    puts: value('etcd_mvcc_put_total'),
    ranges: value('etcd_mvcc_range_total'),
    syncs: value('etcd_disk_wal_fsync_duration_seconds_count'),
    syncSeconds: value('etcd_disk_wal_fsync_duration_seconds_sum'),
    commits: value('etcd_disk_backend_commit_duration_seconds_count'),
    commitSeconds: value('etcd_disk_backend_commit_duration_seconds_sum'),
    size: value('etcd_mvcc_db_total_size_in_bytes'),
    used: value('etcd_mvcc_db_total_size_in_use_in_bytes'),
    watchers: value('etcd_debugging_mvcc_watcher_total'),
    memory: value('process_resident_memory_bytes'),
  };
}

/**
 * @param {HTMLElement} place
 * @param {Sample[]} samples
 */
function draw(place, samples) {
  const times = samples.slice(1).map((sample) => sample.time);
  const rate = (/** @type {keyof Sample} */ name) =>
    samples
      .slice(1)
      .map((sample, index) => Math.max(0, (sample[name] - samples[index][name]) / (sample.time - samples[index].time)));
  const mean = (/** @type {keyof Sample} */ sum, /** @type {keyof Sample} */ count) =>
    samples.slice(1).map((sample, index) => {
      const calls = sample[count] - samples[index][count];
      return calls > 0 ? (1000 * (sample[sum] - samples[index][sum])) / calls : null;
    });
  const value = (/** @type {keyof Sample} */ name) => samples.slice(1).map((sample) => sample[name]);
  const perSecond = (/** @type {number} */ each) => `${each < 10 ? each.toFixed(1) : Math.round(each)}/s`;
  const milliseconds = (/** @type {number} */ each) => `${each.toFixed(1)} ms`;
  fill(
    place,
    plot(
      'Requests',
      times,
      [
        { name: 'reads', values: rate('ranges') },
        { name: 'puts', values: rate('puts') },
      ],
      perSecond,
    ),
    plot(
      'Latency of the disk',
      times,
      [
        { name: 'log', values: mean('syncSeconds', 'syncs') },
        { name: 'commit', values: mean('commitSeconds', 'commits') },
      ],
      milliseconds,
    ),
    plot(
      'Database',
      times,
      [
        { name: 'file', values: value('size') },
        { name: 'in use', values: value('used') },
      ],
      size,
    ),
    plot('Memory', times, [{ name: 'resident', values: value('memory') }], size),
    plot('Watchers', times, [{ name: 'watchers', values: value('watchers') }], (each) => String(Math.round(each))),
  );
}
