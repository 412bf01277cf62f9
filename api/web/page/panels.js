// The panels around the map: the summary, problems, events, paths and address usage.
import {element, h, render} from './dom.js';
import {doctor} from './findings.js';
import {NEARLY_FULL, ofKind} from './model.js';
import {problemView} from './problems.js';
import {clock, counted, fullness, icon, meter, number, routeText, usageText, withoutId}
  from './widgets.js';

/**
 * @typedef {import('./model.js').Item} Item
 * @typedef {import('./model.js').Model} Model
 * @typedef {import('./problems.js').Problem} Problem
 */

const MAX_PROBLEMS = 50;
// A longer list shows no remedies. The details of each item still have them.
const MAX_FULL_PROBLEMS = 3;
const MAX_ROUTES = 200;

/** @param {string} text */
function emptyRow(text) {
  return h('li', {key: 'empty', class: 'empty'}, text);
}

/** @param {Model} model @param {Problem[]} problems @param {boolean} stale */
export function renderSummary(model, problems, stale) {
  const items = [...model.items.values()];
  /**
   * @param {import('./model.js').Kind} kind @param {string} noun
   * @param {(item: Item) => boolean} isUp
   */
  const figure = (kind, noun, isUp) => {
    const all = ofKind(items, kind);
    return all.length > 0 && h('span', {key: kind, class: 'figure'},
      h('b', {}, `${number(all.filter(isUp).length)}/${number(all.length)}`), ` ${noun}`);
  };
  /** @type {import('./model.js').Level} */
  let level = problems.length ? problems[0].level : 'ok';
  let verdict = problems.length ? counted(problems.length, 'problem') : 'No problems';
  if (!problems.length && !doctor.findings) [level, verdict] = ['idle', 'Checking'];
  if (stale) [level, verdict] = ['idle', 'Stale'];
  document.title = level === 'ok' ? 'Shoal' : `Shoal: ${verdict}`;
  render('summary', h('span', {class: `verdict ${level}`}, icon(level), verdict),
    figure('node', 'nodes up', (item) => item.level !== 'bad'),
    figure('service', 'services healthy', (item) => item.level === 'ok' || item.status === '0/0'),
    figure('task', 'tasks up', (item) => item.level === 'ok'));
}

/** @param {Problem[]} problems @param {Set<Item>} shown */
export function renderProblems(problems, shown) {
  const listed = problems.filter((problem) => problem.items.some((item) => shown.has(item)))
    .slice(0, MAX_PROBLEMS);
  const more = problems.length - listed.length;
  element('problems').className = listed.length > MAX_FULL_PROBLEMS ? 'brief' : '';
  render('problems', listed.map(problemView),
    more > 0 && emptyRow(`${counted(more, 'problem')} not listed. Change the filter to see more.`),
    !problems.length && h('li', {key: 'none', class: 'empty'}, icon('ok'),
      'No broken paths, warnings or failing tasks.'));
}

/**
 * Shows "replicas.old=1 replicas.new=3" as "replicas 1 → 3".
 * @param {import('./types.js').Label[]} attributes
 */
function changesText(attributes) {
  const values = new Map(attributes.map(({key, value}) => [key, value]));
  // An event's cause is a sentence that already contains the other attributes.
  if (values.has('cause')) return values.get('cause');
  return attributes.filter(({key}) => !key.endsWith('.old')).map(({key, value}) => {
    if (!key.endsWith('.new')) return `${key}=${value}`;
    const name = key.slice(0, -'.new'.length);
    const old = values.get(`${name}.old`);
    return old === undefined ? `${name} ${value}` : `${name} ${old} → ${value}`;
  }).join(', ');
}

/** @param {import('./types.js').Event[]} events */
export function renderEvents(events) {
  render('events', events.map((event) => {
    const changes = changesText(event.attributes);
    return h('li', {key: `${event.number} ${event.time}`},
      h('time', {}, clock(event.time)), h('span', {class: 'muted'}, event.type),
      h('span', {class: 'what', title: changes}, h('b', {}, withoutId(event.name)),
        ` ${event.action.replace(/_/g, ' ')} `,
        h('span', {class: 'muted'}, changes)));
  }), !events.length && emptyRow('This daemon has recorded no events yet.'));
}

/**
 * Lists the paths of the selected node, or else all of them. The relayed ones come first.
 * @param {Model} model @param {import('./map.js').Scene} scene
 */
export function renderRoutes({routes}, {shown, selected}) {
  const ends = selected && selected.kind === 'node' ? new Set([selected]) : shown;
  const rows = routes.filter(({from, to}) => ends.has(from) || ends.has(to));
  const more = rows.length - MAX_ROUTES;
  element('routes-panel').hidden = !rows.length;
  render('routes', rows.slice(0, MAX_ROUTES).map((route) => {
    const name = `${route.from.name} ↔ ${route.to.name}`;
    const text = routeText(route);
    return h('li', {key: `${name} ${route.data.transport}`,
      title: `${name} (${route.data.transport}): ${text}`},
    h('b', {}, name), h('span', {class: route.data.relayed ? '' : 'muted'}, text));
  }), more > 0 && emptyRow(`Select a node to see the other ${number(more)}.`));
}

/**
 * Lists the fullest subnets first.
 * @param {Set<Item>} shown
 */
export function renderUsage(shown) {
  const rows = ofKind(shown, 'network').flatMap((network) => network.data.subnets.map(
    (subnet) => ({network, subnet, share: fullness(subnet)})));
  rows.sort((a, b) => b.share - a.share);
  render('usage', rows.map(({network, subnet, share}) => {
    const level = share >= 1 ? 'bad' : 'warn';
    return h('li', {key: network.ref + subnet.subnet, class: share >= NEARLY_FULL && level},
      h('b', {title: network.name}, network.name),
      h('span', {class: 'muted', title: subnet.subnet}, subnet.subnet), meter(share),
      h('span', {class: 'amount'}, share >= NEARLY_FULL && icon(level), usageText(subnet)));
  }), !rows.length && emptyRow('No subnets.'));
}
