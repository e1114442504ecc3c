import type { Entry } from "../../../raft/index.ts";
import type { RowToFetch } from "../../../storage/store/index.ts";
import { type ExceptionHandler } from "../../commands/index.ts";
import type { ScriptDependencies, ScriptTexts, ShardScripts, StoredLibraries } from "../../scripting/index.ts";
import type { Prefetcher } from "../cache-misses/prefetcher.ts";
import type { RestartTracker } from "../cache-misses/restart-tracker.ts";
import type { ShardState } from "../feature.ts";
import type { Databases } from "../keyspace/databases.ts";
import type { KeyspaceStatistics } from "../keyspace/keyspace-statistics.ts";
import type { SizeMeter } from "../keyspace/size-meter.ts";
import type { LevelState } from "../level-state.ts";
import type { CommandLimits } from "../limits/command-limits.ts";

/** All of a shard's in-memory state that running a command needs. Simple features need only `ShardState`. */
export interface CommandState extends ShardState {
  readonly level: LevelState;
  readonly databases: Databases;
  readonly scripts: ShardScripts;
  /** The script cache. */
  readonly texts: ScriptTexts;
  readonly libraries: StoredLibraries;
  readonly onScriptEffect: ScriptDependencies["onEffect"] | undefined;
  readonly onMessage: ScriptDependencies["onMessage"];
  readonly exceptions: ExceptionHandler;
  readonly statistics: KeyspaceStatistics;
  readonly size: SizeMeter;
  readonly prefetcher: Prefetcher;
  /** The limits of a read outside the log, which follow this node's budget. */
  readonly readLimits: CommandLimits;
  /** The largest reply that this node builds for a read. */
  readonly readBytesMax: number;
  /** See `LookAhead.run`. */
  readonly lookAhead: (entries: Iterable<Entry>) => RowToFetch[];
  readonly newRestartTracker: () => RestartTracker;
}
