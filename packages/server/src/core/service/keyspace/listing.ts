import { ALL_SLOTS, type GroupId, latin1, latin1Bytes, type Slot, type SlotRange, SlotSet } from "../../base/index.ts";
import { type ErrorReply, noEffectError, slotOfKey } from "../../execution/commands/index.ts";
import type { ViewReplies } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { askShards } from "./one-moment.ts";
import { type KeyspaceClient, leads, oneSlotPerShard, type ShardSlots, slotsInScope, slotsToRead } from "./shards.ts";

/** Only keys of one slot match a pattern that has a literal hash tag before its first special character. */
const TAGGED_PATTERN = /^[^*?[\\{]*(\{[^*?[\\}]+\})/;

/** Returns the slot of all keys that match the pattern, if the pattern fixes their hash tag. */
export function slotOfPattern(pattern: Uint8Array | undefined): Slot | undefined {
  const tag = pattern && TAGGED_PATTERN.exec(latin1(pattern))?.[1];
  return tag === undefined ? undefined : slotOfKey(latin1Bytes(tag));
}

/** Splits the slots by their current shards, in ascending order. */
const byShard = (slots: SlotSet, node: NodeApi, within: SlotRange = ALL_SLOTS): ShardSlots[] =>
  slotsInScope({ redirect: false }, node).flatMap(({ group, from, to }) =>
    slots
      .ranges({ from: Math.max(from, within.from), to: Math.min(to, within.to) })
      .map((range) => ({ group, from: range.from as Slot, to: range.to as Slot })),
  );

/** Like `slotsInScope`, but includes the slots that a client's topology may still show at this node. */
export const slotsToClear = (client: KeyspaceClient, node: NodeApi): ShardSlots[] =>
  byShard(node.listingScope.slots().add(slotsInScope(client, node)), node);

/** The slots that a listing reads, and the client on whose behalf it reads them. */
export interface Listing {
  readonly ranges: readonly ShardSlots[];
  readonly reader: KeyspaceClient;
  /** The number of keys in those slots, if the planning has counted them. */
  readonly keyCount?: number;
}

/**
 * Like `slotsToRead` within `range`, but on the cluster port the listing also covers the slots that `extra` returns.
 * Several nodes may then report the same key.
 */
export function planListing(
  client: KeyspaceClient,
  node: NodeApi,
  { range, extra }: { readonly range: SlotRange; readonly extra: (() => SlotSet) | undefined },
  done: (listing: Listing | ErrorReply) => void,
): void {
  const { redirect } = client;
  slotsToRead({ redirect, range }, node, (current) => {
    if ("type" in current) return done(current);
    if (!redirect || extra === undefined) return done({ ranges: current, reader: client });
    done(listingOf(byShard(extra().add(current), node, range), client, node));
  });
}

function listingOf(ranges: readonly ShardSlots[], client: KeyspaceClient, node: NodeApi): Listing {
  // Some clients send READONLY to masters too. They expect a master's keys, and not those of a lagging follower.
  const allowStale = client.allowStale && ranges.every(({ group }) => leads(node, group));
  return { ranges, reader: { redirect: client.redirect, database: client.database ?? 0, allowStale } };
}

const ALL_LEADERS = { redirect: false, allowStale: false } as const;

const NO_LISTER = noEffectError("TRYAGAIN", "The masters are changing, so their replies would not add up to all keys");
const OLD_TOPOLOGY = noEffectError(
  "TRYAGAIN",
  "The masters have changed, so the replies of those that this client knows may lack keys. This error ends when the client sends CLUSTER SLOTS on this connection, or gets the topology elsewhere and reconnects to its masters. SCAN and the RESP port are not affected",
);
const SHARE_CHANGED = noEffectError(
  "TRYAGAIN",
  "Keys have passed from one master to another, so the masters' replies may not add up. Ask all masters again in a few seconds, or use SCAN or the RESP port",
);

/** With one shard, every node reports all keys, as a replica of Redis does. A client may still take it for the master. */
export const withOneShardInScope = (client: KeyspaceClient, node: NodeApi): KeyspaceClient =>
  client.redirect && node.listingScope.hasOneShard && node.requestLimits.rules.keepsListers
    ? { ...ALL_LEADERS, database: client.database ?? 0 }
    : client;

/**
 * Plans a listing that no other node repeats, for a client that adds up the replies of all masters. On the cluster port
 * it covers the shards whose lister is this node (see `Listers`), and fails if the replies may not add up.
 */
export function planShare(client: KeyspaceClient, node: NodeApi, done: (listing: Listing | ErrorReply) => void): void {
  const all = slotsInScope(ALL_LEADERS, node);
  if (!client.redirect || !node.requestLimits.rules.keepsListers || all.length === 0)
    return planListing(client, node, { range: ALL_SLOTS, extra: undefined }, done);
  const shards = [...oneSlotPerShard(all).keys()];
  const count = { action: "count", database: client.database ?? 0 } as const;
  // Every shard is asked, because a node that lags cannot know which of them it should list. A leader announces the
  // lister before it replies, and its reply has the slots that the shard really owns.
  askShards(
    node,
    shards,
    () => count,
    (counts, error) => {
      const refusal = error ?? checkSum(client, node, counts);
      if (refusal !== undefined) return done(refusal);
      const isOwn = (group: GroupId): boolean => node.listingScope.listers.listerOf(group) === node.id;
      const own = slotsInScope(ALL_LEADERS, node).filter(({ group }) => isOwn(group));
      const keyCount = [...counts].reduce((sum, [group, reply]) => sum + (isOwn(group) ? reply.keyCount : 0), 0);
      done({ ...listingOf(own, client, node), keyCount });
    },
  );
}

/** Returns an error if this node's share and the other replies that the client adds up may not have each slot once. */
function checkSum(client: KeyspaceClient, node: NodeApi, counts: ViewReplies): ErrorReply | undefined {
  const { listers } = node.listingScope;
  const { shards } = node.map;
  if (shards.some(({ group }) => listers.listerOf(group) === undefined)) return NO_LISTER;
  const mayStraddleChange = listers.mayStraddleChange(client);
  if (listers.mayMissLister(client)) return OLD_TOPOLOGY;
  const isMapRight = shards.every(({ group, slots }) =>
    new SlotSet(slots).equals(new SlotSet(counts.get(group)?.owned ?? [])),
  );
  return mayStraddleChange || !isMapRight ? SHARE_CHANGED : undefined;
}
