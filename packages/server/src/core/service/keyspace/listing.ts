import { ALL_SLOTS, latin1, latin1Bytes, type Slot, type SlotRange, type SlotSet } from "../../base/index.ts";
import { type ErrorReply, slotOfKey } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyspaceClient, leads, type ShardSlots, slotsInScope, slotsToRead } from "./shards.ts";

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
  const { redirect, database = 0 } = client;
  slotsToRead({ redirect, range }, node, (current) => {
    if ("type" in current) return done(current);
    if (!redirect || extra === undefined) return done({ ranges: current, reader: client });
    const ranges = byShard(extra().add(current), node, range);
    // Some clients send READONLY to masters too. They expect a master's keys, and not those of a lagging follower.
    const allowStale = client.allowStale && ranges.every(({ group }) => leads(node, group));
    done({ ranges, reader: { redirect, database, allowStale } });
  });
}
