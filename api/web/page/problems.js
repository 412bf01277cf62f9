// Lists what is wrong in a model, with the most serious problems first.
import {h} from './dom.js';
import {isTroubled, NEARLY_FULL, neighborsOf, ofKind, STRANDED} from './model.js';
import {fullness, icon, link, number, prose, remedy, usageText} from './widgets.js';

/**
 * @typedef {import('./model.js').Item} Item
 * @typedef {import('./types.js').Warning} Warning
 * @typedef {Warning & {key: string, level: 'warn' | 'bad', items: Item[]}} Problem
 */

const MAX_LINKS = 3;
// These warnings stop the whole cluster, and often explain the other problems.
const CLUSTER_WIDE = new Set(['quorum-lost', 'no-leader']);
const MANY_PEERS = / \d+ nodes \(/;

/** @param {string} text @param {string} name */
function mentions(text, name) {
  return text.split(/[\s,;:()"]+/).some((word) => word === name || word === `${name}.`);
}

/**
 * Returns the warnings in which the ends describe the path. A node with many paths that are broken
 * alike has one warning for all of them, and that warning comes first.
 * @param {Item & {kind: 'path'}} path
 */
function warningsAbout(path) {
  const ends = neighborsOf(path, 'node');
  const warnings = ends.flatMap((node) => node.data.warnings.filter((warning) =>
    warning.code === path.data.code && warning.cause.includes(path.data.port) &&
    (MANY_PEERS.test(warning.cause) ||
      ends.every((end) => end === node || mentions(warning.cause, end.data.name)))));
  return warnings.sort((a, b) =>
    Number(MANY_PEERS.test(b.cause)) - Number(MANY_PEERS.test(a.cause)));
}

/** @param {Item & {kind: 'node'}} node @returns {Warning} */
function failureOf({name, data}) {
  if (data.state === 'ready') {
    return {code: '', cause: `${name} does not answer gossip, but the managers list it as ready.`,
      remedy: 'Check that the host is up, and run `shoal doctor` to test its ports.'};
  }
  return {code: '', cause: `${name} is down${data.message ? `: ${data.message}` : '.'}`,
    remedy: 'Check that the host is up, and run `shoal doctor` on it.'};
}

/**
 * Describes a trouble that is too recent for a finding, or that an older daemon does not judge.
 * Returns nothing if the failure of a node, which is listed itself, explains the service's state.
 * @param {Item & {kind: 'service'}} service @returns {Warning | undefined}
 */
function shortfallOf(service) {
  const {update} = service.data;
  const task = neighborsOf(service, 'task').find((each) =>
    isTroubled(each) && each.status !== STRANDED);
  if (!task && !update.endsWith('paused')) return undefined;
  const own = task && !task.status.startsWith('restart') && task.data.message;
  const reason = task ? own || task.data.lastError || task.status : `its update is ${update}`;
  // The user may paste the command into a shell.
  const name = /^\w[\w.-]*$/.test(service.name) ? service.name : service.data.id;
  return {code: '', cause: `${service.name} has ${service.status} tasks: ${reason}`,
    remedy: `Read \`shoal service ps ${name}\` and \`shoal service logs ${name}\`.`};
}

/**
 * Tells whether a finding describes a problem that the overview shows too. Doctor knows the cause
 * better, because it sends probes.
 * @param {import('./types.js').Finding} finding @param {Problem} problem
 */
function explains({Code, Nodes, Summary}, {code, items}) {
  return items.every((item) => {
    if (item.kind === 'network') return Code === 'subnet-full' && mentions(Summary, item.name);
    if (item.kind === 'node') {
      return Code === (code || 'node-down') &&
        (Nodes.includes(item.data.name) || CLUSTER_WIDE.has(code));
    }
    return item.kind === 'path' && (Code === code || Summary.includes(item.data.port)) &&
      neighborsOf(item, 'node').every((end) => Nodes.includes(end.data.name));
  });
}

/**
 * Adds doctor's errors and warnings, in place of the problems that they explain.
 * @param {Problem[]} problems @param {Item[]} items @returns {Problem[]}
 */
function withFindings(problems, items) {
  const marked = items.filter((item) => item.findings.length);
  const findings = [...new Set(marked.flatMap((item) => item.findings))]
    .filter((finding) => finding.Severity !== 'note');
  const found = findings.map((finding) => /** @type {Problem} */ ({
    key: `doctor ${finding.Code} ${finding.Summary}`,
    level: finding.Severity === 'error' ? 'bad' : 'warn',
    code: finding.Code,
    cause: [finding.Summary, ...finding.Evidence].join(' '),
    remedy: finding.Remedy,
    items: [...new Set([
      ...problems.filter((each) => explains(finding, each)).flatMap((each) => each.items),
      ...marked.filter((item) => item.findings.includes(finding))])]
  }));
  return [...found, ...problems.filter((each) => !findings.some((one) => explains(one, each)))];
}

/** @param {import('./model.js').Model} model */
export function findProblems(model) {
  /** @type {Map<string, Problem>} */
  const problems = new Map();
  /** @param {string} key @param {Item} item @param {Warning} warning @param {boolean} isBad */
  const add = (key, item, warning, isBad) => {
    /** @type {Problem} */
    const problem = problems.get(key) ||
      {...warning, key, level: isBad ? 'bad' : 'warn', items: []};
    problem.items.push(item);
    problems.set(key, problem);
  };
  const items = [...model.items.values()];
  const nodes = ofKind(items, 'node');
  for (const node of nodes) {
    if (node.level === 'bad') add(node.ref, node, failureOf(node), true);
  }
  const explained = new Set();
  for (const path of ofKind(items, 'path')) {
    const warnings = warningsAbout(path);
    warnings.forEach((warning) => explained.add(warning));
    const {code, port, detail} = path.data;
    add(warnings.length ? `${code} ${warnings[0].cause}` : path.ref, path,
      warnings[0] || {code, cause: `${port}: ${detail}`, remedy: 'Run `shoal doctor`.'},
      path.level === 'bad');
  }
  for (const node of nodes) {
    for (const warning of node.data.warnings.filter((each) => !explained.has(each))) {
      add(`${warning.code} ${warning.cause}`, node, warning, CLUSTER_WIDE.has(warning.code));
    }
  }
  for (const service of ofKind(items, 'service').filter(isTroubled)) {
    const findings = service.data.problems.filter((each) => each.severity !== 'note');
    for (const finding of findings) {
      add(`${service.ref} ${finding.code}`, service, finding, service.level === 'bad');
    }
    const shortfall = !findings.length && shortfallOf(service);
    if (shortfall) add(service.ref, service, shortfall, service.level === 'bad');
  }
  for (const network of ofKind(items, 'network')) {
    for (const subnet of network.data.subnets.filter((each) => fullness(each) >= NEARLY_FULL)) {
      const cause = `${subnet.subnet} has ${usageText(subnet)} addresses in use, and ` +
        `${number(subnet.free)} free.`;
      add(`${network.ref} ${subnet.subnet}`, network, {code: subnet.free ? '' : 'subnet-full',
        cause, remedy: 'Remove endpoints, or move them to a larger network.'}, !subnet.free);
    }
  }
  const all = withFindings([...problems.values()], items);
  return all.sort((a, b) => a.level.localeCompare(b.level) ||
    Number(CLUSTER_WIDE.has(b.code)) - Number(CLUSTER_WIDE.has(a.code)));
}

/** @param {Problem} problem */
export function problemView(problem) {
  const more = problem.items.length - MAX_LINKS;
  return h('li', {key: problem.key, class: `problem ${problem.level}`},
    h('div', {class: 'problem-head'}, icon(problem.level),
      problem.items.slice(0, MAX_LINKS).map((item) => link({...item, level: 'ok'})),
      more > 0 && h('span', {key: 'more', class: 'muted'}, `and ${number(more)} more`),
      problem.code && h('code', {key: 'code', class: 'code'}, problem.code)),
    h('p', {class: 'cause'}, prose(problem.cause)), remedy(problem.remedy));
}
