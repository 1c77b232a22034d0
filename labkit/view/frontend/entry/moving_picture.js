/*
 * Follows a moving picture, and starts it. Its Python side is
 * labkit/course/notebook/lab_picture.py.
 */

/** JupyterLab has attached a new output to the page after this long. */
const ATTACH_MILLISECONDS = 300;

const image = document.currentScript?.parentElement?.querySelector("img");
if (image) {
  // A browser plays an image once for each address. In JupyterLab, Chromium also leaves the image
  // of a new output at its first frame until the address changes.
  setTimeout(() => {
    image.src = image.src.replace(";", `;at=${Date.now()};`);
  }, ATTACH_MILLISECONDS);
}
