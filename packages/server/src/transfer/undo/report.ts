import { tmpdir } from "node:os";
import { LeftOut, NO_STORED_INDEXES, nothingWritten, type StoredIndexes, type Written } from "../data/index.ts";
import { KeyList } from "../driver/index.ts";

/** What an undo has done, or what it would do. Each key that differs between the window's ends appears once. */
export class UndoReport {
  readonly restored: KeyList;
  /** The keys that did not exist before the window, or whose TTL from then has run out. */
  readonly deleted: KeyList;
  /** The keys that were written after the window, and stay. */
  readonly conflicts: KeyList;
  /** Keys that a client has created and deleted while the transaction that restored them was in flight. */
  readonly raced: KeyList;
  /** The keys of a list that the window has neither written nor flushed. */
  readonly notInWindow: KeyList;
  readonly leftOut: LeftOut = new LeftOut();
  /** The keys that an earlier undo has changed, or that are as before the window again. */
  alreadyUndone = 0;
  /** The keys that the window has deleted, and whose TTL has run out since. */
  expired = 0;
  /** The old values of conflicts under the prefix. */
  copies: Written = nothingWritten();
  /** The indexes that the window has dropped. */
  indexes: StoredIndexes = NO_STORED_INDEXES;
  /** The names of those that the selection excludes. */
  unselectedIndexes: readonly Uint8Array[] = [];

  constructor(warn: (text: string) => void) {
    this.restored = new KeyList("restored", warn, [tmpdir(), "."]);
    this.deleted = new KeyList("deleted", warn, [tmpdir(), "."]);
    this.conflicts = new KeyList("conflicts", warn);
    this.raced = new KeyList("raced", warn);
    this.notInWindow = new KeyList("not-in-window", warn);
  }

  close(): void {
    for (const list of [this.restored, this.deleted, this.conflicts, this.raced, this.notInWindow]) list.close();
  }
}
