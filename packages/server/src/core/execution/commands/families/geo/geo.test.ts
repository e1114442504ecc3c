import { expect, test } from "vitest";
import { Rows } from "../../testing/rows.ts";

test("stored distances keep their exact values, which all replicas must compute alike", () => {
  const rows = new Rows();
  rows.ask("geoadd g 13.361389 38.115556 a -73.9 40.7 b 151.2 -33.9 c");
  rows.ask("geosearchstore d g bypolygon 4 -100 -50 170 -50 170 60 -100 60 storedist");
  expect(rows.ask("zrange d 0 -1 withscores")).toMatchInlineSnapshot(
    `"["b" "7909071.185600748" "c" "8100691.445125979" "a" "14519620.528799228"]"`,
  );
});

test("a search accepts any radius and any score", () => {
  const rows = new Rows();
  rows.ask("zadd g -5 a 1.5 b inf c -inf d 1e300 e 9007199254740994 f");
  expect(rows.ask("georadius g 0 0 inf km withhash asc")).toBe('[["f" 9007199254740994] ["b" 1]]');
  expect(rows.ask("geosearch g frommember c bybox inf 0 m")).toBe('["f"]');
  expect(rows.ask("geohash g a c e")).toMatch(/^\[("\w{11}" ?){3}\]$/);
});
