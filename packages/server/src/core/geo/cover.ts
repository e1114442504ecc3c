/**
 * Finds the score ranges that contain all positions of a shape: the grid cell of its center, and those of the eight
 * neighbors that the shape reaches. The grid and the order of the cells follow Redis, so that unsorted results usually
 * come in the same order.
 */

import { cellOf, GRID_BITS, interleave, LATITUDE_MAX, LONGITUDE_MAX } from "./geohash.ts";
import type { Shape } from "./shapes.ts";

/** The scores in [from, to). */
export interface ScoreRange {
  readonly from: number;
  readonly to: number;
}

/** Half the length of the equator, in meters. */
const HALF_EQUATOR = 20_037_726.37;
/** Cells are narrower beyond each of these latitudes, so a coarser grid is used there. */
const HIGH_LATITUDES = [66, 80];
/** The steps east and north to each neighbor. */
const NEIGHBORS = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

const GRID_SIZE = 1 << GRID_BITS;
/** A position on the eastern or northern edge of the map has a column or row beyond the grid. */
const ON_THE_EDGE: ScoreRange = { from: GRID_SIZE * GRID_SIZE, to: 4 * GRID_SIZE * GRID_SIZE };

/** Estimates the finest grid, in bits per coordinate, whose cells are larger than the shape's radius. */
function estimatedBits({ radius, center }: Shape): number {
  if (radius === 0) return GRID_BITS;
  let bits = -1;
  for (let size = radius; size < HALF_EQUATOR; size *= 2) bits += 1;
  bits -= HIGH_LATITUDES.filter((latitude) => Math.abs(center.latitude) > latitude).length;
  return Math.max(1, Math.min(GRID_BITS, bits));
}

/** The cell of a shape's center, and how many cells the shape reaches beyond it in each direction. */
function placeInGrid({ center, bounds }: Shape, size: number) {
  const rowOf = (latitude: number): number => Math.max(0, Math.min(size - 1, cellOf(latitude, LATITUDE_MAX, size)));
  const column = cellOf(center.longitude, LONGITUDE_MAX, size);
  const row = rowOf(center.latitude);
  return {
    column,
    row,
    west: column - cellOf(bounds.west, LONGITUDE_MAX, size),
    east: cellOf(bounds.east, LONGITUDE_MAX, size) - column,
    south: row - rowOf(bounds.south),
    north: rowOf(bounds.north) - row,
  };
}

export function rangesCovering(shape: Shape): ScoreRange[] {
  let size = 1 << estimatedBits(shape);
  let place = placeInGrid(shape, size);
  // In a grid of two by two, the neighbors are the whole map.
  while (size > 2 && Math.max(place.west, place.east, place.south, place.north) > 1) {
    size /= 2;
    place = placeInGrid(shape, size);
  }
  const { column, row, west, east, south, north } = place;
  const cells = NEIGHBORS.filter(
    ([across, up]) => (across === 0 || (across > 0 ? east : west) > 0) && (up === 0 || (up > 0 ? north : south) > 0),
  ).map(([across, up]) => interleave((column + across + size) % size, row + up));
  const scoresPerCell = (GRID_SIZE / size) * (GRID_SIZE / size);
  const ranges = Array.from(new Set(cells), (cell) => ({ from: cell * scoresPerCell, to: (cell + 1) * scoresPerCell }));
  const { bounds } = shape;
  const reachesEdge = Math.max(bounds.east, -bounds.west) >= LONGITUDE_MAX || bounds.north >= LATITUDE_MAX;
  return reachesEdge ? [...ranges, ON_THE_EDGE] : ranges;
}
