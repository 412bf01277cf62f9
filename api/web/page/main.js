// Polls the server, keeps the page's state, and connects the controls to it.
import {adoptToken, get} from './api.js';
import {renderDetails} from './details.js';
import {element, h, input, render} from './dom.js';
import {doctor, refreshFindings} from './findings.js';
import {renderFlows} from './flows.js';
import {renderLinks} from './links.js';
import {moveFocus, renderMap} from './map.js';
import {buildModel, visibleItems, withRelated} from './model.js';
import {renderEvents, renderProblems, renderRoutes, renderSummary, renderUsage} from './panels.js';
import {findProblems} from './problems.js';
import {refreshDetails} from './service_details.js';
import {renderTraffic} from './traffic.js';
import {explain, suggestNames} from './why.js';
import {clock, icon, prose} from './widgets.js';

/** @typedef {import('./types.js').Overview} Overview */

const POLL_MS = 2000;
const TIMEOUT_MS = 8000;
const THEME_KEY = 'shoal-theme';
const THEMES = ['system', 'light', 'dark'];
const VIEWS = ['traffic', 'map'];

/** @type {import('./model.js').Model | undefined} */
let model;
/** @type {import('./problems.js').Problem[]} */
let problems = [];
/** @type {import('./map.js').Scene} */
let scene = {shown: new Set(), lit: null, selected: undefined, flows: []};
// The selection as it was last seen.
/** @type {import('./model.js').Item | undefined} */
let selection;
// The last overview with all its lists.
/** @type {{overview: Overview, time: number} | undefined} */
let complete;
let receivedAt = 0;
let failure = '';
let polling = false;
let pollTimer = 0;
let view = '';

function renderFreshness() {
  const prefix = model ? `The data is stale since ${clock(receivedAt)}:` : 'No data:';
  document.body.classList.toggle('stale', failure !== '');
  const notices = model ? [...model.overview.notices] : [];
  if (doctor.error && !failure) notices.push(`\`shoal doctor\` could not run: ${doctor.error}`);
  render('banners',
    failure && h('p', {class: 'banner bad'}, icon('bad'),
      h('span', {}, h('b', {}, prefix), ' ', prose(failure))),
    notices.map((notice) =>
      h('p', {key: notice, class: 'banner'}, icon('warn'), h('span', {}, prose(notice)))));
  if (!model) return;
  const self = model.items.get(`node:${model.overview.nodeId}`);
  render('freshness', `${failure ? 'stale' : 'live'}${self ? `, as seen from ${self.name}` : ''}`);
  renderSummary(model, problems, failure !== '');
}

function renderScene() {
  if (!model) return;
  const selected = selection && model.items.get(selection.ref);
  selection = selected || selection;
  const shown = visibleItems(model, input('filter').value, input('only-problems').checked);
  scene = {
    shown,
    selected,
    lit: selected ? withRelated([selected]) : null,
    flows: model.overview.flows
  };
  view = view || (scene.flows.some((flow) => flow.clientId && flow.serverId) ? 'traffic' : 'map');
  for (const each of VIEWS) {
    element(each).hidden = element(`${each}-legend`).hidden = each !== view;
    element(`show-${each}`).setAttribute('aria-pressed', String(each === view));
  }
  if (view === 'traffic') renderTraffic(scene, model.overview.now);
  else render('traffic');
  if (selected && selected.kind === 'service') refreshDetails(selected.data.id, renderScene);
  renderMap(scene, model.routes);
  renderDetails(selection, selected !== undefined, problems, model.routes);
  renderProblems(problems, shown);
  renderUsage(shown);
  renderRoutes(model, scene);
  renderFlows(scene);
  renderLinks(scene);
}

/**
 * Keeps the map from emptying during an election.
 * @param {Overview} overview @returns {Overview}
 */
function withEarlierLists(overview) {
  if (!overview.listsMissing) complete = {overview, time: Date.now()};
  if (!overview.listsMissing || !complete || complete.overview.clusterId !== overview.clusterId) {
    return overview;
  }
  const {networks, services, tasks, endpoints} = complete.overview;
  const notice = `The networks, services and tasks are stale, from ${clock(complete.time)}.`;
  return {...overview, networks, services, tasks, endpoints,
    notices: [notice, ...overview.notices]};
}

