import { isDeepStrictEqual } from "node:util";
import { RespError, type RespValue } from "@sherd/client";
import { identityOf } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterMap, clusterSettingsOf, decodeMap } from "../../core/replication/cluster/index.ts";
import { sentence } from "../../remote/types.ts";
import { type Command, fieldsOf, Info, listOf, type Store, textOf } from "../data/index.ts";
import { describeLostSuspension, type TargetCommand } from "../replay/index.ts";
import type { Counters, StandbyCheckpoint } from "./checkpoint.ts";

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
export const QUEUE_LIMIT = "client-query-buffer-limit";
const DEFAULT_QUEUED_BYTES_MAX = 2 ** 30;

/** Runs an idempotent command, and throws if it is refused. */
export async function askTarget(store: Store, ...command: Command): Promise<RespValue> {
  const reply = await store.call(Buffer.alloc(0), command);
  if (!(reply instanceof RespError)) return reply;
  const detail = `${store.name} refused ${command.slice(0, 2).map(textOf).join(" ")}: ${sentence(reply.message)}`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail, { cause: reply });
}

/** A Redis has no memory or disk, or is a replica for the moment. sherd's READONLY has a second sentence, and lasts. */
const PASSING_REFUSAL = /^(EXECABORT [^:]*: -?)?(OOM|MISCONF|NOREPLICAS|READONLY(?!.*This cluster))\b/;

/** Whether the target has refused a write for a reason that may end without any change to the follower. */
export const isPassingRefusal = (error: unknown): error is SherdError =>
  error instanceof SherdError && error.cause instanceof RespError && PASSING_REFUSAL.test(error.cause.message);

const NO_COUNTERS = "Its INFO lacks the statistics that reveal writes by other clients.";

/** Returns undefined if the server does not report them all. */
export function countersOf(reply: RespValue | undefined): Counters | undefined {
  const info = new Info(reply);
  const [processId, counts, changes] = [
    info.field("run_id"),
    info.keyCounts(),
    info.integer("rdb_changes_since_last_save"),
  ];
  if (processId === undefined || counts === undefined || changes === undefined) return undefined;
  const keys = Array.from(counts, ([database, count]) => `db${database}:keys=${count}`).join(" ");
  // A command that has never run is not listed.
  return {
    processId,
    keys,
    changes,
    pfcounts: Number(/^calls=(\d+)/.exec(info.field("cmdstat_pfcount") ?? "")?.[1] ?? 0),
  };
}

/** Returns a sentence if a Redis would not reveal writes by other clients. */
export async function describeMissingCounters(store: Store): Promise<string | undefined> {
  if (store.topology.kind !== "single") return undefined;
  return countersOf(await askTarget(store, ...READ_COUNTERS.command)) === undefined ? NO_COUNTERS : undefined;
}

/** What the next transaction finds if nobody else writes. */
export const expectedAfter = (last: Counters): Counters => ({ ...last, changes: last.changes + OWN_CHANGES });

export function describeForeignChange(expected: Counters, found: Counters | undefined): string | undefined {
  if (found === undefined) return NO_COUNTERS;
  if (found.keys !== expected.keys)
    return `Another client or eviction has changed its keys from "${expected.keys}" to "${found.keys}".`;
  // PFCOUNT is a read, but counts as a change if it caches its result. A save lowers the count.
  const explained = expected.changes + Math.max(0, found.pfcounts - expected.pfcounts);
  const isWritten = found.processId === expected.processId && found.changes > explained;
  return isWritten ? "Another client has written to it." : undefined;
}

/** CONFIG GET and INFO would show an old map on a node that has just restarted. */
export async function currentMapOf(store: Store): Promise<ClusterMap> {
  const [bytes] = listOf(await askTarget(store, "SHERD.ARCHIVE", "MAP"));
  return decodeMap(bytes as Uint8Array, `the reply of ${store.name}`);
}

/** Whether a sherd cluster has been promoted. A Redis has no place for such a mark that FLUSHALL would spare. */
export const wasStandby = async (store: Store): Promise<boolean> =>
  store.topology.kind === "sherd" && (await currentMapOf(store)).wasStandby === true;

/** A Redis closes a connection whose queued commands exceed this size. Hosted ones often refuse CONFIG. */
export async function queuedBytesMaxOf(store: Store): Promise<number> {
  const reply = await store.call(Buffer.alloc(0), ["CONFIG", "GET", QUEUE_LIMIT]);
  const configured = reply instanceof RespError ? undefined : fieldsOf(reply).get(QUEUE_LIMIT);
  return configured === undefined ? DEFAULT_QUEUED_BYTES_MAX : Number(textOf(configured));
}

function describePolicy(limitBytes: number | undefined, policy: string | undefined): string | undefined {
  if (limitBytes === 0 || policy === "noeviction") return undefined;
  return policy === undefined
    ? "It does not tell whether it evicts keys (INFO)."
    : `It may evict keys (maxmemory-policy ${policy}).`;
}

/** A sherd cluster evicts nothing while expiry is suspended, so it may have the source's policy. */
export async function describeEviction(store: Store): Promise<string | undefined> {
  if (store.topology.kind === "sherd") return undefined;
  const info = new Info(await askTarget(store, "INFO", "memory"));
  return describePolicy(info.integer("maxmemory"), info.field("maxmemory_policy"));
}

/** Returns a sentence if a sherd cluster may have lost writes, or has lost a setting that protects its keys. */
export async function describeLostProtection(
  store: Store,
  { held, history }: StandbyCheckpoint,
): Promise<string | undefined> {
  const map = await currentMapOf(store);
  const { readOnly, maxDataSize, maxmemoryPolicy } = clusterSettingsOf(map);
  // Turning the setting off also removes `standby`, and turning it on again does not restore that.
  if (!readOnly || map.standby === undefined)
    return "Its setting read-only was turned off, so clients may have written to it.";
  if (!isDeepStrictEqual(history, identityOf(map).history))
    return "It has been recovered or has skipped a command, so it may have lost writes.";
  if (held !== "suspended") return describePolicy(maxDataSize, maxmemoryPolicy);
  return describeLostSuspension(store, { only: undefined }, held);
}
