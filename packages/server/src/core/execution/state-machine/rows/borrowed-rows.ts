import { assert } from "../../../base/index.ts";
import type { Keyspace } from "../../../storage/store/index.ts";
import { type Reply, type ReplyType, someBulk } from "../../commands/index.ts";

/** A command that has borrowed this many rows shares all further ones as it reads them. */
const BORROWED_ROWS_MAX = 1_024;
const REPLIES_WITHOUT_BYTES: readonly ReplyType[] = ["integer", "simple", "nil", "nilArray", "double"];

type Memory = Pick<Keyspace, "lastAddress" | "share" | "bufferAt">;

export const mayHaveBytes = (type: ReplyType): boolean => !REPLIES_WITHOUT_BYTES.includes(type);

/**
 * Keeps replies valid until they are sent. A lookup returns a view of the store's memory, which the store edits in
 * place and reuses unless the row is *shared*. Sharing makes the next write copy the row, so a command only *borrows*
 * its rows and pages, and they are shared if its reply refers to one. Without `begin`, each lookup shares its row.
 */
export class BorrowedRows {
  isBorrowing = false;
  /** The command has taken a view of an element of a collection, which it may put into its reply. */
  hasElementView = false;
  /** The command has edited a borrowed row or page in place. */
  #hasEdited = false;
  readonly #memory: Memory;
  readonly #addresses: Int32Array = new Int32Array(BORROWED_ROWS_MAX);
  #count = 0;
  /** The copies in a long reply share a few buffers, and each of those is tested only once in a row. */
  #lastTested: ArrayBufferLike | undefined;
  #replyTypes: readonly ReplyType[] = [];

  constructor(memory: Memory) {
    this.#memory = memory;
  }

  reset(): void {
    this.isBorrowing = false;
    this.hasElementView = false;
    this.#hasEdited = false;
    this.#count = 0;
  }

  begin(replyTypes: readonly ReplyType[]): void {
    this.isBorrowing = true;
    this.#replyTypes = replyTypes;
  }

  /** Records the row or page that the store has just returned. */
  add(): void {
    if (!this.isBorrowing) return;
    this.#addresses[this.#count] = this.#memory.lastAddress;
    this.#count += 1;
    this.isBorrowing = this.#count < BORROWED_ROWS_MAX;
  }

  /** Call this before an edit in place, which would change the elements that a command such as SPOP returns. */
  beforeEdit(): void {
    if (this.hasElementView && this.#replyTypes.some(mayHaveBytes)) this.shareAll();
    else this.#hasEdited = true;
  }

  /** Call this with the command's reply, before anything else uses the store. */
  end(reply: Reply): void {
    if (this.#count === 0) return;
    const hasView = someBulk(reply, this.#isBorrowed);
    this.#lastTested = undefined;
    if (!hasView) return;
    assert(!this.#hasEdited, "a reply has no view of bytes that its command may have overwritten");
    this.shareAll();
  }

  /** Call this before a command is suspended, because the store frees memory between time slices. */
  shareAll(): void {
    for (let i = 0; i < this.#count; i += 1) this.#memory.share(this.#addresses[i] as number);
    this.reset();
  }

  readonly #isBorrowed = (bytes: Uint8Array): boolean => {
    // No payload starts a block. This test avoids `buffer` for a small array, for which V8 would have to allocate one.
    if (bytes.byteOffset === 0) return false;
    const { buffer } = bytes;
    if (buffer === this.#lastTested) return false;
    this.#lastTested = buffer;
    for (let i = 0; i < this.#count; i += 1)
      if (this.#memory.bufferAt(this.#addresses[i] as number) === buffer) return true;
    return false;
  };
}
