import { type GroupId, type Slot, type SlotRange, withDatabaseNumber } from "../../base/index.ts";
import { type CommandSpec, type ErrorReply, noEffectError, type Reply } from "../../execution/commands/index.ts";
import { SHARD_KEYS } from "../../execution/state-machine/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";
import { executeOrCoordinate } from "./execute.ts";

/** A node that is joining knows no shards, and must not take that for an empty keyspace. */
export const NO_MAP: ErrorReply = noEffectError("CLUSTERDOWN", "This node has not received the cluster map yet");

/** A range of consecutive slots that one shard owns. */
export interface ShardSlots {
  readonly group: GroupId;
  readonly from: Slot;
  readonly to: Slot;
}

/** Determines which shards a command on the whole keyspace covers. */
export interface KeyScope {
  /** If true, the command covers the shards that this node leads. Otherwise it covers the whole cluster. */
  readonly redirect: boolean;
}

/** The client on whose behalf a handler sends requests to the shards. */
export interface KeyspaceClient extends KeyScope {
  /** Any replica may serve the client's reads. */
  readonly allowStale: boolean;
  /** The default is 0. */
  readonly database?: number;
  /** The monotonic time at which the connection was opened. A cluster client's topology is usually no older. */
  readonly connectedMs?: number;
  /** Overrides the cluster's setting for this client: see `isAtomicFor`. */
  readonly atomicMultiKeyCommands?: boolean | undefined;
  /** The setting `read-only` does not apply to this client. */
  readonly isStandbyWriter?: boolean;
  /**
   * SHERD.AWAIT sets this when it returns an offer. `isWithdrawn` says that the shard's leader has seen the attempt in
   * its log. Otherwise the offer is released, so that other clients need not wait for it to expire.
   */
  onAttemptEnd?: ((isWithdrawn: boolean) => void) | undefined;
  /** Records that the client wrote to this shard, so that WAIT includes it. */
  recordWrite?(group: GroupId): void;
}

/**
 * Returns the slots that a command on the whole keyspace covers, in ascending order. A cluster client sends such a
 * command to every node, so for that client, shards that another node leads are left out. A shard without a leader is
 * included, because otherwise every node would skip it and reply OK.
 */
export function slotsInScope({ redirect }: KeyScope, node: NodeApi): ShardSlots[] {
  const ranges: ShardSlots[] = [];
  for (const { group, slots } of node.map.shards) {
    const leader = node.leaderOf(group)?.node;
    if (redirect && leader !== undefined && leader !== node.id && node.isUp(leader)) continue;
    for (const { from, to } of slots) ranges.push({ group, from: from as Slot, to: to as Slot });
  }
  return ranges.sort((left, right) => left.from - right.from);
}

/**
 * Like `slotsInScope`, but for reads, where two nodes must not both report the same shard. This function waits until
 * each shard has a leader, and leaves the shard out if another node leads it. `done` gets an error if no leader is
 * found, and may be called synchronously.
 *
 * If the scope has a `range`, only the slots in that range are returned, and only their shards need a leader.
 */
export function slotsToRead(
  scope: KeyScope & { readonly range?: SlotRange },
  node: NodeApi,
  done: (ranges: readonly ShardSlots[] | ErrorReply) => void,
): void {
  if (node.map.shards.length === 0) return done(NO_MAP);
  const inScope = slotsInScope(scope, node);
  const ranges = scope.range === undefined ? inScope : intersect(inScope, scope.range);
  const unconfirmed = oneSlotPerShard(scope.redirect ? ranges.filter(({ group }) => !leads(node, group)) : []);
  const elsewhere = new Set<GroupId>();
  let pending = unconfirmed.size;
  let failed: ErrorReply | undefined;
  const finish = (): void => done(failed ?? ranges.filter(({ group }) => !elsewhere.has(group)));
  if (pending === 0) return finish();
  for (const [group, slot] of unconfirmed) {
    // The result of this read is ignored. It only shows whether this node serves the shard, or replies MOVED.
    const complete = (reply: Reply): void => {
      if (reply.type === "error" && reply.kind === "MOVED") elsewhere.add(group);
      else if (reply.type === "error") failed ??= reply;
      pending -= 1;
      if (pending === 0) finish();
    };
    node.execute({ spec: SHARD_KEYS, args: [], slot, redirect: true, allowStale: false, complete });
  }
}

const intersect = (ranges: readonly ShardSlots[], range: SlotRange): ShardSlots[] =>
  ranges
    .map(({ group, from, to }) => ({
      group,
      from: Math.max(from, range.from) as Slot,
      to: Math.min(to, range.to) as Slot,
    }))
    .filter(({ from, to }) => from <= to);

export const leads = (node: NodeApi, group: GroupId): boolean => node.leaderOf(group)?.node === node.id;

/** Returns one slot of each shard, by which requests are routed to that shard. */
export function oneSlotPerShard(ranges: readonly ShardSlots[]): Map<GroupId, Slot> {
  const shards = new Map<GroupId, Slot>();
  for (const { group, from } of ranges) if (!shards.has(group)) shards.set(group, from);
  return shards;
}

/** Sends a request to a shard's leader, on any node. It completes within a bounded time, possibly synchronously. */
export function sendToShard(
  client: KeyspaceClient,
  node: NodeApi,
  spec: CommandSpec,
  slot: Slot,
  args: readonly Uint8Array[],
  complete: (reply: Reply) => void,
): void {
  executeOrCoordinate(node, { ...routeOf(client, slot), spec, args, complete });
}

/**
 * `redirect` is always false, because the client has sent its command to the right node, and this is only a part of it.
 */
const routeOf = (
  { allowStale, database = 0 }: KeyspaceClient,
  slot: Slot,
): Pick<Request, "slot" | "redirect" | "allowStale"> => ({
  slot: withDatabaseNumber(database, slot),
  redirect: false,
  allowStale,
});

/**
 * Sends a request to all these shards concurrently, and calls `done` when all have replied. Each request names its
 * shard, so it goes there even if the given slot has just moved to another shard.
 */
export function sendToShards(
  client: KeyspaceClient,
  node: NodeApi,
  spec: CommandSpec,
  args: readonly Uint8Array[] | ((group: GroupId) => readonly Uint8Array[]),
  shards: ReadonlyMap<GroupId, Slot>,
  done: (replies: ReadonlyMap<GroupId, Reply>) => void,
): void {
  const replies = new Map<GroupId, Reply>();
  const finishIfComplete = (): void => {
    if (replies.size === shards.size) done(replies);
  };
  for (const [shard, slot] of shards) {
    const complete = (reply: Reply): void => {
      replies.set(shard, reply);
      finishIfComplete();
    };
    const own = typeof args === "function" ? args(shard) : args;
    executeOrCoordinate(node, { ...routeOf(client, slot), shard, spec, args: own, complete });
  }
  if (shards.size === 0) finishIfComplete();
}

export function errorAmong(replies: ReadonlyMap<GroupId, Reply>): ErrorReply | undefined {
  for (const reply of replies.values()) if (reply.type === "error") return reply;
  return undefined;
}
