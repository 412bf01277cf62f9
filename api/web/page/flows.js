// Lists the flows that network policies recorded.
import {element, h, render} from './dom.js';
import {clock, icon, number} from './widgets.js';

/**
 * @typedef {import('./map.js').Scene} Scene
 * @typedef {import('./types.js').Flow} Flow
 * @typedef {'ok' | 'warn' | 'bad'} Level
 */

const MAX_ROWS = 200;

/** @param {Flow} flow @returns {Level} */
export function levelOf({verdict}) {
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
