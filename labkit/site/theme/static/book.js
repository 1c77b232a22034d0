/* Tells replays and outputs whether the book is light or dark, by the attribute that JupyterLab
 * uses for this. */

addEventListener("DOMContentLoaded", () => {
  const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
  const updateTheme = () => {
    const { theme } = document.body.dataset;
    const isLight = theme === "light" || (theme !== "dark" && !systemIsDark.matches);
    document.body.dataset.jpThemeLight = String(isLight);
  };
  systemIsDark.addEventListener("change", updateTheme);
  new MutationObserver(updateTheme).observe(document.body, { attributeFilter: ["data-theme"] });
  updateTheme();
});
