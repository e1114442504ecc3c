import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { LEVEL_2, LEVEL_2_VALUE_BYTES_MAX, NO_PAGING, PAGING, type Paging } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { ABORTED } from "./index.ts";
import {
  bitfields,
  bitmaps,
  type Command,
  call,
  counters,
  fractions,
  KEYS,
  keys,
  sequenceOf,
  strings,
  words,
} from "./testing/random-commands.ts";
import { inRedisWords, RedisOracle, redisVersion } from "./testing/redis.ts";
import { Rows, shown } from "./testing/rows.ts";

/**
 * Sends the same commands to Redis and sherd. Compares every reply and error text, and every value and TTL after each
 * sequence. Intended differences, such as decimal sums that Redis rounds, are not generated; each family's own tests
 * cover them.
 */
const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: commands compared with Redis'; no redis-server 7 on this machine");

const CLOCKS_DIFFER_MS = 600_000;
const SEQUENCES = scaled(80);

const LARGE = "a".repeat(1500);
const PICKED = `
set {k}a v exat 5000000000 ; expiretime {k}a ; pexpiretime {k}a ; set {k}a w keepttl ; expiretime {k}a
setrange {k}b 8388607 x ; strlen {k}b ; append {k}b x ; setrange {k}b 8388608 x ; del {k}b
setrange {k}b 8388608 x ; setrange {k}b 9223372036854775807 x ; exists {k}b
mset {k}a ; mset {k}a 1 {k}b ; msetnx {k}a 1 {k}b ; get ; set {k}a ; incrby {k}a ; lcs {k}a
set {k}a ohmytext ; set {k}b mynewtext ; lcs {k}a {k}b idx minmatchlen 4 withmatchlen
lcs {k}a {k}b idx minmatchlen x ; lcs {k}a {k}b idx len ; lcs {k}a {k}b minmatchlen
set {k}a ${LARGE} ; set {k}b ${LARGE} ; lcs {k}a {k}b
set {k}a ohmytext ; incr {k}a ; incrbyfloat {k}a 1 ; incrbyfloat {k}c 1e15
set {k}a foobar ; bitcount {k}a 0 ; bitcount {k}a 0 x ; bitcount {k}a 0 -1 bits ; bitcount {k}a 0 -1 bit 1
bitcount {k}a -1 -6 ; bitcount {k}a -90 -100 bit ; bitcount {k}a 5 30 BIT ; bitcount {k}c
bitpos {k}a 2 ; bitpos {k}a x ; bitpos {k}a 1 x ; bitpos {k}a 1 0 x ; bitpos {k}a 1 0 -1 y ; bitpos {k}a 0 0 -1 bit 1
bitpos {k}a 0 1 hello hello2 ; bitpos {k}a 0 x 1 y ; bitcount {k}a 1 hello hello2 ; bitcount {k}a 1 2 hello
copy {k}a {k}b db 1 x ; copy {k}a {k}b db 1 db x ; memory usage {k}a samples x 1 ; memory usage {k}a samples -1 x ; memory usage {k}a samples
bitpos {k}a 1 -90 -100 ; bitpos {k}c 0 ; bitpos {k}c 1 ; bitop and {k}c {k}a {k}b ; bitop not {k}c {k}a {k}b
bitop or {k}c {k}none ; exists {k}c ; bitop y {k}c {k}a
setbit {k}b 67108863 1 ; strlen {k}b ; setbit {k}b 67108864 1 ; getbit {k}b 67108863 ; bitpos {k}b 1 ; bitcount {k}b
del {k}b ; bitfield {k}b get u8 67108863 ; bitfield_ro {k}b set u8 0 1 ; bitfield_ro {k}b overflow fail get u8 0
bitfield {k}b overflow fail incrby u2 0 5 ; strlen {k}b ; bitfield {k}b overflow sat set u8 0 -1 ; bitfield {k}b
`
  .trim()
  .split(/ ; |\n/);

/** Redis allocates the whole string, but does not touch most of it. */
const LONGEST = `
setbit {k}a 4294967295 1 ; setbit {k}a 4294967296 1 ; strlen {k}a ; getbit {k}a 4294967295 ; getbit {k}a 4294967296
setbit {k}a 2147483648 1 ; getbit {k}a 2147483648 ; bitpos {k}a 1 268435450 ; bitpos {k}a 1 2147483649 2147483700 bit
bitpos {k}a 1 -9 ; bitpos {k}a 0 ; bitpos {k}a 0 -1 -1 bit ; bitcount {k}a -5000 -1 ; bitcount {k}a 2147483647 2147483648 bit
bitfield {k}a incrby u8 4294967288 3 get i64 4294967290 set i64 2147483640 -2 get u9 #238609294 ; getrange {k}a -3 -1
append {k}a x ; setrange {k}a 536870911 x ; setrange {k}a 536870912 x ; getrange {k}a 536870910 536870920 ; incr {k}a
type {k}a ; object encoding {k}a ; rename {k}a {k}b ; getbit {k}b 2147483648 ; hset {k}b f v
`
  .trim()
  .split(/ ; |\n/);

