/* Reads the data that a saved page carries in compressed form. */

/**
 * Parse the JSON in an element, reversing `pack` in labkit/view/assets.py.
 * @param {string} id The id of an element whose text is deflated JSON in base64.
 * @returns {Promise<unknown>}
 */
export function unpackElement(id) {
  const base64 = document.getElementById(id).textContent.trim();
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).json();
}
