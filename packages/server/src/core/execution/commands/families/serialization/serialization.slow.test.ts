import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { bytesFrom, listpack, mutated, rdbString, withTrailer } from "../../../../rdb/testing/payloads.ts";
import { ABORTED, type Reply } from "../../index.ts";
import { estimatedRestoredBytes } from "../../machinery/limits/restore-limits.ts";
import { RedisOracle, redisVersion, valkeyVersion } from "../../testing/redis.ts";
import { Rows, shown } from "../../testing/rows.ts";
import { parseMigrate } from "./migrate.ts";

const many = (count: number, make: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => make(n)).join(" ");
const LONG = "long".repeat(2_000);
/** Redis 7.0 and current servers disagree on how a listpack stores the size of this element. */
const BOUNDARY = "x".repeat(16_378);
const FAR_MS = 4_000_000_000_000;

/** Commands that build the key `k`, and a command that shows it. */
type Case = readonly [build: readonly string[], read: string];
const SMALL: readonly Case[] = [
  [["set k 12345"], "get k"],
  [[`set k ${"ab".repeat(50)}`], "get k"],
  [["rpush k a -5000 70000 9223372036854775807 007"], "lrange k 0 -1"],
  [["sadd k 1 -70000 5000000000"], "smismember k 1 -70000 5000000000 2"],
  [["sadd k a b"], "smismember k a b c"],
  [["zadd k 1.5 a -inf b 3 c"], "zrange k 0 -1 withscores"],
  [["hset k f 1 g v"], "hmget k f g"],
  [
    [
      ...["1-1 a 1", "1-2 a 2", "2-0 b 1 c 2", "18446744073709551615-5 a 3"].map((entry) => `xadd k ${entry}`),
      "xgroup create k g 0",
      "xgroup create k h $",
      "xreadgroup group g one count 2 streams k >",
      "xreadgroup group g two count 1 streams k >",
      "xdel k 1-2",
    ],
    "xpending k g",
  ],
];
const LARGE: readonly Case[] = [
  [[`rpush k ${LONG} ${BOUNDARY} ${many(900, (n) => `item${n}`)}`], "lrange k 0 -1"],
  [[`sadd k ${LONG} ${many(900, (n) => `m${n}`)}`], `smismember k ${LONG} ${many(901, (n) => `m${n}`)}`],
  [[`zadd k 7 ${LONG} ${many(900, (n) => `${n / 4} m${n}`)}`], "zrange k 0 -1 withscores"],
  [[`hset k f ${LONG} ${many(900, (n) => `f${n} ${n}`)}`], `hmget k f ${many(900, (n) => `f${n}`)}`],
  [
    [`xadd k 1-0 f ${LONG} g v`, ...Array.from({ length: 250 }, (_, n) => `xadd k ${n + 2}-0 f${n % 2} ${n}`)],
    "xrange k - +",
  ],
  [["xadd k maxlen 0 5-5 f v"], "xadd k 5-* f v"],
];
const BOUNDARY_ENTRY: Case = [[`xadd k 1-0 f ${BOUNDARY} g v`], "xrange k - +"];
const FIELD_TTLS: Case = [["hset k f 1 g 2", `hpexpireat k ${FAR_MS} fields 1 f`], "hpexpiretime k fields 2 f g"];

function built([build]: Case): Rows {
  const rows = new Rows();
  for (const line of build) rows.ask(line);
  return rows;
}

const dumpOf = (rows: Rows, ...command: readonly [string, ...string[]]): Uint8Array =>
  (rows.run(...command) as Reply & { type: "bulk" }).bytes;
const restore = (rows: Rows, payload: Uint8Array, ttl = "0", ...options: readonly string[]): string =>
  shown(rows.run("restore", "k", ttl, payload, ...options) as Reply);

test("RESTORE gives back the value of DUMP", () => {
  for (const one of [...SMALL, ...LARGE, FIELD_TTLS]) {
    const [source, target] = [built(one), new Rows()];
    const payload = dumpOf(source, "dump", "k");
    expect(restore(target, payload)).toBe("OK");
    expect(latin1(dumpOf(target, "dump", "k"))).toBe(latin1(payload));
    expect(target.ask(one[1])).toBe(source.ask(one[1]));
  }
});

