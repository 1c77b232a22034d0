/* Stands in for Pyodide's interrupt buffer, which Python polls for signals. A real one needs shared
 * memory, and so special HTTP headers. This one reads the clock instead, and reports the signal
 * five times a second. */

((/** @type {number} */ signal) => {
  const TICK_MILLISECONDS = 200;
  /* Python polls very often, and reading the clock every time would slow it down. */
  const POLLS_PER_READING = 256;

  let polls = 0;
  let nextTick = 0;
  return {
    get 0() {
      polls = (polls + 1) % POLLS_PER_READING;
      if (polls !== 0 || Date.now() < nextTick) return 0;
      nextTick = Date.now() + TICK_MILLISECONDS;
      return signal;
    },
    set 0(_) {/* Pyodide clears the buffer after each signal. */},
  };
});
