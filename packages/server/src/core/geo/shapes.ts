/** Distances on the Earth, taken as a sphere, and the shapes that can be searched. All lengths are in meters. */

import { LATITUDE_MAX, LONGITUDE_MAX, type Position } from "./geohash.ts";
import { asin, atan2, cos, sin } from "./trigonometry.ts";

/** The radius that Redis uses. */
const EARTH_RADIUS = 6_372_797.560_856;
const DEGREE = Math.PI / 180;
const POLE = 90;

export const METERS_PER_UNIT: ReadonlyMap<string, number> = new Map([
  ["m", 1],
  ["km", 1000],
  ["ft", 0.3048],
  ["mi", 1609.34],
]);

/** In degrees. The bounds of a shape that crosses the antimeridian lie beyond it. */
export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export interface Shape {
  /** Distances are measured from here. */
  readonly center: Position;
  /** Roughly the greatest distance within the shape from its center. */
  readonly radius: number;
  readonly bounds: Bounds;
  /** The work of `distanceTo`. */
  readonly workBytes: number;
  /** Returns the distance from the center, or undefined if the position is outside the shape. */
  distanceTo(position: Position): number | undefined;
}

const DISTANCE_WORK_BYTES = 512;
const VERTEX_WORK_BYTES = 8;

const alongMeridian = (from: number, to: number): number => EARTH_RADIUS * Math.abs(to * DEGREE - from * DEGREE);

/** The great-circle distance, by the haversine formula. */
export function distanceBetween(from: Position, to: Position): number {
  if (from.longitude === to.longitude) return alongMeridian(from.latitude, to.latitude);
  const [fromLatitude, toLatitude] = [from.latitude * DEGREE, to.latitude * DEGREE];
  const across = sin((to.longitude * DEGREE - from.longitude * DEGREE) / 2);
  const up = sin((toLatitude - fromLatitude) / 2);
  return 2 * EARTH_RADIUS * asin(Math.sqrt(up * up + cos(fromLatitude) * cos(toLatitude) * across * across));
}

/** Returns the bounds of all positions that are at most these distances east or west, and north or south. */
function boundsAround({ longitude, latitude }: Position, across: number, up: number): Bounds {
  const height = up / EARTH_RADIUS / DEGREE;
  // A distance spans the most longitudes at the latitude that is nearest to a pole.
  const polar = Math.abs(latitude) + height;
  const angle = across / EARTH_RADIUS;
  const ratio = polar < POLE && angle < Math.PI ? sin(angle / 2) / cos(polar * DEGREE) : 1;
  const width = ratio < 1 ? (2 * asin(ratio)) / DEGREE : LONGITUDE_MAX;
  return {
    west: longitude - width,
    east: longitude + width,
    south: Math.max(-LATITUDE_MAX, latitude - height),
    north: Math.min(LATITUDE_MAX, latitude + height),
  };
}

export const circle = (center: Position, radius: number): Shape => ({
  center,
  radius,
  bounds: boundsAround(center, radius, radius),
  workBytes: DISTANCE_WORK_BYTES,
  distanceTo(position) {
    const distance = distanceBetween(center, position);
    return distance <= radius ? distance : undefined;
  },
});

/** As in Redis, the width is measured at the latitude of each position. */
export const box = (center: Position, width: number, height: number): Shape => ({
  center,
  radius: Math.sqrt(width * width + height * height) / 2,
  bounds: boundsAround(center, width / 2, height / 2),
  workBytes: 2 * DISTANCE_WORK_BYTES,
  distanceTo(position) {
    const { latitude } = position;
    if (alongMeridian(latitude, center.latitude) > height / 2) return undefined;
    if (distanceBetween(position, { longitude: center.longitude, latitude }) > width / 2) return undefined;
    return distanceBetween(center, position);
  },
});

/** Returns the direction of the sum of the vertices' unit vectors. */
function centroidOf(vertices: readonly Position[]): Position {
  let [x, y, z] = [0, 0, 0];
  for (const { longitude, latitude } of vertices) {
    const fromAxis = cos(latitude * DEGREE);
    x += fromAxis * cos(longitude * DEGREE);
    y += fromAxis * sin(longitude * DEGREE);
    z += sin(latitude * DEGREE);
  }
  return { longitude: atan2(y, x) / DEGREE, latitude: atan2(z, Math.sqrt(x * x + y * y)) / DEGREE };
}

/** The even-odd rule: a position is inside if a line from it to the east crosses an odd number of edges. */
function isInside(vertices: readonly Position[], { longitude, latitude }: Position): boolean {
  let crossings = 0;
  let to = vertices.at(-1) as Position;
  for (const from of vertices) {
    if (from.latitude > latitude !== to.latitude > latitude) {
      const offset = ((to.longitude - from.longitude) * (latitude - from.latitude)) / (to.latitude - from.latitude);
      if (longitude < offset + from.longitude) crossings += 1;
    }
    to = from;
  }
  return crossings % 2 === 1;
}

/** As in Valkey, the edges are straight in longitude and latitude, and never cross the antimeridian. */
export function polygon(vertices: readonly Position[]): Shape {
  let [west, east, south, north] = [LONGITUDE_MAX, -LONGITUDE_MAX, LATITUDE_MAX, -LATITUDE_MAX];
  for (const { longitude, latitude } of vertices) {
    [west, east] = [Math.min(west, longitude), Math.max(east, longitude)];
    [south, north] = [Math.min(south, latitude), Math.max(north, latitude)];
  }
  const center = centroidOf(vertices);
  const corners = [west, east].flatMap((longitude) => [south, north].map((latitude) => ({ longitude, latitude })));
  return {
    center,
    radius: Math.max(...corners.map((corner) => distanceBetween(center, corner))),
    bounds: { west, east, south, north },
    workBytes: DISTANCE_WORK_BYTES + VERTEX_WORK_BYTES * vertices.length,
    distanceTo: (position) => (isInside(vertices, position) ? distanceBetween(center, position) : undefined),
  };
}
