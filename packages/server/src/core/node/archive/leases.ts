import { type GroupId, type Index, META_GROUP } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { err, OK, type Reply } from "../../execution/commands/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";

/** A lease ends this long after its last renewal. The WAL's limits bound its size. */
export const ARCHIVE_LEASE_MS = 3_600_000;
/** An archiver counts as making progress for this long after it has stored entries or read a part of a base. */
export const ARCHIVE_PROGRESS_MS = 180_000;
export const ARCHIVE_LEASES_MAX = 8;
/** An archiver counts as active or waiting for this long after its last message. */
export const ARCHIVER_SILENT_MS = 10_000;
/** Further archivers that wait are not counted. */
const WAITING_MAX = 64;
/** After the first renewal, a restarted node waits this long for the renewals of other archives. */
export const OTHER_LEASES_WAIT_MS = 30_000;
/** The cluster map gets the restorable time when that has advanced by this much. */
export const RECORD_INTERVAL_MS = 600_000;
/** A restorable time that is further ahead of the clock is ignored, because it would hide a stopped archiver. */
const CLOCK_AHEAD_MS_MAX = 60_000;

const TOO_MANY = err(
  `${ARCHIVE_LEASES_MAX} archives have had a lease in the last hour. Stop one, and send SHERD.ARCHIVE FORGET`,
);

interface LeaseDependencies {
  readonly env: Pick<Env, "monotonicMs" | "wallMs" | "log">;
  readonly log: Pick<Log, "pinForArchive">;
  readonly map: Pick<LocalMap, "current" | "onChange">;
  readonly mapChanges: Pick<MapChanges, "edit">;
}

export interface ArchiverCounts {
  readonly active: number;
  readonly waiting: number;
}

interface Lease {
  readonly keepFrom: ReadonlyMap<GroupId, Index>;
  readonly untilMs: number;
  readonly progressedMs: number;
}

/**
 * Keeps the entries in the WAL that archivers have not stored yet, and knows each archive's newest restorable time. Both
 * are in memory. The cluster map has an occasional copy of the times, so that a restarted node knows of all archives,
 * including those whose archiver has stopped.
 */
export class ArchiveLeases {
  readonly #deps: LeaseDependencies;
  readonly #leases: Map<string, Lease> = new Map();
  /** When each waiting archiver has last said so. */
  readonly #waitingMs: Map<string, number> = new Map();
  /** All entries are kept until this time, because an archiver may not have reached this node yet. */
  #keepsAllUntilMs: number | undefined;
  /** The restorable times of the archives that have a lease or are in the map. */
  readonly #timesMs: Map<string, number> = new Map();
  #timesInMapMs: ReadonlyMap<string, number> = new Map();
  #isRecording = false;
  #baseReadMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LeaseDependencies) {
    this.#deps = deps;
    deps.log.pinForArchive((group, archivers) =>
      archivers === "all" ? this.firstKept(group) : this.firstPinned(group),
    );
    deps.map.onChange((map) => this.#onMap(map));
    this.#onMap(deps.map.current);
  }

