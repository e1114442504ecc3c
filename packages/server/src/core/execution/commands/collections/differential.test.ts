import fc from "fast-check";
import { afterAll, beforeAll, describe, test } from "vitest";
import { PAGING, type Paging } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { compareOnWire, compareValues } from "../testing/as-redis.ts";
import { type Command, sequenceOf } from "../testing/random-commands.ts";
import { groupsOfConsumers, streams } from "../testing/random-streams.ts";
import {
  hashes,
  hashesWithEnds,
  lists,
  sets,
  sortedNames,
  sortedNamesWithScores,
  sortedSets,
  sortedSetsSince72,
} from "../testing/random-values.ts";
import { RedisOracle, redisVersion, valkeyVersion } from "../testing/redis.ts";
import { WireAsker } from "../testing/wire.ts";

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: values compared with Redis'; no redis-server 7 on this machine");

const newer = valkeyVersion();
if (newer === undefined)
  console.warn("SKIPPED: streams and field TTLs compared with Valkey's; no valkey-server 9 on this machine");

const SEQUENCES = scaled(24);

/** With these sizes, every long element has several overflow pages. */
const SPLIT: Paging = { ...PAGING, rowBytesMax: 128 };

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

// Valkey is the reference for commands that Redis 7.0 lacks, and for streams, where it has fixed bugs of Redis 7.0.
describe.skipIf(newer === undefined)("as Valkey", () => {
  compareWith(
    "valkey-server",
    [
      ["hashes with field TTLs", sequenceOf(hashesWithEnds)],
      ["sorted sets", sequenceOf(sortedSetsSince72)],
      ["streams", streams],
      ["consumer groups", groupsOfConsumers],
    ],
    WRONG_IN_TWO_WAYS,
  );
});
