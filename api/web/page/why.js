// The form for `shoal why`, and its answer.
import {get} from './api.js';
import {element, h, input, render} from './dom.js';
import {clock, icon, prose, remedy} from './widgets.js';

const TIMEOUT_MS = 25000;
const MAX_SUGGESTIONS = 500;
// The hops before these are folded, so that the failed hop is in view.
const HOPS_BEFORE_FAILURE = 3;
/** @type {Map<string, 'ok' | 'bad'>} */
const LEVELS = new Map([['passed', 'ok'], ['failed', 'bad']]);

// Only the answer to the latest question is shown.
let questions = 0;

/** @param {import('./types.js').Hop} hop */
function hopView(hop) {
  const level = LEVELS.get(hop.Result) || 'idle';
  return h('li', {class: `hop ${level}`}, icon(level),
    h('div', {}, h('b', {}, hop.Name), hop.Node && ` on ${hop.Node}`,
      h('span', {class: 'result'}, hop.Result), h('p', {}, prose(hop.Detail))));
}

/** @param {import('./types.js').Explanation} answer */
function explanationViews({Source, Destination, Reachable, Hops, Cause}) {
  const passing = Cause ? 'warn' : 'ok';
  const level = Reachable ? passing : 'bad';
  const folded = Hops.findIndex((hop) => hop.Result === 'failed') - HOPS_BEFORE_FAILURE;
  return [
    h('div', {class: `problem ${level}`},
      h('div', {class: 'problem-head'}, icon(level), h('b', {}, Reachable ? 'Reachable' : 'Failed'),
        h('span', {class: 'muted'}, `at ${clock(Date.now())}`),
        Cause !== null && h('code', {class: 'code'}, Cause.Code)),
      h('p', {class: 'muted'}, `${Source} → ${Destination}`),
      Cause ? [h('p', {}, prose(Cause.Summary)),
        remedy(Cause.Remedy), Cause.Evidence.length > 0 && h('details', {},
          h('summary', {}, 'Evidence'), Cause.Evidence.map((line) => h('p', {}, prose(line))))] :
        []),
    folded > 1 && h('details', {class: 'earlier'},
      h('summary', {}, `${folded} earlier hops found no fault`),
      h('ol', {}, Hops.slice(0, folded).map(hopView))),
    h('ol', {}, Hops.slice(folded > 1 ? folded : 0).map(hopView))];
}

/** @param {Event} event */
export async function explain(event) {
  event.preventDefault();
  const question = ++questions;
  const query = new URLSearchParams({source: input('why-source').value.trim(),
    destination: input('why-destination').value.trim()});
  render('why-result', h('p', {class: 'empty'}, 'Following the path…'));
  let views;
  try {
    views = explanationViews(await get(`api/why?${query}`, TIMEOUT_MS));
  } catch (error) {
    views = [h('div', {class: 'problem warn'}, h('div', {class: 'problem-head'}, icon('warn'),
      h('b', {}, 'No answer')), h('p', {}, prose(/** @type {Error} */ (error).message)))];
  }
  if (question !== questions) return;
  render('why-result', views);
  element('why').scrollIntoView({block: 'nearest'});
}

/** @param {import('./model.js').Model} model */
export function suggestNames({overview}) {
  const names = new Set([...overview.services, ...overview.endpoints].map((each) => each.name));
  render('names', [...names].sort().slice(0, MAX_SUGGESTIONS).concat('outside').map(
    (name) => h('option', {key: name, value: name})));
}
