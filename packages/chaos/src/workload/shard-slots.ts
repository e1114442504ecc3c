import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectionOptions } from "node:tls";
import { RespConnection, type RespValue } from "@sherd/client";
import type { NodeSpec } from "@sherd/testkit";
import { BACK_OFF_MS, RECOVERY_MS_MAX } from "../limits.ts";
import type { Slots } from "./key-pool.ts";

/** Returns the slot ranges of each shard. Polls CLUSTER SHARDS until the node knows a leader for every shard. */
export async function shardSlots(
  nodes: readonly NodeSpec[],
  shards: number,
  tls?: ConnectionOptions,
): Promise<readonly Slots[][]> {
  const [{ host, clusterPort }] = nodes as [NodeSpec, ...NodeSpec[]];
  const connection = new RespConnection({ host, port: clusterPort, tls });
  const untilMs = performance.now() + RECOVERY_MS_MAX;
  try {
    for (;;) {
      const listed = (list(await connection.call(["CLUSTER", "SHARDS"])) ?? []).map(shardOf);
      const led = listed.filter((shard) => shard.hasLeader);
      if (led.length === shards) return led.map(({ ranges }) => ranges).sort(bySlot);
      if (performance.now() > untilMs) {
        throw new Error(
          `CLUSTER SHARDS lists ${listed.length} shards, ${led.length} with a leader, instead of ${shards}`,
        );
      }
      await sleep(BACK_OFF_MS);
    }
  } finally {
    connection.destroy();
  }
}

const bySlot = ([left]: readonly Slots[], [right]: readonly Slots[]): number => (left?.from ?? 0) - (right?.from ?? 0);

const list = (value: RespValue | undefined): readonly RespValue[] | undefined =>
  Array.isArray(value) ? value : undefined;

const text = (value: RespValue | undefined): string | undefined =>
  value instanceof Uint8Array ? new TextDecoder().decode(value) : undefined;

/** Parses one shard of CLUSTER SHARDS. In RESP2, a map is an array of alternating names and values. */
function shardOf(shard: RespValue): { readonly ranges: Slots[]; readonly hasLeader: boolean } {
  const slots = (list(fieldOf(shard, "slots")) ?? []).map(Number);
  const ranges: Slots[] = [];
  for (let at = 0; at + 1 < slots.length; at += 2)
    ranges.push({ from: slots[at] as number, to: slots[at + 1] as number });
  const members = list(fieldOf(shard, "nodes")) ?? [];
  return { ranges, hasLeader: members.some((member) => text(fieldOf(member, "role")) === "master") };
}

function fieldOf(pairs: RespValue, name: string): RespValue | undefined {
  const items = list(pairs) ?? [];
  const at = items.findIndex((item, index) => index % 2 === 0 && text(item) === name);
  return at === -1 ? undefined : items[at + 1];
}
