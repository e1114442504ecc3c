import fc from "fast-check";
import { afterAll, beforeAll, describe, test } from "vitest";
import { PAGING, type Paging } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { compareOnWire, compareValues } from "../../testing/as-redis.ts";
import { type Command, sequenceOf } from "../../testing/random-commands.ts";
import { aggregatingCounts, BEFORE_SCANS, optionsOfRedis8, optionsOfValkey } from "../../testing/random-options.ts";
import { deletingWithPolicies, groupsOfConsumers, readingWithClaim, streams } from "../../testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "../../testing/random-types.ts";
import {
  hashes,
  hashesWithEnds,
  lists,
  sets,
  sortedNames,
  sortedNamesWithScores,
  sortedSets,
  sortedSetsSince72,
} from "../../testing/random-values.ts";
import { REDIS_8, RedisOracle, redis8Version, redisVersion, valkeyVersion } from "../../testing/redis.ts";
import { WireAsker } from "../../testing/wire.ts";

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: values compared with Redis'; no redis-server 7 on this machine");

const newer = valkeyVersion();
if (newer === undefined)
  console.warn("SKIPPED: streams and field TTLs compared with Valkey's; no valkey-server 9 on this machine");

const newest = redis8Version();
if (newest === undefined) console.warn(`SKIPPED: commands that only Redis 8 has; no ${REDIS_8} on this machine`);

const SEQUENCES = scaled(24);

/** With these sizes, every long element has several overflow pages, and a command of two elements counts as large. */
const SPLIT: Paging = { ...PAGING, rowBytesMax: 128, stepElements: 1 };

type Family = readonly [name: string, sequences: fc.Arbitrary<readonly Command[]>];

/** Defines the tests that compare each family with a server, in RESP2 and RESP3. */
function compareWith(program: string, families: readonly Family[], picked: readonly Command[]): void {
  let server: RedisOracle;
  let asker: WireAsker;
  beforeAll(async () => {
    server = await RedisOracle.start(program);
    asker = await WireAsker.connect(server.path);
  });
  afterAll(() => {
    asker.close();
    return server.stop();
  });

  test("cases that random commands seldom reach", () => compareValues(server, picked));

  test.each(families)("%s", async (_family, sequences) => {
    await fc.assert(
      fc.asyncProperty(sequences, (commands) =>
        compareValues(server, commands, commands.length % 2 === 0 ? PAGING : SPLIT),
      ),
      { numRuns: SEQUENCES },
    );
  });

  test.each(families)("%s in RESP3", async (_family, sequences) => {
    await fc.assert(
      fc.asyncProperty(sequences, (commands) => compareOnWire(asker, commands)),
      { numRuns: Math.ceil(SEQUENCES / 3) },
    );
  });
}

/** The sum is 0.6 in the order of the sets' sizes, and 0.6000000000000001 in the order of the keys. */
const SUM_OF_THREE = [
  "zadd {k}a 0.1 m 0 x 0 y",
  "zadd {k}b 0.2 m 0 x",
  "zadd {k}c 0.3 m",
  "zunion 3 {k}a {k}b {k}c withscores",
  "zinter 3 {k}a {k}b {k}c withscores",
].map((line) => line.split(" "));

describe.skipIf(version === undefined)("as Redis", () => {
  compareWith(
    "redis-server",
    [
      ["hashes", sequenceOf(hashes)],
      ["lists", sequenceOf(lists)],
      ["sets", sequenceOf(sets)],
      ["sorted sets", sequenceOf(sortedSets)],
      ["sorted sets of one score", sequenceOf(sortedNames)],
      ["lexicographical ranges over several scores", sequenceOf(sortedNamesWithScores)],
    ],
    SUM_OF_THREE,
  );
});

/** Commands for which both the key's type and the time argument are wrong. */
const WRONG_IN_TWO_WAYS = [
  ["set", "{k}a", "0"],
  ["hgetex", "{k}a", "ex", "-1", "FIELDS", "1", "m1"],
  ["hsetex", "{k}a", "ex", "x", "FIELDS", "1", "m1", "v"],
];

