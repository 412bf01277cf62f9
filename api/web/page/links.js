// Draws the lines of the map, after the browser has laid out its cards. Lines of membership pass
// behind the cards. Broken paths run through the gaps between the nodes, so they hide nothing.
import {element, h, render} from './dom.js';
import {neighborsOf, ofKind} from './model.js';

/**
 * @typedef {import('./model.js').Item} Item
 * @typedef {import('./map.js').Scene} Scene
 * @typedef {{left: number, right: number, top: number, bottom: number, x: number, y: number}} Box
 * @typedef {[number, number]} Point
 */

// Beyond these numbers, only the lines and the labels of the selection are drawn.
const MAX_NETWORK_LINKS = 48;
const MAX_NODE_LINKS = 24;
const MAX_LABELS = 12;
// These are half of the gaps in map.css.
const HALF_ROW_GAP = 8;
const HALF_COLUMN_GAP = 6;
const LABEL_HEIGHT = 18;

/** Returns the box of each card by its item's ref, relative to the map. */
function measureCards() {
  const origin = element('map').getBoundingClientRect();
  /** @type {Map<string, Box>} */
  const boxes = new Map();
  for (const card of Array.from(element('columns').querySelectorAll('[data-card]'))) {
    const box = card.getBoundingClientRect();
    const [left, top] = [Math.round(box.left - origin.left), Math.round(box.top - origin.top)];
    const [width, height] = [Math.round(box.width), Math.round(box.height)];
    boxes.set(card.getAttribute('data-card') || '', {left, top, right: left + width,
      bottom: top + height, x: left + width / 2, y: top + height / 2});
  }
  return boxes;
}

/**
 * @param {Item} item @param {'task' | 'endpoint'} kind @param {Scene} scene
 * @returns {[Item, Item][]}
 */
function pairsWithNodes(item, kind, scene) {
  const workloads = neighborsOf(item, kind).filter((each) => scene.shown.has(each));
  const nodes = new Set(workloads.flatMap((each) => neighborsOf(each, 'node')));
  return [...nodes].map((node) => [item, node]);
}

/** @param {Scene} scene */
function memberships(scene) {
  const services = ofKind(scene.shown, 'service');
  /** @param {[Item, Item][]} pairs @param {number} limit */
  const within = (pairs, limit) =>
    (pairs.length <= limit ? pairs : pairs.filter((pair) => isLit(pair, scene)));
  const toNetworks = within(services.flatMap((service) => neighborsOf(service, 'network').map(
    (network) => /** @type {[Item, Item]} */ ([network, service]))), MAX_NETWORK_LINKS);
  const direct = ofKind(scene.shown, 'network').flatMap(
    (network) => pairsWithNodes(network, 'endpoint', scene));
  const placed = services.flatMap((service) => pairsWithNodes(service, 'task', scene));
  // A line from a network to a node would look as if it touched the services between them.
  return [...toNetworks, ...within(placed, MAX_NODE_LINKS),
    ...within(direct, services.length ? 0 : MAX_NODE_LINKS)];
}

/** @param {Item[]} items @param {Scene} scene */
function isLit(items, {lit}) {
  return lit !== null && items.every((item) => lit.has(item));
}

/** @param {Item[]} items @param {Scene} scene */
function emphasis(items, scene) {
  if (!scene.lit) return '';
  return isLit(items, scene) ? 'lit' : 'dim';
}

/** @param {[Item, Item]} pair @param {Map<string, Box>} boxes @param {Scene} scene */
function linkView(pair, boxes, scene) {
  const [from, to] = pair.map((item) => boxes.get(item.ref));
  // In a narrow window the columns are stacked, and there is no room for lines.
  if (!from || !to || to.left <= from.right) return false;
  const middle = (from.right + to.left) / 2;
  return h('path', {key: pair[0].ref + pair[1].ref, class: emphasis(pair, scene),
    d: `M${from.right} ${from.y}C${middle} ${from.y} ${middle} ${to.y} ${to.left} ${to.y}`});
}

/**
 * Routes a path beside a single column. Each path has a lane of its own, and a place of its own on
 * the edge of both nodes.
 * @param {Item} path @param {Item[]} paths @param {Box} from @param {Box} to
 * @returns {{points: Point[], label: Point}}
 */
function routeBeside(path, paths, from, to) {
  const x = from.right + 92 + 40 * (paths.indexOf(path) + 1) / (paths.length + 1);
  const [start, end] = [from, to].map((box, i) => {
    const own = neighborsOf(path.neighbors[i], 'path');
    const step = Math.min(LABEL_HEIGHT + 4, (box.bottom - box.top) / own.length);
    return box.y + (own.findIndex((each) => each === path) - (own.length - 1) / 2) * step;
  });
  return {points: [[from.right + 2, start], [x, start], [x, end], [to.right + 2, end]],
    label: [from.right + 54, start]};
}

