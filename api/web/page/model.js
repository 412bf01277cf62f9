// Turns an overview into a graph of items, and decides the state of each. It has no views.
import {fullness} from './widgets.js';

/**
 * @typedef {import('./types.js').Overview} Overview
 * @typedef {import('./types.js').Node} Node
 * @typedef {import('./types.js').Network} Network
 * @typedef {import('./types.js').Service} Service
 * @typedef {import('./types.js').Task} Task
 * @typedef {import('./types.js').Endpoint} Endpoint
 * @typedef {import('./types.js').Path} Path
 * @typedef {import('./types.js').Finding} Finding
 * @typedef {'ok' | 'idle' | 'warn' | 'bad'} Level
 * @typedef {{kind: 'node', data: Node} | {kind: 'network', data: Network} |
 *   {kind: 'service', data: Service} | {kind: 'task', data: Task} |
 *   {kind: 'endpoint', data: Endpoint} | {kind: 'path', data: Path}} Subject
 * @typedef {Subject['kind']} Kind
 */

/**
 * Anything that can be selected. `ref` is unique and survives updates. `neighbors` are the items
 * that it touches directly, and `words` is what the filter searches.
 * @typedef {Subject & {ref: string, name: string, level: Level, status: string, words: string,
 *   neighbors: Item[], findings: Finding[]}} Item
 * @typedef {{from: Item, to: Item, via: string, data: import('./types.js').Route}} Route
 * @typedef {{overview: Overview, items: Map<string, Item>, routes: Route[]}} Model
 */

export const NEARLY_FULL = 0.9;
export const STRANDED = 'on a failed node';
// A task in a crash loop runs for moments, in which it must not look healthy.
const RECENT_MS = 15000;
// A filter term with this prefix matches one stack exactly.
export const STACK_TERM = 'stack:';
const ARROWS = new Map([['one-way', '→'], ['both', '↔']]);
// Each overview has doctor's findings with these codes, and is more recent than doctor's last run.
const IN_OVERVIEW = new Set(['task-failing', 'task-exiting', 'task-waiting', 'task-unschedulable']);
const collator = new Intl.Collator('en', {numeric: true});

/**
 * Gossip notices a failure before the managers do.
 * @param {Node} node @returns {[Level, string]}
 */
function nodeState(node) {
  if (node.gossip === 'failed') return ['bad', 'failed'];
  if (node.state === 'down') return ['bad', 'down'];
  if (node.gossip === 'suspect') return ['warn', 'suspect'];
  const level = node.warnings.length ? 'warn' : 'ok';
  if (node.state === 'unknown') return [node.warnings.length ? 'warn' : 'idle', 'unknown'];
  if (node.availability === 'drain' || node.availability === 'pause') {
    return [node.warnings.length ? 'warn' : 'idle', node.availability];
  }
  return [level, node.state || node.gossip || 'alive'];
}

/** @param {Task} task @param {Item | undefined} node @returns {[Level, string]} */
function taskState(task, node) {
  if (task.state === 'running' && node && node.level === 'bad') return ['warn', STRANDED];
  const recent = task.lastError && Math.abs(Date.now() - task.since) < RECENT_MS;
  if (task.state === 'running' && (recent || task.looping)) return ['warn', 'restarted'];
  if (task.state === 'running' || task.state === 'complete') return ['ok', task.state];
  if (task.state === 'failed' || task.state === 'rejected') return ['bad', task.state];
  if (task.lastError) return ['bad', 'restarting'];
  return [task.state === 'pending' && task.message ? 'warn' : 'idle', task.state];
}

/**
 * A service that merely scales or updates has no problem.
 * @param {Item} item @param {Service} service
 */
function setServiceState(item, service) {
  const done = service.mode.endsWith('job') ? service.completed : service.running;
  const troubled = neighborsOf(item, 'task').some(isTroubled) ||
    service.update.endsWith('paused') || service.problems.some((each) => each.severity !== 'note');
  item.status = `${done}/${service.wanted}`;
  const severities = item.findings.map((finding) => finding.Severity);
  if (severities.includes('error') || (troubled && done === 0)) item.level = 'bad';
  else if (troubled || severities.includes('warning')) item.level = 'warn';
  else item.level = done < service.wanted || service.wanted === 0 ? 'idle' : 'ok';
}

/** @param {Network} network @returns {[Level, string]} */
function networkState(network) {
  const share = Math.max(0, ...network.subnets.map(fullness));
  if (share >= 1) return ['bad', 'full'];
  return share >= NEARLY_FULL ? ['warn', 'nearly full'] : ['ok', network.driver];
}

