import { latin1Bytes } from "../base/index.ts";
import type { Damage } from "../env/index.ts";

interface Unreadable {
  readonly from: string;
  readonly to: string;
}

const WHERE = "000001.ldb at 0";

/**
 * What `MemoryEngine` has of LevelDB's tables: under the newest version of a row lies the one before, and when bytes cannot
 * be read and a compaction leaves them out, that one comes to light.
 */
export class MemoryTables {
  /** What each row was before it was written last; undefined: it was not there. */
  readonly #before: Map<string, Uint8Array | undefined> = new Map();
  #unreadable: readonly Unreadable[] = [];
  /** Written since: of these, what is newest can be read. */
  readonly #rewritten: Set<string> = new Set();

  written(name: string, before: Uint8Array | undefined): void {
    this.#before.set(name, before);
    if (this.#unreadable.length > 0) this.#rewritten.add(name);
  }

  get damages(): readonly Damage[] {
    return this.#unreadable.map(({ from, to }) => ({ from: latin1Bytes(from), to: latin1Bytes(to), where: WHERE }));
  }

  /** From now on the rows between these names cannot be read. */
  damage(from: string, to: string): void {
    this.#unreadable = [...this.#unreadable, { from, to }];
    for (const name of this.#rewritten) if (name >= from && name < to) this.#rewritten.delete(name);
  }

  /** Where a row lies that cannot be read. */
  lost(name: string): string | undefined {
    const lost = !this.#rewritten.has(name) && this.#unreadable.some(({ from, to }) => name >= from && name < to);
    return lost ? WHERE : undefined;
  }

  /** The same for a range in which some may. */
  lostWithin(first: string, end: string): string | undefined {
    return this.#unreadable.some(({ from, to }) => from < end && first < to) ? WHERE : undefined;
  }

  /** A compaction leaves out what it cannot read. Returns the rows that are others now. */
  leaveOut(): readonly (readonly [name: string, value: Uint8Array | undefined])[] {
    const older = [...this.#before].filter(([name]) => this.lost(name) !== undefined);
    this.#unreadable = [];
    this.#rewritten.clear();
    return older;
  }
}
