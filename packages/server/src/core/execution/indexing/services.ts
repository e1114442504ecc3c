import type { Env } from "../../env/index.ts";
import { Stemmers } from "../../search/index.ts";
import { newVectorKernel, type VectorKernel } from "../../segments/index.ts";
import type { Keyspace, Store } from "../../storage/store/index.ts";
import { LongSearches } from "../admission/index.ts";
import type { ExceptionHandler } from "../commands/index.ts";
import type { DocumentSource } from "../state-machine/index.ts";
import { INDEX_LIMITS, type IndexLimits } from "./limits.ts";
import { Permits } from "./permits.ts";
import { TailBudget } from "./tail-budget.ts";
import type { TaskServices } from "./task.ts";

/** Further searches wait before they begin. */
const RUNNING_SEARCHES_MAX = 128;
/** However many indexes share the memory, a tail may have this size. Smaller ones would need too many merges. */
const TAIL_BYTES_MIN: number = 128 * 1024;

export interface IndexingCounts {
  /** The memory of the running searches. */
  readonly searchBytes: number;
  /** How often a search has begun again. */
  readonly restarts: number;
  /** For how long searches have paused applying in order to get their views. */
  readonly pausedMs: number;
  /** How often an index was discarded after an error. */
  readonly discards: number;
}

/** What all indexes of a node share. */
export class IndexResources implements IndexingCounts {
  readonly limits: IndexLimits;
  readonly readModule: (file: string) => Uint8Array;
  readonly stemmers: Stemmers;
  /** A merge on disk needs memory and free space for its output. With two, a small one need not wait for a large one. */
  readonly merges: Permits = new Permits(2);
  readonly searches: Permits = new Permits(RUNNING_SEARCHES_MAX);
  readonly longSearches: LongSearches;
  readonly tailBudget: TailBudget;
  /** The indexes whose tails are not empty. */
  readonly tails: Set<object> = new Set();
  /** The memory of all marked keys. */
  markBytes = 0;
  searchBytes = 0;
  /** What the row cache can spare for searches. Beyond that, large ones run one at a time. */
  sharedSearchBytes: number = Number.POSITIVE_INFINITY;
  /** The part of `searchBytes` that `OldRows` holds. */
  oldRowBytes = 0;
  /** The replicas that have old rows. */
  readonly oldRowHolders: Set<{ readonly bytes: number; dropOldest(): void }> = new Set();
  restarts = 0;
  pausedMs = 0;
  discards = 0;
  #vectorKernel: VectorKernel | undefined;

  constructor(readModule: (file: string) => Uint8Array, limits: IndexLimits = INDEX_LIMITS) {
    this.readModule = readModule;
    this.stemmers = new Stemmers(readModule);
    this.limits = limits;
    this.longSearches = new LongSearches(limits);
    this.tailBudget = new TailBudget(limits);
  }

  readonly vectorKernel = (): VectorKernel => {
    this.#vectorKernel ??= newVectorKernel(this.readModule);
    return this.#vectorKernel;
  };

  /** The size at which a tail is written to disk. */
  get tailBytes(): number {
    const { tailBytes, allTailsBytes } = this.limits;
    return Math.min(tailBytes, Math.max(TAIL_BYTES_MIN, allTailsBytes / Math.max(1, this.tails.size)));
  }
}

/** What indexes need of their node. */
export interface IndexingNode extends TaskServices {
  readonly env: Env;
  readonly store: Pick<Store, "indexes" | "scanKeys" | "flush">;
  readonly exceptions: ExceptionHandler;
  readonly indexing: IndexResources;
  isDiskNearlyFull(): boolean;
}

/** The replica whose keys are indexed. */
export interface IndexedShard {
  readonly node: IndexingNode;
  readonly keyspace: Keyspace;
  readonly source: DocumentSource;
  /** Lets the replica propose and apply entries, for which it may have waited. */
  wake(): void;
}
