import { expect, test } from "vitest";
import { groupId, latin1Bytes, SLOT_COUNT, slot, withDatabaseNumber, withMultiSlotFlag } from "../../base/index.ts";
import {
  type CommandSpec,
  functions,
  indexCatalog,
  NEEDS_COORDINATOR,
  repetitionArgument,
  wholeKeyspace,
} from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { DECIDE, FINISH, LOCK, Opcode } from "../../execution/state-machine/index.ts";
import { parseDefinition } from "../../search/index.ts";
import { type Parsed, TestCluster } from "./testing/cluster.ts";
import { TestShard } from "./testing/shard.ts";

const LIBRARY = "#!lua name=f\nredis.register_function('f', function() return 1 end)";
const bytesOf = (line: string): Uint8Array[] => line.split(" ").map((word) => latin1Bytes(word));

const creation = (name: string, prefix = "p:"): Parsed => ({
  spec: indexCatalog.create,
  slot: slot(0),
  args: parseDefinition(bytesOf(`${name} PREFIX 1 ${prefix} SCHEMA t TAG`)).args,
});

function coordinate(cluster: TestCluster, command: Parsed): string {
  let reply = "no reply";
  cluster.submit(command, (given) => (reply = shown(given)));
  cluster.runUntilIdle();
  return reply;
}

const send = (cluster: TestCluster, spec: CommandSpec, args: Uint8Array[] = [], database = 0): string =>
  coordinate(cluster, { spec, args, slot: withDatabaseNumber(database, slot(0)) });
const create = (cluster: TestCluster, name: string, prefix?: string): string =>
  coordinate(cluster, creation(name, prefix));
const loadLibrary = (cluster: TestCluster): string =>
  send(cluster, functions.load, [repetitionArgument(false), latin1Bytes(LIBRARY)]);

/** Reads from each shard that has slots. */
const readAll = (cluster: TestCluster, spec: CommandSpec, args: Uint8Array[] = []): string[] =>
  cluster.map.shards.map(({ group, slots }) =>
    shown(cluster.shards[group - 1]!.read(spec, slot(slots[0]!.from), args)!),
  );
const namesOf = (cluster: TestCluster): string[] =>
  readAll(cluster, indexCatalog.list).map((names) => names.match(/\w+/g)?.join() ?? "");

function giveAllTo(cluster: TestCluster, shard: number): void {
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(shard) }]);
  cluster.finishMoves();
}

test("every shard stores the definitions, also across a restart", () => {
  const cluster = new TestCluster(2);
  expect([create(cluster, "b"), create(cluster, "a", "q:")]).toEqual(["OK", "OK"]);
  expect(create(cluster, "a")).toContain("Index already exists");
  cluster.shards[1]!.restart();
  expect(namesOf(cluster)).toEqual(["a,b", "a,b"]);
  expect(readAll(cluster, indexCatalog.describe, bytesOf("a"))[1]).toContain('"PREFIX" "1" "q:"');
  for (const name of ["a", "b"]) expect(send(cluster, indexCatalog.drop, bytesOf(`${name} *`))).toBe("OK");
  expect(send(cluster, indexCatalog.drop, bytesOf("a *"))).toContain("Unknown Index name");
  cluster.shards[1]!.restart();
  expect(namesOf(cluster)).toEqual(["", ""]);
});

test("changes of functions and of indexes leave each other alone", () => {
  const cluster = new TestCluster(1);
  create(cluster, "a");
  loadLibrary(cluster);
  send(cluster, functions.flush, [repetitionArgument(false)]);
  loadLibrary(cluster);
  create(cluster, "b");
  expect(namesOf(cluster)).toEqual(["a,b"]);
  send(cluster, wholeKeyspace.flushall);
  expect([namesOf(cluster), cluster.direct("fcall f 0")]).toEqual([[""], "1"]);
});

