// The map shows networks, services by stack, and nodes with their tasks. While they fit on one
// screen, they form three columns that links.js joins. Otherwise they form rows, the nodes first.
import {element, h, render} from './dom.js';
import {isTroubled, neighborsOf, ofKind, STACK_TERM} from './model.js';
import {badge, counted, fullness, icon, meter, number, roundTrip, withoutId} from './widgets.js';

/**
 * `shown` passed the filter. `lit` is the selection with its related items, or null.
 * @typedef {import('./model.js').Item} Item
 * @typedef {{shown: Set<Item>, lit: Set<Item> | null, selected: Item | undefined,
 *   flows: import('./types.js').Flow[]}} Scene
 */

/** @typedef {Item & {kind: 'service'}} Service */

// This much fits into the three columns, on a screen of 1440 by 900 pixels.
const ROOMY = {nodes: 4, networks: 7, serviceRows: 19};
const MAX_MEDIUM_NODES = 15;
const MAX_DENSE_NODES = 32;
// With more services, a stack names only those that have a problem.
const MAX_NAMED_SERVICES = 80;
// A stack with more rows takes the whole width.
const MAX_NARROW_ROWS = 12;
// A node with more tasks shows their number, and only those that have a problem or are selected.
const MAX_DOTS = {roomy: 60, medium: 26, dense: 7};
const MAX_NAMED_TASKS = 18;  // shared by all nodes
const MAX_PATH_NOTES = 2;

// The Tab key stops once in each column, at this item.
/** @type {Map<string, string>} */
const tabStops = new Map();

/** @param {Item} item @param {Scene} scene */
function classesOf(item, scene) {
  return `${item.level}${scene.lit && !scene.lit.has(item) ? ' dim' : ''}` +
    (item === scene.selected ? ' selected' : '');
}

/** @param {Item} item @param {Scene} scene @param {Item} tabStop */
function buttonOf(item, scene, tabStop) {
  return {type: 'button', 'data-ref': item.ref, tabindex: item === tabStop ? 0 : -1,
    title: item.name, 'aria-pressed': String(item === scene.selected)};
}

/** @param {Item} item */
function shapeOf(item) {
  if (item.kind === 'endpoint') return 'endpoint';
  if (item.level === 'bad' || item.status === 'restarted') return 'failing';
  return item.level === 'ok' ? item.status : 'waiting';
}

/**
 * @param {Item[]} all @param {Scene} scene @param {keyof typeof MAX_DOTS} size
 */
function workloadsView(all, scene, size) {
  const named = size === 'roomy' &&
    all.length * ofKind(scene.shown, 'node').length <= MAX_NAMED_TASKS;
  const lit = scene.selected && scene.selected.kind !== 'node' && scene.lit;
  const workloads = size !== 'dense' && all.length <= MAX_DOTS[size] ? all :
    [...all.filter(isTroubled), ...all.filter((each) => !isTroubled(each) && lit && lit.has(each))]
      .slice(0, MAX_DOTS[size]);
  const rest = all.length - workloads.length;
  return h('div', {key: 'workloads', class: `workloads ${named ? 'named' : 'dots'}`},
    workloads.map((item) => {
      const name = withoutId(item.name);
      const attributes = {key: item.ref, type: 'button', tabindex: -1, 'data-ref': item.ref,
        title: `${name}: ${item.status}`};
      const classes = `${item.kind === 'task' ? 'task' : ''} ${classesOf(item, scene)}`;
      if (!named) return h('button', {...attributes, class: `dot ${shapeOf(item)} ${classes}`});
      return h('button', {...attributes, class: `chip ${classes}`},
        h('i', {class: `dot ${shapeOf(item)}`}), h('span', {}, name));
    }), rest > 0 && h('span', {key: 'rest', class: 'rest'},
      workloads.length ? `+${number(rest)}` : counted(rest, 'task')));
}

/**
 * When one host is cut off, every node has a broken path. Only that host's card is then marked.
 * @param {Item} node
 */
function blameOf(node) {
  /** @param {Item} end */
  const brokenPaths = (end) => neighborsOf(end, 'path').filter((path) => path.level === 'bad');
  /** @param {Item} end */
  const isCutOff = (end) => brokenPaths(end).length > MAX_PATH_NOTES;
  if (isCutOff(node)) return ' cut cut-off';
  return brokenPaths(node).some((path) => !path.neighbors.some(isCutOff)) ? ' cut' : '';
}

