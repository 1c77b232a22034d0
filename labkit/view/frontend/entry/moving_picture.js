/*
 * Follows a moving picture, and starts it. If there is a button before the picture, that plays it
 * again. Its Python side is labkit/course/notebook/lab_picture.py.
 */

/** JupyterLab has attached a new output to the page after this long. */
const ATTACH_MILLISECONDS = 300;

const container = document.currentScript?.parentElement;
const image = container?.querySelector("img");
const button = container?.querySelector("button");
if (image) {
  const source = image.src;
  // A browser plays an image once for each address. In JupyterLab, Chromium also leaves the image
  // of a new output at its first frame until the address changes.
  const play = () => {
    image.src = source.replace(";", `;at=${Date.now()};`);
  };
  button?.addEventListener("click", play);
  setTimeout(play, ATTACH_MILLISECONDS);
}
