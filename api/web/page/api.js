// Requests to the server, with the token from the URL that `shoal ui` printed.

const TOKEN_KEY = 'shoal-token';
let token = '';

/**
 * Moves the token from the address bar to the tab's storage, where it survives a reload. A cookie
 * would also be sent to every other port of this host.
 */
export function adoptToken() {
  const given = new URLSearchParams(location.hash.slice(1)).get('token');
  if (given !== null) history.replaceState(null, '', location.pathname);
  token = given || token;
  try {
    if (given) sessionStorage.setItem(TOKEN_KEY, given);
    token = token || sessionStorage.getItem(TOKEN_KEY) || '';
  } catch {
    // Without storage, the token lasts until a reload.
  }
}

/**
 * Returns the answer's JSON, or throws an Error with a message for the user.
 * @param {string} path @param {number} timeoutMs
 */
export async function get(path, timeoutMs) {
  if (!/^\w+$/.test(token)) {
    throw new Error('this tab has no token: open the URL that `shoal ui` printed');
  }
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), timeoutMs);
  let response;
  let text;
  try {
    response = await fetch(path, {headers: {Authorization: `Bearer ${token}`},
      signal: abort.signal});
    text = await response.text();
  } catch (error) {
    throw new Error(abort.signal.aborted ? `no answer within ${timeoutMs / 1000} seconds` :
      '`shoal ui` does not answer: check that it is still running', {cause: error});
  } finally {
    clearTimeout(timer);
  }
  if (response.ok) return JSON.parse(text);
  const isJson = response.headers.get('Content-Type') === 'application/json';
  throw new Error(isJson ? JSON.parse(text).message : text.trim());
}
