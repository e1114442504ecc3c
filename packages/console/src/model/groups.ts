import type { RespValue } from "@sherd/client/protocol";
import { latin1 } from "./bytes.ts";
import { type Caller, PAGE_ROWS, pairsIn, type ReadPage, readFitting } from "./commands.ts";

export interface ConsumerGroup {
  readonly name: Uint8Array;
  readonly consumers: number;
  readonly pending: number;
  readonly lastDeliveredId: string;
  /** The entries that are not delivered yet. The stream may not know this after deletions or XGROUP SETID. */
  readonly lag: number | undefined;
}

/** The groups with an unknown lag come first, and then those that are furthest behind. */
export async function readGroups(caller: Caller, key: Uint8Array): Promise<ConsumerGroup[]> {
  const groups = ((await caller.call(["XINFO", "GROUPS", key])) as RespValue[]).map((reply) => {
    const fields = new Map<string, RespValue>(pairsIn(reply).map(([name, value]) => [latin1(name), value]));
    return {
      name: fields.get("name") as Uint8Array,
      consumers: Number(fields.get("consumers")),
      pending: Number(fields.get("pending")),
      lastDeliveredId: latin1(fields.get("last-delivered-id") as Uint8Array),
      lag: fields.get("lag") === null ? undefined : Number(fields.get("lag")),
    };
  });
  return groups.sort((left, right) => (right.lag ?? Number.MAX_VALUE) - (left.lag ?? Number.MAX_VALUE));
}

/** An entry that was delivered to a consumer, and is not acknowledged yet. */
export interface PendingEntry {
  readonly id: string;
  readonly consumer: Uint8Array;
  /** The time since the last delivery. */
  readonly idleMs: number;
  readonly deliveries: number;
}

export function pendingPages(
  key: Uint8Array,
  group: Uint8Array,
  start = "-",
  rowsMax: number = PAGE_ROWS,
): ReadPage<PendingEntry> {
  return async (caller) => {
    // One more entry is read, to learn where the next page starts.
    const read = (rows: number, limited: Caller) => limited.call(["XPENDING", key, group, start, "+", `${rows + 1}`]);
    const [reply, pageRows] = await readFitting(caller, rowsMax, read);
    const entries = (reply as [Uint8Array, Uint8Array, number, number][]).map(([id, consumer, idleMs, deliveries]) => ({
      id: latin1(id),
      consumer,
      idleMs: Number(idleMs),
      deliveries: Number(deliveries),
    }));
    const following = entries[pageRows];
    return { rows: entries.slice(0, pageRows), next: following && pendingPages(key, group, following.id, pageRows) };
  };
}
