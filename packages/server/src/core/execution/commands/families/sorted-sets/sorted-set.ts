import { EMPTY_BYTES, repeat, rulesAt, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import { BufferedCollection, ElementBatch, NO_STORE, type Tree } from "../../../../storage/btree/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import type { CommandContext, Reply } from "../../types.ts";
import { chargeForMemory } from "../collections/budget.ts";
import { type Collection, findCollection, openCollection } from "../collections/collection.ts";
import { HASH_BYTES, SORTED_SET } from "../collections/types.ts";
import { parseScore, SCORE_KEY_BYTES, scoreAt, scoreKey, scoreOfKey } from "./score.ts";
import { eachFrom } from "./sorted-set-ranks.ts";

const NOT_A_NUMBER = err("resulting score is not a number (NaN)");

/** Scratch space for the keys of a member's old and new score. A tree copies what it is given. */
const oldKey = new Uint8Array(SCORE_KEY_BYTES);
const newKey = new Uint8Array(SCORE_KEY_BYTES);

/** Takes members whose values are score keys, and returns them with those scores as their keys, still unsorted. */
function inOrderOfScores(members: ElementBatch): ElementBatch {
  const byScore = new ElementBatch(SCORE_KEY_BYTES, members.count);
  for (let at = 0; at < members.count; at += 1) byScore.add(members.valueOf(at), members.nameOf(at));
  return byScore;
}

/**
 * The slow path for sorted sets. The score tree is ordered by (score, member). If it has more than one page, a second
 * tree, the member index, maps members to scores.
 */
export class SortedSet {
  readonly collection: Collection;
  /** The score tree. */
  readonly tree: Tree;
  /** True if `set` has changed a member. */
  isChanged = false;
  /** The member index as `expectChanges` found it. One that the command builds has no pages to fetch. */
  #storedIndex: Tree | undefined;

  constructor(collection: Collection) {
    this.collection = collection;
    this.tree = collection.tree;
  }

  #memberIndex(): Tree {
    return this.collection.buffered.tree(1);
  }

  static open(context: CommandContext, slot: Slot, key: Uint8Array): SortedSet {
    return new SortedSet(openCollection(context, slot, key, SORTED_SET));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): SortedSet | undefined {
    const collection = findCollection(context, slot, key, SORTED_SET);
    return collection === undefined ? undefined : new SortedSet(collection);
  }

  /** The member index, or undefined if the set is too small to have one. */
  get byMember(): Tree | undefined {
    return this.collection.buffered.countOf(1) > 0 ? this.#memberIndex() : undefined;
  }

  scoreOf(member: Uint8Array): number | undefined {
    const { byMember } = this;
    if (byMember === undefined) return this.tree.seekName(member) ? scoreOfKey(this.tree.key) : undefined;
    if (!this.collection.seek(member, byMember)) return undefined;
    return byMember.locate() ? scoreAt(byMember.page, byMember.valueFrom) : scoreOfKey(byMember.value);
  }

  expectChanges(count: number): void {
    this.collection.expectChanges(count);
    this.#storedIndex = this.byMember;
  }

  /** Queues the missing pages of a member for fetching, including those of its old and new place in the score tree. */
  prefetch(member: Uint8Array, score?: Uint8Array): void {
    const index = this.#storedIndex;
    if (score !== undefined) this.tree.prefetchPath(scoreKey(parseScore(score)), member);
    if (this.collection.seek(member, index) && index !== undefined) this.tree.prefetchPath(index.value, member);
  }

  save(): void {
    this.collection.save();
  }

  /** Sets a member's score. Call it after `scoreOf`, with that result as `before`. */
  set(member: Uint8Array, score: number, before: number | undefined): void {
    if (Number.isNaN(score)) throw new ReplyError(NOT_A_NUMBER);
    this.isChanged = true;
    const key = scoreKey(score, newKey);
    // `scoreOf` left the cursor of the member index at the member or at its insertion point.
    const { byMember } = this;
    if (byMember !== undefined) {
      if (before !== undefined) byMember.replace(key);
      else this.collection.insert(member, key, byMember);
    }
    if (before !== undefined) this.#removeFromTree(member, before);
    this.tree.seek(key, member);
    this.tree.insert(key, member, EMPTY_BYTES);
    this.#syncMemberIndex();
  }

  /** Removes a member. Call it after `scoreOf` has found the member. */
  delete(member: Uint8Array, score: number): void {
    this.byMember?.remove();
    this.#removeFromTree(member, score);
    this.#syncMemberIndex();
  }

  #removeFromTree(member: Uint8Array, score: number): void {
    this.tree.seek(scoreKey(score, oldKey), member);
    this.tree.remove();
  }

  /** Removes the members with ranks in [from, to), and returns their number. */
  removeRange(from: number, to: number): number {
    const count = Math.min(to, this.tree.count) - from;
    if (count <= 0) return 0;
    if (count > this.tree.count / 2) {
      // Rebuilding the member index from the remaining members is cheaper than removing the others from it.
      this.#memberIndex().clear();
    } else if (this.byMember !== undefined) {
      const removedMembers = new ElementBatch(HASH_BYTES, count);
      eachFrom(this.tree, from, count, 1, () => {
        const { name } = this.tree;
        removedMembers.add(this.collection.hashCodeOf(name), name);
      });
      this.#memberIndex().removeAll(removedMembers, removedMembers.sorted());
    }
    this.tree.removeRange(from, to);
    this.#syncMemberIndex();
    return count;
  }

  /** Removes members, which must exist. They must have their scores as keys, and be in the set's order. */
  removeAll(members: ElementBatch): void {
    if (members.count === 0) return;
    const { byMember } = this;
    if (byMember !== undefined) {
      const hashed = new ElementBatch(HASH_BYTES, members.count);
      for (let at = 0; at < members.count; at += 1) {
        const member = members.nameOf(at);
        hashed.add(this.collection.hashCodeOf(member), member);
      }
      byMember.removeAll(hashed, hashed.sorted());
    }
    this.tree.removeAll(members, members.insertionOrder());
    this.#syncMemberIndex();
  }

  /** Builds the member index when the score tree grows beyond one page, and drops it when the tree shrinks to one. */
  #syncMemberIndex(): void {
    if (this.tree.isLeaf) {
      if (this.#memberIndex().count > 0) this.#memberIndex().clear();
    } else if (this.#memberIndex().count === 0) runToEnd(this.#fillMemberIndex(this.#memberIndex()));
  }

  *#fillMemberIndex(to: Tree): Steps {
    const stepElements = stepElementsOf(this.collection.context);
    const { tree } = this;
    const members = new ElementBatch(HASH_BYTES, tree.count, SCORE_KEY_BYTES);
    const addCurrent = (): boolean => {
      const { name } = tree;
      members.add(this.collection.hashCodeOf(name), name, tree.key);
      return tree.next();
    };
    if (tree.seekAt(0)) yield* repeat(stepElements, addCurrent);
    yield* to.bulkLoadInSteps(members, yield* members.sortedInSteps(stepElements), stepElements);
  }

  /**
   * Returns a read-only tree of all members in hash order, with their scores as values. A set without a member index is
   * copied, so call this within `withTemporaryMemory`.
   */
  inHashOrder(): Tree {
    if (this.byMember !== undefined) return this.byMember;
    const { context } = this.collection;
    if (rulesAt(context.level).chargesForMemory && this.tree.seekAt(0))
      chargeForMemory(context, this.tree.leaf.bytes + this.tree.leaf.overflowBytes);
    const tree = new BufferedCollection(SORTED_SET.shapes.slice(1), undefined, NO_STORE, this.collection.slot).tree(0);
    runToEnd(this.#fillMemberIndex(tree));
    return tree;
  }

  /** Fills an empty set with members that are in hash order and have their scores as values. */
  fill(members: ElementBatch): void {
    const byScore = inOrderOfScores(members);
    this.tree.bulkLoad(byScore, byScore.sorted());
    if (!this.tree.isLeaf) this.#memberIndex().bulkLoad(members, members.insertionOrder());
  }

  /** Fills an empty set with members that have their scores as keys, in any order. */
  *fillByScore(members: ElementBatch): Steps {
    const stepElements = stepElementsOf(this.collection.context);
    yield* this.tree.bulkLoadInSteps(members, yield* members.sortedInSteps(stepElements), stepElements);
    if (!this.tree.isLeaf) yield* this.#fillMemberIndex(this.#memberIndex());
  }
}

export const double = (value: number): Reply => ({ type: "double", value });
