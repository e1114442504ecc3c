/** Commands on values that stay within Redis' compact encodings, so that the order of each reply can be compared. */

import fc from "fast-check";
import type { Command } from "./random-commands.ts";

const IN_SCRIPT = "return redis.call(unpack(ARGV))";
const RESTORE = `local payload = redis.call('dump', KEYS[1])
return payload and redis.call('restore', KEYS[2], 0, payload, 'replace')`;
const ON_KEYS = ["copy KEY OTHER replace", "renamenx KEY OTHER", "del KEY", "eval RESTORE 2 KEY OTHER"];

/** Fills in the upper-case words of the lines. A script runs a part of the commands. */
function commandsOf(prefix: string, member: fc.Arbitrary<string>, lines: readonly string[]): fc.Arbitrary<Command> {
  const key = fc.constantFrom(...["a", "b", "c"].map((name) => `{k}${prefix}${name}`));
  const members = fc.oneof(...[4, 150].map((maxLength) => fc.array(member, { minLength: 1, maxLength, size: "max" })));
  return fc
    .tuple(fc.noBias(fc.constantFrom(...lines, ...ON_KEYS)), key, key, members, fc.nat(3))
    .map(([line, one, other, many, way]) => {
      const parts: Record<string, readonly string[]> = {
        RESTORE: [RESTORE],
        KEY: [one],
        OTHER: [other],
        ONE: many.slice(0, 1),
        MANY: many,
        PAIRS: many.flatMap((field, at) => [field, String(at * 997)]),
      };
      const command = line.split(" ").flatMap((word) => parts[word] ?? [word]);
      return way === 0 && !ON_KEYS.includes(line) ? ["eval", IN_SCRIPT, "1", one, ...command] : command;
    });
}

export const smallHashes: fc.Arbitrary<Command> = commandsOf(
  "h",
  fc.nat(200).map((n) => `f${n}`),
  [
    "hset KEY PAIRS",
    "hmset KEY PAIRS",
    "hset KEY ONE 1",
    "hsetnx KEY ONE 2",
    "hsetex KEY fields 1 ONE 3",
    "hincrby KEY ONE 99",
    "hincrbyfloat KEY ONE 1",
    "hdel KEY ONE",
    "hdel KEY MANY",
    "hmget KEY MANY",
    "hgetall KEY",
    "hkeys KEY",
    "hvals KEY",
    "hstrlen KEY ONE",
    "hrandfield KEY 600 withvalues",
    "hscan KEY 0 count 2",
    "hscan KEY 0 match f1* novalues",
  ],
);

const integer = fc.oneof(
  { weight: 100, arbitrary: fc.integer({ min: -100, max: 150 }).map(String) },
  { weight: 1, arbitrary: fc.constantFrom("-9223372036854775808", "9223372036854775806", "9223372036854775807") },
);

export const integerSets: fc.Arbitrary<Command> = commandsOf("s", integer, [
  "sadd KEY MANY",
  "sadd OTHER MANY",
  "sadd KEY ONE MANY",
  "sadd KEY ONE",
  "srem KEY MANY",
  "smove KEY OTHER ONE",
  "smembers KEY",
  "sscan KEY 0 count 2",
  "sscan KEY 0 match *1*",
  "srandmember KEY 600",
  "spop KEY 600",
  ...["sunion", "sinter", "sdiff"].flatMap((name) => [`${name} KEY OTHER`, `${name}store KEY KEY OTHER`]),
  "sort KEY by nosort",
  "sort_ro KEY by nosort desc limit 1 5",
  "sort KEY by nosort alpha get #",
  "sort KEY by nosort store {k}list",
  "lrange {k}list 0 -1",
]);
