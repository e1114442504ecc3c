import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { scaled } from "../../../base/testing/scale.ts";
import { inAnyOrder } from "../../commands/testing/as-redis.ts";
import { RedisOracle, redisVersion } from "../../commands/testing/redis.ts";
import { Entries, Replica } from "../testing/replica.ts";

const MEMBERS = 6_000;

const below = (end: number): fc.Arbitrary<number> => fc.nat(end - 1);
const member = below(MEMBERS).map((at) => `m${at}`);
const value = fc.oneof(
  { weight: 9, arbitrary: below(1e6).map(String) },
  { weight: 2, arbitrary: below(200).map((length) => "s".repeat(length + 1)) },
  // This needs an overflow page.
  { weight: 1, arbitrary: below(2_500).map((length) => "l".repeat(length + 300)) },
);

/** `M`, `V` and `N` stand for a member, a value and a number. `...` repeats the arguments. */
const FAMILIES = {
  hash: ["hset k M V", "hset k M V...", "hdel k M", "hdel k M...", "hget k M", "hlen k"],
  list: [
    "lpush k V...",
    "rpush k V",
    "lpop k",
    "rpop k 9",
    "lset k N V",
    "lindex k N",
    "lmove k k left right",
    "llen k",
  ],
  set: ["sadd k M...", "srem k M", "srem k M...", "sismember k M", "smove k other M", "smove other k M", "scard k"],
  zset: ["zadd k N M...", "zadd k N M", "zincrby k -7 M", "zrem k M", "zrank k M", "zpopmin k", "zcount k N +inf"],
} as const;
const LOOKS = {
  hash: "hgetall k",
  list: "lrange k 0 -1",
  set: "smembers k",
  zset: "zrange k 0 -1 withscores",
} as const;

function lineOf(form: string): fc.Arbitrary<string> {
  const words = (text: string): fc.Arbitrary<string> =>
    fc
      .tuple(
        ...text.split(" ").map((word) => {
          if (word === "M") return member;
          return word === "V" ? value : word === "N" ? below(MEMBERS).map(String) : fc.constant(word);
        }),
      )
      .map((given) => given.join(" "));
  if (!form.endsWith("...")) return words(form);
  const [, start = "", repeated = ""] = /^(\w+ \w+) (.*)\.\.\.$/.exec(form) ?? [];
  return fc
    .tuple(fc.constant(start), fc.array(words(repeated), { minLength: 1, maxLength: 14 }))
    .map(([first, all]) => [first, ...all].join(" "));
}

const version = redisVersion();
if (version === undefined)
  console.warn("SKIPPED: large values compared with Redis'; no redis-server 7 on this machine");

describe.skipIf(version === undefined)("collections with thousands of elements behave as in Redis", () => {
  let redis: RedisOracle;
  beforeAll(async () => {
    redis = await RedisOracle.start();
  });
  afterAll(() => redis.stop());

  test.each(Object.keys(FAMILIES) as (keyof typeof FAMILIES)[])("%s", async (family) => {
    const log = new Entries().raise();
    const replica = new Replica(1 << 30, {}, 65_536);
    replica.apply(log);
    const ask = async (lines: readonly string[], isExec: boolean): Promise<void> => {
      const answers = await Promise.all(lines.map((line) => redis.asker.ask(line.split(" "))));
      replica.replies.clear();
      log.add(...(isExec ? [`exec ${lines.join(" ; ")}`] : lines));
      replica.apply(log);
      expect([...replica.replies.values()], lines.join("\n")).toEqual(isExec ? [`[${answers.join(" ")}]`] : answers);
    };
    await redis.asker.ask(["flushall"]);
    const first = { hash: "hset k M 1", list: "rpush k M", set: "sadd k M", zset: "zadd k 5 M" }[family];
    await ask(
      Array.from({ length: MEMBERS }, (_, at) => first.replace("M", `m${at}`)),
      false,
    );
    const line = fc.oneof(...FAMILIES[family].map(lineOf));
    const entry = fc.tuple(fc.array(line, { minLength: 1, maxLength: 25 }), below(3), below(8));
    for (const [lines, exec, flush] of fc.sample(entry, { numRuns: scaled(60) })) {
      await ask(lines, exec === 0);
      if (flush === 0) replica.flush();
    }
    const look = LOOKS[family];
    const [ours, theirs] = [replica.read(look), await redis.asker.ask(look.split(" "))];
    expect(inAnyOrder(look.split(" "), ours) === inAnyOrder(look.split(" "), theirs)).toBe(true);
    replica.expectRepliesToStay();
  });
});