/** Invalid arguments of the geospatial commands, and the edges of the map. */
const GEO_CASES = `
geoadd g 180 85.05112878 a -180 -85.05112878 b 0 0 c 13.361389 38.115556 d ; geopos g a b c d x ; geohash g a b c d x
geodist g a b ; geodist g b d ft ; geodist g a b km x ; geodist g a b yd ; geoadd g 200 1 x ; geoadd g 1 -inf x
geoadd g ch ch ch ; geoadd g 1 1 a b ; geoadd g 1 x a ; georadius g 0 0 x km ; georadius g 0 0 -1 km ; georadius g 0 0 1 k
georadius g 0 0 1 m count 0 ; georadius g 0 0 1 m count x ; georadius g 0 0 1 m count ; georadius g 0 0 1 m any
georadius g 0 0 1 m store d withdist ; georadius_ro g 0 0 1 m store d ; georadius g 0 0 1 m byradius 1 m
geosearch g fromlonlat 1 1 bybox x 1 m ; geosearch g fromlonlat 1 1 bybox 1 x m ; geosearch g fromlonlat 1 1 bybox 1 -1 m
geosearch g fromlonlat 1 1 asc asc ; geosearch g byradius 1 m asc asc ; geosearch g frommember c fromlonlat 1 1 byradius 1 m
geosearch g frommember c byradius 1 m bybox 1 1 m ; geosearch g frommember c byradius 1 m storedist
geosearch g fromlonlat 1 1 bypolygon 3 1 1 2 2 3 3 ; geosearch g bypolygon 3 1 1 2 2 3 3 frommember c
geosearch g bypolygon 2 1 1 2 2 ; geosearch g bypolygon 3 1 1 2 2 ; geosearch g bypolygon x 1 1 2 2
geosearchstore d g frommember c byradius 1 m withhash ; geosearchstore d g frommember c byradius 1 m store e
set s v ; geoadd s 1 1 a ; geopos s ; georadius s 0 0 1 m ; geosearchstore s none frommember c byradius 1 m ; exists s
`
  .trim()
  .split(/ ; |\n/)
  .map((line) => line.split(" "));

/** Expiry times and ranks at the limits of 53 and 64 bits. PERSIST shows whether a TTL was set. */
const EXTREME_CASES = [2n ** 53n - 1n, 2n ** 63n / 1000n, 2n ** 63n / 1000n + 1n, 2n ** 63n - 1n, 2n ** 63n]
  .flatMap((size) => [size, -size])
  .flatMap((n) => [
    `lpos none a rank ${n}`,
    ...["expire", "pexpire", "expireat", "pexpireat"].flatMap((name) => [
      `${name} k ${n}`,
      `h${name} h ${n} fields 1 f`,
    ]),
    ...["setex", "psetex"].map((name) => `${name} k ${n} v`),
    ...["ex", "px", "exat", "pxat"].flatMap((form) =>
      ["set k v ?", "getex k ?", "msetex 1 k v ?", "hgetex h ? fields 1 f", "hsetex h ? fields 1 f v"].map((line) =>
        line.replace("?", `${form} ${n}`),
      ),
    ),
  ])
  .flatMap((line) => ["set k v", "hset h f v", line, "persist k", "hpersist h fields 1 f"])
  .map((line) => line.split(" "));

// Valkey is the reference for commands that Redis 7.0 lacks, and for streams, where it has fixed bugs of Redis 7.0.
describe.skipIf(newer === undefined)("as Valkey", () => {
  compareWith(
    "valkey-server",
    [
      ["hashes with field TTLs", sequenceOf(hashesWithEnds)],
      ["sorted sets", sequenceOf(sortedSetsSince72)],
      ["streams", streams],
      ["consumer groups", groupsOfConsumers],
      ["HyperLogLogs", sequenceOf(hyperloglogs, 30)],
      ["geospatial indexes", sequenceOf(geo, 30)],
      ["SORT", sequenceOf(sorting)],
      ["newer options", sequenceOf(optionsOfValkey).map((commands) => [...BEFORE_SCANS, ...commands])],
    ],
    [...WRONG_IN_TWO_WAYS, ...GEO_CASES, ...EXTREME_CASES],
  );
});

describe.skipIf(newest === undefined)("as Redis 8", () => {
  compareWith(
    REDIS_8,
    [
      ["conditions and digests", sequenceOf(optionsOfRedis8)],
      ["deletion policies of streams", deletingWithPolicies],
      ["XREADGROUP with CLAIM", readingWithClaim],
      ["AGGREGATE COUNT", sequenceOf(aggregatingCounts)],
    ],
    [
      ["xdelex", "none", "ids", "1", "x"],
      ["xread", "claim", "x", "streams", "s", "0"],
    ],
  );
});
