import type { SpaceId } from "../base/index.ts";
import type { Damage, Env } from "../env/index.ts";
import { corruptionError, isBefore } from "./corruption.ts";
import { STORE_KEYSPACE, spaceStart } from "./layout.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";

/** A compaction that met bytes it cannot read. `resume` leaves them out. */
export interface PausedCompaction {
  readonly damages: readonly Damage[];
  readonly resume: () => void;
}

/** Its replica is still being opened, or no other has its rows: then tables are not compacted until it is gone. */
const keepsRows = ({ lifecycle: { state, corruption, owner } }: MemoryKeyspace): boolean =>
  owner === undefined ? state === "live" : owner.isOnlyCopy && corruption === undefined;

/** What it cannot read of the rows under this number. */
const corruptionIn = ({ damages }: PausedCompaction, keyspace: SpaceId): Damage | undefined =>
  damages.find(({ from, to }) => isBefore(from, spaceStart(keyspace + 1)) && isBefore(spaceStart(keyspace), to));

const isAffected = (compaction: PausedCompaction, { databases }: MemoryKeyspace): boolean =>
  databases.all.some(
    ({ id, durableId }) =>
      corruptionIn(compaction, id) !== undefined || corruptionIn(compaction, durableId) !== undefined,
  );

/** Compactions that wait until nobody reads what they cannot. */
export class PausedCompactions {
  readonly #env: Env;
  /** Calls back between two batches, when all that was said of the spaces before lies in tables. */
  readonly #flushToTables: (done: () => void) => void;
  #paused: PausedCompaction[] = [];

  constructor(env: Env, flushToTables: (done: () => void) => void) {
    this.#env = env;
    this.#flushToTables = flushToTables;
  }

  get waiting(): boolean {
    return this.#paused.length > 0;
  }

  add(compaction: PausedCompaction): void {
    this.#paused.push(compaction);
  }

  /**
   * Runs between two batches, so that what the spaces say of themselves is what the engine has. A compaction goes on when the
   * rows that it leaves out are nobody's any more, also after a crash.
   */
  resolve(keyspaces: readonly MemoryKeyspace[]): void {
    const paused = this.#paused;
    this.#paused = [];
    for (const compaction of paused) {
      const own = corruptionIn(compaction, STORE_KEYSPACE);
      if (own !== undefined) this.#env.fatal(corruptionError("The store's own rows cannot be read", own.where));
      const affected = keyspaces.filter((keyspace) => isAffected(compaction, keyspace));
      if (affected.length === 0) compaction.resume();
      else if (affected.some(keepsRows)) this.#paused.push(compaction);
      else this.#discardAffected(compaction, affected);
    }
  }

  #discardAffected(compaction: PausedCompaction, affected: readonly MemoryKeyspace[]): void {
    for (const { group, databases, lifecycle } of affected) {
      for (const { id } of databases.all) {
        const damage = corruptionIn(compaction, id);
        if (damage === undefined) continue;
        const error = corruptionError(`Rows of group ${group} (space ${id}) cannot be read`, damage.where);
        if (lifecycle.state === "live") lifecycle.reportCorruption(this.#env, error);
        else if (lifecycle.state === "staged") lifecycle.discardRows(error);
        // Its rows are gone already; older versions of its system rows must not come back either.
        else lifecycle.renew();
      }
    }
    // A space that is dropped meanwhile is not in the flush, but the record that says so is durable behind it.
    // In a table, because the node's own log could not write it again.
    this.#flushToTables(compaction.resume);
  }
}
