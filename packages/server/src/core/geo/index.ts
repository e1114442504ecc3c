/**
 * geo: positions on the Earth, their geohashes, distances, and the shapes that can be searched. The geo commands and
 * the GEO fields of search share it.
 *
 * Invariant: results are the same on every replica, and are part of the format level.
 *
 * It knows nothing about commands or storage.
 */
export { rangesCovering } from "./cover.ts";
export { geohashOf, LATITUDE_MAX, LONGITUDE_MAX, type Position, positionOfScore, scoreOfPosition } from "./geohash.ts";
export { box, circle, distanceBetween, METERS_PER_UNIT, polygon, type Shape } from "./shapes.ts";
