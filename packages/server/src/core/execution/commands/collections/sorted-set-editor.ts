import { EMPTY_BYTES } from "../../../base/index.ts";
import { SCORE_KEY_BYTES, scoreKey } from "./score.ts";
import { SortedSetReader } from "./sorted-set-reader.ts";
import { SORTED_SET } from "./types.ts";

/** The numbers of a sorted set's trees: the score tree and the member index. */
const SCORES = 0;
const MEMBERS = 1;

/** The fast path for setting the score of one member or removing one member. `SortedSet` is the slow path. */
class SortedSetEditor extends SortedSetReader {
  /** The key of the member's new score. */
  readonly #key = new Uint8Array(SCORE_KEY_BYTES);

  /** Returns the member's score, or undefined if the member does not exist. */
  scoreOf(member: Uint8Array): number | undefined {
    return this.seekMember(member) ? this.score : undefined;
  }

  /**
   * Sets a member's score. Call it after `scoreOf`, with that result as `before`. Returns false if nothing was changed
   * and the caller must use the slow path.
   */
  set(member: Uint8Array, score: number, before: number | undefined): boolean {
    const key = scoreKey(score, this.#key);
    const isRecorded = before === undefined ? this.#insert(key, member) : this.#move(before, key, member);
    if (!isRecorded) return false;
    const { byMember } = this;
    if (byMember !== this.tree) {
      const edit = before === undefined ? this.planInsert(member, key, byMember) : byMember.planReplace(key);
      if (edit === undefined) return false;
      this.recordEdit(MEMBERS, edit, before === undefined ? 1 : 0);
    }
    this.save();
    return true;
  }

  #insert(key: Uint8Array, member: Uint8Array): boolean {
    const { tree } = this;
    tree.seek(key, member);
    const edit = tree.planInsert(key, member, EMPTY_BYTES);
    if (edit === undefined) return false;
    this.recordEdit(SCORES, edit, 1);
    return true;
  }

  #move(before: number, after: Uint8Array, member: Uint8Array): boolean {
    const { tree } = this;
    const isInserted = this.#insert(after, member);
    const { leafNumber, entry } = tree;
    this.seekScore(before, member);
    const removed = tree.planRemove();
    if (removed === undefined) return false;
    if (tree.leafNumber !== leafNumber) {
      this.recordEdit(SCORES, removed, -1);
      return isInserted;
    }
    // The insertion and the removal are in the same leaf, so they must be combined into one edit.
    this.resetEdits();
    this.recordEdit(SCORES, tree.planMove(entry, after, member), 0);
    return true;
  }

  /** Removes the member that `scoreOf` found. Returns false if the caller must use the slow path. */
  remove(member: Uint8Array, score: number): boolean {
    const { tree, byMember } = this;
    if (byMember !== tree) {
      const edit = byMember.planRemove();
      if (edit === undefined) return false;
      this.recordEdit(MEMBERS, edit, -1);
    }
    this.seekScore(score, member);
    const edit = tree.planRemove();
    if (edit === undefined) return false;
    this.recordEdit(SCORES, edit, -1);
    this.save();
    return true;
  }
}

export const fastPath: SortedSetEditor = new SortedSetEditor(SORTED_SET);
