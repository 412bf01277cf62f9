// Draws the services from left to right, from their published ports along the recorded flows.
import {h, render} from './dom.js';
import {clipped, layOut, layoutKey, LINE_HEIGHT, trafficGraphs} from './traffic_graph.js';
import {counted, link, prose} from './widgets.js';

/**
 * @typedef {import('./traffic_graph.js').Graph} Graph
 * @typedef {import('./traffic_graph.js').Layout} Layout
 * @typedef {import('./traffic_graph.js').Point} Point
 */

// A larger graph takes seconds to lay out, and nobody could read it.
const MAX_ARROWS = 200;
// A wider graph scrolls instead of shrinking.
const MAX_SHRUNK_WIDTH = 1400;
const FRESH_MS = 60000;
const FADED_MS = 3600000;

/** @type {Map<string, Layout>} */
let layouts = new Map();

/** @param {number} age in milliseconds */
function opacityOf(age) {
  const faded = Math.log(Math.max(age, FRESH_MS) / FRESH_MS) / Math.log(FADED_MS / FRESH_MS);
  return (1 - 0.75 * Math.min(faded, 1)).toFixed(2);
}

/**
 * Returns a line that is horizontal at each point.
 * @param {Point[]} points
 */
function curve(points) {
  return points.map(({x, y}, i) => {
    if (i === 0) return `M${x} ${y}`;
    const middle = (points[i - 1].x + x) / 2;
    return `C${middle} ${points[i - 1].y} ${middle} ${y} ${x} ${y}`;
  }).join('');
}

/** @param {Graph} graph @param {Layout} layout @param {string} selected @param {number} now */
function arrowViews({boxes, arrows}, layout, selected, now) {
  return arrows.map((arrow, i) => {
    const [from, to] = [arrow.from, arrow.to].map(
      (id) => layout.boxes[boxes.findIndex((box) => box.id === id)]);
    const {x, y, points} = layout.arrows[i];
    const way = Math.sign(to.x - from.x);
    const inner = points.slice(1, -1);
    // Arrows from different heights end at different heights, so that each head stays visible.
    const offset = Math.max(-9, Math.min(9, (inner[inner.length - 1].y - to.y) / 4));
    const tip = {x: to.x - way * to.width / 2, y: to.y + offset};
    const dim = selected && arrow.from !== selected && arrow.to !== selected;
    return h('g', {key: arrow.from + arrow.to, class: `flow ${arrow.level}${dim ? ' dim' : ''}`,
      opacity: opacityOf(now - arrow.last)},
    h('path', {class: 'line', d: curve([{x: from.x + way * from.width / 2, y: from.y}, ...inner,
      {x: tip.x - way * 6, y: tip.y}])}),
    h('path', {class: 'arrow', d: `M${tip.x} ${tip.y}l${-way * 7} -4v8z`}),
    arrow.label && h('text', {x, y: y + 4}, arrow.label));
  });
}

/** @param {Graph} graph @param {Layout} layout @param {string} selected */
function boxViews({boxes}, layout, selected) {
  return boxes.map(({id, lines, item, entry}, i) => {
    const {x, y, width, height} = layout.boxes[i];
    const attributes = item ? {class: `box ${item.level}${id === selected ? ' selected' : ''}`,
      'data-ref': id, role: 'button', tabindex: 0, 'aria-label': `${item.name}: ${item.status}`} :
      {class: entry ? 'box entry' : 'box other'};
    return h('g', {key: id, ...attributes},
      h('rect', {x: x - width / 2, y: y - height / 2, width, height, rx: item ? 7 : 12}),
      lines.map((line, row) =>
        h('text', {x, y: y - height / 2 + (row + 1) * LINE_HEIGHT + 1}, clipped(line))));
  });
}

/** @param {import('./map.js').Scene} scene @param {number} now by the server's clock */
export function renderTraffic(scene, now) {
  const selected = scene.selected && scene.selected.kind === 'service' ? scene.selected.ref : '';
  const graphs = trafficGraphs(scene);
  const known = layouts;
  layouts = new Map();
  const drawings = graphs.filter(({arrows}) => arrows.length).map((graph) => {
    const key = graph.boxes[0].id;
    if (graph.arrows.length > MAX_ARROWS) {
      return h('p', {key, class: 'empty'},
        `${counted(graph.arrows.length, 'arrow')} are too many to draw. Filter by a stack.`);
    }
    const layout = known.get(layoutKey(graph)) || layOut(graph);
    layouts.set(layoutKey(graph), layout);
    const {width, height} = layout;
    return h('svg', {key, width, height, viewBox: `0 0 ${width} ${height}`,
      class: width > MAX_SHRUNK_WIDTH ? 'graph' : 'graph fitted'},
    arrowViews(graph, layout, selected, now), boxViews(graph, layout, selected));
  });
  const alone = graphs.flatMap(({boxes, arrows}) => (arrows.length ? [] : boxes[0].item || []));
  render('traffic', drawings,
    alone.length > 0 && h('p', {key: 'alone', class: 'alone'},
      h('span', {class: 'muted'}, 'No recorded flows:'), alone.map(link)),
    !scene.flows.length && h('p', {key: 'hint', class: 'alone muted'}, h('span', {},
      prose('The label `shoal.policy=audit` records the flows of a service, and blocks none.'))));
}
