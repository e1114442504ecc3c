import { EMPTY_BYTES } from "../../../../base/index.ts";
import type { InPlaceTree } from "../../../../storage/btree/index.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { NIL, NIL_ARRAY, type Reply } from "../../types.ts";
import { InPlaceEditor } from "../collections/in-place-editor.ts";
import { packer } from "../collections/packer.ts";
import { SORTED_SET } from "../collections/types.ts";
import { SCORE_KEY_BYTES, scoreAt, scoreKey, scoreOfKey } from "./score.ts";
import { double } from "./sorted-set.ts";

/** The numbers of a sorted set's trees: the score tree and the member index. */
const SCORES = 0;
const MEMBERS = 1;

/** The fast path for reading a sorted set, and for changing or removing one member. `SortedSet` is the slow path. */
export class SortedSetEditor extends InPlaceEditor {
  /** The key of the member's new score. */
  readonly #key = new Uint8Array(SCORE_KEY_BYTES);
  readonly #searchKey = new Uint8Array(SCORE_KEY_BYTES);

  /** The tree in which to look members up: the member index if it exists, and otherwise the single-page score tree. */
  get byMember(): InPlaceTree {
    const members = this.trees[1] as InPlaceTree;
    return members.count > 0 ? members : this.tree;
  }

  /** Moves the cursor of `byMember` to a member. Returns false if the member does not exist. */
  seekMember(member: Uint8Array): boolean {
    const { byMember } = this;
    return byMember === this.tree ? byMember.seekName(member) : this.seek(member, byMember);
  }

  /** Moves the cursor of the score tree to a member whose score is known. */
  #seekScore(score: number, member: Uint8Array): void {
    this.tree.seek(scoreKey(score, this.#searchKey), member);
  }

  override prefetch(member: Uint8Array): void {
    this.seekMember(member);
  }

  /** The score of the member that `seekMember` found. */
  get score(): number {
    const { byMember } = this;
    if (byMember === this.tree) return this.scoreAtCursor;
    return byMember.locate() ? scoreAt(byMember.page, byMember.valueFrom) : scoreOfKey(byMember.value);
  }

  /** The score at the cursor of the score tree. */
  get scoreAtCursor(): number {
    this.tree.locate();
    return scoreAt(this.tree.page, this.tree.keyFrom);
  }

  /** Appends the member at the cursor of the score tree to the reply. */
  pack(withScore: boolean): void {
    packer.name(this.tree);
    if (withScore) packer.score(this.scoreAtCursor);
  }

  rank(member: Uint8Array, isReverse: boolean, withScore: boolean): Reply {
    if (!this.seekMember(member)) return withScore ? NIL_ARRAY : NIL;
    const { score, tree } = this;
    this.#seekScore(score, member);
    const index = tree.rank();
    const rank = integer(isReverse ? tree.count - 1 - index : index);
    return withScore ? array([rank, double(score)]) : rank;
  }

  /** Returns the member's score, or undefined if the member does not exist. */
  scoreOf(member: Uint8Array): number | undefined {
    return this.seekMember(member) ? this.score : undefined;
  }

  /** Sets a member's score. Call it after `scoreOf`, with that result as `before`. */
  set(member: Uint8Array, score: number, before: number | undefined): void {
    const key = scoreKey(score, this.#key);
    this.isChanged = true;
    this.hasRefused =
      Number.isNaN(score) || !(before === undefined ? this.#insert(key, member) : this.#move(before, key, member));
    const { byMember } = this;
    if (this.hasRefused || byMember === this.tree) return;
    if (before === undefined) this.record(MEMBERS, byMember.planInsert(this.hashCode, member, key), 1);
    else this.record(MEMBERS, byMember.planReplace(key), 0);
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
    this.#seekScore(before, member);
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

  /** Removes the member that `scoreOf` found. */
  delete(member: Uint8Array, score: number): void {
    const { byMember } = this;
    if (byMember !== this.tree && !this.record(MEMBERS, byMember.planRemove(), -1)) return;
    this.#seekScore(score, member);
    this.remove();
  }
}

export const fastPath: SortedSetEditor = new SortedSetEditor(SORTED_SET);
