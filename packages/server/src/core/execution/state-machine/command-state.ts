import type { Entry } from "../../raft/index.ts";
import type { RowToFetch } from "../../storage/store/index.ts";
import { type ExceptionHandler } from "../commands/index.ts";
import type { ScriptDependencies, ScriptTexts, ShardScripts, StoredLibraries } from "../scripting/index.ts";
import type { Databases } from "./databases.ts";
import type { ShardState } from "./feature.ts";
import type { KeyspaceStatistics } from "./keyspace-statistics.ts";
import type { LevelState } from "./level-state.ts";
import type { Prefetcher } from "./prefetcher.ts";
import type { RestartTracker } from "./restart-tracker.ts";
import type { SizeMeter } from "./size-meter.ts";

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
  /** The largest reply that this node builds for a read. */
  readonly readBytesMax: number;
  /** See `LookAhead.run`. */
  readonly lookAhead: (entries: Iterable<Entry>) => RowToFetch[];
  readonly newRestartTracker: () => RestartTracker;
}
