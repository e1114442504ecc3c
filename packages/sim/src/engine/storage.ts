import type { Engine, Env } from "sherd/core/env";
import type { Database } from "sherd/platform/leveldb";
import type { BadContents } from "../disk/index.ts";
import type { Random } from "../world/index.ts";

export const ENGINE_KINDS = ["memory", "leveldb"] as const;
export type EngineKind = (typeof ENGINE_KINDS)[number];

/** Rows by key, in latin1. */
export type Rows = ReadonlyMap<string, Uint8Array>;

/** What the engine needs from its process. */
export interface EngineHost extends Pick<Env, "fatal"> {
  /** A random stream that only this process uses. */
  readonly random: Random;
  /** The minimum and maximum latency of an engine request. */
  readonly engineMs: readonly [number, number];
  /** Announces an I/O request. It throws if the process crashes at this request. */
  readonly request: (what: string) => void;
  readonly count: (what: string) => void;
  /** Delays write batches while compactions are behind, as a real node does. */
  readonly pacesWrites?: boolean;
  /** Reads take long at times, so that LevelDB's requests are parked while their blocks are loaded. */
  readonly hasSlowReads?: boolean;
  /** A range read yields after a few tombstones, as it does among the millions of an old store. */
  readonly hasShortRangeSteps?: boolean;
  /** For a deliberate bug in LevelDB. */
  readonly spoilDatabase?: ((database: Database) => void) | undefined;
}

/** The state of a host's engine that survives its processes. */
export interface Storage {
  /**
   * Opens the engine for a new process.
   *
   * @throws SherdError if the engine refuses the stored data
   */
  open(host: EngineHost): Engine;
  /**
   * Handles the exit of the process, if there is one. With `isLogCorrupt`, the engine's own log is corrupted, and the
   * engine silently loses its tail.
   */
  crash(kind: "process" | "power", isLogCorrupt: boolean): void;
  /**
   * Returns the rows that the next process will find. No process may be running.
   *
   * @throws SherdError like `open`
   */
  rows(): Rows;
  /** Flips one stored bit. Returns false if nothing is stored yet. */
  flipBit(random: Random): boolean;
  /**
   * Causes corruption that the engine detects, so that some rows become unreadable. Returns false if there are no rows,
   * or if the engine needs a running process for this and has none.
   */
  loseRows(random: Random): boolean;
  /** Spoils a whole block of any file. Returns false if nothing has changed. */
  spoilBlock(contents: BadContents, random: Random): boolean;
  /** Copies the stored data. The result restores the copy in a storage of the same kind, once, while no process uses that. */
  copy(): (target: Storage) => void;
  /** Discards all data, as with a new disk. No process may be running. */
  clear(): void;
}
