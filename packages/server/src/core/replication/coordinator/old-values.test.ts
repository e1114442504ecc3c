/** The coordinator chooses page numbers from its cache, which does not learn of the shards' garbage collection. */
import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import { Opcode } from "../../execution/state-machine/index.ts";
import { COUNTER_MAX, changeHead, nextPage } from "../../execution/state-machine/testing/old-values.ts";
import { TestCluster } from "./testing/cluster.ts";

const SLOT = slotOfKey(latin1Bytes("k"));
const elements = (letter: string, count: number, bytes = 1_100): string[] =>
  Array.from({ length: count }, (_, n) => String(n).padEnd(bytes, letter));
const shownList = (...parts: string[][]): string => `["${parts.flat().join('" "')}"]`;

/** Makes the next page wrap around. PEXPIRE gives the row a new version. */
function age(cluster: TestCluster): void {
  cluster.direct("pexpire k 100000000");
  changeHead(cluster.shardOf(SLOT).keyspace, SLOT, "k", nextPage(COUNTER_MAX));
}

function withOldList(): TestCluster {
  const cluster = new TestCluster(2);
  cluster.direct(["rpush", "k", ...elements("a", 1)]);
  age(cluster);
  return cluster;
}

test("a number that is cached as free is not used after the shard has taken it", () => {
  const cluster = withOldList();
  cluster.run(["rpush", "k", ...elements("b", 2)]);
  cluster.direct(["rpush", "k", ...elements("c", 2)]);
  age(cluster);
  cluster.run(["rpush", "k", ...elements("d", 2)]);
  const all = shownList(elements("a", 1), elements("b", 2), elements("c", 2), elements("d", 2));
  expect([cluster.direct("lrange k 0 -1"), cluster.run("lrange k 0 -1")]).toEqual([all, all]);
});

test.each([false, true])("unlinked pages keep their numbers (after a move of their slot: %s)", (moves) => {
  const cluster = withOldList();
  cluster.run(["rpush", "k", ...elements("b", 40, 900)]);
  cluster.run("ltrim k 0 0");
  if (moves) {
    const { group } = cluster.shards.find((shard) => shard !== cluster.shardOf(SLOT))!;
    cluster.reshard([{ from: 0, to: 16_383, group }]);
    cluster.finishMoves();
  }
  age(cluster);
  cluster.run(["rpush", "k", ...elements("c", 20)]);
  const shard = cluster.shardOf(SLOT);
  expect(shard.machine.hasUnlinkedPages).toBe(true);
  while (shard.machine.hasUnlinkedPages) shard.apply(Opcode.collectPages, slot(0), []);
  expect(cluster.direct("lrange k 0 -1")).toBe(shownList(elements("a", 1), elements("c", 20)));
});

test("a script that adds many pages needs few rounds", () => {
  const cluster = withOldList();
  const text = "for i = 1, 2000 do redis.call('rpush', KEYS[1], ARGV[1]) end return redis.call('llen', KEYS[1])";
  expect(cluster.run(["eval", text, "1", "k", ...elements("b", 1)])).toBe("2001");
  expect(cluster.coordinator.counts.rounds).toBeLessThan(10);
});