test("a read of the definitions waits for a change that has been decided, and a lost decision is made once", () => {
  const cluster = new TestCluster(2);
  const replies: string[] = [];
  cluster.submit(creation("a"), (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle(DECIDE);
  cluster.failOver();
  cluster.runUntilIdle();
  cluster.submit(creation("b"), (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle(FINISH);
  cluster.shards[0]!.restart();
  expect(replies).toEqual(["OK", "OK"]);
  expect(cluster.shards[0]!.read(indexCatalog.list, slot(0), [])).toBeUndefined();
  cluster.runUntilIdle();
  expect(namesOf(cluster)).toEqual(["a,b", "a,b"]);
});

test.each([true, false])("a shard that was without slots gets the current definitions (some: %s)", (hasNew) => {
  const cluster = new TestCluster(2);
  create(cluster, "old");
  giveAllTo(cluster, 1);
  send(cluster, indexCatalog.drop, bytesOf("old *"));
  if (hasNew) create(cluster, "old", "other:");
  expect(cluster.shards[1]!.read(indexCatalog.list, slot(SLOT_COUNT - 1), [])).toBe(NEEDS_COORDINATOR);
  giveAllTo(cluster, 2);
  cluster.shards[1]!.restart();
  expect(readAll(cluster, indexCatalog.describe, bytesOf("old"))[0]).toContain(hasNew ? '"other:"' : "(nil)");
});

test("the next change gives all definitions to a shard that was recreated empty", () => {
  const cluster = new TestCluster(2);
  create(cluster, "a");
  cluster.shards[0] = new TestShard(groupId(1), (at) => cluster.shardOf(at).group, cluster.clock, 1);
  cluster.failOver();
  create(cluster, "b");
  expect(namesOf(cluster)).toEqual(["a,b", "a,b"]);
});

test.each([
  ["redis.call('flushall')", ""],
  ["redis.call('flushdb')", ""],
  ["redis.call('select', 1) redis.call('flushdb')", "a"],
  ["redis.call('flushdb') error('later')", ""],
])("after the script %s, the indexes are '%s', even under a new coordinator", (script, names) => {
  const cluster = new TestCluster(2);
  create(cluster, "a");
  cluster.failOver();
  cluster.run(["eval", script, "0"]);
  expect(namesOf(cluster)).toEqual([names, names]);
});

test("only a flush of database 0 drops the indexes, whichever keys SWAPDB has put there", () => {
  const cluster = new TestCluster(2);
  create(cluster, "a");
  send(cluster, wholeKeyspace.swapdb, bytesOf("0 1"));
  send(cluster, wholeKeyspace.flushdb, [], 1);
  expect(namesOf(cluster)).toEqual(["a", "a"]);
  const clear = (database: number): string =>
    shown(cluster.shards[0]!.apply(Opcode.clearKeys, withMultiSlotFlag(withDatabaseNumber(database, slot(0))), []));
  expect([clear(1), clear(0)]).toEqual(["OK", "1"]);
  send(cluster, wholeKeyspace.flushdb);
  expect([namesOf(cluster), clear(0), create(cluster, "a")]).toEqual([["", ""], "OK", "OK"]);
});

test("without indexes, a flush does not fetch the libraries", () => {
  const cluster = new TestCluster(1);
  loadLibrary(cluster);
  cluster.failOver();
  let locks = 0;
  cluster.failures.set(groupId(1), ({ name }) => void (locks += Number(name === LOCK.name)));
  expect([send(cluster, wholeKeyspace.flushall), locks]).toEqual(["OK", 1]);
});

test("the coordinator drops an index only for patterns that cover its prefixes", () => {
  const cluster = new TestCluster(1);
  create(cluster, "a", "app:user:");
  for (const patterns of ["app:user:1*", "app:user:", "app:user:\\*", "other:* *:1"])
    expect(send(cluster, indexCatalog.drop, bytesOf(`a ${patterns}`)), patterns).toContain("NOPERM");
  expect(send(cluster, indexCatalog.drop, bytesOf("a other:* a?p:*"))).toBe("OK");
});

test("a cluster has at most 256 indexes", () => {
  const cluster = new TestCluster(1);
  for (let at = 0; at < 256; at += 1) cluster.submit(creation(`i${at}`), () => undefined);
  cluster.runUntilIdle();
  expect(create(cluster, "more")).toContain("a cluster may have 256 indexes");
  expect(namesOf(cluster)[0]?.split(",")).toHaveLength(256);
});

test("the coordinator checks the patterns against an alias's old and new index, and against an altered one", () => {
  const cluster = new TestCluster(1);
  create(cluster, "p");
  create(cluster, "q", "q:");
  expect(send(cluster, indexCatalog.aliasAdd, bytesOf("a p p:*"))).toBe("OK");
  const { aliasAdd, aliasUpdate, aliasDelete, alter } = indexCatalog;
  for (const [spec, line] of [
    [aliasAdd, "b q p:*"],
    [aliasUpdate, "a q p:*"],
    [aliasUpdate, "a q q:*"],
    [aliasDelete, "a q:*"],
    [alter, "a 2 * TAG q:*"],
  ] as const)
    expect(send(cluster, spec, bytesOf(line)), line).toContain("NOPERM");
  expect(send(cluster, aliasUpdate, bytesOf("a q p:* q:*"))).toBe("OK");
  cluster.shards[0]!.restart();
  expect(readAll(cluster, indexCatalog.describe, bytesOf("a"))[0]).toContain('"q:"');
});

test("a cluster has at most 1,024 aliases, which can still be moved", () => {
  const cluster = new TestCluster(1);
  create(cluster, "p");
  create(cluster, "q");
  for (let at = 0; at < 1_024; at += 1)
    cluster.submit({ spec: indexCatalog.aliasAdd, slot: slot(0), args: bytesOf(`a${at} p *`) }, () => undefined);
  cluster.runUntilIdle();
  expect(send(cluster, indexCatalog.aliasUpdate, bytesOf("more q *"))).toContain("a cluster may have 1024 aliases");
  expect(send(cluster, indexCatalog.aliasUpdate, bytesOf("a1023 q *"))).toBe("OK");
});
