/**
 * Members are ordered by a hash code whose seeds belong to the key's slot. All slots of a shard have the same seeds. So
 * do all shards of a cluster that was created at format level 3, but an older cluster can have different seeds on each
 * shard. A command that combines or copies collections with different seeds must therefore hash their members again.
 */

import { EMPTY_BYTES, type Slot } from "../../../base/index.ts";
import {
  abortCommand,
  BufferedCollection,
  CommandAborted,
  ElementBatch,
  hashMember,
  idOf,
  NO_STORE,
  type Tree,
} from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { slotFor } from "../slots.ts";
import { type CommandContext } from "../types.ts";
import { chargeForMemory } from "./budget.ts";
import { Collection } from "./collection.ts";
import { allPages } from "./copy.ts";
import { SCORE_KEY_BYTES } from "./score.ts";
import { SortedSet } from "./sorted-set.ts";
import { HASH, HASH_BYTES, SET, SORTED_SET } from "./types.ts";

/** The work that is charged for hashing and sorting one member, in addition to its bytes. */
const MEMBER_WORK_BYTES = 256;

const hashCode = new Uint8Array(HASH_BYTES);

function hashIn(context: CommandContext, slot: Slot, member: Uint8Array): Uint8Array {
  if (!context.charge(MEMBER_WORK_BYTES + member.length)) abortCommand();
  hashMember(member, hashCode, context.pages.seedsOf(slot));
  return hashCode;
}

function haveSameSeeds({ pages }: CommandContext, one: Slot, other: Slot): boolean {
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
function rehashAll(context: CommandContext, source: Members, to: Slot): ElementBatch {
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

/** A key, and a slot with its database, as `CommandContext.get` takes them. */
interface Location {
  readonly slot: Slot;
  readonly key: Uint8Array;
}

const TYPES = [HASH, SET, SORTED_SET];

/** True if the row's value cannot be copied page by page from one slot to the other. */
export const needsRehash = (context: CommandContext, { kind }: Row, from: Slot, to: Slot): boolean =>
  !haveSameSeeds(context, from, to) && TYPES.some((type) => type.kind === kind);

/**
 * Overwrites `to` with a copy of the hash, set or sorted set in `row`. The caller must already have looked up both
 * keys.
 */
export function copyRehashed(context: CommandContext, from: Location, row: Row, to: Location): void {
  const type = TYPES.find(({ kind }) => kind === row.kind) ?? abortCommand();
  const id = idOf(row.payload);
  // This fetches the missing pages at each height of the tree together.
  if (allPages(row.payload, (page) => context.pages.page(slotFor(from.slot, from.key), id, page)) === undefined)
    abortCommand();
  const source = new Collection(context, from.slot, from.key, type, row);
  const target = new Collection(context, to.slot, to.key, type, null);
  if (row.kind === RowKind.hash) copyFields(source, target);
  else if (row.kind === RowKind.sortedSet) copyScores(source, target);
  else {
    const batch = rehashAll(context, { tree: source.tree, slot: source.slot, hasScores: false }, target.slot);
    target.tree.bulkLoad(batch, batch.sorted());
  }
  target.save(row.expiresAtMs);
}

function copyScores({ context, tree }: Collection, target: Collection): void {
  if (!context.charge(tree.count * MEMBER_WORK_BYTES)) abortCommand();
  const byScore = new ElementBatch(SCORE_KEY_BYTES, tree.count);
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) byScore.add(tree.key, tree.name);
  new SortedSet(target).fillByScore(byScore);
}

/** Expired fields are copied too. The TTL tree does not depend on the seeds. */
function copyFields(source: Collection, target: Collection): void {
  const { context, tree } = source;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    const hash = hashIn(context, target.slot, tree.name);
    target.tree.seek(hash, tree.name);
    target.tree.insert(hash, tree.name, tree.value);
  }
  const [expiries, copied] = [source.buffered.tree(1), target.buffered.tree(1)];
  for (let exists = expiries.seekAt(0); exists; exists = expiries.next()) {
    copied.seek(expiries.key, expiries.name);
    copied.insert(expiries.key, expiries.name, expiries.value);
  }
  target.buffered.nextExpiryMs = source.buffered.nextExpiryMs;
  target.buffered.typeData = source.buffered.typeData;
}
