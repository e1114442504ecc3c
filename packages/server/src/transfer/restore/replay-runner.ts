import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type LogRun, Replay, type StoreTask } from "../../core/archive/index.ts";
import { SherdError, TICK_MS } from "../../core/base/index.ts";
import type { LuaRuntimes } from "../../core/execution/scripting/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { freeBytesOf } from "../../platform/free-space.ts";
import { describeSize } from "../../terminal/output.ts";
import type { Progress } from "../../terminal/progress.ts";
import type { GroupRows } from "../archive/types.ts";
import { newLua } from "../data/index.ts";
import { type Cleanups, openScratchStore, runCleanups, runTask, type ScratchStore } from "../scratch/index.ts";

const ROW_CACHE_BYTES: number = 128 * 1024 * 1024;
/** SSTables and chunks are compressed differently, so a base is refused only if less than this share of it fits. */
const ROOM_SHARE_MIN: number = 3 / 4;

type OpenStore = (cleanups: Cleanups) => Promise<ScratchStore>;

export interface ReplayOptions {
  /** Once this returns true, the work fails soon. */
  readonly isInterrupted: () => boolean;
  /** Is called at the start of each phase. */
  readonly startProgress?: ((label: string, total: number | undefined) => Progress) | undefined;
}

/** Feeds chunks and runs to replays, with progress and interruption. The caller must call `close`. */
export class ReplayRunner {
  readonly #options: ReplayOptions;
  readonly #openStore: OpenStore;
  readonly #cleanups: Cleanups = [];
  readonly #stores: ScratchStore[] = [];
  readonly #lua: LuaRuntimes = newLua();

  constructor(options: ReplayOptions, openStore: OpenStore = (cleanups) => openScratchStore("restore", cleanups)) {
    this.#openStore = openStore;
    this.#options = options;
  }

  readonly checkInterrupt = (): void => {
    if (this.#options.isInterrupted()) throw new SherdError("SHERD_INTERRUPTED", "The replay was stopped.");
  };

  run<Result>(task: StoreTask<Result>): Promise<Result> {
    return runTask(task, this.checkInterrupt);
  }

  /** Loads a base into a scratch store of its own. */
  async load(map: ClusterMap, base: readonly GroupRows[]): Promise<{ replay: Replay; scratch: ScratchStore }> {
    const scratch = await this.#openStore(this.#cleanups);
    mustHaveRoom(scratch.path, base);
    const { env, store } = scratch;
    this.#stores.push(scratch);
    store.limitCache(ROW_CACHE_BYTES);
    // Ticks delete the rows of flushed databases.
    const ticks = setInterval(() => store.tick(), TICK_MS).unref();
    this.#cleanups.push(() => clearInterval(ticks));
    const replay = new Replay({ env, store, lua: this.#lua, map });
    const progress = this.#options.startProgress?.("loading the base (chunks)", undefined);
    let chunks = 0;
    try {
      for (const rows of base) {
        const loader = await this.run(replay.load(rows.group));
        for await (const chunk of rows.chunks()) {
          await this.run(loader.add(chunk));
          chunks += 1;
          progress?.update(chunks);
        }
        await this.run(loader.end());
      }
    } finally {
      progress?.stop();
    }
    return { replay, scratch };
  }

  /** Makes one pass over the log, and returns the number of its entries. */
  async forEachRun(
    label: string,
    total: number | undefined,
    runs: AsyncIterable<LogRun>,
    visit: (run: LogRun) => Promise<void> | void,
  ): Promise<number> {
    const progress = this.#options.startProgress?.(label, total);
    let entries = 0;
    try {
      for await (const run of runs) {
        await visit(run);
        entries += run.entries.length;
        progress?.update(entries);
        // This lets the stores evict and flush, and lets signals arrive.
        for (const { store } of this.#stores) store.runIteration();
        await setImmediate();
        this.checkInterrupt();
      }
    } finally {
      progress?.stop();
    }
    return entries;
  }

  close(): Promise<void> {
    return runCleanups(this.#cleanups);
  }
}

/** Without this check, a large restore would fail only after it has filled the disk. */
function mustHaveRoom(path: string, base: readonly GroupRows[]): void {
  const baseBytes = base.reduce((sum, { bytes = 0 }) => sum + bytes, 0);
  const stats = statfsSync(path);
  const freeBytes = freeBytesOf(path, stats);
  // Some file systems report no size.
  if (stats.blocks === 0 || freeBytes >= baseBytes * ROOM_SHARE_MIN) return;
  const detail = `The archive's base has ${describeSize(baseBytes)}, but ${dirname(path)} has only ${describeSize(freeBytes)} free.`;
  throw new SherdError("SHERD_DISK_FULL", detail, { advice: "Set TMPDIR to a directory with space for all data." });
}