test("DUMP keeps the times of consumers, except in the encoding for Redis 7.0", () => {
  const source = new Rows();
  for (const line of [
    "xadd k 1-1 f v",
    "xgroup create k g 0",
    ...["a", "a", "b"].map((name) => `xreadgroup group g ${name} streams k >`),
  ]) {
    source.nowMs += 1_000;
    source.ask(line);
  }
  const timesAfter = (...command: readonly [string, ...string[]]): string[] => {
    const target = new Rows();
    restore(target, dumpOf(source, ...command));
    return Array.from(target.ask("xinfo stream k full").matchAll(/-time\D*?(-?\d+)/g), ([, ms]) => ms as string);
  };
  expect(timesAfter("dump", "k")).toEqual(["4000", "3000", "5000", "-1"]);
  expect(timesAfter("sherd.dump", "k", "any")).toEqual(["4000", "4000", "5000", "5000"]);
});

test("the estimate for a payload of a few kilobytes does not make RESTORE an expensive write", () => {
  const text = many(1_000, (n) => `m${(n * 7_919) % 10_007}`);
  const stream = dumpOf(built(LARGE[4] as Case), "dump", "k");
  for (const payload of [
    withTrailer(bytesFrom(0, rdbString(text))),
    withTrailer(bytesFrom(20, listpack(...text.split(" ")))),
    stream,
  ]) {
    expect(estimatedRestoredBytes(payload)).toBeGreaterThan(text.length);
    expect(estimatedRestoredBytes(payload)).toBeLessThan(200_000);
  }
});

test("MIGRATE takes only a host name or an IP address for its host", () => {
  const isValid = (host: string): boolean => "host" in parseMigrate([host, "1", "k", "0", "1"].map(latin1Bytes));
  expect(["localhost", "db_1.example.", "127.0.0.1", "::1", "::ffff:127.0.0.1", "::1%lo"].filter(isValid)).toHaveLength(
    6,
  );
  const invalid = [
    "",
    "a\0b",
    "a b",
    "a\r\n",
    "a\n",
    "/tmp/a",
    "a:1",
    "[::1]",
    "redis://a",
    "\xe4",
    "-a",
    "a".repeat(256),
  ];
  expect(invalid.filter(isValid)).toEqual([]);
});

test("the options of RESTORE, and expiry by log time", () => {
  const payload = dumpOf(built(FIELD_TTLS), "dump", "k");
  const rows = new Rows();
  rows.nowMs = 1_000;
  expect(rows.ask("dump k")).toBe("(nil)");
  expect(restore(rows, payload, "500", "idletime", "5")).toBe("OK");
  expect(rows.ask("pexpiretime k")).toBe("1500");
  expect(restore(rows, payload)).toMatch(/BUSYKEY/);
  expect(restore(rows, payload, "0", "replace", "idletime", "1", "freq", "1")).toMatch(/syntax error/);
  expect(restore(rows, payload, "-1")).toMatch(/Invalid TTL/);
  expect(restore(rows, payload.with(3, 0x55), "0", "replace")).toMatch(/version or checksum are wrong/);
  expect(restore(rows, withTrailer(payload.subarray(0, -10), 16), "0", "replace")).toMatch(
    /version or checksum are wrong/,
  );
  expect(rows.ask("hlen k")).toBe("2");
  expect(restore(rows, payload, "900", "replace", "absttl")).toBe("OK");
  expect(rows.ask("exists k")).toBe("0");
  rows.nowMs = FAR_MS;
  expect(restore(rows, payload)).toBe("OK");
  expect(rows.ask("hlen k")).toBe("1");
  rows.absent.add("k");
  expect(rows.run("restore", "k", "0", payload, "replace")).toBe(ABORTED);
});

test.each([
  ["a set has a member twice", bytesFrom(20, listpack("a", "b", "a"))],
  ["a set has a member twice", bytesFrom(17, listpack("a", 1, "a", 2))],
  ["a hash has a field twice", bytesFrom(16, listpack("f", 1, "f", 2))],
  ["a score is not a number", bytesFrom(17, listpack("a", "nan"))],
  ["the value is empty", bytesFrom(1, 0)],
  ["the data ends too early", bytesFrom(1, 0x81, 0x7f, new Uint8Array(7), 1, "a")],
  ["an impossible length", bytesFrom(0, 0xc3, 2, 0x80, 0x10, 0, 0, 0, 0, 0)],
  ["bytes follow the end", bytesFrom(0, 1, "ab")],
  ["values of modules are not supported", bytesFrom(6, 0)],
  ["the type AAAAAAAAA is not supported", bytesFrom(7, 0)],
])("RESTORE rejects a payload in which %s", (what, body) => {
  expect(restore(new Rows(), withTrailer(body))).toMatch(new RegExp(`Bad data format: .*${what}`));
});