/**
 * Names the other end, which may be far away in a large map.
 * @param {Item} node @param {Item & {kind: 'path'}} path
 */
function pathNote(node, path) {
  const peer = path.neighbors.find((end) => end !== node);
  const outbound = node.ref === `node:${path.data.fromId}`;
  const oneWay = outbound ? 'to' : 'from';
  return h('button', {key: path.ref, type: 'button', class: `path-note ${path.level}`, tabindex: -1,
    'data-ref': path.ref, title: `${path.name}: ${path.data.port}, ${path.data.code}`},
  icon(path.level), h('span', {}, h('span', {class: 'port'}, `${path.data.port} `),
    `${path.data.direction === 'one-way' ? oneWay : 'with'} ${peer ? peer.name : 'a peer'}`));
}

/**
 * Sums up how a node reaches the others. That matters only where NAT or a relay is involved.
 * @param {Item & {kind: 'node'}} node @param {import('./model.js').Route[]} routes
 */
function routesNote(node, routes) {
  const own = routes.filter(({from, to}) => from === node || to === node).map(({data}) => data);
  const relayed = own.filter((route) => route.relayed).length;
  if (!own.length || (!relayed && !node.data.behindNat)) return false;
  const slowest = roundTrip(Math.max(...own.map((route) => route.roundTripUs)));
  const text = [own.length > relayed && `${own.length - relayed} direct`,
    relayed && `${relayed} relayed`, slowest && `≤ ${slowest}`].filter(Boolean).join(' · ');
  return h('div', {key: 'routes', class: 'note routes-note', title: text}, text);
}

/**
 * @param {Item & {kind: 'node'}} node @param {Scene} scene @param {Item} tabStop
 * @param {keyof typeof MAX_DOTS} size @param {import('./model.js').Route[]} routes
 */
function nodeView(node, scene, tabStop, size, routes) {
  const {data} = node;
  const paths = neighborsOf(node, 'path');
  const workloads = node.neighbors.filter((each) => each.kind !== 'path' && scene.shown.has(each));
  const role = data.leader ? 'leader' : data.role;
  const morePaths = paths.length - MAX_PATH_NOTES;
  const warnings = data.warnings.filter((warning) =>
    !paths.some((path) => path.data.code === warning.code));
  return h('div', {key: node.ref, 'data-card': node.ref,
    class: `card node ${classesOf(node, scene)}${blameOf(node)}`,
    'data-status': node.status},
  h('button', {...buttonOf(node, scene, tabStop), class: 'head'},
    h('span', {class: 'name'}, node.name),
    role && h('span', {class: `role ${role}`, title: role}, role),
    data.behindNat && h('span', {class: 'nat', title: `behind NAT ${data.publicAddress}`}, 'NAT'),
    h('span', {class: 'address'}, data.address), badge(node)),
  workloads.length > 0 && workloadsView(workloads, scene, size), routesNote(node, routes),
  paths.slice(0, MAX_PATH_NOTES).map((path) => pathNote(node, path)),
  morePaths > 0 && h('div', {key: 'more', class: `path-note ${paths[0].level}`},
    `and ${morePaths} more`),
  warnings.length > 0 && h('div', {key: 'warnings', class: 'warning-note'}, icon('warn'),
    h('span', {}, [...new Set(warnings.map((warning) => warning.code))].join(', '))));
}

/** @param {Service} service @param {Scene} scene @param {Item} tabStop */
function serviceView(service, scene, tabStop) {
  const {update, ports, stack} = service.data;
  const prefix = stack && service.name.startsWith(`${stack}_`) ? stack.length + 1 : 0;
  return h('button', {...buttonOf(service, scene, tabStop), key: service.ref,
    'data-card': service.ref, class: `service ${classesOf(service, scene)}`},
  h('i', {class: `dot status ${service.level}`}),
  h('span', {class: 'name'}, service.name.slice(prefix)),
  h('span', {class: 'note'}, update || ports.join(' ')),
  h('span', {class: 'count'}, service.status));
}

