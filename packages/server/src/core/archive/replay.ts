import { firstLevelOf, type GroupId, type Lsn, replicaId, SLOT_COUNT } from "../base/index.ts";
import { type CommandGate, joiningSystemRows, newShardRows } from "../execution/state-machine/index.ts";
import { BOOTSTRAP } from "../raft/index.ts";
import { isSkipped, shardInfoOf } from "../replication/cluster/index.ts";
import type { IncomingSnapshot, Keyspace } from "../storage/store/index.ts";
import { Cut } from "./cut.ts";
import { cannotReplay } from "./replay-error.ts";
import { type ReplayDependencies, ReplayedGroup } from "./replayed-group.ts";
import { type StoreTask, waitFor } from "./store-task.ts";
import type { LogRun, RestorePoint } from "./types.ts";

/** Loads one group of a base. */
export interface GroupLoader {
  add(chunk: Uint8Array): StoreTask;
  end(): StoreTask;
}

/** Looks at the groups of a replay between their commands. */
export interface ReplayObserver {
  /** Is called for each group that is opened from now on. */
  opened(group: ReplayedGroup): void;
  /** Whether `pause` must run before the group's next command. It must be false afterwards. */
  pausesAt(group: ReplayedGroup, lsn: Lsn): boolean;
  pause(group: ReplayedGroup): StoreTask;
}

/**
 * Rebuilds a cluster's groups in an empty store. The caller loads the base, lets a `Cut` scan the runs, applies the same
 * runs, and calls `finish`. Only one task may run at a time.
 */
export class Replay {
  readonly groups: Map<GroupId, ReplayedGroup> = new Map();
  /** A replay without an end replaces the map as the log goes on. */
  deps: ReplayDependencies;
  /** After a pause is due, `apply` returns early, and the caller must offer the entries again, as a mirror does. */
  observer: ReplayObserver | undefined;

  constructor(deps: ReplayDependencies) {
    this.deps = deps;
  }

  *load(group: GroupId): StoreTask<GroupLoader> {
    const empty = yield* this.#createKeyspace(group, joiningSystemRows());
    const incoming = yield* waitFor<IncomingSnapshot>((done) => this.deps.store.receiveSnapshot(empty, "base", done));
    const open = (): ReplayedGroup => this.#open(incoming.keyspace);
    return {
      *add(chunk) {
        if (!(yield* waitFor<boolean>((done) => incoming.add(chunk, done))))
          throw cannotReplay(`chunk ${incoming.chunks} of shard ${group} in the base is corrupt`);
      },
      *end() {
        yield* waitFor((done) => incoming.commit(done));
        open();
      },
    };
  }

  #createKeyspace(group: GroupId, rows: ReadonlyMap<string, Uint8Array>): StoreTask<Keyspace> {
    return waitFor((done) => this.deps.store.createKeyspace(group, replicaId(group), rows, done));
  }

  #open(keyspace: Keyspace): ReplayedGroup {
    const opened = new ReplayedGroup(this.deps, keyspace);
    this.groups.set(keyspace.group, opened);
    this.observer?.opened(opened);
    return opened;
  }

  /** Opens a shard that was created after the base. */
  *create(group: GroupId): StoreTask<ReplayedGroup> {
    const { map } = this.deps;
    // A shard that is not in the map has been removed again. It was used only at the coordinator's level.
    const coordinator = map.coordinator === undefined ? undefined : this.groups.get(map.coordinator);
    const { voters, level } = shardInfoOf(map, group)?.creation ?? {
      voters: [],
      level: coordinator?.machine.level ?? firstLevelOf("hasArchive"),
    };
    return this.#open(yield* this.#createKeyspace(group, newShardRows(voters, level)));
  }

  cutAt(point: RestorePoint): Cut {
    return new Cut(point, new Map(this.groups), this.deps.map.coordinator);
  }

  /** Applies the commands of a run that the group lacks and that the cut includes. */
  *apply({ group, entries }: Pick<LogRun, "group" | "entries">, cut: Pick<Cut, "includes">): StoreTask {
    const { map } = this.deps;
    if (!this.groups.has(group) && entries[0]?.index === BOOTSTRAP.index + 1) yield* this.create(group);
    const replayed = this.groups.get(group);
    // An empty shard may be removed while a base is copied. If any other shard is missing, its slots have no owner.
    if (replayed === undefined) return;
    const { applied } = replayed.machine;
    if (!cut.includes(replayed, applied.lsn)) return;
    if (this.observer?.pausesAt(replayed, applied.lsn) === true) yield* this.observer.pause(replayed);
    const missing = entries.filter(({ index }) => index > applied.index);
    if (missing.some(({ index }, at) => index !== applied.index + 1 + at))
      throw cannotReplay(`the log of shard ${group} has a gap after entry ${applied.index}`);
    const gate: CommandGate = (lsn) => {
      if (!cut.includes(replayed, lsn) || this.observer?.pausesAt(replayed, lsn) === true) return "stop";
      return isSkipped(map, group, lsn) ? "skip" : "run";
    };
    try {
      yield* replayed.applyAll(missing, gate);
    } catch (error) {
      throw replayed.hasThrown
        ? cannotReplay(`a command in entry ${applied.index + 1} of shard ${group} throws ${String(error)}`)
        : error;
    }
  }

  /** Applies the included batches that are still prepared, checks the result, and flushes. Returns the shards. */
  *finish(cut: Cut): StoreTask<ReplayedGroup[]> {
    const shards = [...this.groups.values()].filter(({ group }) => group !== this.deps.map.coordinator);
    for (const shard of shards) {
      const batch = cut.batchToCommit(shard);
      if (batch !== undefined) yield* shard.commit(batch);
      cut.check(shard);
    }
    checkOwners(shards);
    yield* waitFor((done) => this.deps.store.flush(done));
    return shards;
  }
}

export function checkOwners(shards: readonly ReplayedGroup[]): void {
  let next = 0;
  for (const { from, to } of shards.flatMap(({ slots }) => slots).sort((one, other) => one.from - other.from)) {
    if (from < next) throw cannotReplay(`slot ${from} has more than one owner`);
    if (from > next) break;
    next = to + 1;
  }
  if (next < SLOT_COUNT) throw cannotReplay(`slot ${next} has no owner`);
}