test("a small payload cannot make RESTORE build more than it is charged for", () => {
  const entries = Array.from({ length: 2_000 }, (_, n) => [2, 0, n + 1, "", 4]).flat();
  const body = bytesFrom(
    15,
    1,
    rdbString(new Uint8Array(16)),
    listpack(2_000, 0, 1, "n".repeat(100_000), 0, ...entries),
  );
  let work = 0;
  const rows = Object.assign(new Rows(), { charge: (bytes: number) => (work += bytes) < 2_000_000 });
  expect(body.length).toBeLessThan(20_000);
  expect(rows.run("restore", "k", "0", withTrailer(body))).toBe(ABORTED);
  expect(work).toBeLessThan(2_200_000);
  expect(rows.rows.size).toBe(0);
});

const USES = [
  "xinfo stream k full",
  "xautoclaim k g z 0 0",
  "xreadgroup group g z streams k >",
  "xgroup delconsumer k g one",
].concat(["xadd k * f v", "hgetall k", "hpersist k fields 1 f", "zpopmin k 9", "spop k 9", "lpop k 9"]);

/** Whatever RESTORE accepts must be a value that all commands can work on. */
function fuzz(payloads: readonly Uint8Array[], version: number): void {
  const rows = new Rows();
  let accepted = 0;
  fc.assert(
    fc.property(mutated(payloads.map((payload) => payload.subarray(0, -10))), (body) => {
      rows.ask("del k");
      const reply = restore(rows, withTrailer(body, version));
      if (reply !== "OK") {
        expect([reply, rows.rows.size]).toEqual([expect.stringMatching(/Bad data format/), 0]);
        return;
      }
      accepted += 1;
      if (rows.rows.size > 0) expect(restore(rows, dumpOf(rows, "dump", "k"), "0", "replace")).toBe("OK");
      for (const line of USES) rows.ask(line);
    }),
    { numRuns: scaled(800) },
  );
  expect(accepted).toBeGreaterThan(20);
}

const asText = (_: string, value: unknown): unknown => (value instanceof Uint8Array ? latin1(value) : value);

const SERVERS = [
  { program: "redis-server", isThere: redisVersion() !== undefined, version: 10, target: "any", extra: [] },
  {
    program: "valkey-server",
    isThere: valkeyVersion() !== undefined,
    version: 80,
    target: "valkey",
    extra: [FIELD_TTLS, BOUNDARY_ENTRY],
  },
];

describe.each(SERVERS)("with $program", ({ program, isThere, version, target, extra }) => {
  let server: RedisOracle;
  beforeAll(async () => {
    if (isThere) server = await RedisOracle.start(program);
  });
  afterAll(() => server?.stop());
  const ask = (line: string): Promise<unknown> => server.value(line.split(" "));

  async function theirDump([build]: Case): Promise<Uint8Array> {
    await Promise.all(["del k", ...build].map(ask));
    return (await server.value(["dump", "k"])) as Uint8Array;
  }

  test.skipIf(!isThere)("values go both ways, and pass the server's deep validation", async () => {
    await ask("config set sanitize-dump-payload yes");
    for (const one of [...SMALL, ...LARGE, ...extra]) {
      const rows = new Rows();
      expect(restore(rows, await theirDump(one))).toBe("OK");
      const ours = dumpOf(rows, "sherd.dump", "k", target);
      const expected = await ask(one[1]);
      expect(rows.ask(one[1])).toBe(built(one).ask(one[1]));
      expect(await server.value(["restore", "k", "0", ours, "replace"])).toBe("OK");
      expect(JSON.stringify(await ask(one[1]), asText)).toBe(JSON.stringify(expected, asText));
    }
  });

  test.skipIf(!isThere)("RESTORE is safe against mutations of the server's payloads", async () => {
    const payloads: Uint8Array[] = [];
    for (const one of [...SMALL, ...SMALL.slice(-1), ...extra.slice(0, 1)]) payloads.push(await theirDump(one));
    fuzz(payloads, version);
  });
});
