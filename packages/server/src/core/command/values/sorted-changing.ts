import { EMPTY_BYTES } from "../../base/index.ts";
import { SCORE_KEY_BYTES, scoreKey } from "./score.ts";
import { SortedReading } from "./sorted-reading.ts";
import { SORTED_SET } from "./types.ts";

/** The trees of a sorted set: in the order of scores, and by member. */
const SCORES = 0;
const MEMBERS = 1;

/** A sorted set while a command gives one member a score, or removes it: see `Changing`, and `SortedSet` for what takes more. */
class SortedChanging extends SortedReading {
  /** Of the score that a member gets. */
  readonly #key = new Uint8Array(SCORE_KEY_BYTES);

  /** Undefined: there is no such member. */
  scoreOf(member: Uint8Array): number | undefined {
    return this.seekMember(member) ? this.score : undefined;
  }

  /** Gives a member a score, behind a `scoreOf` that said `before`. False: it takes more than a small change, and nothing is done. */
  set(member: Uint8Array, score: number, before: number | undefined): boolean {
    const key = scoreKey(score, this.#key);
    const isNoted = before === undefined ? this.#insert(key, member) : this.#move(before, key, member);
    if (!isNoted) return false;
    const { byMember } = this;
    if (byMember !== this.tree) {
      const edit = before === undefined ? this.inserting(member, key, byMember) : byMember.replacing(key);
      if (edit === undefined) return false;
      this.note(MEMBERS, edit, before === undefined ? 1 : 0);
    }
    this.save();
    return true;
  }

  #insert(key: Uint8Array, member: Uint8Array): boolean {
    const { tree } = this;
    tree.seek(key, member);
    const edit = tree.inserting(key, member, EMPTY_BYTES);
    if (edit === undefined) return false;
    this.note(SCORES, edit, 1);
    return true;
  }

  #move(before: number, after: Uint8Array, member: Uint8Array): boolean {
    const { tree } = this;
    const isInserted = this.#insert(after, member);
    const { leafNumber, entry } = tree;
    this.seekScore(before, member);
    const removed = tree.removing();
    if (removed === undefined) return false;
    if (tree.leafNumber !== leafNumber) {
      this.note(SCORES, removed, -1);
      return isInserted;
    }
    // Two changes of one page are made as one.
    this.beginChange();
    this.note(SCORES, tree.moving(entry, after, member), 0);
    return true;
  }

  /** Removes the member that `scoreOf` found. False: as above. */
  remove(member: Uint8Array, score: number): boolean {
    const { tree, byMember } = this;
    if (byMember !== tree) {
      const edit = byMember.removing();
      if (edit === undefined) return false;
      this.note(MEMBERS, edit, -1);
    }
    this.seekScore(score, member);
    const edit = tree.removing();
    if (edit === undefined) return false;
    this.note(SCORES, edit, -1);
    this.save();
    return true;
  }
}

export const sorted: SortedChanging = new SortedChanging(SORTED_SET);
