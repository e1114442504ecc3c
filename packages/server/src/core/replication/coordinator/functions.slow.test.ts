import { RespReplyParser, type RespValue } from "@sherd/client/protocol";
import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { groupId, latin1Bytes, NEWEST_RULES, SLOT_COUNT, slot } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import {
  CONFLICT,
  functions,
  NEEDS_COORDINATOR,
  needsCoordinator,
  type Reply,
  repetitionArgument,
} from "../../execution/commands/index.ts";
import { RedisOracle, valkeyVersion } from "../../execution/commands/testing/redis.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { ReplyWriter } from "../../execution/resp/index.ts";
import { LuaRuntime } from "../../execution/scripting/runtime.ts";
import {
  comparable,
  functionSequences,
  invalidCommands,
  LAST_DUMP,
  type Plain,
  plain,
} from "../../execution/scripting/testing/random-functions.ts";
import { DECIDE, FINISH } from "../../execution/state-machine/index.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";
import { TestShard } from "./testing/shard.ts";

const version = valkeyVersion();
if (version === undefined)
  console.warn("SKIPPED: functions compared with Valkey's; no valkey-server 9 on this machine");

const REFUSED = shown(CONFLICT);
const library = (name: string, body: string, top = ""): string =>
  `#!lua name=${name}\n${top}\nredis.register_function{function_name='${name}', flags={'no-writes'}, callback=function() ${body} end}`;

function parsed(argv: readonly string[], mayRepeat = false): Parsed {
  const [name, subcommand, ...rest] = argv;
  if (name !== "function") return parse(argv) as Parsed;
  const spec = functions[subcommand as keyof typeof functions];
  const first = spec.flags.includes("write") ? [repetitionArgument(mayRepeat)] : [];
  return { spec, slot: slot(0), args: [...first, ...rest.map(latin1Bytes)] };
}

/** Runs a command as a node does: on the shard of its first key, and on the coordinator if that shard refuses it. */
function run(cluster: TestCluster, argv: readonly string[], mayRepeat = false): Reply {
  const command = parsed(argv, mayRepeat);
  const { spec, slot: at, args } = command;
  const shard = cluster.shardOf(at);
  const isWrite = spec.flags.includes("write");
  let reply =
    spec.check?.(args, NEWEST_RULES) ??
    (isWrite ? shard.apply(spec.opcode, at, args) : (shard.read(spec, at, args) as Reply));
  if (!needsCoordinator(reply)) return reply;
  cluster.submit(command, (given) => (reply = given));
  cluster.runUntilIdle();
  return reply;
}

const load = (cluster: TestCluster, code: string): string => shown(run(cluster, ["function", "load", "replace", code]));
/** With two shards, the key `b` is in the first and `a` in the second. */
const callEverywhere = (cluster: TestCluster, name: string): string[] =>
  ["fcall", "fcall_ro"].flatMap((command) => ["b", "a"].map((key) => cluster.direct([command, name, "1", key])));

function plainOf(reply: Reply): Plain {
  const [writer, parser] = [new ReplyWriter(), new RespReplyParser()];
  const values: RespValue[] = [];
  writer.reply(reply);
  writer.sendTo((bytes) => values.push(...parser.push(bytes.slice())) >= 0);
  return plain(values[0] as RespValue);
}

describe.skipIf(version === undefined)("functions behave as in Valkey", () => {
  let valkey: RedisOracle;
  beforeAll(async () => {
    valkey = await RedisOracle.start("valkey-server");
  });
  afterAll(() => valkey.stop());

  /** Each server restores the dumps of the other. */
  async function compare(cluster: TestCluster, commands: readonly (readonly string[])[]): Promise<void> {
    let dumps = { ours: "", theirs: "" };
    for (const argv of commands) {
      const withDump = (dump: string): string[] => argv.map((word) => (word === LAST_DUMP ? dump : word));
      const theirs = plain(await valkey.value(withDump(dumps.ours).map(latin1Bytes)));
      const ours = plainOf(run(cluster, withDump(dumps.theirs)));
      if (argv[1] === "dump") dumps = { ours: ours as string, theirs: theirs as string };
      expect(comparable(argv, ours), argv.join(" ")).toEqual(comparable(argv, theirs));
    }
  }

  test("invalid libraries and arguments", () => compare(new TestCluster(1), invalidCommands));

  test.each([1, 5])("random sequences on %i shards", async (shards) => {
    const cluster = new TestCluster(shards);
    const property = fc.asyncProperty(functionSequences, (commands) => compare(cluster, commands));
    await fc.assert(property, { numRuns: scaled(8), endOnFailure: true });
  });
});

test("a call sees nothing of earlier calls", () => {
  const cluster = new TestCluster(1);
  load(cluster, library("count", "calls = calls + 1 return calls", "local calls = 0"));
  expect([cluster.direct("fcall count 0"), cluster.direct("fcall count 0"), cluster.run("fcall count 0")]).toEqual([
    "1",
    "1",
    "1",
  ]);
});

