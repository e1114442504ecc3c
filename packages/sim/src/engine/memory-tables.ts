import { latin1Bytes } from "sherd/core/base";
import type { Corruption } from "sherd/core/env";

interface Unreadable {
  readonly from: string;
  readonly to: string;
}

const WHERE = "000001.ldb at 0";

/**
 * Models corrupt SSTables for `MemoryEngine`. When a compaction skips an unreadable range, the previous version of each
 * row in that range reappears, as it can in LevelDB.
 */
export class MemoryTables {
  /** The previous value of each row, or undefined if the row did not exist. */
  readonly #before: Map<string, Uint8Array | undefined> = new Map();
  #unreadable: readonly Unreadable[] = [];
  /** The rows that were written after the corruption. Their newest version is readable. */
  readonly #rewritten: Set<string> = new Set();

  written(name: string, before: Uint8Array | undefined): void {
    this.#before.set(name, before);
    if (this.#unreadable.length > 0) this.#rewritten.add(name);
  }

  get corruptions(): readonly Corruption[] {
    return this.#unreadable.map(({ from, to }) => ({ from: latin1Bytes(from), to: latin1Bytes(to), where: WHERE }));
  }

  /** Makes the rows in the range [from, to) unreadable. */
  corruptRange(from: string, to: string): void {
    this.#unreadable = [...this.#unreadable, { from, to }];
    for (const name of this.#rewritten) if (name >= from && name < to) this.#rewritten.delete(name);
  }

  /** Returns the file and offset if the row is unreadable. */
  lost(name: string): string | undefined {
    const lost = !this.#rewritten.has(name) && this.#unreadable.some(({ from, to }) => name >= from && name < to);
    return lost ? WHERE : undefined;
  }

  /** Returns the file and offset if the range overlaps an unreadable range. */
  lostWithin(first: string, end: string): string | undefined {
    return this.#unreadable.some(({ from, to }) => from < end && first < to) ? WHERE : undefined;
  }

  /** Simulates a compaction that skips the unreadable ranges. Returns the old versions that reappear. */
  skipUnreadable(): readonly (readonly [name: string, value: Uint8Array | undefined])[] {
    const older = [...this.#before].filter(([name]) => this.lost(name) !== undefined);
    this.#unreadable = [];
    this.#rewritten.clear();
    return older;
  }
}
