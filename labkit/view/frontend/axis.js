/* The marks of a time axis, at round numbers. */
import { formatSeconds } from "./words.js";

const DIGITS_AT_MOST = 5;

/** Round moments of a span of time, with what to write at them. @param {number} from @param {number} to
 * @param {number} room  how many marks there is room for @returns {{time: number, text: string}[]} */
export function ticks(from, to, room) {
  const rough = (to - from) / Math.max(2, room);
  if (!(rough > 0)) return [];
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((k) => k * power).find((k) => k >= rough);
  const digits = Math.max(0, Math.min(DIGITS_AT_MOST, -Math.floor(Math.log10(step) + 1e-9)));
  const first = Math.max(0, Math.ceil(from / step));
  return Array.from(
    { length: Math.max(0, Math.floor(to / step + 1e-9) - first + 1) },
    (_, k) => ({ time: (first + k) * step, text: formatSeconds((first + k) * step, digits) }),
  );
}