/** @param {{name: string}} a @param {{name: string}} b */
function byName(a, b) {
  return collator.compare(a.name, b.name);
}

/** @param {import('./types.js').Label[]} labels */
function labelWords(labels) {
  return labels.map((label) => `${label.key}=${label.value}`);
}

/**
 * Returns a suffix such as ".example.com" that all hostnames share, so that cards can omit it.
 * @param {Node[]} nodes
 */
function commonDomain(nodes) {
  const domains = new Set(nodes.map((node) => node.name.replace(/^[^.]+/, '')));
  return domains.size === 1 ? [...domains][0] : '';
}

/**
 * A container has one endpoint on each of its networks, and they all have its name.
 * @param {Endpoint[]} endpoints
 */
function groupEndpoints(endpoints) {
  /** @type {Map<string, Endpoint[]>} */
  const groups = new Map();
  for (const endpoint of [...endpoints].sort(byName)) {
    const key = `${endpoint.nodeId} ${endpoint.name}`;
    groups.set(key, [...groups.get(key) || [], endpoint]);
  }
  return groups;
}

/**
 * Gives each finding to its services, or else to its nodes, or else to the node that has found it.
 * @param {Finding[]} findings @param {Map<string, Item>} items @param {string} self a node's ID
 */
function attachFindings(findings, items, self) {
  const [services, nodes] = [ofKind(items.values(), 'service'), ofKind(items.values(), 'node')];
  for (const finding of findings.filter((each) => !IN_OVERVIEW.has(each.Code))) {
    /** @type {Item[]} */
    let owners = services.filter((each) => finding.Services.includes(each.name));
    if (!owners.length) owners = nodes.filter((each) => finding.Nodes.includes(each.data.name));
    for (const owner of finding.Severity === 'note' ? [] : owners) {
      if (owner.level !== 'bad') owner.level = 'warn';
    }
    for (const owner of owners.length ? owners : nodes.filter((each) => each.data.id === self)) {
      owner.findings.push(finding);
      owner.words += `\n${finding.Code}`;
    }
  }
}

/**
 * Two nodes have a route for each transport. The first is the worst, and stands for the others.
 * @param {import('./types.js').Route[]} routes
 */
function onePerPair(routes) {
  const seen = new Set();
  return routes.filter(({fromId, toId}) => {
    const pair = [fromId, toId].sort().join(' ');
    return !seen.has(pair) && seen.add(pair);
  });
}

/** @param {Overview} overview @param {Finding[]} findings of doctor @returns {Model} */
export function buildModel(overview, findings) {
  /** @type {Map<string, Item>} */
  const items = new Map();
  /**
   * @param {Subject} subject @param {string} id @param {string} name
   * @param {[Level, string]} state @param {string[]} words @param {string[]} touches
   */
  const add = (subject, id, name, [level, status], words, touches) => {
    const text = [name, status, ...words].join('\n').toLowerCase();
    /** @type {Item} */
    const item = {...subject, ref: `${subject.kind}:${id}`, name, level, status, words: text,
      neighbors: [], findings: []};
    items.set(item.ref, item);
    for (const other of touches.map((ref) => items.get(ref))) {
      if (!other) continue;
      item.neighbors.push(other);
      other.neighbors.push(item);
    }
  };
  /** @param {string} ref */
  const nameOf = (ref) => (items.get(ref) || {name: ref.split(':')[1].slice(0, 12)}).name;

  const managersFirst = [...overview.nodes].sort((a, b) =>
    Number(b.role === 'manager') - Number(a.role === 'manager') || byName(a, b));
  const domain = commonDomain(overview.nodes);
  for (const data of managersFirst) {
    const name = data.name.slice(0, data.name.length - domain.length);
    add({kind: 'node', data}, data.id, name, nodeState(data), [data.name, data.address, data.role,
      data.state, data.behindNat ? `nat ${data.publicAddress}` : '',
      ...data.warnings.map((each) => each.code), ...labelWords(data.labels)], []);
  }
  const networks = [...overview.networks].sort((a, b) => Number(b.ingress) - Number(a.ingress) ||
    Number(b.driver === 'overlay') - Number(a.driver === 'overlay') || byName(a, b));
  for (const data of networks) {
    add({kind: 'network', data}, data.id, data.name, networkState(data),
      [...data.subnets.map((each) => each.subnet), ...labelWords(data.labels)], []);
  }
  for (const data of [...overview.services].sort(byName)) {
    add({kind: 'service', data}, data.id, data.name, ['ok', ''],
      [data.image, ...data.ports, ...data.addresses, ...labelWords(data.labels)],
      data.networkIds.map((id) => `network:${id}`));
  }
  const tasks = overview.tasks.map((data) => ({data,
    name: `${nameOf(`service:${data.serviceId}`)}.${data.slot || data.nodeId}`}));
  for (const {data, name} of tasks.sort(byName)) {
    add({kind: 'task', data}, data.id, name, taskState(data, items.get(`node:${data.nodeId}`)),
      data.addresses, [`service:${data.serviceId}`, `node:${data.nodeId}`]);
  }
  for (const [id, group] of groupEndpoints(overview.endpoints)) {
    const data = {...group[0], addresses: group.flatMap((each) => each.addresses)};
    add({kind: 'endpoint', data}, id, data.name, ['ok', 'attached'], data.addresses,
      [...group.map((each) => `network:${each.networkId}`), `node:${data.nodeId}`]);
  }
  for (const data of overview.paths) {
    const ends = [`node:${data.fromId}`, `node:${data.toId}`];
    const name = ends.map(nameOf).join(` ${ARROWS.get(data.direction) || '–'} `);
    add({kind: 'path', data}, [...[...ends].sort(), data.port, data.code].join(' '), name,
      [data.code === 'packet-loss' ? 'warn' : 'bad', data.port], [data.code], ends);
  }
  attachFindings(findings, items, overview.nodeId);
  for (const item of items.values()) {
    if (item.kind === 'service') setServiceState(item, item.data);
  }
  const routes = onePerPair(overview.routes).flatMap((data) => {
    const [from, to] = [data.fromId, data.toId].map((id) => items.get(`node:${id}`));
    const relay = data.relayId ? `relayed by ${nameOf(`node:${data.relayId}`)}` : 'relayed';
    return from && to ? [{from, to, via: data.relayed ? relay : 'direct', data}] : [];
  });
  return {overview, items, routes};
}

