import { call, session } from './api.js';
import { toHexId } from './bytes.js';
import { h } from './dom.js';
import { optional } from './fault.js';

/** A cluster has no name, and through tunnels all addresses look alike. So the pages identify it by its members and its ID. */

const NAMES = 3;
let [names, id, servingMember] = ['', '', ''];

/** Asks which cluster the host belongs to. Before a login, that would only be refused and audited. */
export async function identify() {
  const mayAsk = session.isRoot || session.user || !session.canLogIn;
  const { header, members = [] } = (mayAsk && (await optional('the name of the cluster', call('/v3/cluster/member/list')))) || {};
  const all = members.flatMap((/** @type {{ name?: string }} */ { name }) => name || []).sort();
  names = all.slice(0, NAMES).join(', ') + (all.length > NAMES ? ', …' : '');
  id = header?.cluster_id ? toHexId(header.cluster_id) : '';
  servingMember = header?.member_id ?? '';
}

/** @param {string} member Its decimal ID. Returns whether the console has no other way to the cluster. */
export const dependsOn = (member) => member === servingMember && !session.endpoints.includes(',');

export const clusterView = () =>
  h('div', { class: 'cluster' }, 'Cluster ', names && [h('bdi', {}, names), ' '], `at ${session.endpoints}`, id && `, ID ${id}`);
