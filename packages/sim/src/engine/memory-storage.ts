import type { Engine } from "sherd/core/env";
import type { BadContents, SimDisk } from "../disk/index.ts";
import type { Random } from "../world/index.ts";
import { MemoryEngine, type MemoryImage } from "./memory-engine.ts";
import type { EngineHost, Rows, Storage } from "./storage.ts";

/** The engine moves its log into tables after this many write batches. LevelDB may keep thousands of small ones. */
const BATCHES_PER_LOG = [4, 1_000] as const;
const TOMBSTONES_PER_STEP = [2, 16] as const;
const ROWS_PER_TABLE = 16;
/** Roughly the rows of one SSTable block. */
const LOST_ROWS_MAX = 50;

/** A fast engine that keeps its rows in memory. */
export class MemoryStorage implements Storage {
  readonly #disk: SimDisk;
  readonly #random: Random;
  #image: MemoryImage | undefined;
  #engine: MemoryEngine | undefined;
  #batchesPerLog = 1;

  constructor(disk: SimDisk, random: Random) {
    this.#disk = disk;
    this.#random = random;
  }

  open({ random, engineMs, hasShortRangeSteps }: EngineHost): Engine {
    const schedule = (run: () => void): void => this.#disk.request(random.between(...engineMs), run);
    this.#batchesPerLog = this.#random.pick(BATCHES_PER_LOG);
    this.#engine = new MemoryEngine(schedule, this.#image, this.#batchesPerLog);
    if (hasShortRangeSteps === true) this.#engine.tombstonesPerStep = random.pick(TOMBSTONES_PER_STEP);
    this.#engine.rowsPerTable = ROWS_PER_TABLE;
    return this.#engine;
  }

  crash(_kind: "process" | "power", isLogCorrupt: boolean): void {
    // Everything after the corrupt record is lost.
    const lost = isLogCorrupt ? 1 + this.#random.below(this.#batchesPerLog) : 0;
    this.#image = this.#engine?.crash(lost) ?? this.#image;
    this.#engine = undefined;
  }

  rows(): Rows {
    return this.#image?.rows ?? new Map();
  }

  /** Replaces the rows that the next process finds. Used by deliberate bugs. */
  replace(rows: Rows): void {
    this.#image = { ...this.#image, rows };
  }

  flipBit(random: Random): boolean {
    if (this.#engine !== undefined) return this.#engine.flipBit(() => random.u32());
    const engine = new MemoryEngine(() => {}, this.#image);
    const flipped = engine.flipBit(() => random.u32());
    this.#image = engine.crash();
    return flipped;
  }

  loseRows(random: Random): boolean {
    return this.#engine?.loseRows(() => random.u32(), LOST_ROWS_MAX) ?? false;
  }

  /** This engine has no files, and stands for one that detects every bad block. */
  spoilBlock(_contents: BadContents, random: Random): boolean {
    return this.loseRows(random);
  }

  copy(): (target: Storage) => void {
    const image = this.#engine?.copy() ?? this.#image;
    return (target) => {
      (target as MemoryStorage).#image = image;
    };
  }

  clear(): void {
    this.#image = undefined;
  }
}
