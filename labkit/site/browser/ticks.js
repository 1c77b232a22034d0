/* Stands in for Pyodide's interrupt buffer, which Python polls for signals. A real one needs shared memory, and so
 * special HTTP headers. This one reads the clock instead, and reports the signal five times a second. */

((/** @type {number} */ signal) => {
  let polls = 0;
  let next = 0;
  return {
    get 0() {
      if (++polls & 255 || Date.now() < next) return 0;
      next = Date.now() + 200;
      return signal;
    },
    set 0(_) {/* Pyodide clears the buffer after each signal */},
  };
});
