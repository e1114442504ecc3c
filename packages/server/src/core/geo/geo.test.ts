import fc from "fast-check";
import { expect, test } from "vitest";
import { rangesCovering } from "./cover.ts";
import { LATITUDE_MAX, LONGITUDE_MAX, type Position, positionOfScore, scoreOfPosition } from "./geohash.ts";
import { box, circle, polygon, type Shape } from "./shapes.ts";
import { asin, atan2, cos, sin } from "./trigonometry.ts";

const within = (min: number, max: number): fc.Arbitrary<number> =>
  fc.integer({ min: 0, max: 1e9 }).map((n) => min + ((max - min) * n) / 1e9);

test("the trigonometric functions agree with those of Math to a few units in the last place", () => {
  const isClose = (ours: number, theirs: number): boolean =>
    Math.abs(ours - theirs) <= 1e-15 * Math.abs(theirs) + 1e-25;
  fc.assert(
    fc.property(within(-4, 4), within(-4, 4), within(0, 1), (x, y, ratio) => {
      expect(isClose(sin(x), Math.sin(x)) && isClose(cos(x), Math.cos(x))).toBe(true);
      expect(isClose(asin(ratio), Math.asin(ratio)) && isClose(atan2(y, x), Math.atan2(y, x))).toBe(true);
    }),
    { numRuns: 1_000 },
  );
});

const near = (max: number): fc.Arbitrary<number> =>
  fc.oneof(within(-max, max), within(max - 2, max), within(-max, 2 - max));
const position: fc.Arbitrary<Position> = fc.record({ longitude: near(LONGITUDE_MAX), latitude: near(LATITUDE_MAX) });
const meters = within(3, 7.7).map((exponent) => 10 ** exponent);
const shape: fc.Arbitrary<Shape> = fc.oneof(
  fc.tuple(position, meters).map((given) => circle(...given)),
  fc.tuple(position, meters, meters).map((given) => box(...given)),
  fc.array(position, { minLength: 3, maxLength: 5 }).map(polygon),
);

test("a search finds every position of its shape once, also near the poles and across the antimeridian", () => {
  const corner = { longitude: LONGITUDE_MAX, latitude: LATITUDE_MAX };
  const scores = [corner, ...fc.sample(position, 600)].map(scoreOfPosition);
  fc.assert(
    fc.property(shape, (searched) => {
      const ranges = rangesCovering(searched);
      const inside = scores.filter((score) => searched.distanceTo(positionOfScore(score)) !== undefined);
      const timesFound = (score: number): number => ranges.filter(({ from, to }) => score >= from && score < to).length;
      expect(inside.filter((score) => timesFound(score) !== 1)).toEqual([]);
    }),
    { numRuns: 400 },
  );
});
