import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import { type Command, listOf, type Store, textOf } from "../data/index.ts";
import { describeLostSuspension, type ExpiryMode, type TargetCommand } from "../replay/index.ts";
import type { Counters } from "./checkpoint.ts";

/*
 * Finds out whether anything but the follower changes the target. A sherd cluster has settings that prevent that. A
 * Redis has none, so its statistics at the end of each transaction are compared with those at the start of the next.
 */

export const READ_COUNTERS: TargetCommand = {
  database: 0,
  command: ["INFO", "server", "persistence", "commandstats", "keyspace"],
};
/** Between two readings, the checkpoint is set and deleted. */
const OWN_CHANGES = 2;

/** Runs an idempotent command without keys, and throws if it is refused. */
export async function askTarget(store: Store, ...command: Command): Promise<RespValue> {
  const reply = await store.call(Buffer.alloc(0), command);
  if (!(reply instanceof RespError)) return reply;
  const detail = `${store.name} refused ${command.slice(0, 2).map(textOf).join(" ")}: ${sentence(reply.message)}`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail);
}

export function countersOf(reply: RespValue | undefined): Counters {
  const info = textOf(reply);
  return {
    processId: /^run_id:(\w+)/m.exec(info)?.[1] ?? "",
    keys: (info.match(/^db\d+:keys=\d+/gm) ?? []).join(" "),
    changes: Number(/^rdb_changes_since_last_save:(-?\d+)/m.exec(info)?.[1] ?? 0),
    pfcounts: Number(/^cmdstat_pfcount:calls=(\d+)/m.exec(info)?.[1] ?? 0),
  };
}

/** What the next transaction finds if nobody else writes. */
export const expectedAfter = (last: Counters): Counters => ({ ...last, changes: last.changes + OWN_CHANGES });

export function describeForeignChange(expected: Counters, found: Counters): string | undefined {
  if (found.keys !== expected.keys)
    return `Another client or eviction has changed its keys from "${expected.keys}" to "${found.keys}".`;
  // PFCOUNT is a read, but counts as a change if it caches its result. A save lowers the count.
  const explained = expected.changes + Math.max(0, found.pfcounts - expected.pfcounts);
  const isWritten = found.processId === expected.processId && found.changes > explained;
  return isWritten ? "Another client has written to it." : undefined;
}

export async function describeEviction(store: Store): Promise<string | undefined> {
  const info = textOf(await askTarget(store, "INFO", "memory"));
  const limit = store.topology.kind === "sherd" ? /^max_data_size:[1-9]/m : /^maxmemory:[1-9]/m;
  const policy = /^maxmemory_policy:(\S+)/m.exec(info)?.[1];
  return limit.test(info) && policy !== "noeviction" ? `It may evict keys (maxmemory-policy ${policy}).` : undefined;
}

export const isReadOnly = async (store: Store): Promise<boolean> =>
  textOf(listOf(await askTarget(store, "CONFIG", "GET", "read-only"))[1]) === "yes";

/** Returns a sentence if a sherd cluster has lost one of the settings that protect its keys. */
export async function describeLostProtection(store: Store, held: ExpiryMode): Promise<string | undefined> {
  if (!(await isReadOnly(store))) return "Its setting read-only was turned off, so clients may have written to it.";
  return (await describeEviction(store)) ?? describeLostSuspension(store, { only: undefined }, held);
}
