import type { Engine, Env } from "sherd/core/env";
import type { Database } from "sherd/platform/leveldb";
import type { Random } from "../world/index.ts";

export const ENGINE_KINDS = ["memory", "leveldb"] as const;
export type EngineKind = (typeof ENGINE_KINDS)[number];

/** Rows by key, in latin1. */
export type Rows = ReadonlyMap<string, Uint8Array>;

/** One process of the machine, as its engine knows it. */
export interface EngineHost extends Pick<Env, "fatal"> {
  /** Of this process alone. */
  readonly random: Random;
  /** Shortest and longest time of a request to the engine. */
  readonly engineMs: readonly [number, number];
  /** Any request to the device may be the process's last: then this throws. */
  readonly request: (what: string) => void;
  readonly count: (what: string) => void;
  /** For a deliberate bug in LevelDB. */
  readonly spoilDatabase?: ((database: Database) => void) | undefined;
}

/** What a machine keeps of its engine from one process to the next. */
export interface Storage {
  /** For the next process. @throws SherdError when the engine refuses what it finds */
  open(host: EngineHost): Engine;
  /**
   * The process, if there is one, has ended. `logDamaged`: with damage where the engine keeps what is in no table yet. Less
   * of that counts then, and nobody is told.
   */
  crash(kind: "process" | "power", logDamaged: boolean): void;
  /** What the next process will find. Between two of them only. @throws SherdError like `open` */
  rows(): Rows;
  /** Damage: one bit on the disk is another. False: there is nothing yet. */
  flipBit(random: Random): boolean;
  /** Damage that the engine itself finds: it cannot read some rows any more. False: a process has to be there, and rows. */
  loseRows(random: Random): boolean;
  /** Another, empty disk. Between two processes only. */
  clear(): void;
}
