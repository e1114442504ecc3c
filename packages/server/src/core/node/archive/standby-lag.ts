import type { Env } from "../../env/index.ts";
import { noEffectError, OK, type Reply } from "../../execution/commands/index.ts";
import type { ClusterMap, MapEdit } from "../../replication/cluster/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";

/** The cluster map gets the standby's time when that has advanced by this much. */
const RECORD_INTERVAL_MS = 30_000;
/** A time that is further ahead of the clock is ignored, because it would hide a stopped follower. */
const CLOCK_AHEAD_MS_MAX = 60_000;

const OUTDATED = noEffectError(
  "TRYAGAIN",
  "Another connection has begun a load. Repeat the report if that load is complete",
);

export interface StandbyReport {
  /** The standby has its source's writes up to this Unix time. */
  readonly timeMs: number;
  readonly isDoubtful: boolean;
  /** A map version from before the report was sent. A delayed report must not end a load that began later. */
  readonly seenVersion: number;
}

export interface StandbyStatus {
  /** The age of the standby's data, or the time since its load began. */
  readonly lagMs: number;
  readonly isLoading: boolean;
}

interface LagDependencies {
  readonly env: Pick<Env, "wallMs">;
  readonly map: Pick<LocalMap, "current" | "onChange">;
  readonly mapChanges: Pick<MapChanges, "edit">;
}

/**
 * Knows how far a standby is behind its source. The follower reports a time instead of a lag, so the lag grows whatever
 * has stopped. The cluster map has an occasional copy of that time, for restarted nodes and those that get no reports.
 */
export class StandbyLag {
  readonly #deps: LagDependencies;
  #recorded: ClusterMap["standby"];
  /** The last report since `#recorded` changed, or 0. */
  #reportedMs = 0;
  #isRecording = false;

  constructor(deps: LagDependencies) {
    this.#deps = deps;
    this.#recorded = deps.map.current.standby;
    deps.map.onChange(({ standby }) => {
      if (standby?.timeMs !== this.#recorded?.timeMs) this.#reportedMs = 0;
      this.#recorded = standby;
    });
  }

  /** Undefined unless the cluster is a standby. */
  get status(): StandbyStatus | undefined {
    if (this.#recorded === undefined) return undefined;
    const { timeMs, isLoading } = this.#recorded;
    return { lagMs: Math.max(0, Math.floor(this.#deps.env.wallMs()) - (this.#reportedMs || timeMs)), isLoading };
  }

  /** Replies at once, unless the report ends a load or changes the doubt. */
  report(report: StandbyReport, done: (reply: Reply) => void): void {
    const { env, map, mapChanges } = this.#deps;
    const { timeMs, isDoubtful, seenVersion } = report;
    const isPlausible = timeMs <= env.wallMs() + CLOCK_AHEAD_MS_MAX;
    if (!changesState(map.current, report)) {
      if (isPlausible) this.#recordTime(timeMs);
      return done(OK);
    }
    let isOutdated = false;
    mapChanges.edit(
      (current) => {
        const { standby, version } = current;
        if (standby === undefined || !changesState(current, report)) return undefined;
        isOutdated = standby.loadVersion >= seenVersion;
        const changed = { ...standby, ...(isPlausible && { timeMs }), isLoading: false, isDoubtful };
        return isOutdated ? undefined : { expected: version, standby: changed };
      },
      (reply) => done(isOutdated ? OUTDATED : reply),
    );
  }

  /** If the map cannot be changed, the next report tries again. */
  #recordTime(timeMs: number): void {
    const { map, mapChanges } = this.#deps;
    this.#reportedMs = timeMs;
    const edit = ({ standby, version }: ClusterMap): MapEdit | undefined => {
      if (standby === undefined || standby.isLoading) return undefined;
      const isDue = timeMs < standby.timeMs || timeMs >= standby.timeMs + RECORD_INTERVAL_MS;
      return isDue ? { expected: version, standby: { ...standby, timeMs } } : undefined;
    };
    if (this.#isRecording || edit(map.current) === undefined) return;
    this.#isRecording = true;
    mapChanges.edit(edit, () => {
      this.#isRecording = false;
    });
  }
}

const changesState = ({ standby }: ClusterMap, { isDoubtful }: StandbyReport): boolean =>
  standby !== undefined && (standby.isLoading || (standby.isDoubtful === true) !== isDoubtful);