/** @param {Service} service @param {Scene} scene */
function serviceDot(service, scene) {
  return h('button', {key: service.ref, type: 'button', tabindex: -1, 'data-ref': service.ref,
    title: `${service.name}: ${service.status}`, class: `dot status ${classesOf(service, scene)}`});
}

/** @param {Item[]} items @returns {import('./model.js').Level} */
function worstLevel(items) {
  /** @type {import('./model.js').Level[]} */
  const levels = ['bad', 'warn', 'ok'];
  return levels.find((level) => items.some((item) => item.level === level)) || 'idle';
}

/**
 * @param {string} stack @param {Service[]} services @param {Scene} scene @param {Item} tabStop
 * @param {boolean} folded
 */
function stackView(stack, services, scene, tabStop, folded) {
  const named = services.filter((each) => !folded || isTroubled(each) || each === scene.selected);
  const dots = services.filter((each) => !named.includes(each));
  const level = worstLevel(services);
  const troubled = services.filter(isTroubled).length;
  const dim = scene.lit && !services.some((each) => scene.lit && scene.lit.has(each));
  return h('div', {key: `stack ${stack}`, class:
    `card stack ${level}${dim ? ' dim' : ''}${named.length > MAX_NARROW_ROWS ? ' wide' : ''}`},
  h('button', {type: 'button', class: 'head', 'data-filter': STACK_TERM + stack,
    title: 'Show only these services, or all again'},
  h('span', {class: stack ? 'title' : 'title muted'}, stack || 'No stack'),
  h('span', {class: `badge ${troubled ? level : 'idle'}`}, troubled > 0 && icon(level),
    troubled ? counted(troubled, 'problem') : number(services.length))),
  h('div', {class: 'rows'}, named.map((each) => serviceView(each, scene, tabStop))),
  dots.length > 0 && h('div', {class: 'workloads dots'},
    dots.map((each) => serviceDot(each, scene))));
}

/** @param {Item & {kind: 'network'}} network @param {Scene} scene @param {Item} tabStop */
function networkView(network, scene, tabStop) {
  const {subnets, encryption, driver} = network.data;
  const notes = [network.level !== 'ok' && network.status, subnets.length && subnets[0].subnet,
    driver !== 'overlay' && 'local'].filter(Boolean).join(' · ');
  return h('button', {...buttonOf(network, scene, tabStop), key: network.ref,
    'data-card': network.ref, class: `card network ${classesOf(network, scene)}`},
  h('span', {class: 'head'}, h('span', {class: 'name'}, network.name),
    encryption && h('span', {title: 'encrypted', role: 'img'}, icon('lock')),
    network.level !== 'ok' && icon(network.level)),
  h('span', {class: 'note'}, notes), meter(Math.max(0, ...subnets.map(fullness))));
}

/**
 * @param {string} kind @param {Item[]} items
 * @param {(tabStop: Item) => import('./dom.js').View[]} views
 */
function column(kind, items, views) {
  const tabStop = items.find((item) => item.ref === tabStops.get(kind)) || items[0];
  return items.length > 0 && h('div', {key: kind, class: `column ${kind}s`, role: 'group',
    'aria-label': `${counted(items.length, kind)}; the arrow keys move between them`},
  h('h3', {}, counted(items.length, kind)), h('div', {class: 'cards'}, views(tabStop)));
}

/**
 * Returns the services of each stack, in their given order.
 * @param {Service[]} services
 */
function byStack(services) {
  /** @type {Map<string, Service[]>} */
  const stacks = new Map();
  for (const service of services) {
    const members = stacks.get(service.data.stack) || [];
    members.push(service);
    stacks.set(service.data.stack, members);
  }
  return [...stacks];
}

/**
 * Puts problems first, so that they are on the screen, and then the services that have a stack.
 * @param {Service[]} services
 */
function worstFirst(services) {
  /** @param {Service} service */
  const rank = (service) => 2 * ({bad: 0, warn: 1, ok: 2, idle: 2})[service.level] +
    Number(!service.data.stack);
  return [...services].sort((a, b) => rank(a) - rank(b));
}

/**
 * Sorts services by the mean position of their networks, so that few lines cross. A network with
 * many members counts less, which keeps a service next to its most specific network.
 * @param {Service[]} services @param {Item[]} networks
 */