test("no shard runs the old library between the decision and its own part of the change", () => {
  const cluster = new TestCluster(2);
  load(cluster, library("f", "return 1"));
  cluster.submit(parsed(["function", "load", "replace", library("f", "return 2")]), () => undefined);
  cluster.runUntilIdle(FINISH);
  cluster.deliver();
  cluster.shards[1]!.restart();
  expect(callEverywhere(cluster, "f")).toEqual(["2", REFUSED, "2", "waits"]);
  cluster.runUntilIdle();
  expect(callEverywhere(cluster, "f")).toEqual(["2", "2", "2", "2"]);
});

test("a change whose decision is lost takes effect once, and the next coordinator reads the libraries again", () => {
  const cluster = new TestCluster(2);
  load(cluster, library("f", "return redis.call('mget', 'a', 'b')"));
  const replies: string[] = [];
  cluster.submit(parsed(["function", "load", library("g", "return 2")]), (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle(DECIDE);
  cluster.failOver();
  cluster.runUntilIdle();
  expect(replies).toEqual(['"g"']);
  cluster.failOver();
  expect(cluster.run("fcall f 0")).toBe("[(nil) (nil)]");
  expect(cluster.run("fcall g 0")).toBe("2");
});

test("a shard that gets slots gets the libraries, and one without slots does not answer from its old ones", () => {
  const cluster = new TestCluster(2);
  const giveAllTo = (shard: number): void => {
    cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(shard) }]);
    cluster.finishMoves();
  };
  load(cluster, library("old", "return 1"));
  giveAllTo(1);
  expect(shown(run(cluster, ["function", "delete", "old"]))).toBe("OK");
  load(cluster, library("new", "return 2"));
  const { spec, slot: at, args } = parsed(["fcall_ro", "old", "1", "a"]);
  expect(cluster.shards[1]!.read(spec, at, args)).toBe(NEEDS_COORDINATOR);
  giveAllTo(2);
  cluster.shards[1]!.restart();
  expect(cluster.direct("fcall new 0")).toBe("2");
  expect(cluster.direct("fcall old 0")).toContain("Function not found");
});

test("the next change gives all libraries to a shard that was recreated empty", () => {
  const cluster = new TestCluster(2);
  load(cluster, library("f", "return 1"));
  cluster.shards[0] = new TestShard(groupId(1), (at) => cluster.shardOf(at).group, cluster.clock, 1);
  cluster.failOver();
  expect(cluster.run("fcall f 1 b")).toContain("Function not found");
  load(cluster, library("g", "return 2"));
  expect(callEverywhere(cluster, "f")).toEqual(["1", "1", "1", "1"]);
});

test("a cluster client may send the same change to every node, but not another source under the same name", () => {
  const cluster = new TestCluster(1);
  const send = (...rest: string[]): string => shown(run(cluster, ["function", ...rest], true));
  const code = library("f", "return 1");
  expect([send("load", code), send("load", code)]).toEqual(['"f"', '"f"']);
  expect(send("load", library("f", "return 2"))).toContain("Library 'f' already exists");
  const dump = plainOf(run(cluster, ["function", "dump"])) as string;
  expect([send("delete", "f"), send("delete", "f"), send("restore", dump), send("restore", dump)]).toEqual([
    "OK",
    "OK",
    "OK",
    "OK",
  ]);
  expect(cluster.direct("fcall f 0")).toBe("1");
});

test("a change that fails or alters nothing involves no shard", () => {
  const cluster = new TestCluster(2);
  const code = library("f", "return 1");
  load(cluster, code);
  const asked: string[] = [];
  for (const { group } of cluster.shards) cluster.failures.set(group, ({ name }) => void asked.push(name));
  expect(load(cluster, code)).toBe('"f"');
  expect(load(cluster, library("g", "return +"))).toContain("Error compiling function");
  expect(shown(run(cluster, ["function", "load", code]))).toContain("already exists");
  expect(shown(run(cluster, ["function", "delete", "g"]))).toContain("Library not found");
  expect(asked).toEqual([]);
  load(cluster, library("f", "return 2"));
  expect(callEverywhere(cluster, "f")).toEqual(["2", "2", "2", "2"]);
});

test("loading the same library again repairs a shard that was recreated empty", () => {
  const cluster = new TestCluster(2);
  load(cluster, library("f", "return 1"));
  cluster.shards[0] = new TestShard(groupId(1), (at) => cluster.shardOf(at).group, cluster.clock, 1);
  cluster.failOver();
  load(cluster, library("f", "return 1"));
  expect(callEverywhere(cluster, "f")).toEqual(["1", "1", "1", "1"]);
});

test("libraries whose images would not fit into the cache together are refused", () => {
  const cluster = new TestCluster(1);
  const { loadLibrary } = LuaRuntime.prototype;
  const inflated = vi.spyOn(LuaRuntime.prototype, "loadLibrary").mockImplementation(function (
    this: LuaRuntime,
    ...args
  ) {
    const loaded = loadLibrary.apply(this, args);
    if ("library" in loaded.result) Object.assign(loaded.result.library, { imageBytes: 64 * 1024 * 1024 });
    return loaded;
  });
  const replies = ["f", "g", "h"].map((name) => load(cluster, library(name, "return 1")));
  inflated.mockRestore();
  expect(replies).toEqual(['"f"', '"g"', expect.stringContaining("more than 134217728 bytes of Lua's memory")]);
});
