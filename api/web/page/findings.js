// Polls the findings of `shoal doctor`, which take longer than an overview and send probes.
import {get} from './api.js';

const TIMEOUT_MS = 65000;
// The server shares one run among its browsers for 3 seconds.
const MIN_PAUSE_MS = 3500;
const PAUSE_MS = 15000;
const PAUSE_MS_PER_NODE = 1000;

/**
 * `findings` is absent until the first answer, and after a failure.
 * @type {{findings?: import('./types.js').Finding[], error: string}}
 */
export const doctor = {error: ''};
let finishedAt = -Infinity;
let examined = '';

/**
 * Returns a text that changes when a node or a path fails or recovers.
 * @param {import('./types.js').Overview} overview
 */
function healthOf({nodes, paths}) {
  return JSON.stringify([paths.map((path) => [path.fromId, path.toId, path.code]),
    nodes.map((node) => [node.state, node.gossip, node.warnings.map((each) => each.code)])]);
}

/** @param {import('./types.js').Overview} overview @param {() => void} onChange */
export async function refreshFindings(overview, onChange) {
  const health = healthOf(overview);
  const pause = (health === examined ? PAUSE_MS : MIN_PAUSE_MS) +
    Math.max(overview.nodes.length - 10, 0) * PAUSE_MS_PER_NODE;
  if (performance.now() < finishedAt + pause) return;
  finishedAt = Infinity;
  try {
    const findings = await get('api/findings', TIMEOUT_MS);
    if (!findings) {
      finishedAt = -Infinity;  // The next poll gets the result of another browser's run.
      return;
    }
    [doctor.findings, doctor.error, examined] = [findings, '', health];
  } catch (error) {
    [doctor.findings, examined] = [undefined, ''];
    doctor.error = /** @type {Error} */ (error).message;
  }
  finishedAt = performance.now();
  onChange();
}