/** Nearly every string has pages, and a page map covers 16 KiB. */
const TINY_PAGES: Paging = { rowBytesMax: 4, editedRowBytesMax: 2, stringPageBytes: 4, stepElements: 1 };

const key = fc.constantFrom(...KEYS);
const near = (unit: number): fc.Arbitrary<string> =>
  fc
    .tuple(fc.constantFrom(0, 16_384, 32_768), fc.integer({ min: -12 * unit, max: 12 * unit }))
    .map(([base, step]) => String(Math.abs(base * unit + step)));
const [byte, bit] = [near(1), near(8)];
const piece = fc.string({ unit: fc.constantFrom("\0", "\0", "\xff", "\xff", "a"), maxLength: 14, size: "max" });
const field = words("u1 i7 u8 u33 i64");
const sparse: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("setrange", key, byte, piece) },
  call("setbit", key, bit, words("0 1")),
  call("append", key, piece),
  call("getbit", key, bit),
  call("getrange", key, byte, byte),
  call("bitcount", key, bit, bit, words("bit")),
  call("bitpos", key, words("0 1"), byte),
  call("bitpos", key, words("0 1"), bit, bit, words("bit")),
  call("bitfield", key, words("set incrby"), field, bit, words("0 -1 5"), words("incrby"), field, bit, words("1")),
  call("bitfield_ro", key, words("get"), field, bit),
  call("bitop", words("and or xor"), key, key, key),
  call("bitop", words("not"), key, key),
  call("copy", key, key, words("replace")),
);

function ours(rows: Rows, [name, ...args]: Command): string {
  const reply = rows.run(name as string, ...args);
  if (reply === ABORTED) throw new Error("all rows are in memory");
  return inRedisWords(shown(reply));
}

describe.skipIf(version === undefined)("as Redis", () => {
  let redis: RedisOracle;
  beforeAll(async () => {
    redis = await RedisOracle.start();
  });
  afterAll(() => redis.stop());

  const theirs = (...command: Command): Promise<string> => redis.asker.ask(command);

  async function compare(commands: readonly Command[], paging = PAGING, lastRead = "get"): Promise<void> {
    const rows = new Rows();
    rows.pages.paging = paging;
    if (paging === NO_PAGING) rows.level = LEVEL_2;
    rows.nowMs = Date.now();
    await theirs("flushall");
    const answers = await Promise.all(commands.map((command) => theirs(...command)));
    for (const [i, command] of commands.entries()) {
      expect(ours(rows, command), `${i}: ${JSON.stringify(command)}`).toBe(answers[i]);
    }
    for (const key of KEYS) {
      expect(ours(rows, [lastRead, key]), key).toBe(await theirs(lastRead, key));
      const end = Number(ours(rows, ["pexpiretime", key]));
      expect(Math.abs(end - Number(await theirs("pexpiretime", key))), `end of ${key}`).toBeLessThan(CLOCKS_DIFFER_MS);
      rows.run("del", key);
    }
    expect(rows.pages.pages.size, "pages without a value").toBe(0);
  }

  const commandsOf = (lines: readonly string[]): Command[] => lines.map((line) => line.split(" "));

  test("edge cases that random commands would miss, with the limits of format level 2", async () => {
    await theirs("config", "set", "proto-max-bulk-len", String(LEVEL_2_VALUE_BYTES_MAX));
    await compare(commandsOf(PICKED), NO_PAGING);
    await theirs("config", "set", "proto-max-bulk-len", "512mb");
  });

  test("the end of the longest string", () => compare(commandsOf(LONGEST), PAGING, "strlen"));

  test.each([
    ["strings", strings, 30],
    ["counters", counters, 30],
    ["fractions", fractions, 8],
    ["keys", keys, 30],
    ["bitmaps", bitmaps, 30],
    ["bitfields", bitfields, 20],
  ] as const)("%s", async (_group, command, lengthMax) => {
    const sequences = sequenceOf(command, lengthMax);
    const paging = fc.constantFrom(PAGING, TINY_PAGES);
    await fc.assert(
      fc.asyncProperty(sequences, paging, (commands, sizes) => compare(commands, sizes)),
      { numRuns: SEQUENCES },
    );
  });

  test("sparse strings, at the boundaries of pages and page maps", async () => {
    await fc.assert(
      fc.asyncProperty(sequenceOf(sparse, 25), (commands) => compare(commands, TINY_PAGES)),
      { numRuns: SEQUENCES },
    );
  });
});
