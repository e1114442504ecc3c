/** Commands with many arguments, long pipelines, large strings, and work on all keys. */
import { commandsOf } from "../import/data-set.ts";
import { type Case, commandOf, type Data, NO_DATA, scattered, times } from "./case.ts";
import type { Command } from "./channels.ts";
import type { Route, System } from "./systems.ts";
import { type Adder, filling, memberAt, textOf } from "./values.ts";

const ELEMENTS = 20_000;
const KEYS = 50_000;
const ALL_ROUTES: readonly Route[] = ["resp", "proxy", "client", "grpc", "console"];

type Commands = (system: System) => Command[] | Promise<Command[]>;

/** Fills a system with small keys of all types. */
export const manyKeys: Data = (system) => system.send([...commandsOf(KEYS)]);

/** `before` runs before each round, and is not timed. */
const bulk = (name: string, timed: Commands, before: Commands = () => [], via: Route = "resp"): Case => ({
  via,
  input: "bulk",
  name,
  data: NO_DATA,
  rounds: 2,
  uses: 1,
  async prepare(system) {
    await system.send([["FLUSHALL"], ...(await before(system))]);
    return (await system.channel(via)).prepare(await timed(system));
  },
});

const repeated =
  (count: number, line: string, ...more: Command): Commands =>
  () =>
    times(count, () => commandOf(line, ...more));
const filled =
  (name: Adder, ...keys: string[]): Commands =>
  () =>
    keys.flatMap((key, at) => filling(name, key, ELEMENTS, (at * ELEMENTS) / 2));
const sets = (count: number, bytes: number): Command[] =>
  times(count, (at) => ["SET", `key:${scattered(at)}`, textOf(bytes, at)]);

function loadingCases(via: Route): Case[] {
  const pairs = (): Command => sets(1_000, 100).flatMap((command) => command.slice(1));
  const keys = times(1_000, (at) => `key:${scattered(at)}`);
  return [
    bulk("20,000 SETs", () => sets(20_000, 100), undefined, via),
    bulk("20,000 keys of all types", () => [...commandsOf(20_000)], undefined, via),
    bulk("MULTI of 5,000 SETs", () => [["MULTI"], ...sets(5_000, 100), ["EXEC"]], undefined, via),
    bulk("MSET of 1,000 keys", () => times(10, () => ["MSET", ...pairs()]), undefined, via),
    bulk("MGET of 1,000 keys", repeated(10, "MGET", ...keys), () => sets(1_000, 100), via),
    bulk("DEL of 1,000 keys", repeated(1, "DEL", ...keys), () => sets(1_000, 100), via),
  ];
}

const stringCases = (via: Route): Case[] =>
  [10, 1_000].flatMap((kilobytes) => {
    const count = 5_000 / kilobytes;
    const writes = (): Command[] => {
      const value = Buffer.from(textOf(kilobytes * 1_000));
      return times(count, (at) => ["SET", `key:${at}`, value]);
    };
    return [
      bulk(`SET of ${kilobytes} KB`, writes, undefined, via),
      bulk(`GET of ${kilobytes} KB`, () => times(count, (at) => ["GET", `key:${at}`]), writes, via),
    ];
  });

function collectionCases(): Case[] {
  const members = times(1_000, (at) => memberAt(7 * at));
  const adders = ["HSET", "LPUSH", "SADD", "ZADD", "GEOADD", "PFADD"] as const;
  const sketches = times(20, (at) => `day:${at}`);
  const restoring: Commands = async (system) => [["RESTORE", "b", "0", (await system.ask(["DUMP", "a"])) as Buffer]];
  const ofMembers = (line: string, adder: Adder): Case =>
    bulk(`${line} with 1,000 members`, repeated(1, line, ...members), filled(adder, "a"));
  const ofLine = (line: string, adder: Adder): Case => bulk(line, repeated(5, line), filled(adder, "a"));
  return [
    ...adders.map((name) => bulk(`${name} of 1,000 elements`, filled(name, "a"))),
    ...["HMGET a", "HDEL a", "HEXPIRE a 3600 FIELDS 1000"].map((line) => ofMembers(line, "HSET")),
    ...["SMISMEMBER a", "SREM a"].map((line) => ofMembers(line, "SADD")),
    ...["ZMSCORE a", "ZREM a"].map((line) => ofMembers(line, "ZADD")),
    ...["HSCAN a 0 COUNT 1000", "HRANDFIELD a 1000"].map((line) => ofLine(line, "HSET")),
    ...["SPOP a 1000", "SRANDMEMBER a 1000"].map((line) => ofLine(line, "SADD")),
    ...["ZPOPMIN a 1000", "ZRANGE a 0 -1 WITHSCORES", "ZREMRANGEBYRANK a 0 999"].map((line) => ofLine(line, "ZADD")),
    ofLine("LPOP a 1000", "LPUSH"),
    bulk("RESTORE of a sorted set", restoring, filled("ZADD", "a")),
    bulk("PFCOUNT of 20 keys", repeated(5, "PFCOUNT", ...sketches), () =>
      sketches.flatMap((key, at) => filling("PFADD", key, 3_000, 1_000 * at)),
    ),
  ];
}

function scriptCases(): Case[] {
  const document = JSON.stringify(
    times(200, (id) => ({ id, score: id * 1.5, tags: ["a", "b"], text: textOf(40, id) })),
  );
  const scripts = {
    arithmetic: "local sum = 0 for i = 1, 500000 do sum = sum + i % 7 end return sum",
    cjson: "for i = 1, 20 do cjson.encode(cjson.decode(ARGV[1])) end",
    "5,000 calls": "for i = 1, 5000 do redis.call('hset', KEYS[1], 'f' .. i, i) end",
  };
  return Object.entries(scripts).map(([name, script]) =>
    bulk(`EVAL with ${name}`, repeated(1, "EVAL", script, "1", "a", document)),
  );
}

async function scanAll(system: System, options: string): Promise<void> {
  let cursor = "0";
  do {
    const [next] = (await system.ask(commandOf(`SCAN ${cursor} ${options}`))) as [Uint8Array];
    cursor = Buffer.from(next).toString();
  } while (cursor !== "0");
}

function keyspaceCases(): Case[] {
  const common = { via: "resp", input: "bulk", data: manyKeys, rounds: 2, uses: 1 } as const;
  return [
    ...["COUNT 100", "MATCH user:12* COUNT 1000", "TYPE zset COUNT 1000"].map(
      (options): Case => ({
        ...common,
        name: `SCAN of all keys with ${options}`,
        prepare: (system) => Promise.resolve(() => scanAll(system, options)),
      }),
    ),
    ...["KEYS user:12*", "KEYS *", "RANDOMKEY"].map(
      (line): Case => ({
        ...common,
        name: line,
        prepare: (system) => Promise.resolve(() => system.send([commandOf(line)])),
      }),
    ),
  ];
}

export const bulkCases = (): Case[] => [
  ...(["resp", "proxy"] as const).flatMap(loadingCases),
  ...ALL_ROUTES.flatMap(stringCases),
  ...collectionCases(),
  ...scriptCases(),
  ...keyspaceCases(),
];
