import { ALL_SLOTS, latin1, latin1Bytes, type Slot, type SlotRange, type SlotSet } from "../../base/index.ts";
import { type ErrorReply, noEffectError, slotOfKey } from "../../execution/commands/index.ts";
import { SHARD_KEYS } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import {
  errorAmong,
  type KeyspaceClient,
  leads,
  oneSlotPerShard,
  type ShardSlots,
  sendToShards,
  slotsInScope,
  slotsToRead,
} from "./shards.ts";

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
  "The masters have changed, so the replies of those that this client knows may lack keys. Ask for the topology and connect again, or use SCAN or the RESP port",
);

/** With one shard, every node reports all keys, as a replica of Redis does. A client may still take it for the master. */
export const withOneShardInScope = (client: KeyspaceClient, node: NodeApi): KeyspaceClient =>
  client.redirect && node.listingScope.hasOneShard && node.requestLimits.rules.keepsListers
    ? { ...ALL_LEADERS, database: client.database ?? 0 }
    : client;

/**
 * Plans a listing that no other node repeats, for a client that adds up the replies of all masters. On the cluster port
 * it covers the shards whose lister is this node (see `Listers`), and fails if the client may not ask all listers.
 */
export function planShare(client: KeyspaceClient, node: NodeApi, done: (listing: Listing | ErrorReply) => void): void {
  const all = slotsInScope(ALL_LEADERS, node);
  if (!client.redirect || !node.requestLimits.rules.keepsListers || all.length === 0)
    return planListing(client, node, { range: ALL_SLOTS, extra: undefined }, done);
  const { listers } = node.listingScope;
  const undecided = oneSlotPerShard(all.filter(({ group }) => listers.listerOf(group) === undefined));
  // These reads only wait for the leaders, which announce the listers before they reply.
  sendToShards(ALL_LEADERS, node, SHARD_KEYS, [], undecided, (replies) => {
    const ranges = slotsInScope(ALL_LEADERS, node);
    const error = errorAmong(replies);
    if (error !== undefined) return done(error);
    if (ranges.some(({ group }) => listers.listerOf(group) === undefined)) return done(NO_LISTER);
    if (listers.mayMissLister(client)) return done(OLD_TOPOLOGY);
    const own = ranges.filter(({ group }) => listers.listerOf(group) === node.id);
    done(listingOf(own, client, node));
  });
}
