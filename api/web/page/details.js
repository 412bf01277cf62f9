// The panel that describes the selected item.
import {element, h, render} from './dom.js';
import {isTroubled, neighborsOf} from './model.js';
import {problemView} from './problems.js';
import {logView, usageRows} from './service_details.js';
import {badge, clock, icon, link, number, routeText, usageText} from './widgets.js';

/**
 * @typedef {import('./model.js').Item} Item
 * @typedef {[string, string | false | string[] | Item[]]} Row
 */

const MAX_LINKS = 100;
const DIRECTIONS = new Map([['one-way', 'one direction'], ['both', 'both directions']]);

/** @param {Item} item @param {import('./model.js').Route[]} routes @returns {Row[]} */
function rowsOf(item, routes) {
  /** @param {import('./model.js').Kind} kind */
  const near = (kind) => neighborsOf(item, kind);
  switch (item.kind) {
    case 'node': {
      const {name, role, leader, state, gossip, availability, address, version, id} = item.data;
      const paths = routes.filter(({from, to}) => from === item || to === item).map((route) =>
        `${(route.from === item ? route.to : route.from).name}: ${routeText(route)}`);
      return [['Hostname', name !== item.name && name],
        ['Role', leader ? `${role} (leader)` : role], ['State', state], ['Gossip', gossip],
        ['Availability', availability], ['Address', address],
        ['Behind NAT', item.data.behindNat && (item.data.publicAddress || 'yes')],
        ['Version', version], ['ID', id], ['Paths', paths],
        ['Broken paths', near('path')], ['Tasks', near('task')], ['Endpoints', near('endpoint')]];
    }
    case 'network': {
      const {driver, ingress, internal, encryption, subnets, id} = item.data;
      return [['Driver', [driver, ingress && 'ingress', internal && 'internal'].filter(Boolean)
        .join(', ')], ['Encryption', driver === 'overlay' && (encryption || 'none')],
      ['Subnets', subnets.map((each) => `${each.subnet} (${usageText(each)})`)], ['ID', id],
      ['Services', near('service')], ['Endpoints', near('endpoint')]];
    }
    case 'service': {
      const {stack, mode, image, update, ports, addresses, id} = item.data;
      return [...usageRows(), ['Stack', stack], ['Next run', item.data.nextRun],
        ['Mode', mode], ['Image', image], ['Update', update], ['Ports', ports],
        ['Floating IPs', item.data.floatingIps],
        ['Virtual IPs', addresses], ['ID', id], ['Networks', near('network')],
        ['Tasks', near('task')]];
    }
    case 'task': {
      const {state, since, message, lastError, addresses, id} = item.data;
      return [['State', since ? `${state} since ${clock(since)}` : state], ['Message', message],
        ['Previous task', lastError], ['Addresses', addresses], ['ID', id],
        ['Service', near('service')], ['Node', near('node')]];
    }
    case 'endpoint':
      return [['Addresses', item.data.addresses], ['Networks', near('network')],
        ['Node', near('node')]];
    default: {
      const {direction, port, detail, since} = item.data;
      return [['Port', port], ['Broken in', DIRECTIONS.get(direction) || 'an unknown direction'],
        ['Since', since > 0 && clock(since)], ['Evidence', detail], ['Nodes', near('node')]];
    }
  }
}

/** @param {Item} item */
function notesOf(item) {
  const own = item.kind === 'service' ? item.data.problems : [];
  return [...own.filter((each) => each.severity === 'note').map((each) => each.cause),
    ...item.findings.filter((each) => each.Severity === 'note').map((each) => each.Summary)];
}

/** @param {Row} row */
function rowViews([title, value]) {
  if (!value || !value.length) return [];
  /** @type {(string | Item)[]} */
  const values = typeof value === 'string' ? [value] : [...value];
  /** @param {string | Item} each */
  const urgency = (each) => Number(typeof each !== 'string' && isTroubled(each));
  values.sort((a, b) => urgency(b) - urgency(a));
  const more = values.length - MAX_LINKS;
  return [h('dt', {key: title}, title), h('dd', {key: title},
    values.slice(0, MAX_LINKS).map((each) =>
      (typeof each === 'string' ? h('div', {}, each) : link(each))),
    more > 0 && h('span', {key: 'more', class: 'muted'}, `and ${number(more)} more`))];
}

/**
 * @param {Item} item @param {import('./problems.js').Problem[]} problems
 * @param {import('./model.js').Route[]} routes
 */
function bodyOf(item, problems, routes) {
  const labels = 'labels' in item.data ? item.data.labels : [];
  const connects = item.kind === 'service' || item.kind === 'task' || item.kind === 'endpoint';
  return [
    h('ul', {}, problems.filter((problem) => problem.items.includes(item)).map(problemView)),
    h('dl', {}, rowViews(['Note', notesOf(item)]), rowsOf(item, routes).flatMap(rowViews),
      rowViews(['Labels', labels.map((label) => `${label.key}=${label.value}`)])),
    item.kind === 'service' && logView(),
    connects && h('div', {class: 'actions'},
      h('button', {type: 'button', 'data-why': 'source'}, 'Use as source'),
      h('button', {type: 'button', 'data-why': 'destination'}, 'Use as destination'))];
}

/**
 * @param {Item | undefined} item the selection as it was last seen
 * @param {boolean} exists
 * @param {import('./problems.js').Problem[]} problems
 * @param {import('./model.js').Route[]} routes
 */
export function renderDetails(item, exists, problems, routes) {
  element('details').hidden = !item;
  if (!item) return render('details');
  return render('details',
    h('div', {class: 'panel-head'}, h('span', {class: 'kind'}, item.kind), h('h2', {}, item.name),
      exists && badge(item),
      h('button', {type: 'button', class: 'close', 'data-ref': '', 'aria-label': 'Close details'},
        icon('bad'))),
    exists ? bodyOf(item, problems, routes) : h('p', {class: 'empty'},
      item.kind === 'path' ? 'This path is no longer reported as broken.' :
        `This ${item.kind} no longer exists.`));
}
