import { assert, type Index, index } from "../../base/index.ts";

/**
 * Tracks the applied index of one keyspace on its way to disk. The changes up to an index pass through three states:
 * 1. They are applied to the rows in memory.
 * 2. A flush has written them to the engine, which has synced them to its own log.
 * 3. The engine has written them to an SSTable. Only now may the node's write-ahead log drop their entries.
 *
 * State 2 survives a crash, but not corruption: the engine takes a corrupt record in its log for a torn write, and
 * silently drops all that follows. Replaying the node's write-ahead log then restores those changes.
 */
export class FlushState {
  #applied: Index = index(0);
  #durableApplied: Index = index(0);
  /** For each log file of the engine that is not in an SSTable yet, the last applied index that was written to it. */
  readonly #inEngineLogs: { readonly engineLogNumber: number; applied: Index }[] = [];
  #changed = false;
  #insideCommand = false;
  #earliestExpiryMs: number = Number.POSITIVE_INFINITY;

  get applied(): Index {
    return this.#applied;
  }

  /** The applied index that the engine durably holds. */
  get durableApplied(): Index {
    return this.#durableApplied;
  }

  /** True if a command was applied since the last freeze. */
  get changed(): boolean {
    return this.#changed;
  }

  /** True from a command's first write until its `endCommand`. */
  get insideCommand(): boolean {
    return this.#insideCommand;
  }

  /** The earliest expiry among the keys that were written since the last freeze. */
  get earliestExpiryMs(): number {
    return this.#earliestExpiryMs;
  }

  /** Sets the applied index of rows that the engine already has. */
  load(applied: Index): void {
    this.#applied = applied;
    this.#durableApplied = applied;
  }

  beginWrite(): void {
    this.#insideCommand = true;
  }

  noteExpiry(expiresAtMs: number): void {
    if (expiresAtMs > 0 && expiresAtMs < this.#earliestExpiryMs) this.#earliestExpiryMs = expiresAtMs;
  }

  endCommand(applied: Index): void {
    assert(applied >= this.#applied, "the applied index does not go back");
    this.#applied = applied;
    this.#insideCommand = false;
    this.#changed = true;
  }

  /** Returns the applied index that belongs to the flush that begins now. */
  freeze(): Index {
    assert(!this.#insideCommand, "a flush begins between commands");
    this.#changed = false;
    this.#earliestExpiryMs = Number.POSITIVE_INFINITY;
    return this.#applied;
  }

  /** Records that a flush up to `applied` is durable in the engine's log file `engineLogNumber`. */
  written(applied: Index, engineLogNumber: number): void {
    this.#durableApplied = applied;
    const last = this.#inEngineLogs.at(-1);
    if (last?.engineLogNumber === engineLogNumber) last.applied = applied;
    else this.#inEngineLogs.push({ engineLogNumber, applied });
  }

  /**
   * Records that the engine's log files up to `engineLogNumber` are in SSTables. Returns the applied index that the
   * SSTables now hold, or undefined if those files contained no flush of this keyspace.
   */
  movedToTables(engineLogNumber: number): Index | undefined {
    const files = this.#inEngineLogs;
    let applied: Index | undefined;
    while (files[0] !== undefined && files[0].engineLogNumber <= engineLogNumber) applied = files.shift()?.applied;
    return applied;
  }
}
