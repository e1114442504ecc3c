/** The values of GEO fields, and the areas in which queries look for them. */

import { latin1 } from "../base/index.ts";
import {
  circle,
  LATITUDE_MAX,
  LONGITUDE_MAX,
  METERS_PER_UNIT,
  type Position,
  positionOfScore,
  rangesCovering,
  scoreOfPosition,
} from "../geo/index.ts";
import { type Area, SearchError } from "./model.ts";
import { parseNumber } from "./numbers.ts";

const POSITION_BYTES_MAX = 128;
/** A position on the eastern or northern edge of the map is moved by this many degrees, into the last cell. */
const EDGE_DEGREES = 1e-9;

const isOnMap = ({ longitude, latitude }: Position): boolean =>
  Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;

/** Returns the geohash of `longitude,latitude`, or NaN. A space may replace or surround the comma. */
export function geohashIn(bytes: Uint8Array, from: number, to: number): number {
  if (to - from > POSITION_BYTES_MAX) return Number.NaN;
  const parts = /^ *([^ ,]+)(?: *, *| +)([^ ,]+) *$/.exec(latin1(bytes.subarray(from, to)));
  const [longitude, latitude] = [parseNumber(parts?.[1] ?? ""), parseNumber(parts?.[2] ?? "")];
  if (!isOnMap({ longitude, latitude })) return Number.NaN;
  return scoreOfPosition({
    longitude: Math.min(longitude, LONGITUDE_MAX - EDGE_DEGREES),
    latitude: Math.min(latitude, LATITUDE_MAX - EDGE_DEGREES),
  });
}

export function areaAround(center: Position, radius: number, unit: string): Area {
  const meters = METERS_PER_UNIT.get(unit.toLowerCase());
  if (meters === undefined) throw new SearchError("Invalid GeoFilter unit. The units are m, km, mi and ft");
  if (!isOnMap(center))
    throw new SearchError(
      "Invalid GeoFilter lat/lon. The longitude comes first, and the latitude may be up to 85.05 degrees",
    );
  if (!(radius >= 0)) throw new SearchError("Invalid GeoFilter radius");
  const shape = circle(center, radius * meters);
  const ranges = rangesCovering(shape);
  const mayContain = (min: number, max: number): boolean => {
    for (const { from, to } of ranges) if (max >= from && min < to) return true;
    return false;
  };
  return {
    mayContain,
    contains: (geohash) => mayContain(geohash, geohash) && shape.distanceTo(positionOfScore(geohash)) !== undefined,
  };
}
