import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { type Reply, slotOfKey } from "../../execution/commands/index.ts";
import { DESCRIBE_SHARD, FINISH, SHARD_DESCRIPTION_CODEC } from "../../execution/state-machine/index.ts";
import { batchesToCommit } from "../recovery/index.ts";
import { TestCluster } from "./testing/cluster.ts";

test.each([false, true])(
  "without commit records, a batch that a shard has missed is completed, although the others went on (failover: %s)",
  (failsOver) => {
    // With five shards, the keys a, b and c lie in three different ones.
    const cluster = new TestCluster(5);
    const { group } = cluster.shardOf(slotOfKey(latin1Bytes("b")));
    cluster.failures.set(group, (spec) => (spec === FINISH ? "CLUSTERDOWN" : undefined));
    expect(cluster.run("mset a 1 b 1")).toBe("OK");
    if (failsOver) cluster.failOver();
    expect(cluster.run("mset a 2 c 2")).toBe("OK");
    const descriptions = cluster.shards.map((shard) => {
      shard.restart();
      const { bytes } = shard.apply(DESCRIBE_SHARD.opcode, slot(0), [Uint8Array.of(0)]) as Reply & { type: "bulk" };
      return [shard.group, SHARD_DESCRIPTION_CODEC.decode(bytes)] as const;
    });
    expect(batchesToCommit(new Map(descriptions), [])).toEqual([group]);
  },
);
