import { META_GROUP, rulesAt, type Slot, slot as toSlot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { type CommandSpec, RETHROW } from "../commands/index.ts";
import { type ScriptDependencies, ScriptTexts, ShardScripts, StoredLibraries } from "../scripting/index.ts";
import { AppliedState } from "./applied.ts";
import { LookAhead } from "./cache-misses/look-ahead.ts";
import { Prefetcher } from "./cache-misses/prefetcher.ts";
import { RestartTracker } from "./cache-misses/restart-tracker.ts";
import { Databases } from "./keyspace/databases.ts";
import { KeyCounts } from "./keyspace/key-counts.ts";
import type { KeyspaceStatistics } from "./keyspace/keyspace-statistics.ts";
import { SizeMeter } from "./keyspace/size-meter.ts";
import { LevelState } from "./level-state.ts";
import { COMMAND_LIMITS } from "./limits/command-limits.ts";
import { CPU_PREFETCH_SHARD_KEYS_MIN } from "./limits/limits.ts";
import { readLimitsWithShare, WHOLE_SHARE } from "./limits/memory-share.ts";
import { SlotOwnership } from "./moves/ownership.ts";
import { KeyNotifier } from "./notifications/key-notifier.ts";
import { RowContext } from "./rows/row-context.ts";
import type { CommandState } from "./running/command-state.ts";
import { ShardLibraries } from "./running/shard-libraries.ts";
import { LockingBatch } from "./two-phase/locking-batch.ts";
import { ParticipantState } from "./two-phase/participant-state.ts";
import type { ShardLimits } from "./types.ts";

/** Loads a shard's in-memory state from its system rows, and connects the parts. Features load their own rows. */
export function loadState(
  env: Env,
  keyspace: Keyspace,
  commands: (opcode: number) => CommandSpec | undefined,
  statistics: KeyspaceStatistics,
  limits: ShardLimits,
  dependencies: ScriptDependencies | undefined,
): CommandState {
  const row = (name: string): Uint8Array | undefined => keyspace.system(name);
  const firstOwnerOf = dependencies?.shardOf ?? (() => keyspace.group);
  const ownership: SlotOwnership = new SlotOwnership(
    row,
    (slot) => firstOwnerOf(slot) === keyspace.group,
    () => state.context.pages.seedsOf(toSlot(0)),
  );
  const counts = new KeyCounts((slot) => ownership.excludes(slot));
  const level = LevelState.read(row, `shard ${keyspace.group}`);
  const databases = new Databases();
  const texts = new ScriptTexts(() => rulesAt(level.current).evictsLoadedScripts, limits.loadedScriptsMax);
  counts.load(keyspace.systemNames(""), row);
  databases.load(row(Databases.row));
  texts.load(keyspace.systemNames(ScriptTexts.rowPrefix), row);
  // Once slots have moved between shards, this shard knows only whether it owns a slot, and not which other shard
  // does. META_GROUP, which owns no slots, then serves as a placeholder for "another shard".
  const shardOf = (slot: Slot) =>
    ownership.hasTakenPartInMove ? (ownership.excludes(slot) ? META_GROUP : keyspace.group) : firstOwnerOf(slot);
  const scripts = new ShardScripts(
    dependencies && { ...dependencies, shardOf },
    texts,
    new ShardLibraries(() => state),
  );
  const cpuPrefetchShardKeysMin = limits.cpuPrefetchShardKeysMin ?? CPU_PREFETCH_SHARD_KEYS_MIN;
  let lookAhead: LookAhead | undefined;
  const state: CommandState = {
    keyspace,
    applied: AppliedState.read(row),
    level,
    counts,
    databases,
    context: new RowContext(env, keyspace, counts, databases, scripts, dependencies?.meter),
    limits: limits.command ?? COMMAND_LIMITS,
    readLimits: readLimitsWithShare(
      limits.command ?? COMMAND_LIMITS,
      limits.memoryShare ?? WHOLE_SHARE,
      limits.replies?.readBytesMax,
    ),
    ownership,
    participant: new ParticipantState(keyspace, (id) => new LockingBatch(id, databases, (bytes) => env.latin1(bytes))),
    readBytesMax: limits.replies?.readBytesMax ?? Number.POSITIVE_INFINITY,
    scripts,
    texts,
    libraries: new StoredLibraries(keyspace),
    onScriptEffect: dependencies?.onEffect,
    onMessage: dependencies?.onMessage,
    exceptions: dependencies?.exceptions ?? RETHROW,
    statistics,
    size: new SizeMeter(() => state),
    lookAhead: (entries) => {
      lookAhead ??= new LookAhead(env, state, commands, dependencies && { lua: dependencies.lua, shardOf });
      return lookAhead.run(entries);
    },
    newRestartTracker: () => new RestartTracker(env, limits.blockingReadsFromWorkBytes),
    prefetcher: new Prefetcher(env, keyspace, commands, databases, () => counts.total >= cpuPrefetchShardKeysMin),
  };
  if (limits.paging !== undefined) state.context.pages.level3Paging = limits.paging;
  state.context.pages.ownership = ownership;
  const sink = dependencies?.events;
  state.context.notifier = new KeyNotifier(sink && { sink, group: keyspace.group, applied: state.applied, level });
  return state;
}
