// Turns published ports and recorded flows into graphs, and lays them out with dagre. It has no
// views.
import {levelOf} from './flows.js';
import {ofKind} from './model.js';

/**
 * A box is a service, the ports that it publishes, or another end of a flow.
 * @typedef {{id: string, lines: string[], item?: import('./model.js').Item,
 *   entry?: boolean}} Box
 * @typedef {{from: string, to: string, label: string, level: import('./model.js').Level,
 *   last: number}} Arrow
 * @typedef {{boxes: Box[], arrows: Arrow[]}} Graph
 * @typedef {{x: number, y: number}} Point
 * @typedef {{width: number, height: number, boxes: (Point & {width: number, height: number})[],
 *   arrows: (Point & {points: Point[]})[]}} Layout
 */

export const LINE_HEIGHT = 15;
const MAX_ITEMS = 3;
const MAX_LINE = 26;

/** @param {string[]} items */
function shortened(items) {
  return items.length <= MAX_ITEMS ? items :
    [...items.slice(0, MAX_ITEMS - 1), `+${items.length - MAX_ITEMS + 1}`];
}

/** @param {string} line */
export function clipped(line) {
  return line.length <= MAX_LINE ? line : `${line.slice(0, MAX_LINE - 1)}…`;
}

/**
 * The latest verdict of each port counts, and the worst port gives the color and the age.
 * @param {string} from @param {string} to @param {import('./types.js').Flow[]} flows
 * @returns {Arrow}
 */
function arrowOf(from, to, flows) {
  const byPort = new Map(flows.sort((a, b) => a.last - b.last).map((flow) => [flow.port, flow]));
  const order = ['bad', 'warn', 'ok'];
  const [worst] = [...byPort.values()].sort((a, b) =>
    order.indexOf(levelOf(a)) - order.indexOf(levelOf(b)) || b.last - a.last);
  const ports = [...byPort.keys()].sort().map((port) => port.replace('/tcp', ''));
  return {from, to, label: shortened(ports).join(', '), level: levelOf(worst), last: worst.last};
}

/**
 * The entries come first, so that dagre breaks a cycle at the arrow that points back to them.
 * @param {import('./map.js').Scene} scene @returns {Graph}
 */
function wholeGraph({shown, flows}) {
  /** @type {Map<string, Box>} */
  const boxes = new Map();
  /** @type {Arrow[]} */
  const arrows = [];
  const services = ofKind(shown, 'service');
  for (const {ref, data} of services.filter((each) => each.data.ports.length)) {
    const id = `entry ${ref}`;
    const lines = [...shortened(data.floatingIps), ...shortened(data.ports)];
    boxes.set(id, {id, lines, entry: true});
    arrows.push({from: id, to: ref, label: '', level: 'idle', last: Infinity});
  }
  for (const item of services) {
    const {stack} = item.data;
    const name = stack && item.name.startsWith(`${stack}_`) ? item.name.slice(stack.length + 1) :
      item.name;
    boxes.set(item.ref, {id: item.ref, item,
      lines: [name, [stack, item.status].filter(Boolean).join(' · ')]});
  }
  /** @type {Map<string, import('./types.js').Flow[]>} */
  const pairs = new Map();
  for (const flow of flows.filter(({direction}) => direction !== 'published')) {
    const [client, server] = [`service:${flow.clientId}`, `service:${flow.serverId}`];
    if (client === server || !(boxes.has(client) || boxes.has(server))) continue;
    // Each service has its own box for the outside, which would otherwise tie all stacks together.
    const outside = flow.direction === 'out';
    const other = outside ? `outside ${client}` : `other ${flow.server}`;
    const from = boxes.has(client) ? client : `other ${flow.client}`;
    const to = boxes.has(server) ? server : other;
    if (!boxes.has(from)) boxes.set(from, {id: from, lines: [flow.client]});
    if (!boxes.has(to)) boxes.set(to, {id: to, lines: [outside ? 'outside' : flow.server]});
    const key = JSON.stringify([from, to]);
    pairs.set(key, [...pairs.get(key) || [], flow]);
  }
  for (const [key, own] of [...pairs].sort()) {
    const [from, to] = JSON.parse(key);
    arrows.push(arrowOf(from, to, own));
  }
  const others = [...boxes.values()].filter((box) => !box.item && !box.entry);
  return {arrows, boxes: [...[...boxes.values()].filter((box) => box.item || box.entry),
    ...others.sort((a, b) => a.id.localeCompare(b.id))]};
}

/**
 * Returns the connected parts, the largest first.
 * @param {import('./map.js').Scene} scene @returns {Graph[]}
 */
export function trafficGraphs(scene) {
  const {boxes, arrows} = wholeGraph(scene);
  const graph = new (library().graphlib.Graph)();
  boxes.forEach(({id}) => graph.setNode(id));
  arrows.forEach(({from, to}) => graph.setEdge(from, to));
  /** @type {string[][]} */
  const parts = library().graphlib.alg.components(graph);
  return parts.map((part) => new Set(part)).sort((a, b) => b.size - a.size).map((part) => ({
    boxes: boxes.filter(({id}) => part.has(id)),
    arrows: arrows.filter(({from}) => part.has(from))}));
}

function library() {
  return /** @type {any} */ (window).dagre;
}

/**
 * Widths come in steps, so that a changing count of tasks rarely moves anything.
 * @param {Box} box
 */
function sizeOf({lines}) {
  const longest = Math.max(...lines.map((line) => clipped(line).length));
  return {width: Math.ceil((longest * 7.4 + 18) / 16) * 16,
    height: lines.length * LINE_HEIGHT + 10};
}

/**
 * Graphs with the same key have the same layout.
 * @param {Graph} graph
 */
export function layoutKey({boxes, arrows}) {
  return JSON.stringify([boxes.map((box) => [box.id, sizeOf(box)]),
    arrows.map(({from, to, label}) => [from, to, label.length])]);
}

/** @param {Graph} graph @returns {Layout} */
export function layOut({boxes, arrows}) {
  const graph = new (library().graphlib.Graph)();
  graph.setGraph({rankdir: 'LR', nodesep: 14, edgesep: 8, ranksep: 44, marginx: 8, marginy: 8});
  boxes.forEach((box) => graph.setNode(box.id, sizeOf(box)));
  arrows.forEach(({from, to, label}) =>
    graph.setEdge(from, to, {width: label.length * 6.5 + 1, height: 12, labelpos: 'c'}));
  library().layout(graph);
  return {width: Math.ceil(graph.graph().width), height: Math.ceil(graph.graph().height),
    boxes: boxes.map(({id}) => graph.node(id)),
    arrows: arrows.map(({from, to}) => graph.edge(from, to))};
}