/** @param {Overview} overview */
function show(overview) {
  model = buildModel(overview, doctor.findings || []);
  problems = findProblems(model);
  renderScene();
  renderEvents(overview.events);
  suggestNames(model);
}

function showFindings() {
  if (model) show(model.overview);
  renderFreshness();
}

// A hidden tab does not poll, so a forgotten one costs the managers nothing.
async function poll() {
  if (polling || (document.hidden && model)) return;
  clearTimeout(pollTimer);
  polling = true;
  try {
    const overview = withEarlierLists(await get('api/overview', TIMEOUT_MS));
    [receivedAt, failure] = [Date.now(), ''];
    show(overview);
    refreshFindings(overview, showFindings);
  } catch (error) {
    failure = /** @type {Error} */ (error).message;
  }
  polling = false;
  pollTimer = setTimeout(poll, POLL_MS);
  renderFreshness();
}

/**
 * Returns the element of the map that stands for an item.
 * @param {string} ref
 */
function inMap(ref) {
  const selector = `[data-ref="${CSS.escape(ref)}"]`;
  return /** @type {HTMLElement | null} */ (element(view).querySelector(selector));
}

/**
 * Selects an item. The selected item or an empty ref clears the selection.
 * @param {string} ref
 */
function select(ref) {
  const previous = selection ? selection.ref : '';
  const wasInDetails = element('details').contains(document.activeElement);
  selection = model && ref !== previous ? model.items.get(ref) : undefined;
  renderScene();
  const place = inMap(selection ? selection.ref : previous);
  if (selection) element('side').scrollTop = 0;
  if (selection && place) place.scrollIntoView({block: 'nearest'});
  // The button that had the focus is gone.
  const next = selection ? element('details') : place;
  if (wasInDetails && next) next.focus({preventScroll: true});
}

/** @param {MouseEvent} event */
function onClick(event) {
  const target = /** @type {Element} */ (event.target);
  const field = target.getAttribute('data-why');
  const source = target.closest('[data-ref], [data-card]');
  const stack = target.closest('[data-filter]');
  if (stack) {
    const term = stack.getAttribute('data-filter') || '';
    input('filter').value = input('filter').value === term ? '' : term;
    renderScene();
  } else if (field && selection) {
    input(`why-${field}`).value = selection.name;
    input(`why-${field}`).focus();
  } else if (source) {
    select(source.getAttribute('data-ref') || source.getAttribute('data-card') || '');
  } else if (element('map-scroll').contains(target)) {
    select('');
  }
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.target instanceof HTMLInputElement || event.ctrlKey || event.metaKey) return;
  if (event.key === 'Escape') select('');
  if (event.target instanceof SVGGElement && (event.key === 'Enter' || event.key === ' ')) {
    event.preventDefault();
    select(event.target.getAttribute('data-ref') || '');
  }
  if (event.key !== '/') return;
  event.preventDefault();
  input('filter').focus();
}

/** @param {number} step how far to advance in THEMES */
function changeTheme(step) {
  const {dataset} = document.documentElement;
  /** @param {string | null | undefined} theme */
  const after = (theme) =>
    THEMES[(Math.max(THEMES.indexOf(theme || ''), 0) + step) % THEMES.length];
  try {
    const theme = after(dataset.theme || localStorage.getItem(THEME_KEY));
    localStorage.setItem(THEME_KEY, theme);
    dataset.theme = theme;
  } catch {
    dataset.theme = after(dataset.theme);  // The browser refuses storage.
  }
  element('theme').setAttribute('aria-label', `Change the theme; it is now ${dataset.theme}`);
  render('theme', icon('theme'), dataset.theme);
}

changeTheme(0);
adoptToken();
element('theme').addEventListener('click', () => changeTheme(1));
for (const each of VIEWS) {
  element(`show-${each}`).addEventListener('click', () => {
    view = each;
    renderScene();
  });
}
element('filter').addEventListener('input', renderScene);
element('only-problems').addEventListener('change', renderScene);
element('why-form').addEventListener('submit', explain);
element('columns').addEventListener('keydown', moveFocus);
document.addEventListener('click', onClick);
document.addEventListener('keydown', onKey);
document.addEventListener('visibilitychange', poll);
window.addEventListener('hashchange', () => {
  adoptToken();
  poll();
});
new ResizeObserver(() => renderLinks(scene)).observe(element('map'));
poll();
