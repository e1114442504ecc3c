import {
  type LogRun,
  Rehearsal,
  Replay,
  type ReplayedGroup,
  type RestorePoint,
  type StoreTask,
} from "sherd/core/archive";
import { assert, type GroupId, latin1, SherdError } from "sherd/core/base";
import type { LuaRuntimes } from "sherd/core/execution/scripting";
import type { ClusterMap } from "sherd/core/replication/cluster";
import { type KeyedRow, type KeyedRows, openStore, type Store } from "sherd/core/storage/store";
import { MemoryEngine } from "../engine/memory-engine.ts";
import { SimEnv } from "../node/env.ts";
import type { Sizes } from "../node/index.ts";
import { SimProcess } from "../node/process.ts";
import { Violation, World } from "../world/index.ts";
import type { Restored } from "./check.ts";
import { CHECKED_DATABASES } from "./ledger.ts";

/** The chunks of each group's snapshot. */
export type BaseRows = ReadonlyMap<GroupId, readonly Uint8Array[]>;

export interface RestoreInput {
  readonly map: ClusterMap;
  readonly base: BaseRows;
  readonly runs: readonly LogRun[];
}

const RESTORABLE = "a restorable point can be restored";
const WAIT_MS_MAX = 60_000;

/** Replays an archive into scratch stores. It has its own virtual time, so the cluster does not run meanwhile. */
export class Restore {
  readonly #world: World = new World(0n);
  readonly #lua: LuaRuntimes;
  readonly #sizes: Sizes;
  readonly #name: string;

  constructor(lua: LuaRuntimes, sizes: Sizes, name: string) {
    this.#lua = lua;
    this.#sizes = sizes;
    this.#name = name;
  }

  stateAt(input: RestoreInput, point: RestorePoint): Restored {
    return this.mustSucceed(() => {
      const restored = new Map(CHECKED_DATABASES.map((database) => [database, new Map<string, number>()]));
      for (const shard of this.replayTo(input, point).shards) this.#readValues(shard, restored);
      return restored;
    });
  }

  replayTo({ map, base, runs }: RestoreInput, point: RestorePoint): { store: Store; shards: ReplayedGroup[] } {
    const replay = this.load(map, base);
    const cut = replay.cutAt(point);
    for (const run of runs) cut.scan(run);
    cut.decide();
    for (const run of runs) this.complete(replay.apply(run, cut));
    return { store: replay.deps.store, shards: this.complete(replay.finish(cut)) };
  }

  /** Replays a base up to the next one, as `sherd backup --verify` does. */
  rehearse({ map, base, runs }: RestoreInput, next: BaseRows): void {
    const { differences } = this.mustSucceed(() => {
      const rehearsal = new Rehearsal(this.load(map, base), this.load(map, next));
      for (const run of runs) this.complete(rehearsal.apply(run));
      return this.complete(rehearsal.compare());
    });
    if (differences.length > 0)
      throw new Violation("a base and the logs give the next base", `${this.#name}: ${differences.join(", ")}`);
  }

  mustSucceed<Result>(work: () => Result): Result {
    try {
      return work();
    } catch (error) {
      throw error instanceof SherdError
        ? new Violation(RESTORABLE, `${this.#name}: ${error.message}`, { cause: error })
        : error;
    }
  }

  load(map: ClusterMap, base: BaseRows): Replay {
    const world = this.#world;
    const process = new SimProcess(this.#name, world, { ended() {}, mayEnd: () => false });
    const env = new SimEnv(world, process, { steadyRate: 1, steadyOffsetMs: 0, wallOffsetMs: 0 }, world.random);
    const engine = new MemoryEngine((run) => world.after(0, run));
    const store = this.#await<Store>((done) =>
      openStore(
        env,
        engine,
        { ...this.#sizes.store, overwritesFreedBlocks: true, fingerprintSeeds: [1, 2, 3, 4] },
        done,
      ),
    );
    env.pass = () => store.runIteration();
    const replay = new Replay({ env, store, lua: this.#lua, map });
    for (const [group, chunks] of base) {
      const loader = this.complete(replay.load(group));
      for (const chunk of chunks) this.complete(loader.add(chunk));
      this.complete(loader.end());
    }
    return replay;
  }

  #readValues(shard: ReplayedGroup, restored: ReadonlyMap<number, Map<string, number>>): void {
    const pinned = this.complete(shard.pinRows());
    for (const [database, values] of restored) {
      const stored = shard.machine.slotSource.databaseNumbers[database] as number;
      for (const { from, to } of shard.slots) {
        let last: KeyedRow | undefined;
        do {
          const [slots, after] = [{ from: last?.slot ?? from, to }, last?.key];
          const found = this.#await<KeyedRows | undefined>((done) => pinned.keys(stored, slots, after, done));
          assert(found !== undefined, "a scratch store keeps its rows");
          for (const { key, row } of found.rows) values.set(latin1(key), Number(latin1(row.payload)));
          last = found.complete ? undefined : found.rows.at(-1);
        } while (last !== undefined);
      }
    }
    pinned.close();
  }

  complete<Result>(task: StoreTask<Result>): Result {
    for (;;) {
      const step = task.next();
      if (step.done === true) return step.value;
      this.#await<void>(step.value);
    }
  }

  #await<Result>(start: (done: (result: Result) => void) => void): Result {
    const results: Result[] = [];
    start((result) => results.push(result));
    this.#world.runFor(WAIT_MS_MAX, () => results.length > 0);
    if (results.length === 0) throw new Violation(RESTORABLE, `${this.#name} waits for its store for ever`);
    return results[0] as Result;
  }
}
