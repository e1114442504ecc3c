import type { InPlaceTree } from "../../../storage/btree/index.ts";
import { array, integer } from "../replies.ts";
import { NIL, NIL_ARRAY, type Reply } from "../types.ts";
import { InPlaceEditor } from "./in-place-editor.ts";
import { packer } from "./packer.ts";
import { SCORE_KEY_BYTES, scoreAt, scoreKey, scoreOfKey } from "./score.ts";
import { double } from "./sorted-set.ts";

/**
 * The fast path for reading a sorted set. `SortedSetEditor` adds the in-place edits, and `SortedSet` is the slow path.
 */
export abstract class SortedSetReader extends InPlaceEditor {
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
  protected seekScore(score: number, member: Uint8Array): void {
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
    this.seekScore(score, member);
    const index = tree.rank();
    const rank = integer(isReverse ? tree.count - 1 - index : index);
    return withScore ? array([rank, double(score)]) : rank;
  }
}
