/** Positions on the earth, and the condition on their distance. */

import type { Random } from "../world/index.ts";
import type { Condition } from "./condition.ts";

/** Some lie on both sides of the date line, the equator or the prime meridian. No distance is near a radius. */
export const PLACES = ["-0.12,51.5", "0.01,51.48", "2.35,48.85", "179.9,-0.1", "-179.8,0.2", "15.6,78.2"] as const;
const RADII_KM = [1, 20, 100, 400, 5_000] as const;
const EARTH_RADIUS_KM = 6_372.8;

export const coordinatesIn = (place: string): number[] => place.split(",").map(Number);

function kilometersBetween(one: readonly number[], other: readonly number[]): number {
  const radians = [...one, ...other].map((degrees) => (degrees * Math.PI) / 180);
  const [longitude = 0, latitude = 0, otherLongitude = 0, otherLatitude = 0] = radians;
  const across = Math.cos(latitude) * Math.cos(otherLatitude) * Math.cos(longitude - otherLongitude);
  return EARTH_RADIUS_KM * Math.acos(Math.min(1, Math.sin(latitude) * Math.sin(otherLatitude) + across));
}

export function drawCircle(random: Random): Condition {
  const [center, radius] = [coordinatesIn(random.pick(PLACES)), random.pick(RADII_KM)];
  return {
    text: `@g:[${center.join(" ")} ${radius} km]`,
    holds: ({ g }) => g !== undefined && kilometersBetween(center, g) <= radius,
  };
}
