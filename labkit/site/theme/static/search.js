/* Keeps what is not searchable out of the excerpts in the search's results: the switch between the
 * editions, the buttons, the outputs and the model answers. Sphinx omits those only from its index. */

addEventListener("DOMContentLoaded", () => {
  // @ts-expect-error: Sphinx declares this constant, and only on the page of results.
  const search = typeof Search === "undefined" ? null : Search;
  if (!search) return;
  const { htmlToText } = search;
  search.htmlToText = (/** @type {string} */ html, /** @type {string} */ anchor) => {
    const page = new DOMParser().parseFromString(html, "text/html");
    for (const element of page.querySelectorAll(".no-search")) element.remove();
    return htmlToText(page.documentElement.outerHTML, anchor);
  };
});
