/* Why something happened: the chain of causes that leads to it, from step to step and from node to node. */
import { describeEvent } from "./words.js";

const LINKS_AT_MOST = 6;

/** @typedef {{seq: number, node: string, send: number, words: string}} Cause `send`: the message that brought it, or
 * -1 */

export const TOGETHER =
  1e-4; /* seconds: the director tells what happens at one instant one after the other */

/** The event that a caption tells of: the last change then, at its main node if it has one. @param
 * {import("./trace.js").Trace} trace
 * @param {import("./types.d.ts").Caption} caption @returns {number} -1 if there is none */
export function eventOf(trace, { at, from, nodes = [] }) {
  const time = at ?? from;
  let best = -1;
  let least = Infinity;
  for (
    let seq = trace.countAt(time + 1e-9) - 1;
    seq >= 0 && trace.time[seq] >= time - TOGETHER;
    seq -= 1
  ) {
    const place = nodes.indexOf(trace.node[seq]);
    const rank = 2 * place + Number(trace.kind[seq] !== "state");
    if (place >= 0 && rank < least) [best, least] = [seq, rank];
  }
  return best;
}

/** When the film tells an event: it tells what happens at one instant one after the other, so that may be a little
 * later.
 * @param {import("./trace.js").Trace} trace @param {number} seq @returns {number} virtual seconds */
export function momentOf(trace, seq) {
  const time = trace.time[seq];
  const { film } = trace;
  for (
    let i = film.indexAt(time);
    i >= 0 && i < film.captions.length && film.captions[i].from < time + TOGETHER;
    i += 1
  ) {
    const caption = film.captions[i];
    const moment = caption.at ?? caption.from;
    if (
      moment >= time && moment < time + TOGETHER &&
      trace.stepEnd(eventOf(trace, caption)) === trace.stepEnd(seq)
    ) {
      return moment;
    }
  }
  return time;
}

/** What led to an event, the latest first. A step is caused by the message that arrived, which a step of its sender
 * sent; a
 * chain ends where a node did something by itself: a timer, a start, a fault.
 * @param {import("./trace.js").Trace} trace @param {number} seq @returns {Cause[]} */
export function causesOf(trace, seq) {
  /** @type {Cause[]} */
  const chain = [];
  let at = seq;
  while (at >= 0 && chain.length < LINKS_AT_MOST) {
    const [first] = trace.stepAt(trace.stepEnd(at));
    const send = trace.kind[first] === "deliver" ? trace.match[first] : -1;
    chain.push({ seq: first, node: trace.node[first], send, words: describeEvent(trace, first) });
    at = send;
  }
  return chain;
}
