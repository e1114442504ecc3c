import { latin1Bytes, slot, withDatabaseNumber } from "sherd/core/base";
import { requestCheck } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import type { SimHost } from "../node/index.ts";
import { ask } from "../testing/ask.ts";
import { Scenario } from "../testing/scenario.ts";
import { slotOf } from "../workload/index.ts";

const DAY_MS = 86_400_000;
const DATABASE = 3;

const call = (scenario: Scenario, command: string): string => ask(scenario, 0, `select ${DATABASE}`, command);

/** Changes one replica's field expiry index, but not the hash. */
function changeIndex(scenario: Scenario, host: SimHost, key: string, beforeMs: number, afterMs: number): void {
  const keyspace = host.store!.keyspaces.find(({ group }) => group === scenario.group)!;
  keyspace.setFieldExpiry(withDatabaseNumber(DATABASE, slot(slotOf(key))), latin1Bytes(key), beforeMs, afterMs);
  flush(scenario);
}

function flush(scenario: Scenario): void {
  call(scenario, "incr writes");
  scenario.runFor(200);
  for (const { process, store } of scenario.cluster.hosts) process?.run(() => store?.flush(() => {}));
  scenario.runFor(200);
}

/** Returns a cluster in which each replica has its own stale rows, as data of 0.2.0 and 0.3.0 can. */
function withStaleRows(): Scenario {
  const scenario = new Scenario(1n);
  for (const command of ["set string v", "hset hash f v", `hpexpireat hash ${2 ** 45} fields 1 f`])
    call(scenario, command);
  flush(scenario);
  for (const [at, host] of scenario.cluster.hosts.entries())
    for (const key of ["string", "hash", "missing"]) changeIndex(scenario, host, key, 0, 1 + at);
  return scenario;
}

/** Returns the number of compared rows. The simulator throws if the replicas differ. */
function compare(scenario: Scenario): number {
  const { node, process } = scenario.leader();
  process?.run(() => node?.changeComparison(requestCheck(0), () => {}));
  scenario.runFor(10_000);
  return node!.components.comparison.counts.rows;
}

test("stale rows of the field expiry index are no mismatch", () => {
  expect(compare(withStaleRows())).toBeGreaterThan(0);
});

test("a row that one replica's field expiry index lacks is a mismatch", () => {
  const scenario = withStaleRows();
  changeIndex(scenario, scenario.leader(), "hash", 2 ** 45, 0);
  expect(() => compare(scenario)).toThrow("the comparison finds equal replicas");
});

test("stale rows of the field expiry index do not keep log time ahead", () => {
  const scenario = withStaleRows();
  for (const { clocks } of scenario.cluster.hosts) clocks.wallOffsetMs += DAY_MS;
  scenario.runFor(2_000);
  call(scenario, "incr writes");
  for (const { clocks } of scenario.cluster.hosts) clocks.wallOffsetMs -= DAY_MS;
  const { node } = scenario.leader();
  const aheadMs = (): number => node!.replicaOf(scenario.group)!.stateMachine.applied.logTimeMs - node!.env.wallMs();
  expect(aheadMs()).toBeGreaterThan(DAY_MS / 2);
  scenario.runFor(10_000);
  expect(aheadMs()).toBeLessThan(1_000);
});
