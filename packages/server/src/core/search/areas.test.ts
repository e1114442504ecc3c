import { expect, test } from "vitest";
import { compile, errorOf, extractorOf, finds, hash, json, RecordingSink, schemaOf } from "./testing/helpers.ts";

const SCHEMA = schemaOf("SCHEMA g GEO n NUMERIC");
const PLACES = {
  palermo: "13.361389,38.115556",
  catania: "15.087269 37.502669",
  east: "180, 0",
  west: "-179.99,0",
  corner: "180,85.05112878",
};

test.each([
  ["@g:[15 37 100 km]", "", "catania"],
  ["@g:[15 37 191 KM]", "", "palermo catania"],
  ["@g:[15, 37, 118, mi]", "", "catania"],
  ["@g:[13.361389 38.115556 3 ft]", "", "palermo"],
  ["@g:[-$x 0 $r $unit]", "DIALECT 2 PARAMS 6 x 180 r 2000 unit m", "east west"],
  ["@g:[180 85.05 1 km]", "", "corner"],
  ["-@g:[0 0 inf m]", "", ""],
  ["*", "GEOFILTER g 15 37 200 km GEOFILTER g 13 38 100 km", "palermo"],
])("%s %s", (text, options, expected) => {
  const { query } = compile(SCHEMA, text, options);
  const found = Object.entries(PLACES).filter(([, g]) => finds(SCHEMA, query, hash({ g })));
  expect(found.map(([name]) => name).join(" ")).toBe(expected);
});

test("a position is a geohash of 52 bits, and an array has several", () => {
  const sink = new RecordingSink();
  const document = json(JSON.stringify({ g: [PLACES.palermo, PLACES.corner] }));
  expect(extractorOf(schemaOf("ON JSON SCHEMA $.g GEO")).extract(document, sink)).toBeUndefined();
  expect(sink.values.map(([, value]) => value)).toEqual([3_479_099_956_230_698, 2 ** 52 - 1]);
});

test.each(["", "1", "1,2,3", "x,1", "181,0", "0,86"])("the position %j omits its document", (g) =>
  expect(extractorOf(SCHEMA).extract(hash({ g }), new RecordingSink())).toBe("Invalid geo string (field `g`)"),
);

test.each([
  ["@g:[1 2 -3 km]", "Invalid GeoFilter radius"],
  ["@g:[(1 2 3 km]", "Syntax error"],
  ["@n:[1 2 3 km]", "Expected a GEO field"],
  ["@g:[1 2]", "Expected a NUMERIC field"],
])("%s is refused", (query, message) => expect(errorOf(() => compile(SCHEMA, query, "DIALECT 2"))).toContain(message));