  /** The newest restorable time of each archive, which is 0 if it has none yet. */
  get restorableTimesMs(): number[] {
    return [...this.#timesMs.values()].map((timeMs) => this.#unlessInFuture(timeMs));
  }

  /** The numbers of running archivers. One that renews a lease is active, although it may be unable to store anything. */
  get archivers(): ArchiverCounts {
    const sinceMs = this.#deps.env.monotonicMs() - ARCHIVER_SILENT_MS;
    const active = [...this.#leases.values()].filter(({ untilMs }) => untilMs - ARCHIVE_LEASE_MS > sinceMs).length;
    return { active, waiting: this.#waitingMs.size };
  }

  /** An archiver that waits only gets counted. It keeps no entries, and shows no archive and no time. */
  setWaiting(id: string, isWaiting: boolean): void {
    this.#waitingMs.delete(id);
    if (isWaiting && this.#waitingMs.size < WAITING_MAX) this.#waitingMs.set(id, this.#deps.env.monotonicMs());
  }

  /** Returns the first index that an archive needs, or infinity. */
  firstKept(group: GroupId): number {
    let first = Number.POSITIVE_INFINITY;
    if (group === META_GROUP) return first;
    if (this.#keepsAllUntilMs !== undefined) return 0;
    for (const { keepFrom } of this.#leases.values()) first = Math.min(first, keepFrom.get(group) ?? 0);
    return first;
  }

  /** Like `firstKept`, but only for the archivers that make progress. */
  firstPinned(group: GroupId): number {
    let first = Number.POSITIVE_INFINITY;
    if (group === META_GROUP) return first;
    for (const { keepFrom, progressedMs } of this.#leases.values()) {
      if (this.#deps.env.monotonicMs() - progressedMs < ARCHIVE_PROGRESS_MS)
        first = Math.min(first, keepFrom.get(group) ?? 0);
    }
    return first;
  }

  /** A chunk of a base was read. That request names no lease, so it counts for each one that is renewed afterwards. */
  onBaseRead(): void {
    this.#baseReadMs = this.#deps.env.monotonicMs();
  }

  /** Replaces the lease of this name. It covers all entries of the groups that `keepFrom` lacks. */
  renew(name: string, keepFrom: ReadonlyMap<GroupId, Index>, restorableToMs: number | "withdrawn" | undefined): Reply {
    if (this.#leases.size >= ARCHIVE_LEASES_MAX && !this.#leases.has(name)) return TOO_MANY;
    const nowMs = this.#deps.env.monotonicMs();
    const before = this.#leases.get(name);
    const hasAdvanced = [...keepFrom].some(([group, from]) => from > (before?.keepFrom.get(group) ?? from));
    const progressedMs = hasAdvanced ? nowMs : Math.max(before?.progressedMs ?? this.#baseReadMs, this.#baseReadMs);
    this.#leases.set(name, { keepFrom, untilMs: nowMs + ARCHIVE_LEASE_MS, progressedMs });
    if (this.#keepsAllUntilMs !== undefined)
      this.#keepsAllUntilMs = Math.min(this.#keepsAllUntilMs, nowMs + OTHER_LEASES_WAIT_MS);
    if (restorableToMs === "withdrawn") {
      this.#timesMs.set(name, 0);
      this.#record(name, 0, (recordedMs) => recordedMs === 0);
    } else {
      const timeMs = this.#advance(name, restorableToMs);
      this.#record(name, timeMs, (recordedMs) => timeMs < this.#unlessInFuture(recordedMs) + RECORD_INTERVAL_MS);
    }
    return OK;
  }

  /** Removes all archives from the cluster map, which ends the leases on all nodes. */
  forget(done: (reply: Reply) => void): void {
    this.#deps.mapChanges.edit(
      (map) => (map.archives === undefined ? undefined : { expected: map.version, archives: null }),
      done,
    );
  }

  tick(nowMs: number): void {
    if (this.#keepsAllUntilMs !== undefined && nowMs >= this.#keepsAllUntilMs) this.#keepsAllUntilMs = undefined;
    for (const [id, saidMs] of this.#waitingMs) if (nowMs - saidMs >= ARCHIVER_SILENT_MS) this.#waitingMs.delete(id);
    for (const [name, { untilMs }] of this.#leases) {
      if (nowMs < untilMs) continue;
      this.#leases.delete(name);
      if (!this.#timesInMapMs.has(name)) this.#timesMs.delete(name);
      this.#deps.env.log("warn", "an archiver has not renewed its lease, so the WAL no longer keeps entries for it", {
        lease: name,
      });
    }
  }

  #unlessInFuture(timeMs = 0): number {
    return timeMs > this.#deps.env.wallMs() + CLOCK_AHEAD_MS_MAX ? 0 : timeMs;
  }

  #advance(name: string, timeMs: number | undefined): number {
    const newestMs = Math.max(this.#unlessInFuture(this.#timesMs.get(name)), this.#unlessInFuture(timeMs));
    this.#timesMs.set(name, newestMs);
    return newestMs;
  }

  /** After a failure, the next renewal tries again. Beyond the limit, the least recently recorded archive is dropped. */
  #record(name: string, timeMs: number, isCurrent: (recordedMs: number) => boolean): void {
    const isDue = ({ archives = [] }: ClusterMap): boolean =>
      !archives.some(([other, ms]) => other === name && isCurrent(ms));
    const updated = ({ archives = [] }: ClusterMap) =>
      [...archives.filter(([other]) => other !== name), [name, timeMs] as const].slice(-ARCHIVE_LEASES_MAX);
    if (this.#isRecording || !isDue(this.#deps.map.current)) return;
    this.#isRecording = true;
    this.#deps.mapChanges.edit(
      (map) => (isDue(map) ? { expected: map.version, archives: updated(map) } : undefined),
      () => {
        this.#isRecording = false;
      },
    );
  }

  #onMap({ archives = [] }: ClusterMap): void {
    const before = this.#timesInMapMs;
    this.#timesInMapMs = new Map(archives);
    for (const name of [...before.keys()].filter((one) => !this.#timesInMapMs.has(one))) {
      this.#leases.delete(name);
      this.#timesMs.delete(name);
    }
    for (const [name, timeMs] of archives) {
      // A withdrawal also reaches the nodes that the archiver does not.
      if (timeMs === 0 && (before.get(name) ?? 0) > 0) this.#timesMs.set(name, 0);
      else this.#advance(name, timeMs);
    }
    if (archives.length === 0) this.#keepsAllUntilMs = undefined;
    else if (before.size === 0 && this.#leases.size === 0)
      this.#keepsAllUntilMs = this.#deps.env.monotonicMs() + ARCHIVE_LEASE_MS;
  }
}
