import fc from "fast-check";
import { expect, test } from "vitest";
import { Rows } from "../../testing/rows.ts";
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

test("stored distances keep their exact values, which all replicas must compute alike", () => {
  const rows = new Rows();
  rows.ask("geoadd g 13.361389 38.115556 a -73.9 40.7 b 151.2 -33.9 c");
  rows.ask("geosearchstore d g bypolygon 4 -100 -50 170 -50 170 60 -100 60 storedist");
  expect(rows.ask("zrange d 0 -1 withscores")).toMatchInlineSnapshot(
    `"["b" "7909071.185600748" "c" "8100691.445125979" "a" "14519620.528799228"]"`,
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

test("a search accepts any radius and any score", () => {
  const rows = new Rows();
  rows.ask("zadd g -5 a 1.5 b inf c -inf d 1e300 e 9007199254740994 f");
  expect(rows.ask("georadius g 0 0 inf km withhash asc")).toBe('[["f" 9007199254740994] ["b" 1]]');
  expect(rows.ask("geosearch g frommember c bybox inf 0 m")).toBe('["f"]');
  expect(rows.ask("geohash g a c e")).toMatch(/^\[("\w{11}" ?){3}\]$/);
});
