import type { StoredTree } from "../../tree/index.ts";
import { array, integer } from "../replies.ts";
import { NIL, NIL_ARRAY, type Reply } from "../types.ts";
import { Changing } from "./changing.ts";
import { packer } from "./packer.ts";
import { SCORE_KEY_BYTES, scoreAt, scoreKey, scoreOfKey } from "./score.ts";
import { double } from "./sorted-set.ts";

/** A sorted set that is read, or changed a little: see `Changing`, and `SortedSet` for one that is changed more. */
export abstract class SortedReading extends Changing {
  readonly #sought = new Uint8Array(SCORE_KEY_BYTES);

  /** The tree in which members are found by their names: that by their hashes, if there is one. */
  get byMember(): StoredTree {
    const members = this.trees[1] as StoredTree;
    return members.count > 0 ? members : this.tree;
  }

  /** Goes to the member in `byMember`; false: there is none. */
  seekMember(member: Uint8Array): boolean {
    const { byMember } = this;
    return byMember === this.tree ? byMember.seekTail(member) : this.seek(member, byMember);
  }

  /** Goes to the member, which has this score, in the order of scores. */
  protected seekScore(score: number, member: Uint8Array): void {
    this.tree.seek(scoreKey(score, this.#sought), member);
  }

  override look(member: Uint8Array): void {
    this.seekMember(member);
  }

  /** Of the member that `seekMember` found. */
  get score(): number {
    const { byMember } = this;
    if (byMember === this.tree) return this.scoreHere;
    return byMember.locate() ? scoreAt(byMember.page, byMember.valueFrom) : scoreOfKey(byMember.value);
  }

  /** Of the member at the place in the order of scores. */
  get scoreHere(): number {
    this.tree.locate();
    return scoreAt(this.tree.page, this.tree.keyFrom);
  }

  /** Packs the member at the place in the order of scores. */
  pack(withScore: boolean): void {
    packer.tail(this.tree);
    if (withScore) packer.score(this.scoreHere);
  }

  rank(member: Uint8Array, isReverse: boolean, withScore: boolean): Reply {
    if (!this.seekMember(member)) return withScore ? NIL_ARRAY : NIL;
    const { score, tree } = this;
    this.seekScore(score, member);
    const index = tree.rank();
    const place = integer(isReverse ? tree.count - 1 - index : index);
    return withScore ? array([place, double(score)]) : place;
  }
}
