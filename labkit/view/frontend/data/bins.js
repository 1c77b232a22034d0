/* Summarizes a run in a bounded number of time bins of equal length. When the run outgrows them,
   neighbouring bins are merged, so a chart costs the same however long the run is. */

/** With this many bins, each is a few pixels wide, so more would show no further detail. */
const DEFAULT_MAX_BINS = 240;
const INITIAL_BIN_SECONDS = 0.001;

/** @template Bin */
export class Bins {
  /** The virtual time that each bin covers. */
  binSeconds = INITIAL_BIN_SECONDS;
  /** @type {Bin[]} */
  all = [];

  /**
   * @param {object} options
   * @param {() => Bin} options.create Returns an empty bin.
   * @param {(earlier: Bin, later: Bin) => Bin} options.merge
   * @param {number} [options.maxBins]
   */
  constructor({ create, merge, maxBins = DEFAULT_MAX_BINS }) {
    this._create = create;
    this._merge = merge;
    this._maxBins = maxBins;
  }

  /**
   * Return the bin for a time, after adding and merging bins as needed.
   * @param {number} time
   */
  at(time) {
    while (time / this.binSeconds >= this._maxBins) this._mergePairs();
    const index = Math.floor(time / this.binSeconds);
    while (this.all.length <= index) this.all.push(this._create());
    return this.all[index];
  }

  _mergePairs() {
    const mergedBins = [];
    for (let i = 0; i < this.all.length; i += 2) {
      const [earlier, later] = this.all.slice(i, i + 2);
      mergedBins.push(later === undefined ? earlier : this._merge(earlier, later));
    }
    this.all = mergedBins;
    this.binSeconds *= 2;
  }
}

/**
 * A quantity that keeps its value until it is set again, such as the length of a queue. Each bin
 * holds the highest value that was set during it, and the last one (null if none was set).
 * @extends {Bins<{peak: number, last: number | null}>}
 */
export class Levels extends Bins {
  /** The highest value of the whole run. */
  peak = 0;

  constructor() {
    super({
      create: () => ({ peak: 0, last: null }),
      merge: (earlier, later) => ({
        peak: Math.max(earlier.peak, later.peak),
        last: later.last ?? earlier.last,
      }),
    });
  }

  /**
   * @param {number} time
   * @param {number} value The value from then on. It must not be negative.
   */
  set(time, value) {
    const bin = this.at(time);
    bin.peak = Math.max(bin.peak, value);
    bin.last = value;
    this.peak = Math.max(this.peak, value);
  }

  /**
   * Return the highest value in each bin up to a time, counting the value with which it begins.
   * @param {number} now
   */
  peaks(now) {
    this.at(now);
    const peaks = [];
    let currentLevel = 0;
    for (const bin of this.all) {
      peaks.push(Math.max(bin.peak, currentLevel));
      currentLevel = bin.last ?? currentLevel;
    }
    return peaks;
  }
}

/**
 * Compute percentiles by the nearest-rank method.
 * @param {number[]} values In any order.
 * @param {number[]} percents
 */
export function percentiles(values, percents) {
  const sorted = Float64Array.from(values).sort();
  return percents.map((percent) => {
    const rank = Math.max(1, Math.ceil((percent / 100) * sorted.length));
    return sorted[rank - 1];
  });
}
