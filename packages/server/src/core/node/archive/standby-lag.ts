import type { Env } from "../../env/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";

/** The cluster map gets the standby's time when that has advanced by this much. */
const RECORD_INTERVAL_MS = 30_000;
/** A time that is further ahead of the clock is ignored, because it would hide a stopped follower. */
const CLOCK_AHEAD_MS_MAX = 60_000;

export interface StandbyStatus {
  /** The age of the standby's data, or the time since its initial load began. */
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

  /** `timeMs` is 0 during a load. If the map cannot be changed, the next report tries again. */
  report(timeMs: number): void {
    const { env, map, mapChanges } = this.#deps;
    const nowMs = Math.floor(env.wallMs());
    if (timeMs > nowMs + CLOCK_AHEAD_MS_MAX) return;
    this.#reportedMs = timeMs;
    const isLoading = timeMs === 0;
    const isDue = ({ standby }: ClusterMap): boolean => {
      if (standby === undefined) return false;
      if (standby.isLoading || isLoading) return standby.isLoading !== isLoading;
      return timeMs < standby.timeMs || timeMs >= standby.timeMs + RECORD_INTERVAL_MS;
    };
    if (this.#isRecording || !isDue(map.current)) return;
    this.#isRecording = true;
    const standby = { timeMs: isLoading ? nowMs : timeMs, isLoading };
    mapChanges.edit(
      (current) => (isDue(current) ? { expected: current.version, standby } : undefined),
      () => {
        this.#isRecording = false;
      },
    );
  }
}