/** @param {Item} item */
export function isTroubled(item) {
  return item.level === 'warn' || item.level === 'bad';
}

/** @template {Kind} K @param {Iterable<Item>} items @param {K} kind */
export function ofKind(items, kind) {
  return /** @type {(Item & {kind: K})[]} */ ([...items].filter((item) => item.kind === kind));
}

/** @template {Kind} K @param {Item} item @param {K} kind */
export function neighborsOf(item, kind) {
  return ofKind(item.neighbors, kind);
}

// The position of each kind on the way from a network to a broken path.
const RANKS = {network: 0, service: 1, task: 2, endpoint: 2, node: 3, path: 4};

/**
 * Returns the items and everything that they run on or that runs on them: for a service, its
 * networks, its tasks and their nodes. A node also brings its broken paths and their other ends.
 * @param {Item[]} items
 */
export function withRelated(items) {
  const found = new Set(items);
  for (const direction of [1, -1]) {
    const reached = new Set(items.filter((item) => item.kind !== 'path'));
    for (const item of reached) {
      for (const other of item.neighbors) {
        const step = Math.sign(RANKS[other.kind] - RANKS[item.kind]);
        if (step === direction && other.kind !== 'path') reached.add(other);
      }
      found.add(item);
    }
  }
  for (const item of items) {
    for (const path of item.kind === 'path' ? [item] : neighborsOf(item, 'path')) {
      [path, ...path.neighbors].forEach((each) => found.add(each));
    }
  }
  for (const path of [...found].flatMap((item) => neighborsOf(item, 'path'))) {
    if (path.neighbors.every((end) => found.has(end))) found.add(path);
  }
  return found;
}

/**
 * Returns the items that the map shows, in the model's order.
 * @param {Model} model @param {string} filter @param {boolean} onlyProblems
 */
export function visibleItems(model, filter, onlyProblems) {
  const all = [...model.items.values()];
  const terms = filter.toLowerCase().split(/\s+/).filter(Boolean);
  if (!terms.length && !onlyProblems) return new Set(all);
  const matches = all.filter((item) => terms.every((term) => (term.startsWith(STACK_TERM) ?
    item.kind === 'service' && STACK_TERM + item.data.stack.toLowerCase() === term :
    item.words.includes(term))));
  let shown = withRelated(matches);
  if (onlyProblems) {
    // The healthy tasks of a troubled service would bring most nodes back.
    const troubled = [...shown].filter(isTroubled);
    const hosts = troubled.flatMap((item) => neighborsOf(item, 'node'));
    shown = new Set([...troubled, ...hosts]);
  }
  return new Set(all.filter((item) => shown.has(item)));
}
