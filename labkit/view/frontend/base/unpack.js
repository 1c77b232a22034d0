/* Reads the data that a saved page carries in compressed form. */

/**
 * Parse packed JSON, reversing `pack` in labkit/view/assets.py.
 * @param {string} base64 Deflated JSON in base64.
 * @returns {Promise<unknown>}
 */
export function unpack(base64) {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).json();
}
