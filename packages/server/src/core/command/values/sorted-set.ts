import { EMPTY_BYTES, type Slot } from "../../base/index.ts";
import { MemberList, NO_STORE, type Tree, TreeValue } from "../../tree/index.ts";
import { bulkText } from "../replies.ts";
import type { CommandContext, Reply } from "../types.ts";
import { SCORE_KEY_BYTES, scoreKey, scoreOfKey } from "./score.ts";
import { eachFrom } from "./sorted-places.ts";
import { SORTED_SET } from "./types.ts";
import { findValue, type Value, valueOf } from "./value.ts";

export const HASH_BYTES = 6;

/** `members`: with their scores as values, which are the keys of what is returned. */
export function inOrderOfScores(members: MemberList): MemberList {
  const byScore = new MemberList(SCORE_KEY_BYTES, members.count);
  for (let at = 0; at < members.count; at += 1) byScore.add(members.valueOf(at), members.tailOf(at));
  return byScore;
}

/**
 * Members in the order of (score, member). One page needs nothing more; beside several there is a tree by member, whose values are
 * the scores.
 */
export class SortedSet {
  readonly value: Value;
  /** By score and member. */
  readonly tree: Tree;

  constructor(value: Value) {
    this.value = value;
    this.tree = value.tree;
  }

  #members(): Tree {
    return this.value.stored.tree(1);
  }

  static of(context: CommandContext, slot: Slot, key: Uint8Array): SortedSet {
    return new SortedSet(valueOf(context, slot, key, SORTED_SET));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): SortedSet | undefined {
    const value = findValue(context, slot, key, SORTED_SET);
    return value === undefined ? undefined : new SortedSet(value);
  }

  /** The tree in which members are found by their hashes. */
  get byMember(): Tree | undefined {
    return this.value.stored.countOf(1) > 0 ? this.#members() : undefined;
  }

  scoreOf(member: Uint8Array): number | undefined {
    const { byMember } = this;
    if (byMember === undefined) return this.tree.seekTail(member) ? scoreOfKey(this.tree.key) : undefined;
    return this.value.seek(member, byMember) ? scoreOfKey(byMember.value) : undefined;
  }

  /** Gives a member a score, behind a `scoreOf` that found `before`. */
  set(member: Uint8Array, score: number, before: number | undefined): void {
    const key = scoreKey(score);
    // It still stands where the member is, or would be.
    const { byMember } = this;
    if (byMember !== undefined) {
      if (before !== undefined) byMember.replace(key);
      else this.value.insert(member, key, byMember);
    }
    if (before !== undefined) this.#removeFromTree(member, before);
    this.tree.seek(key, member);
    this.tree.insert(key, member, EMPTY_BYTES);
    this.#balance();
  }

  /** Removes a member, behind a `scoreOf` that found it. */
  delete(member: Uint8Array, score: number): void {
    this.byMember?.remove();
    this.#removeFromTree(member, score);
    this.#balance();
  }

  #removeFromTree(member: Uint8Array, score: number): void {
    this.tree.seek(scoreKey(score), member);
    this.tree.remove();
  }

  /** Removes the members from one index up to another, and answers how many there were. */
  removeRange(from: number, to: number): number {
    const count = Math.min(to, this.tree.count) - from;
    if (count <= 0) return 0;
    if (count > this.tree.count / 2) {
      // It is made anew, from the few that stay.
      this.#members().clear();
    } else if (this.byMember !== undefined) {
      const gone = new MemberList(HASH_BYTES, count);
      eachFrom(this.tree, from, count, 1, () => {
        const { tail } = this.tree;
        gone.add(this.value.hash(tail), tail);
      });
      this.#members().removeAll(gone, gone.sorted());
    }
    this.tree.removeRange(from, to);
    this.#balance();
    return count;
  }

  /** Removes members that are in the set. They are given in its order, with their scores as keys. */
  removeAll(members: MemberList): void {
    if (members.count === 0) return;
    const { byMember } = this;
    if (byMember !== undefined) {
      const hashed = new MemberList(HASH_BYTES, members.count);
      for (let at = 0; at < members.count; at += 1) {
        const member = members.tailOf(at);
        hashed.add(this.value.hash(member), member);
      }
      byMember.removeAll(hashed, hashed.sorted());
    }
    this.tree.removeAll(members, members.asGiven());
    this.#balance();
  }

  /** The tree by member comes and goes with the second page. */
  #balance(): void {
    if (this.tree.isLeaf) {
      if (this.#members().count > 0) this.#members().clear();
    } else if (this.#members().count === 0) this.#fillByMember(this.#members());
  }

  #fillByMember(to: Tree): void {
    const { tree } = this;
    const members = new MemberList(HASH_BYTES, tree.count, SCORE_KEY_BYTES);
    for (let isThere = tree.seekAt(0); isThere; isThere = tree.next()) {
      const { tail } = tree;
      members.add(this.value.hash(tail), tail, tree.key);
    }
    to.fill(members, members.sorted());
  }

  /** All members in the order of their hashes, with their scores as values: to be looked at. */
  get inHashOrder(): Tree {
    if (this.byMember !== undefined) return this.byMember;
    const tree = new TreeValue(SORTED_SET.shapes.slice(1), undefined, NO_STORE, this.value.slot).tree(0);
    this.#fillByMember(tree);
    return tree;
  }

  /** Puts members into an empty set: in the order of their hashes, with their scores as values. */
  fill(members: MemberList): void {
    const byScore = inOrderOfScores(members);
    this.tree.fill(byScore, byScore.sorted());
    if (!this.tree.isLeaf) this.#members().fill(members, members.asGiven());
  }

  /** The same in any order, with the scores as their keys. */
  fillByScore(members: MemberList): void {
    this.tree.fill(members, members.sorted());
    this.#balance();
  }
}

export const double = (value: number): Reply => ({ type: "double", value });

/** As a string, where Redis never answers with a number. */
export const scoreText = (score: number): Reply =>
  bulkText(Number.isFinite(score) ? String(score) : score > 0 ? "inf" : "-inf");
