// Polls the usage and the log tail of the selected service.
import {get} from './api.js';
import {h} from './dom.js';
import {clock, counted, number} from './widgets.js';

const MIN_INTERVAL_MS = 3000;
const TIMEOUT_MS = 8000;

/** @type {{id: string, due: number, error?: string, answer?: import('./types.js').Details}} */
let state = {id: '', due: 0};

/** @param {string} id of the service @param {() => void} onChange */
export async function refreshDetails(id, onChange) {
  if (state.id !== id) state = {id, due: 0};
  const own = state;
  if (performance.now() < own.due) return;
  own.due = Infinity;
  try {
    own.answer = await get(`api/service?id=${encodeURIComponent(id)}`, TIMEOUT_MS);
  } catch (error) {
    [own.answer, own.error] = [undefined, /** @type {Error} */ (error).message];
  }
  own.due = performance.now() + MIN_INTERVAL_MS;
  onChange();
}

/** @returns {[string, string][]} */
export function usageRows() {
  if (!state.answer || !state.answer.measured) return [];
  const {measured, running, milliCpus, memoryBytes} = state.answer;
  const part = measured < running ? ` (${measured} of ${counted(running, 'task')})` : '';
  return [['CPU', `${(milliCpus / 10).toFixed(1)}%${part}`],
    ['Memory', `${number(Math.round(memoryBytes / 2 ** 20 * 10) / 10)} MiB${part}`]];
}

export function logView() {
  const lines = state.answer ? state.answer.log : [];
  const reason = state.answer ? 'The log is empty.' : state.error || 'Reading the log…';
  return h('div', {id: 'log', role: 'group', 'aria-label': 'Log', tabindex: 0}, h('div', {},
    lines.map(({time, task, text}) =>
      h('p', {}, h('span', {class: 'muted'}, `${clock(time)} ${task} `), text)),
    !lines.length && h('p', {class: 'muted'}, reason)));
}