/**
 * Routes a path along the gaps of a grid.
 * @param {Box} from @param {Box} to @returns {{points: Point[], label: Point}}
 */
function routeBetween(from, to) {
  const up = to.top < from.top;
  const down = to.top > from.top;
  const [leave, enter] = [up ? from.top : from.bottom, down ? to.top : to.bottom];
  const first = leave + (up ? -HALF_ROW_GAP : HALF_ROW_GAP);
  const last = enter + (down ? -HALF_ROW_GAP : HALF_ROW_GAP);
  const lane = from.x < to.x ? to.left - HALF_COLUMN_GAP : to.right + HALF_COLUMN_GAP;
  const [startX, endX] = [from.left + 14, to.left + 14];
  /** @type {Point[]} */
  const middle = Math.abs(first - last) < 2 ? [[endX, first]] :
    [[lane, first], [lane, last], [endX, last]];
  const leftwards = middle[0][0] < startX - 100;
  return {points: [[startX, leave], [startX, first], ...middle, [endX, enter]],
    label: [startX + (leftwards ? -54 : 54), first]};
}

/**
 * Returns a line through the points, with round corners.
 * @param {Point[]} points @param {number} radius
 */
function rounded(points, radius) {
  /** @param {Point} corner @param {Point} other */
  const towards = ([x, y], [otherX, otherY]) => {
    const length = Math.hypot(otherX - x, otherY - y) || 1;
    const share = Math.min(radius, length / 2) / length;
    return `${x + (otherX - x) * share} ${y + (otherY - y) * share}`;
  };
  const corners = points.slice(1, -1).map((corner, i) =>
    `L${towards(corner, points[i])}Q${corner.join(' ')} ${towards(corner, points[i + 2])}`);
  return `M${points[0].join(' ')}${corners.join('')}L${points[points.length - 1].join(' ')}`;
}

/** @param {Point} tail @param {Point} tip */
function arrowhead([tailX, tailY], [x, y]) {
  const degrees = Math.atan2(y - tailY, x - tailX) * 180 / Math.PI;
  return h('path', {class: 'arrow', d: 'M1 0l-9 -5.5v11z',
    transform: `translate(${x} ${y}) rotate(${degrees})`});
}

/**
 * Moves a label down until it covers no other.
 * @param {Point} wanted @param {Point[]} taken @returns {Point}
 */
function freePlace([x, y], taken) {
  const covers = taken.some(([otherX, otherY]) =>
    Math.abs(otherX - x) < 84 && Math.abs(otherY - y) <= LABEL_HEIGHT);
  return covers ? freePlace([x, y + LABEL_HEIGHT + 2], taken) : [x, y];
}

/** @param {Scene} scene @param {Map<string, Box>} boxes @param {boolean} roomy */
function pathViews(scene, boxes, roomy) {
  const paths = ofKind(scene.shown, 'path');
  /** @type {Point[]} */
  const taken = [];
  const drawn = paths.map((path) => {
    const {fromId, toId, direction, port} = path.data;
    const [from, to] = [boxes.get(`node:${fromId}`), boxes.get(`node:${toId}`)];
    if (!from || !to) return [];
    const route = roomy ? routeBeside(path, paths, from, to) : routeBetween(from, to);
    const {points} = route;
    const d = rounded(points, roomy ? 14 : 5);
    const attributes = {'data-ref': path.ref,
      class: path.level + (path === scene.selected ? ' selected' : '')};
    const line = h('g', {...attributes, key: path.ref}, h('path', {class: 'target', d}),
      h('path', {class: 'line', d}),
      direction !== 'unknown' && arrowhead(points[points.length - 2], points[points.length - 1]),
      direction === 'both' && arrowhead(points[1], points[0]));
    if (paths.length > MAX_LABELS && path !== scene.selected) return [line];
    const [x, y] = freePlace(route.label, taken);
    taken.push([x, y]);
    const width = port.length * 7 + 16;
    return [line, h('g', {...attributes, key: `label ${path.ref}`},
      h('rect', {x: x - width / 2, y: y - LABEL_HEIGHT / 2, width, height: LABEL_HEIGHT, rx: 9}),
      h('text', {x, y: y + 4}, port))];
  });
  // The labels come last, so that no line crosses them.
  return [...drawn.map((views) => views[0]), ...drawn.map((views) => views[1])];
}

/** @param {Scene} scene */
export function renderLinks(scene) {
  const boxes = measureCards();
  const roomy = element('map').classList.contains('roomy');
  render('links', roomy && memberships(scene).map((pair) => linkView(pair, boxes, scene)));
  render('paths', pathViews(scene, boxes, roomy));
}
