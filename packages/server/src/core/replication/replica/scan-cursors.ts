import type { Env } from "../../env/index.ts";
import { CURSOR_IDS_END } from "../../execution/state-machine/index.ts";
import type { KeyCursor } from "../../storage/store/index.ts";

/** How many scan cursors a replica remembers. Each holds one key, and the oldest is evicted first. */
export const SCAN_CURSORS_MAX = 4_096;

interface SavedCursor {
  readonly cursor: KeyCursor;
  /** The id of the scan's previous cursor. It is 0 at the start of a slot, or if that cursor is unknown. */
  readonly before: number;
}

/**
 * The cursors of the scans that have stopped within a slot, by id. Two are kept per scan: the current one, and the
 * previous one, because the client may not have received the last reply. If all were kept, fast scans would evict the
 * cursor of a slow scan every few thousand reads, and the slow scan would never finish.
 *
 * An id is valid only on this replica. Mistaking another replica's id for a local one would make a scan skip keys. Each
 * replica therefore counts up from a random number below 2^39, which it draws again after a restart.
 */
export class ScanCursors {
  readonly #env: Env;
  readonly #cursors: Map<number, SavedCursor> = new Map();
  #last: number | undefined;

  constructor(env: Env) {
    this.#env = env;
  }

  at(number: number): KeyCursor | undefined {
    return this.#cursors.get(number)?.cursor;
  }

  /** Returns the id of a new cursor. `before` is the id of the cursor at which this read began. */
  add({ slot, key }: KeyCursor, before: number): number {
    const number = this.#next();
    const passed = this.#cursors.get(before)?.before;
    if (passed !== undefined) this.#cursors.delete(passed);
    this.#cursors.set(number, { cursor: { slot, key }, before });
    if (this.#cursors.size > SCAN_CURSORS_MAX) {
      for (const oldest of this.#cursors.keys()) {
        this.#cursors.delete(oldest);
        break;
      }
    }
    return number;
  }

  #next(): number {
    this.#last ??= this.#env.random32() * 128 + (this.#env.random32() % 128);
    this.#last = (this.#last + 1) % CURSOR_IDS_END;
    // The id 0 stands for the start of a slot.
    if (this.#last === 0) this.#last = 1;
    return this.#last;
  }
}
