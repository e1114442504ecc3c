import { NAMED_KEYS_MAX } from "./limits.ts";
import type { Value } from "./values/value.ts";

/** A key with its value and expiry time. */
export interface DataRecord {
  readonly database: number;
  readonly key: Uint8Array;
  readonly value: Value;
  /** The Unix time at which the key expires; undefined means never. */
  readonly expiresAtMs: number | undefined;
}

export interface KeyName {
  readonly database: number;
  readonly key: Uint8Array;
}

/** A key that exists but is not transferred. */
export interface LeftOutKey extends KeyName {
  readonly reason: string;
}

/** Receives keys in any order. Calls may overlap, and each resolves when the sink can accept more. */
export interface Sink {
  /** All records are of one database. The sink disposes of their values. */
  take(records: readonly DataRecord[]): Promise<void>;
  leaveOut(key: LeftOutKey): Promise<void>;
}

/** Counts keys and remembers the first names. */
export class KeyTally {
  count = 0;
  readonly named: KeyName[] = [];

  add({ database, key }: KeyName): void {
    this.count += 1;
    if (this.named.length < NAMED_KEYS_MAX) this.named.push({ database, key });
  }
}

/** The keys that were left out, by reason. */
export class LeftOut {
  readonly byReason: Map<string, KeyTally> = new Map();

  get isEmpty(): boolean {
    return this.byReason.size === 0;
  }

  add(key: LeftOutKey): void {
    this.#tally(key.reason).add(key);
  }

  /** Export files of version 1 and 2 only count the keys that they lack. */
  addUnnamed(reason: string, count: number): void {
    this.#tally(reason).count += count;
  }

  #tally(reason: string): KeyTally {
    const tally = this.byReason.get(reason) ?? new KeyTally();
    this.byReason.set(reason, tally);
    return tally;
  }
}
