import type { RespValue } from "@sherd/client/protocol";
import { latin1 } from "./bytes.ts";
import { type Caller, pairsIn } from "./commands.ts";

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
