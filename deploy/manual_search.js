// Configures the theme's search. manual_hooks.py appends the call, with the index and the worker.

/**
 * @param {object} index
 * @param {string} workerCode
 */
function configureSearch(index, workerCode) {  // eslint-disable-line no-unused-vars
  const input = document.querySelector('.md-search__input');
  const status = document.querySelector('.md-search-result__meta');
  if (!input || !status) return;

  // The theme loses a query that is typed while it builds the index, so the query waits for that.
  let ready = false;
  new MutationObserver((_, observer) => {
    observer.disconnect();
    ready = true;
    input.dispatchEvent(new Event('keyup'));
  }).observe(status, {childList: true});

  // The theme's worker does not pass a section's boost on to Lunr.
  const applyBoosts = `
    const add = lunr.Builder.prototype.add;
    lunr.Builder.prototype.add = function(doc) { add.call(this, doc, {boost: doc.boost}); };`;

  Object.assign(window, {__search: {
    index: Promise.resolve(index),
    worker: URL.createObjectURL(new Blob([workerCode, applyBoosts], {type: 'text/javascript'})),
    // Lunr would read the punctuation of a flag or a pasted error message as operators.
    transform: (/** @type {string} */ query) =>
      ready ? (query.match(/\w+(?:[.-]\w+)*/g) || []).join(' ').replace(/-/g, '\\-') : '',
  }});
}
