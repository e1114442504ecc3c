import { assert } from "../../base/index.ts";
import { SYSTEM_NAME_BYTES_MAX } from "./limits.ts";

/** A system row that a flush has to write, or to delete if `bytes` is undefined. */
export type SystemRowChange = readonly [name: string, bytes: Uint8Array | undefined];

/**
 * The system rows of one keyspace: named metadata of the replica, such as sessions and key counts. They are always in
 * memory. The engine stores them under the key prefix of database 0.
 */
export class SystemRows {
  readonly #rows: Map<string, Uint8Array> = new Map();
  /** The names of the rows that were written or deleted since the last freeze. */
  readonly #changed: Set<string> = new Set();

  get changed(): boolean {
    return this.#changed.size > 0;
  }

  get(name: string): Uint8Array | undefined {
    return this.#rows.get(name);
  }

  /** Returns the names that start with `prefix`, sorted. */
  names(prefix: string): string[] {
    const names: string[] = [];
    for (const name of this.#rows.keys()) if (name.startsWith(prefix)) names.push(name);
    return names.sort();
  }

  put(name: string, bytes: Uint8Array): void {
    assert(name.length > 0 && name.length <= SYSTEM_NAME_BYTES_MAX, "a system row has a short name");
    this.#rows.set(name, bytes);
    this.#changed.add(name);
  }

  delete(name: string): void {
    if (this.#rows.delete(name)) this.#changed.add(name);
  }

  /** Adds a row that the engine already has, so that no flush writes it again. */
  load(name: string, bytes: Uint8Array): void {
    this.#rows.set(name, bytes);
  }

  /** Makes the next flush write every row. Call this when database 0 gets a new key prefix. */
  rewriteAll(): void {
    for (const name of this.#rows.keys()) this.#changed.add(name);
  }

  /** Returns the changes since the last freeze, and forgets them. */
  freeze(): SystemRowChange[] {
    const changes = [...this.#changed].map((name) => [name, this.#rows.get(name)] as const);
    this.#changed.clear();
    return changes;
  }

  release(): void {
    this.#rows.clear();
    this.#changed.clear();
  }
}
