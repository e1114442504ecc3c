import type { CommandGenerator } from "./command-generator.ts";

type Arguments = (draw: CommandGenerator) => readonly string[];

const MEMBERS = 600;
/** The name of a set whose elements complete the patterns of SORT to the names of other keys. */
export const INDEX = "index";

const repeated = (count: number, make: () => readonly string[]): string[] => Array.from({ length: count }, make).flat();
const member = (draw: CommandGenerator): string => `member-${draw.below(MEMBERS)}`;
const members: Arguments = (draw) => [draw.key(), ...repeated(draw.below(5), () => [member(draw)])];
const position = (draw: CommandGenerator): string[] => [`${draw.below(3_000) / 100}`, `${draw.below(3_000) / 100}`];
const radius = (draw: CommandGenerator): string[] => [draw.one("5", "300", "3000"), draw.one("km", "mi")];
const order = (draw: CommandGenerator): readonly string[] =>
  draw.maybe(["desc"], ["count", "5"], ["count", "9", "any"]);
const details = (draw: CommandGenerator): readonly string[] => draw.maybe(["withdist"], ["withcoord", "withhash"]);
const storeOrDetails = (draw: CommandGenerator): readonly string[] =>
  draw.below(2) === 0 ? details(draw) : [draw.one("store", "storedist"), draw.key()];

function area(draw: CommandGenerator): string[] {
  if (draw.below(3) === 0) return ["bypolygon", "4", ...repeated(4, () => position(draw)), ...order(draw)];
  const center = draw.below(3) === 0 ? ["frommember", member(draw)] : ["fromlonlat", ...position(draw)];
  return [...center, ...(draw.below(2) === 0 ? ["byradius"] : ["bybox", "900"]), ...radius(draw), ...order(draw)];
}

/** A pattern with the command's tag names keys of its slot for a, b and c. The others name keys of all shards for digits. */
const pattern = (draw: CommandGenerator): string =>
  draw.below(3) > 0 ? draw.keyOf("*") : draw.one("{any:*}a", `{any:*}hash->${member(draw)}`, "#");
const sorting: Arguments = (draw) => [
  draw.keyOf(draw.one(INDEX, INDEX, INDEX, "list", "set", "sorted-set")),
  ...(draw.below(5) === 0 ? [] : ["alpha"]),
  ...draw.maybe(["by", pattern(draw)]),
  ...draw.maybe(["get", pattern(draw)], ["get", "#", "get", pattern(draw)]),
  ...draw.maybe(["desc"], ["limit", "1", "20"]),
];

/** The argument generators of the commands on HyperLogLogs and geospatial indexes, and of SORT. */
export const TYPE_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  geoadd: (draw) => [
    draw.key(),
    ...draw.maybe(["nx"], ["xx", "ch"]),
    ...repeated(1 + draw.below(80), () => [...position(draw), member(draw)]),
  ],
  geodist: (draw) => [draw.key(), member(draw), member(draw)],
  geohash: members,
  geopos: members,
  georadius: (draw) => [draw.key(), ...position(draw), ...radius(draw), ...order(draw), ...storeOrDetails(draw)],
  georadius_ro: (draw) => [draw.key(), ...position(draw), ...radius(draw), ...order(draw), ...details(draw)],
  georadiusbymember: (draw) => [draw.key(), member(draw), ...radius(draw), ...storeOrDetails(draw)],
  georadiusbymember_ro: (draw) => [draw.key(), member(draw), ...radius(draw), ...details(draw)],
  geosearch: (draw) => [draw.key(), ...area(draw), ...details(draw)],
  geosearchstore: (draw) => [draw.key(), draw.key(), ...area(draw), ...draw.maybe(["storedist"])],
  pfadd: (draw) => [draw.key(), ...repeated(draw.below(2) === 0 ? 2 : 500, () => [`${draw.below(100_000)}`])],
  sort: (draw) => [...sorting(draw), ...draw.maybe(["store", draw.keyOf("list")])],
  sort_ro: sorting,
};
