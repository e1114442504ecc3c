/**
 * Members are ordered by a hash code whose seeds belong to the key's slot. All slots of a shard have the same seeds. So
 * do all shards of a cluster that was created at format level 3, but an older cluster can have different seeds on each
 * shard. A command that combines or copies collections with different seeds must therefore hash their members again.
 */

import { EMPTY_BYTES, type Slot } from "../../../../base/index.ts";
import {
  abortCommand,
  BufferedCollection,
  CommandAborted,
  ElementBatch,
  hashMember,
  NO_STORE,
  type Tree,
} from "../../../../storage/btree/index.ts";
import type { CommandContext } from "../../types.ts";
import { SCORE_KEY_BYTES } from "../sorted-sets/score.ts";
import { chargeForMemory } from "./budget.ts";
import { HASH_BYTES, SET } from "./types.ts";

/** The work that is charged for hashing and sorting one member, in addition to its bytes. */
export const MEMBER_WORK_BYTES = 256;

const hashCode = new Uint8Array(HASH_BYTES);

export function hashIn(context: CommandContext, slot: Slot, member: Uint8Array): Uint8Array {
  if (!context.charge(MEMBER_WORK_BYTES + member.length)) abortCommand();
  hashMember(member, hashCode, context.pages.seedsOf(slot));
  return hashCode;
}

export function haveSameSeeds({ pages }: CommandContext, one: Slot, other: Slot): boolean {
  const first = pages.seedsOf(one);
  const second = pages.seedsOf(other);
  return first[0] === second[0] && first[1] === second[1];
}

/** A tree in hash order: a set, or a sorted set's members with their scores as values. */
export interface Members {
  readonly tree: Tree;
  /** The slot whose seeds order the tree. */
  readonly slot: Slot;
  readonly hasScores: boolean;
}

const batchFor = ({ hasScores }: Members, expected: number): ElementBatch =>
  new ElementBatch(HASH_BYTES, expected, hasScores ? SCORE_KEY_BYTES : 0);

/** Returns all members, unsorted, with their hashes in slot `to`. */
export function rehashAll(context: CommandContext, source: Members, to: Slot): ElementBatch {
  const { tree, hasScores } = source;
  const batch = batchFor(source, tree.count);
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    batch.add(hashIn(context, to, tree.name), tree.name, hasScores ? tree.value : EMPTY_BYTES);
  }
  return batch;
}

/** Like `rehashAll`, but only for the members that are also in `wanted`. The cost does not depend on the others. */
function rehashSome(context: CommandContext, source: Members, to: Slot, wanted: Tree): ElementBatch {
  const { tree, slot, hasScores } = source;
  const batch = batchFor(source, wanted.count);
  let isComplete = true;
  for (let exists = wanted.seekAt(0); exists; exists = wanted.next()) {
    const member = wanted.name;
    const hash = hashIn(context, slot, member);
    try {
      if (!tree.seek(hash, member)) continue;
      const value = hasScores ? tree.value : EMPTY_BYTES;
      hashMember(member, hashCode, context.pages.seedsOf(to));
      batch.add(hashCode, member, value);
    } catch (error) {
      // Go on, so that the pages on the paths of all members are fetched together.
      if (!(error instanceof CommandAborted)) throw error;
      isComplete = false;
    }
  }
  // `Cursor.advanceTo` only moves forwards, and the caller may use it on this tree.
  wanted.seekAt(0);
  return isComplete ? batch : abortCommand();
}

/**
 * Returns the tree of each source in the hash order of slot `to`, for reading only. If the result of the operation is
 * a subset of the source `bound`, the other trees may lack the members that `bound` does not have. A source
 * with other seeds is copied, so call this within `withTemporaryMemory`.
 */
export function inOrderOf(context: CommandContext, to: Slot, sources: readonly Members[], bound?: Members): Tree[] {
  return sources.map((source) => {
    if (source.tree.count === 0 || haveSameSeeds(context, source.slot, to)) return source.tree;
    const batch =
      bound !== undefined && bound.tree.count < source.tree.count
        ? rehashSome(context, source, to, bound.tree)
        : rehashAll(context, source, to);
    for (let at = 0; at < batch.count; at += 1)
      chargeForMemory(context, batch.keyBytes + batch.nameBytesOf(at) + batch.valueBytes);
    const tree = new BufferedCollection(SET.shapes, undefined, NO_STORE, to).tree(0);
    tree.bulkLoad(batch, batch.sorted());
    return tree;
  });
}

/** Returns the source that contains the result of the operation, and the smallest one if there are several. */
export function boundOf(sources: readonly Members[], operation: "union" | "inter" | "diff"): Members | undefined {
  if (operation !== "inter") return operation === "diff" ? sources[0] : undefined;
  return sources.reduce((least, source) => (source.tree.count < least.tree.count ? source : least));
}
