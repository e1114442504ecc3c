import { bulk } from "../../machinery/replies/replies.ts";
import { NIL_ARRAY, type Reply } from "../../types.ts";

/**
 * The maximum number of entries per reply, regardless of COUNT. A consumer group has to record each delivered entry.
 */
export const REPLY_ENTRIES_MAX = 10_000;
/** Limits the total size of those entries. It decides what XREADGROUP records, so it is part of the log format. */
export const REPLY_ENTRIES_BYTES_MAX: number = 8 * 1024 * 1024;

/**
 * Collects the entries of one or more streams for a reply, up to a limit. Stopping early is safe, because a reader
 * continues after the last entry that it received.
 */
export class ReadReply {
  readonly #streams: (readonly [Reply, Reply])[] = [];
  #bytes = 0;
  #entries = 0;

  /** True if no further entry fits. */
  get isFull(): boolean {
    return this.#entries >= REPLY_ENTRIES_MAX || this.#bytes > REPLY_ENTRIES_BYTES_MAX;
  }

  /**
   * Reserves space for an entry, whose size is measured as by `replyBytes`. Returns false if the entry does not fit.
   * The first entry always fits.
   */
  take(entryBytes: number): boolean {
    if (this.isFull) return false;
    const bytes = this.#bytes + entryBytes;
    const fits = this.#entries === 0 || bytes <= REPLY_ENTRIES_BYTES_MAX;
    this.#entries += 1;
    this.#bytes = bytes;
    return fits;
  }

  add(key: Uint8Array, entries: Reply): void {
    this.#streams.push([bulk(key), entries]);
  }

  get reply(): Reply {
    return this.#streams.length === 0 ? NIL_ARRAY : { type: "mapOrPairs", entries: this.#streams };
  }
}
