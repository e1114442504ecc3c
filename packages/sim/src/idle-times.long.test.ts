/** OBJECT IDLETIME: what resets it, and why it cannot make replicas differ. */

import { groupId } from "sherd/core/base";
import { MOVE_LIMITS } from "sherd/core/replication/replica";
import { expect, test } from "vitest";
import { SearchScenario } from "./testing/search-scenario.ts";
import { slotOf } from "./workload/index.ts";

const IDLE_MS = 5_100;
const idleOf = (run: SearchScenario, key: string): number => Number(run.ask(`OBJECT IDLETIME ${key}`));
const script = (command: string, body: string, key: string): string[] => [command, body, "1", key];
const ASKS = "return redis.call('OBJECT', 'IDLETIME', KEYS[1])";

test("reads and writes reset the idle time of their keys, and commands that only inspect them do not", () => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 3 } });
  const using = [
    "GET K",
    "STRLEN K",
    "TOUCH K",
    "SET K 2",
    "SET K 2 NX",
    "INCR K",
    "EXPIRE K 100",
    "MGET K a b c",
    "MULTI; GET K; EXEC",
    "MULTI; GET K; SET a 1; SET b 1; SET c 1; EXEC",
    "SET {K}x 1; GET K",
    "EVAL return(redis.call('GET',KEYS[1])) 1 K",
  ];
  const inspecting = [
    "TYPE K",
    "TTL K",
    "PTTL K",
    "EXPIRETIME K",
    "PEXPIRETIME K",
    "EXISTS K",
    "MEMORY USAGE K",
    "KEYS *",
    "OBJECT ENCODING K",
    "OBJECT FREQ K",
    "OBJECT REFCOUNT K",
    "OBJECT IDLETIME K",
    "SCAN 0 TYPE string",
    "MULTI; TYPE K; EXEC",
    "SET {K}x 1; TTL K",
  ];
  const lines = [...using, ...inspecting];
  run.ask(...lines.map((_, at) => `SET key${at} 1`));
  run.runFor(IDLE_MS);
  for (const [at, line] of lines.entries()) run.ask(...line.replaceAll(/\bK\b/g, `key${at}`).split("; "));
  const seconds = lines.map((_, at) => idleOf(run, `key${at}`));
  expect(lines.filter((_, at) => seconds[at]! <= 1)).toEqual(using);
  expect(lines.filter((_, at) => seconds[at] === 5 || seconds[at] === 6)).toEqual(inspecting);
  expect(run.ask("OBJECT IDLETIME none")).toBe("null");
});

test("a new leader does not take a key for idle that the old one has read", () => {
  const run = new SearchScenario({ cluster: { nodes: 3 } });
  run.ask("SET key 1");
  run.runFor(IDLE_MS);
  run.ask("GET key");
  run.transferLeader(run.others(run.leader())[0]!);
  expect(idleOf(run, "key")).toBeLessThanOrEqual(1);
  // The leadership returns to the preferred node meanwhile.
  run.runFor(2 * IDLE_MS);
  expect(idleOf(run, "key")).toBeOneOf([5, 6, 7, 8, 9, 10, 11]);
});

test("a shard does not take a key for idle that was read while its slot moved there", () => {
  const moves = { ...MOVE_LIMITS, chunkRowsMin: 1, chunkRowsMax: 1 };
  const run = new SearchScenario({ sizes: { moves }, cluster: { nodes: 3, shards: 2 } });
  const keys = Array.from({ length: 1_500 }, (_, at) => `{a}${at}`);
  const used = keys.filter((_, at) => at % 100 === 0);
  run.ask(["MSET", ...keys.flatMap((key) => [key, "1"])]);
  run.runFor(IDLE_MS);
  const [node, range] = [run.host.node!, { from: slotOf("{a}"), to: slotOf("{a}") }];
  run.host.process!.run(() => node.reshard({ order: { kind: "range", range, to: groupId(1) } }, () => undefined));
  let reads = 0;
  for (; run.cluster.handovers.all.length === 0; reads += 1) {
    run.ask(["MGET", ...used]);
    run.runFor(500);
  }
  expect(reads).toBeGreaterThan(7);
  expect(Math.max(...used.map((key) => idleOf(run, key)))).toBeLessThanOrEqual(2);
});

test("only what is not logged learns an idle time", () => {
  const error = /may write or that spans shards/;
  const run = new SearchScenario();
  run.ask("SET key 1");
  run.runFor(IDLE_MS);
  expect(run.ask("MULTI", "TYPE key", "OBJECT IDLETIME key", "EXEC")).toMatch(/^\[string [56]\]$/);
  expect(run.ask(script("EVAL_RO", ASKS, "key"))).toMatch(/^[56]$/);
  expect(run.ask("MULTI", "SET other 1", "OBJECT IDLETIME key", "EXEC")).toMatch(error);
  expect(run.ask(script("EVAL", `redis.call('SET', 'other', 1) ${ASKS}`, "key"))).toMatch(error);
  expect(run.ask("SET other 2", "OBJECT IDLETIME key")).toMatch(/^[56]$/);
});
