/* Tells replays and outputs the theme of the book, in the way in which JupyterLab tells them its own. */

addEventListener("DOMContentLoaded", () => {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const follow = () => {
    const { theme } = document.body.dataset;
    document.body.dataset.jpThemeLight = String(
      theme === "light" || (theme !== "dark" && !system.matches),
    );
  };
  system.addEventListener("change", follow);
  new MutationObserver(follow).observe(document.body, { attributeFilter: ["data-theme"] });
  follow();
});
