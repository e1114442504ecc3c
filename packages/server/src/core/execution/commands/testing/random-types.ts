import fc from "fast-check";
import { type Command, call, KEYS, many, words } from "./random-commands.ts";

/** Generators of the commands on HyperLogLogs and geospatial indexes, and of SORT. */

const key = fc.constantFrom(...KEYS);
const inLine = (...parts: readonly fc.Arbitrary<string | readonly string[]>[]): fc.Arbitrary<string[]> =>
  fc.tuple(...parts).map((given) => given.flat());
const fixed = (text: string): fc.Arbitrary<string[]> => fc.constant(text.split(" "));
const lifetime: fc.Arbitrary<Command> = fc.oneof(
  call("del", key),
  call("expireat", key, words("5000000000")),
  call("expiretime", key),
  call("copy", key, key, words("replace")),
);

const element = fc.oneof(
  fc.nat(50).map(String),
  fc.nat(40).map((n) => "element".repeat(6).slice(n)),
);
/** A few such batches make a HyperLogLog dense. */
const batch = fc
  .tuple(fc.nat(20), fc.constantFrom(30, 700))
  .map(([from, length]) => Array.from({ length }, (_, at) => `${from * 500 + at}`));

export const hyperloglogs: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("pfadd", key, many(element)) },
  { weight: 3, arbitrary: call("pfadd", key, batch) },
  { weight: 3, arbitrary: call("pfcount", key, many(key, 2)) },
  { weight: 2, arbitrary: call("pfmerge", key, many(key)) },
  // Between these ranges is the cardinality that Redis' PFCOUNT caches.
  { weight: 3, arbitrary: call("getrange", key, fc.oneof(fixed("0 7"), fixed("16 -1"))) },
  fc.oneof(call("set", key, words("x HYLL")), call("sadd", key, element)),
  lifetime,
);

/** The nth of a series of scattered positions, a few hundred kilometers across. No two are equal. */
const positionOf = (n: number): string[] => [
  (12 + ((n * 0.618_033_988_7) % 1) * 3).toFixed(6),
  (47 + ((n * 0.754_877_666_2) % 1) * 2).toFixed(6),
];
const position = fc.integer({ min: 1_000, max: 2_000 }).map(positionOf);
const place = fc.oneof(fc.nat(5), fc.nat(200));
const placeName = place.map((n) => `place-${n}`);
const point = fc.tuple(place, fc.nat(2)).map(([n, move]) => [...positionOf(3 * n + move), `place-${n}`]);
const distance = words("0 1 7.5 30 90 400");
const unit = words("km km KM mi m ft");
const order = many(fc.oneof(words("asc desc"), inLine(words("count"), words("1 3 50"), many(words("any"), 1))), 2);
const details = many(words("withdist withcoord WITHHASH"));
const center = fc.oneof(inLine(words("fromlonlat"), position), inLine(words("frommember"), placeName));
const area = fc.oneof(
  inLine(center, words("byradius"), distance, unit),
  inLine(words("bybox"), distance, distance, unit, center),
  fc.array(position, { minLength: 3, maxLength: 6 }).map((all) => ["bypolygon", `${all.length}`, ...all.flat()]),
);
/** Stored distances may differ from Redis' in their last bit, so only their order is compared. */
const DISTANCES = "{k}d";
const stored = fc.oneof(inLine(words("store"), key), fixed(`storedist ${DISTANCES}`));

export const geo: fc.Arbitrary<Command> = fc.oneof(
  { weight: 2, arbitrary: call("geoadd", key, many(words("nx xx ch"), 2), point, many(point)) },
  {
    weight: 4,
    arbitrary: call(
      "geoadd",
      key,
      fc.array(point, { minLength: 60, maxLength: 70 }).map((all) => all.flat()),
    ),
  },
  call("geopos", key, many(placeName)),
  call("geohash", key, many(placeName)),
  call("geodist", key, placeName, placeName, many(unit, 1)),
  { weight: 6, arbitrary: call("geosearch", key, area, order, details) },
  call("geosearchstore", key, key, area, order),
  call("geosearchstore", words(DISTANCES), key, area, order, words("storedist")),
  call("georadius", key, position, distance, unit, order, fc.oneof(details, stored)),
  call("georadius_ro", key, position, distance, unit, order, details),
  call("georadiusbymember", key, placeName, distance, unit, order, fc.oneof(details, stored)),
  call("georadiusbymember_ro", key, placeName, distance, unit, order, details),
  call("zrange", key, fixed("0 -1 withscores")),
  call("zrange", fixed(`${DISTANCES} 0 -1`)),
  lifetime,
);

const [LIST, SET, SORTED_SET] = KEYS;
const STORED = "{k}d";
const number = fc.oneof({ weight: 20, arbitrary: fc.nat(12).map(String) }, words("-3 1.5 03 1e1 inf"));
const weight = fc.oneof({ weight: 30, arbitrary: number }, words("x"));
const named = (prefix: string): fc.Arbitrary<string> => number.map((text) => `{k}${prefix}${text}`);
const pattern = words("{k}w* {k}h*->f {k}h*->g {k}h* {k}w*->f {k}w*-> {k}*w");
const limit = inLine(words("limit"), words("0 1 5 -1 99"), words("0 2 7 -1"));
const gets = many(inLine(words("get"), fc.oneof(pattern, words("# plain"))), 2);
const direction = many(words("asc desc"), 2);
const store = many(fixed(`store ${STORED}`), 1);
const by = inLine(words("by"), pattern);
const numbers = fc.array(number, { minLength: 1, maxLength: 12 });

/** The order of equal alphabetic weights, and that of an unsorted set, are unspecified, and are not generated. */
export const sorting: fc.Arbitrary<Command> = fc.oneof(
  { weight: 2, arbitrary: call("rpush", words(LIST), numbers) },
  call("sadd", words(SET), numbers),
  call("zadd", words(SORTED_SET), number, number, number, number),
  { weight: 3, arbitrary: call("mset", named("w"), weight, many(fc.tuple(named("w"), weight), 6)) },
  { weight: 3, arbitrary: call("hset", named("h"), words("f g"), weight) },
  { weight: 5, arbitrary: call("sort", key, many(by, 1), many(limit, 1), gets, direction, store) },
  { weight: 2, arbitrary: call("sort_ro", key, gets, many(by, 1), direction, many(limit, 1)) },
  call("sort", key, words("alpha"), direction, many(limit, 1), gets, store),
  call("sort", words(LIST), words("alpha"), by, direction, store),
  call("sort", fc.constantFrom(LIST, SORTED_SET), fixed("by nosort"), direction, many(limit, 1), gets, store),
  call("sort", words(SET), fixed(`by nosort store ${STORED}`), direction),
  call("sort", words(LIST), many(limit, 1), fixed(`store ${LIST}`)),
  call("sort_ro", fc.oneof(key, named("w")), many(words("store limit by get 1 x"))),
  { weight: 2, arbitrary: call("lrange", fixed(`${STORED} 0 -1`)) },
  lifetime.filter(([name]) => name !== "copy"),
);
