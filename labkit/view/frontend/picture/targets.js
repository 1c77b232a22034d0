/* Where messages in flight are drawn if the reader is meant to click on them. */
import { boxAround, overlap } from "../base/boxes.js";
import { lane } from "../base/geometry.js";

/** @import { Geometry } from "../base/geometry.js" */
/** @import { Box, Flight } from "../types.d.ts" */

/** A message keeps this fraction of its way from each node, where the lanes run together. */
const END_MARGIN = 0.14;
/** The pixels that a message would like for a short label, and those that its symbol needs. */
const ROOMS = [{ width: 96, height: 28 }, { width: 22, height: 22 }];
/** The fractions of its way to which a message may be moved. */
const PLACES = Array.from({ length: 19 }, (_, index) => (index + 1) / 20);
/** Nobody picks one among more messages than this, and separating them would take long. */
const MAX_SEPARATED = 30;

/**
 * Keep messages clear of their nodes, so that one which was just sent shows where it is going.
 * @param {Flight[]} flights
 */
export function awayFromNodes(flights) {
  return flights.map((flight) => {
    const progress = END_MARGIN + flight.progress * (1 - 2 * END_MARGIN);
    return { ...flight, progress };
  });
}

/**
 * Move messages along their lanes, as little as it takes for none to cover another.
 * @param {Flight[]} flights
 * @param {Geometry & {obstacles: () => Box[]}} geometry
 */
export function separated(flights, geometry) {
  if (flights.length > MAX_SEPARATED) return flights;
  const taken = geometry.obstacles();
  return flights.map((flight) => {
    const place = placesOf(flight, geometry).find(({ box }) =>
      !taken.some((other) => overlap(box, other))
    );
    if (!place) return flight;
    taken.push(place.box);
    return { ...flight, progress: place.progress };
  });
}

/**
 * Return the places at which a message could be drawn, the best first.
 * @param {Flight} flight
 * @param {Geometry} geometry
 */
function placesOf({ from, to, progress: ownProgress }, { centres, radius }) {
  if (!centres.has(from) || !centres.has(to)) return [];
  const { x1, y1, x2, y2 } = lane(centres.get(from), centres.get(to), radius);
  /** @param {number} progress */
  const shift = (progress) => Math.abs(progress - ownProgress);
  const nearestFirst = [ownProgress, ...PLACES].sort((a, b) => shift(a) - shift(b));
  return ROOMS.flatMap(({ width, height }) =>
    nearestFirst.map((progress) => {
      const centre = { x: x1 + (x2 - x1) * progress, y: y1 + (y2 - y1) * progress };
      return { progress, box: boxAround(centre, width, height) };
    })
  );
}
