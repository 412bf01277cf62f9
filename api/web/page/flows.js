// Shows what network policies recorded: a list of flows, and arrows between services on the map.
import {element, h, render} from './dom.js';
import {clock, icon, number} from './widgets.js';

/**
 * @typedef {import('./map.js').Scene} Scene
 * @typedef {import('./types.js').Flow} Flow
 * @typedef {'ok' | 'warn' | 'bad'} Level
 */

const MAX_ROWS = 200;
// Beyond this number, only the denials are drawn until a service is selected.
const MAX_ARROWS = 24;
/** @type {Level[]} */
const WORST_FIRST = ['bad', 'warn', 'ok'];

/** @param {Flow} flow @returns {Level} */
function levelOf({verdict}) {
  if (verdict === 'allowed') return 'ok';
  return verdict === 'denied' ? 'bad' : 'warn';
}

/**
 * Returns the flows of the selected service, or else those that the filter leaves.
 * @param {Scene} scene
 */
function flowsOf({flows, shown, selected}) {
  const ofService = selected && selected.kind === 'service';
  const refs = new Set([...(ofService ? [selected] : shown)].map((item) => item.ref));
  return flows.filter(
      ({clientId, serverId}) => refs.has(`service:${clientId}`) ||
          refs.has(`service:${serverId}`) || (!ofService && !clientId && !serverId));
}

/** @param {Scene} scene */
export function renderFlows(scene) {
  const flows = flowsOf(scene);
  const more = flows.length - MAX_ROWS;
  element('flows-panel').hidden = !flows.length;
  render(
      'flows', flows.slice(0, MAX_ROWS).map((flow) => {
        const name = `${flow.client} → ${flow.server}`;
        const level = levelOf(flow);
        return h(
            'li', {
              key: `${name} ${flow.port} ${flow.direction} ${flow.verdict}`,
              class: level,
              title: `shoal.allow.${flow.direction}; last at ${clock(flow.last)}`
            },
            h('span', {}, h('b', {}, name), ' ', h('span', {class: 'muted'}, flow.port)),
            h('span', {class: 'amount'}, icon(level),
              `${flow.verdict.replace('-', ' ')} ${number(flow.count)}×`));
      }),
      more > 0 &&
          h('li', {key: 'more', class: 'empty'},
            `Select a service to see the other ${number(more)}.`));
}

/**
 * Returns one arrow for each pair of services. The latest verdict of each port counts, and the
 * worst port gives the color.
 * @param {Scene} scene @returns {{from: string, to: string, level: Level}[]}
 */
export function flowArrows(scene) {
  const between =
      flowsOf(scene)
          .filter(({clientId, serverId}) => clientId && serverId && clientId !== serverId)
          .sort((a, b) => a.last - b.last);
  const latest =
      new Map(between.map((flow) => [`${flow.clientId} ${flow.serverId} ${flow.port}`, flow]));
  const arrows = [...latest.values()]
                     .map((flow) => ({
                            from: `service:${flow.clientId}`,
                            to: `service:${flow.serverId}`,
                            level: levelOf(flow)
                          }))
                     .sort((a, b) => WORST_FIRST.indexOf(b.level) - WORST_FIRST.indexOf(a.level));
  const pairs = [...new Map(arrows.map((each) => [each.from + each.to, each])).values()];
  if (pairs.length <= MAX_ARROWS || (scene.selected && scene.selected.kind === 'service')) {
    return pairs;
  }
  return pairs.filter(({level}) => level !== 'ok').slice(0, MAX_ARROWS);
}
