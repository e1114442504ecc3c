import { META_GROUP } from "sherd/core/base";
import { type Cause, type FaultRecord, failsItsPlace, type Period } from "../evidence/index.ts";

export const SERVES = "a shard serves within 5 s once it has a working quorum";
export const WAIT_MS_MAX = 5_000;
/** A wait without an excuse is suspect after this time, which a failover stays below. */
export const SUSPECT_MS = 2_000;
/** A node takes a silent link for dead after this time, and only then dials through a relay. */
const LINK_TIMEOUT_MS = 5_000;
/** A write waits its turn behind batches that read from a slow engine for at most this long. */
const BEHIND_BATCHES_MS_MAX = 15_000;

/** The counters of the seconds for which shards were probed, and of those in which a wait would have had no excuse. */
export const SECONDS = {
  probed: "availability: seconds probed",
  guarded: "availability: seconds without an excuse for 2 s",
  judged: "availability: seconds without an excuse for 5 s",
} as const;

/** A period in which a write to the group through the host was not served. */
export interface Wait extends Period {
  readonly host: string;
  readonly group: number;
  /** When the write was first sent. */
  readonly sinceMs?: number | undefined;
  /** When the write in flight was sent, which may be before the period. */
  readonly sentMs?: number | undefined;
}

/** Returns the causes that excuse the wait. If there are none, the write should have been served. */
export function excusesOf(record: FaultRecord, wait: Wait): readonly Cause[] {
  const outage = record.causesOfOutage(wait);
  if (outage.length > 0) return outage;
  const { fromMs, untilMs } = wait;
  const causes = record.during(wait);
  const unloaded = causes
    .filter(({ kind, place }) => kind === "users not loaded" && place.host === wait.host)
    .flatMap((cause) => outageOfMetaGroup(record, wait, cause));
  if (unloaded.length > 0) return unloaded;
  // A new cluster serves nothing before every group has raised its level.
  const forming = causes
    .filter(({ kind, place }) => kind === "cluster forming" && place.host === wait.host)
    .flatMap((cause) => record.causesOfOutage({ fromMs, untilMs: Math.min(untilMs, cause.untilMs) }));
  if (forming.length > 0) return forming;
  const overloads = causes.filter(({ kind }) => kind === "leader overloaded");
  const delays = [
    ...overloads,
    ...causes.filter(({ kind, place }) => kind === "former leader lags" && place.host === wait.host),
  ].filter(({ place }) => place.group === wait.group);
  if (delays.length > 0) return delays;
  const leaders = causes.filter(({ kind }) => kind === "leading");
  const own = leaders.filter(({ place }) => place.group === wait.group);
  const links = faultyLinksTo(record, own, [wait.host], wait);
  // A write that has met a lock goes to the coordinator, and waits in its queue even after that lock has ended.
  const locks = record
    .during({ fromMs: Math.min(fromMs, wait.sentMs ?? fromMs), untilMs })
    .filter(({ kind, place }) => kind === "keys locked" && place.group === wait.group);
  if (links.length > 0 || locks.length === 0) return links;
  // A lock lasts until the coordinator and the batch's other shards have done their parts.
  const hosts = leaders.flatMap(({ place }) => place.host ?? []);
  const mayQueue = untilMs - (wait.sinceMs ?? fromMs) <= BEHIND_BATCHES_MS_MAX;
  const elsewhere = [
    ...record.causesOfOutage({ fromMs, untilMs }),
    ...faultyLinksTo(record, leaders, hosts, wait),
    ...overloads,
    ...causes.filter(({ kind }) => kind === "message lost" || (mayQueue && kind === "slow reads under locks")),
  ];
  return elsewhere.length === 0 ? [] : [...locks, ...elsewhere];
}

/** Returns the causes that have kept the client's node from the meta group while it needed that group. */
function outageOfMetaGroup(record: FaultRecord, { host, fromMs, untilMs }: Wait, need: Period): readonly Cause[] {
  const period = { fromMs: Math.max(fromMs, need.fromMs), untilMs: Math.min(untilMs, need.untilMs) };
  const leaders = record.during(period).filter(({ kind, place }) => kind === "leading" && place.group === META_GROUP);
  return [
    ...record.causesOfOutage({ ...period, host, group: META_GROUP }),
    ...faultyLinksTo(record, leaders, [host], period),
  ];
}

/**
 * Returns the faults of the links between the hosts and the leaders. A leader can keep its quorum over slow and lossy
 * links, and requests then have to take them. A cut link counts only if the leader has a working quorum without it.
 */
function faultyLinksTo(
  record: FaultRecord,
  leaders: readonly Cause[],
  hosts: readonly string[],
  { fromMs, untilMs }: Period,
): Cause[] {
  const faults = record
    .during({ fromMs, untilMs })
    .filter(({ kind, place }) => place.to !== undefined && (failsItsPlace(kind) || kind === "message lost"))
    .filter((cause) => cause.kind !== "link cut" || cause.fromMs + LINK_TIMEOUT_MS >= fromMs);
  return leaders.flatMap((leading) => {
    const { host: leader, group } = leading.place;
    const joins = (one = "", other = ""): boolean => one === leader && hosts.includes(other);
    return faults.filter(({ place: { host, to }, ...fault }) => {
      const atMs = Math.max(fromMs, fault.fromMs, leading.fromMs);
      if (atMs > Math.min(fault.untilMs, leading.untilMs) || !(joins(host, to) || joins(to, host))) return false;
      if (fault.kind !== "link cut") return true;
      return record.causesOfOutage({ fromMs: atMs, untilMs: atMs, group, host: leader }).length === 0;
    });
  });
}
