import type { SpaceId } from "../base/index.ts";
import type { Damage, Env } from "../env/index.ts";
import { damageError, isBefore } from "./damage.ts";
import { STORE_SPACE, spaceStart } from "./layout.ts";
import type { MemorySpace } from "./memory-space.ts";

/** A compaction that met bytes it cannot read. `resume` leaves them out. */
export interface PausedCompaction {
  readonly damages: readonly Damage[];
  readonly resume: () => void;
}

/** Its replica is still being opened, or no other has its rows: then tables are not compacted until it is gone. */
const keepsRows = ({ lifecycle: { state, corruption, owner } }: MemorySpace): boolean =>
  owner === undefined ? state === "live" : owner.isOnlyCopy && corruption === undefined;

/** What it cannot read of the rows under this number. */
const damageOf = ({ damages }: PausedCompaction, space: SpaceId): Damage | undefined =>
  damages.find(({ from, to }) => isBefore(from, spaceStart(space + 1)) && isBefore(spaceStart(space), to));

const isHit = (compaction: PausedCompaction, { databases }: MemorySpace): boolean =>
  databases.all.some(
    ({ id, durableId }) => damageOf(compaction, id) !== undefined || damageOf(compaction, durableId) !== undefined,
  );

/** Compactions that wait until nobody reads what they cannot. */
export class PausedCompactions {
  readonly #env: Env;
  /** Calls back between two batches, when all that was said of the spaces before lies in tables. */
  readonly #settle: (done: () => void) => void;
  #paused: PausedCompaction[] = [];

  constructor(env: Env, settle: (done: () => void) => void) {
    this.#env = env;
    this.#settle = settle;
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
  leaveOut(spaces: readonly MemorySpace[]): void {
    const paused = this.#paused;
    this.#paused = [];
    for (const compaction of paused) {
      const own = damageOf(compaction, STORE_SPACE);
      if (own !== undefined) this.#env.fatal(damageError("The store's own rows cannot be read", own.where));
      const hit = spaces.filter((space) => isHit(compaction, space));
      if (hit.length === 0) compaction.resume();
      else if (hit.some(keepsRows)) this.#paused.push(compaction);
      else this.#giveUp(compaction, hit);
    }
  }

  #giveUp(compaction: PausedCompaction, hit: readonly MemorySpace[]): void {
    for (const { group, databases, lifecycle } of hit) {
      for (const { id } of databases.all) {
        const damage = damageOf(compaction, id);
        if (damage === undefined) continue;
        const error = damageError(`Rows of group ${group} (space ${id}) cannot be read`, damage.where);
        if (lifecycle.state === "live") lifecycle.reportCorruption(this.#env, error);
        else if (lifecycle.state === "staged") lifecycle.discardRows(error);
        // Its rows are gone already; older versions of its system rows must not come back either.
        else lifecycle.renew();
      }
    }
    // A space that is dropped meanwhile is not in the flush, but the record that says so is durable behind it.
    // In a table, because the node's own log could not write it again.
    this.#settle(compaction.resume);
  }
}
