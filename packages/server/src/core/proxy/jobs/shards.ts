/** Finds a command's shard, and the order that its client needs between shards. */

import { slot } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import type { Command } from "../wire/index.ts";
import type { Caller } from "./caller.ts";

/** Stands for the shard of commands that use several, or whose shard is not known. It has no lane. */
export const NO_SHARD = -1;

export const hasSeveralShards = ({ shared }: Caller): boolean =>
  shared.sites.active?.sessions.hasSeveralShards === true;

/** A script counts by its declared keys. */
export function shardOf({ shared }: Caller, command: Command): number {
  const map = shared.sites.active?.sessions;
  if (map === undefined) return NO_SHARD;
  if (!map.hasSeveralShards) return Math.max(NO_SHARD, map.shardOf(slot(0)));
  if (command.spec?.derivedKeysIn !== undefined) return NO_SHARD;
  const { onlyKey } = command;
  if (onlyKey !== undefined) return map.shardOf(slotOfKey(onlyKey));
  let shard: number | undefined;
  for (const key of command.declaredKeys ?? []) shard = commonShard(shard, map.shardOf(slotOfKey(key)));
  return shard ?? NO_SHARD;
}

export const commonShard = (earlier: number | undefined, next: number): number =>
  earlier === undefined || earlier === next ? next : NO_SHARD;

/** Returns the client's `ordered-pipelines`: its own, or else the proxy's, or else the cluster's. In doubt it is `yes`. */
export function orderOf({ upstream: { state }, shared }: Caller): "yes" | "no" | "slot" {
  if (state === undefined) return "yes";
  if (state.isOrdered === undefined && shared.orderedPipelines !== undefined) return shared.orderedPipelines;
  const site = shared.sites.active;
  const source =
    state.isOrdered !== undefined ? state : site?.choice.current?.probe.isFresh === true ? site.view : undefined;
  if (source?.isOrdered !== false) return "yes";
  return source.isOrderedBySlot ? "slot" : "no";
}
