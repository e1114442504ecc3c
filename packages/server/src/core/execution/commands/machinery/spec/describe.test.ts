import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../../../base/index.ts";
import { allCommands, type CommandSpec, commandByName, commandEntry, keysAndFlags, type Reply } from "../../index.ts";
import { RedisOracle, redisVersion } from "../../testing/redis.ts";

/** Converts a reply to plain data. Sets are sorted, because their order is unspecified. */
function plain(reply: Reply): unknown {
  switch (reply.type) {
    case "simple":
      return reply.text;
    case "bulk":
      return latin1(reply.bytes);
    case "integer":
      return reply.value;
    case "array":
      return reply.items.map(plain);
    case "set":
      return reply.items.map((item) => String(plain(item))).sort();
    case "map":
      return Object.fromEntries(reply.entries.map(([key, value]) => [plain(key), plain(value)]));
    default:
      throw new RangeError(`no entry holds ${reply.type}`);
  }
}

const keysOfLine = (line: string): unknown => {
  const [name, ...args] = line.split(" ");
  return plain(keysAndFlags(commandByName(latin1Bytes(name as string)) as CommandSpec, args.map(latin1Bytes)));
};

test("COMMAND GETKEYSANDFLAGS lists each key with its use", () => {
  expect(keysOfLine("get k")).toEqual([["k", ["RO", "access"]]]);
  expect(keysOfLine("mset a 1 b 2")).toEqual([
    ["a", ["OW", "update"]],
    ["b", ["OW", "update"]],
  ]);
  expect(keysOfLine("bitop and to a b")).toEqual([
    ["to", ["OW", "update"]],
    ["a", ["RO", "access"]],
    ["b", ["RO", "access"]],
  ]);
  expect(keysOfLine("copy a b replace")).toEqual([
    ["a", ["RO", "access"]],
    ["b", ["OW", "update"]],
  ]);
});

/** Returns true if the installed Redis should have the command. sherd's own commands have no version. */
const isThere = (since: string, installed: string): boolean => {
  const [own, theirs] = [since, installed].map((text) => text.split(".").map(Number));
  const at = own?.findIndex((part, index) => part !== theirs?.[index]) ?? -1;
  return since !== "" && (at < 0 || (own?.[at] ?? 0) < (theirs?.[at] ?? 0));
};
/** The commands whose description differs from Redis' on purpose, each with the reason. */
const OURS: Readonly<Record<string, string>> = {
  zrank: "Redis 7.2 takes WITHSCORE, the installed one may not",
  zrevrank: "the same",
  msetnx: "it is all or nothing, so clients must not send its keys apart",
  "pubsub|help": "in its family's category, as the help of other containers",
};
/**
 * These flags are not compared. Most have no meaning in sherd, and sherd adds `skip_slowlog` to WAIT, which is slow by
 * request.
 */
const FLAGS_WITHOUT_MEANING = ["allow_busy", "skip_slowlog", "no_async_loading", "no_auth", "sentinel"];

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: COMMAND compared with Redis'; no redis-server 7 on this machine");

describe.skipIf(version === undefined)("as Redis", () => {
  let redis: RedisOracle;
  beforeAll(async () => {
    redis = await RedisOracle.start();
  });
  afterAll(() => redis.stop());

  test("arity, flags, keys and their use, categories and tips of every command and subcommand", async () => {
    const compared = allCommands
      .flatMap((spec) => [spec, ...(spec.subcommands ?? [])])
      // Redis has SENTINEL only when it runs as a sentinel.
      .filter(({ name }) => !Object.hasOwn(OURS, name) && !name.startsWith("sentinel"));
    expect(compared.length).toBeGreaterThan(150);
    const others: string[] = [];
    for (const spec of compared) {
      const [name, arity, flags, first, last, step, categories, tips, keySpecs] = plain(commandEntry(spec)) as [
        string,
        number,
        string[],
        number,
        number,
        number,
        string[],
        string[],
        KeySpec[],
      ];
      const [theirs] = text(await redis.value(["command", "info", name])) as [Theirs | null];
      if (theirs === null) {
        if (isThere(spec.since, version as string)) others.push(name);
        continue;
      }
      const meaningful = theirs[2].filter((flag) => !FLAGS_WITHOUT_MEANING.includes(flag)).sort();
      const ours = flags.filter((flag) => !FLAGS_WITHOUT_MEANING.includes(flag));
      expect({ name, arity, first, last, step, flags: ours, categories, tips: [...tips].sort() }).toEqual({
        name: theirs[0],
        arity: theirs[1],
        first: theirs[3],
        last: theirs[4],
        step: theirs[5],
        flags: meaningful,
        categories: [...theirs[6]].sort(),
        tips: [...theirs[7]].sort(),
      });
      expect(keySpecs.map(flat), name).toEqual(theirs[8].map((one) => flat(pairs(one) as unknown as KeySpec)));
    }
    expect(others).toEqual([]);
  });
});

/** Converts all bytes in a nested reply to text. */
function text(value: unknown): unknown {
  if (value instanceof Uint8Array) return latin1(value);
  return Array.isArray(value) ? value.map(text) : value;
}

interface KeySpec {
  readonly flags: string[];
  readonly begin_search: unknown;
  readonly find_keys: unknown;
}
type Theirs = [string, number, string[], number, number, number, string[], string[], unknown[][]];

/** Converts a flat array of pairs to an object, because RESP2 has no maps. */
function pairs(items: readonly unknown[]): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  for (let at = 0; at < items.length; at += 2) found[items[at] as string] = items[at + 1];
  return found;
}

const asMap = (value: unknown): Record<string, unknown> =>
  (Array.isArray(value) ? pairs(value) : value) as Record<string, unknown>;

function flat(spec: KeySpec): unknown {
  const part = (value: unknown): unknown => {
    const { type, spec: inner } = asMap(value);
    return { type, ...asMap(inner) };
  };
  return { flags: [...spec.flags].sort(), begin: part(spec.begin_search), find: part(spec.find_keys) };
}
