/* The reader's pool of clients, which is drawn as one card. See labkit/view/layout/you.py. */

export const YOU = "you";
export const REQUESTS_SLOT = "moves requests";
const POOL_CLIENT = /^you-\d+$/;

/**
 * Return the id of the card that stands for a node or a client.
 * @param {string} id
 */
export function cardOf(id) {
  return POOL_CLIENT.test(id) ? YOU : id;
}