function nearNetworks(services, networks) {
  const rows = new Map(networks.map((network, row) =>
    [network, {row, weight: neighborsOf(network, 'service').length ** -4}]));
  const placed = services.map((service) => {
    const near = service.neighbors.flatMap((other) => rows.get(other) || []);
    const total = near.reduce((sum, {weight}) => sum + weight, 0);
    const mean = near.reduce((sum, {row, weight}) => sum + row * weight / total, 0);
    return {service, row: near.length ? mean : networks.length};
  });
  return placed.sort((a, b) => a.row - b.row).map(({service}) => service);
}

/**
 * Returns the networks from top to bottom. The ingress network comes first, and each further one
 * follows a network with which it shares a service.
 * @param {Set<Item>} shown
 */
function orderNetworks(shown) {
  /** @type {Set<Item>} */
  const ordered = new Set();
  for (const start of ofKind(shown, 'network')) {
    const queue = new Set(ordered.has(start) ? [] : [start]);
    for (const network of queue) {
      ordered.add(network);
      for (const service of neighborsOf(network, 'service')) {
        neighborsOf(service, 'network').forEach((other) => queue.add(other));
      }
    }
  }
  // Every host has some local networks that nothing uses.
  return ofKind(ordered, 'network').filter((network) => shown.has(network) &&
    (network.data.driver === 'overlay' || network.neighbors.length > 0));
}

/** @param {Scene} scene @param {import('./model.js').Route[]} routes */
export function renderMap(scene, routes) {
  const networks = orderNetworks(scene.shown);
  const unordered = ofKind(scene.shown, 'service');
  const nodes = ofKind(scene.shown, 'node');
  // The frame and the title of a stack take as much room as one and a half services.
  const roomy = nodes.length <= ROOMY.nodes && networks.length <= ROOMY.networks &&
    unordered.length + 1.5 * byStack(unordered).length <= ROOMY.serviceRows;
  const packed = nodes.length <= MAX_MEDIUM_NODES ? 'medium' : 'dense';
  const size = roomy ? 'roomy' : packed;
  const services = roomy ? nearNetworks(unordered, networks) : worstFirst(unordered);
  const hasPaths = ofKind(scene.shown, 'path').length > 0;
  element('map').className = [size, hasPaths && 'has-paths',
    nodes.length > MAX_DENSE_NODES && 'crowded'].filter(Boolean).join(' ');
  const columns = [
    column('network', networks, (tabStop) =>
      networks.map((item) => networkView(item, scene, tabStop))),
    column('service', services, (tabStop) => byStack(services).map(([stack, members]) =>
      stackView(stack, members, scene, tabStop,
        stack !== '' && services.length > MAX_NAMED_SERVICES && members.length < services.length))),
    column('node', nodes, (tabStop) =>
      nodes.map((item) => nodeView(item, scene, tabStop, size, routes)))];
  render('columns', roomy ? columns : columns.reverse(),
    !networks.length && !services.length && !nodes.length &&
      h('p', {key: 'empty', class: 'empty'}, 'Nothing matches the filter.'));
}

const DIRECTIONS = new Map([['ArrowLeft', [-1, 0]], ['ArrowRight', [1, 0]],
  ['ArrowUp', [0, -1]], ['ArrowDown', [0, 1]]]);

/**
 * Moves the focus to the nearest card in the direction of an arrow key.
 * @param {KeyboardEvent} event
 */
export function moveFocus(event) {
  const direction = DIRECTIONS.get(event.key);
  const current = /** @type {HTMLElement} */ (event.target).closest('[data-card]');
  if (!direction || !current || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  const [dx, dy] = direction;
  const from = current.getBoundingClientRect();
  let nearest = current;
  let least = Infinity;
  for (const card of Array.from(element('columns').querySelectorAll('[data-card]'))) {
    const box = card.getBoundingClientRect();
    const [x, y] = [box.left - from.left, box.top - from.top];
    const ahead = x * dx + y * dy;
    const distance = dx ? ahead * 4 + Math.abs(y) : ahead + Math.abs(x) * 20;
    if (ahead > 1 && distance < least) [nearest, least] = [card, distance];
  }
  const button = /** @type {HTMLElement} */ (nearest.querySelector('button') || nearest);
  const ref = button.dataset.ref || '';
  tabStops.set(ref.split(':')[0], ref);
  button.focus();
}
