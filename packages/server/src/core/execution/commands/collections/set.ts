import { bytesEqual, EMPTY_BYTES, type Slot } from "../../../base/index.ts";
import { abortCommand, ElementBatch, forEachMerged, type Tree } from "../../../storage/btree/index.ts";
import { toCheck } from "../abort.ts";
import { defineCommands } from "../define.ts";
import { SMOVE } from "../events/collection-rules.ts";
import { emits, stores } from "../events/rules.ts";
import { array, integer } from "../replies.ts";
import { slotFor } from "../slots.ts";
import { NONDETERMINISTIC_OUTPUT, UNORDERED } from "../tips.ts";
import {
  ALL_KEYS,
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  ONE,
  ONE_KEY,
  type Reply,
  TWO_KEYS,
  ZERO,
} from "../types.ts";
import { arg, throwSyntaxError } from "./arguments.ts";
import { Collection, findCollection, openCollection, rowOf, saveAll } from "./collection.ts";
import { eachMember } from "./each-member.ts";
import { InPlaceEditor } from "./in-place-editor.ts";
import { eachRandom, parseCount, parseInteger, scanChecks, scanMembers, scanOptions } from "./members.ts";
import { numkeysLayout } from "./numkeys.ts";
import { packer } from "./packer.ts";
import { boundOf, inOrderOf } from "./rehash.ts";
import { ReplyItems } from "./reply-items.ts";
import { cardOptions } from "./sorted-set-combine.ts";
import { openForOverwrite } from "./sorted-set-store.ts";
import { HASH_BYTES, SET } from "./types.ts";

type Args = readonly Uint8Array[];

/** Returns true if the member is new. */
function addMember(set: Collection, member: Uint8Array): boolean {
  if (set.seek(member)) return false;
  set.insert(member, EMPTY_BYTES);
  return true;
}

/** The fast path, for adding or removing a single member. */
const fastPath = new InPlaceEditor(SET);

function add(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && fastPath.openForEdit(context, slot, arg(args, 0))) {
    const member = arg(args, 1);
    if (fastPath.seek(member)) return ZERO;
    const edit = fastPath.planInsert(member, EMPTY_BYTES);
    if (edit !== undefined) {
      fastPath.applyEdit(edit, 1);
      return ONE;
    }
  }
  const set = openCollection(context, slot, arg(args, 0), SET);
  let added = 0;
  eachMember(set, args.slice(1), (member) => {
    if (addMember(set, member)) added += 1;
  });
  if (added > 0) set.save();
  return integer(added);
}

function remove(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && fastPath.openForEdit(context, slot, arg(args, 0))) {
    if (!fastPath.seek(arg(args, 1))) return ZERO;
    const edit = fastPath.tree.planRemove();
    if (edit !== undefined) {
      fastPath.applyEdit(edit, -1);
      return ONE;
    }
  }
  const set = findCollection(context, slot, arg(args, 0), SET);
  if (set === undefined) return ZERO;
  let removed = 0;
  eachMember(set, args.slice(1), (member) => {
    if (!set.seek(member)) return;
    set.tree.remove();
    removed += 1;
  });
  if (removed > 0) set.save();
  return integer(removed);
}

function move(context: CommandContext, slot: Slot, args: Args): Reply {
  const [from, to, member] = args as [Uint8Array, Uint8Array, Uint8Array];
  const set = findCollection(context, slot, from, SET);
  if (set === undefined) return ZERO;
  const target = rowOf(context, slot, to, SET);
  if (!set.seek(member)) return ZERO;
  if (bytesEqual(from, to)) return ONE;
  set.tree.remove();
  const other = new Collection(context, slot, to, SET, target);
  if (addMember(other, member)) other.noteEvent("sadd");
  saveAll([set, other]);
  return ONE;
}

/** The fast path for reads. `CollectionReader` explains why it is an editor. */
const reader = new InPlaceEditor(SET);

function allMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  packer.begin(context);
  if (!reader.find(context, slot, arg(args, 0))) return packer.items("set", 0);
  const { tree } = reader;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) packer.name(tree);
  return packer.items("set", tree.count);
}

function areMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  const members = args.slice(1);
  if (!reader.find(context, slot, arg(args, 0))) return array(members.map(() => ZERO));
  const found: Reply[] = [];
  eachMember(reader, members, (member) => found.push(reader.seek(member) ? ONE : ZERO));
  return array(found);
}

function popCount(args: Args): number | undefined {
  if (args.length > 2) throwSyntaxError();
  return args.length === 1 ? undefined : parseCount(arg(args, 1));
}

function pop(context: CommandContext, slot: Slot, args: Args): Reply {
  const count = popCount(args);
  const set = findCollection(context, slot, arg(args, 0), SET);
  if (set === undefined) return count === undefined ? NIL : { type: "set", items: [] };
  const found = new ReplyItems(context);
  const { tree } = set;
  const removedMembers = new ElementBatch(HASH_BYTES);
  eachRandom(set, tree, count ?? 1, () => {
    found.bulk(tree.name);
    removedMembers.add(tree.key, tree.name);
  });
  tree.removeAll(removedMembers, removedMembers.sorted());
  if (removedMembers.count > 0) set.save();
  return count === undefined ? (found.items[0] as Reply) : { type: "set", items: found.items };
}

function randomCount(args: Args): number | undefined {
  if (args.length > 2) throwSyntaxError();
  return args.length === 1 ? undefined : parseInteger(arg(args, 1));
}

function randomMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  const count = randomCount(args);
  const set = findCollection(context, slot, arg(args, 0), SET);
  if (set === undefined) return count === undefined ? NIL : array([]);
  const found = new ReplyItems(context);
  eachRandom(set, set.tree, count ?? 1, () => found.bulk(set.tree.name));
  return count === undefined ? (found.items[0] as Reply) : array(found.items);
}

type Operation = "union" | "inter" | "diff";

/**
 * Opens the sets at all keys, in the hash order of the key `target`. Returns undefined for a key that does not exist.
 */
function setsOf(
  context: CommandContext,
  slot: Slot,
  keys: Args,
  operation: Operation,
  target = arg(keys, 0),
): (Tree | undefined)[] {
  const exists = keys.map((key) => context.get(slot, key) !== undefined);
  if (exists.includes(false)) abortCommand();
  const sets = keys.map((key) => openCollection(context, slot, key, SET));
  const sources = sets.map((set) => ({ tree: set.tree, slot: set.slot, hasScores: false }));
  const trees = inOrderOf(context, slotFor(slot, target), sources, boundOf(sources, operation));
  return sets.map(({ row }, at) => (row === null ? undefined : trees[at]));
}

/** Returns the resulting members in hash order. An intersection stops after `limit` members, unless `limit` is 0. */
function combine(sets: readonly (Tree | undefined)[], operation: Operation, limit = 0): ElementBatch {
  const found = new ElementBatch(HASH_BYTES);
  const trees = sets.filter((set) => set !== undefined);
  if (operation === "union") {
    forEachMerged(trees, ([at]) => {
      const tree = trees[at as number] as Tree;
      found.add(tree.key, tree.name);
    });
    return found;
  }
  if (operation === "inter" ? trees.length < sets.length : sets[0] === undefined) return found;
  if (operation === "inter") trees.sort((one, other) => one.count - other.count);
  const [first, ...others] = trees as [Tree, ...Tree[]];
  const isIn = (other: Tree): boolean => other.advanceTo(first);
  for (let exists = first.seekAt(0); exists; exists = first.next()) {
    if (operation === "inter" ? others.every(isIn) : !others.some(isIn)) found.add(first.key, first.name);
    if (found.count === limit && limit > 0) break;
  }
  return found;
}

const combineAndReply =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const found = new ReplyItems(context);
    const members = combine(setsOf(context, slot, args, operation), operation);
    for (let at = 0; at < members.count; at += 1) found.bulk(members.nameOf(at));
    return { type: "set", items: found.items };
  };

const combineAndStore =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const members = combine(setsOf(context, slot, args.slice(1), operation, arg(args, 0)), operation);
    const set = openForOverwrite(context, slot, arg(args, 0), SET);
    set.tree.bulkLoad(members, members.insertionOrder());
    if (members.count > 0) set.save();
    else context.delete(slot, arg(args, 0));
    return integer(members.count);
  };

export const setCommands: readonly CommandSpec[] = defineCommands("set", [
  {
    name: "sadd",
    syntax: "SADD key member [member ...]",
    summary: "Adds members to a set and returns how many of them are new.",
    since: "1.0.0",
    complexity: "O(M log N) for M given members in a set of N",
    opcode: 430,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("sadd"),
    run: add,
  },
  {
    name: "srem",
    syntax: "SREM key member [member ...]",
    summary: "Removes members and returns how many existed. Removing the last member deletes the key.",
    since: "1.0.0",
    complexity: "O(M log N) for M given members in a set of N",
    opcode: 431,
    level: 2,
    arity: -3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("srem"),
    run: remove,
  },
  {
    name: "scard",
    syntax: "SCARD key",
    summary: "Returns the number of members in a set.",
    since: "1.0.0",
    complexity: "O(1)",
    opcode: 432,
    level: 2,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: (context, slot, args) => integer(reader.count(context, slot, arg(args, 0))),
  },
  {
    name: "sismember",
    syntax: "SISMEMBER key member",
    summary: "Returns 1 if a set contains the member, and 0 otherwise.",
    since: "1.0.0",
    complexity: "O(log N) for a set of N members",
    opcode: 433,
    level: 2,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: (context, slot, args) => (reader.find(context, slot, arg(args, 0)) && reader.seek(arg(args, 1)) ? ONE : ZERO),
  },
  {
    name: "smismember",
    syntax: "SMISMEMBER key member [member ...]",
    summary: "Returns 1 for each member that the set contains, and 0 for each other one.",
    since: "6.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    opcode: 434,
    level: 2,
    arity: -3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    run: areMembers,
  },
  {
    name: "smembers",
    syntax: "SMEMBERS key",
    summary: "Returns all members of a set.",
    since: "1.0.0",
    complexity: "O(N) for a set of N members",
    opcode: 435,
    level: 2,
    arity: 2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    isReplySelfContained: true,
    run: allMembers,
  },
  {
    name: "smove",
    syntax: "SMOVE source destination member",
    summary: "Moves a member from one set to another.",
    since: "1.0.0",
    complexity: "O(log N) for a set of N members",
    opcode: 436,
    level: 2,
    arity: 4,
    flags: ["write", "fast"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "RW insert"],
    replies: ["integer"],
    events: SMOVE,
    run: move,
  },
  {
    name: "spop",
    syntax: "SPOP key [count]",
    summary: "Removes and returns random members.",
    since: "1.0.0",
    complexity: "O(M log N) to pop M of N members",
    opcode: 437,
    level: 2,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["bulk", "nil", "set"],
    events: emits("spop"),
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(popCount),
    run: pop,
  },
  {
    name: "srandmember",
    syntax: "SRANDMEMBER key [count]",
    summary: "Returns random members. With a negative count, the same member may be returned more than once.",
    since: "1.0.0",
    complexity: "O(M log N) to return M of N members",
    opcode: 438,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil", "array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(randomCount),
    run: randomMembers,
  },
  {
    name: "sscan",
    syntax: "SSCAN key cursor [MATCH pattern] [COUNT count]",
    summary: "Returns some of the members, and the cursor for the next call.",
    since: "2.8.0",
    complexity: "O(N) for N returned members",
    opcode: 439,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    ...scanChecks("none"),
    run: (context, slot, args) => {
      const set = findCollection(context, slot, arg(args, 0), SET);
      return scanMembers(set, scanOptions(args, "none"), set?.tree, (tree, items) => items.bulk(tree.name));
    },
  },
  {
    name: "sunion",
    syntax: "SUNION key [key ...]",
    summary: "Returns the union of sets.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    opcode: 440,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("union"),
  },
  {
    name: "sinter",
    syntax: "SINTER key [key ...]",
    summary: "Returns the intersection of sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets of N (smallest) to M (largest) members",
    opcode: 441,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("inter"),
  },
  {
    name: "sdiff",
    syntax: "SDIFF key [key ...]",
    summary: "Returns the members of the first set that are in none of the other sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets of N (smallest) to M (largest) members",
    opcode: 442,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("diff"),
  },
  {
    name: "sunionstore",
    syntax: "SUNIONSTORE destination key [key ...]",
    summary: "Stores the union of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    opcode: 443,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sunionstore"),
    run: combineAndStore("union"),
  },
  {
    name: "sinterstore",
    syntax: "SINTERSTORE destination key [key ...]",
    summary: "Stores the intersection of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets of N (smallest) to M (largest) members",
    opcode: 444,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["RW update", "RO access"],
    replies: ["integer"],
    events: stores("sinterstore"),
    run: combineAndStore("inter"),
  },
  {
    name: "sdiffstore",
    syntax: "SDIFFSTORE destination key [key ...]",
    summary: "Stores the result of SDIFF and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets of N (smallest) to M (largest) members",
    opcode: 445,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sdiffstore"),
    run: combineAndStore("diff"),
  },
  {
    name: "sintercard",
    syntax: "SINTERCARD numkeys key [key ...] [LIMIT limit]",
    summary: "Returns the size of the intersection of sets. Counting stops at the limit.",
    since: "7.0.0",
    complexity: "O(N K log M) for K sets of N (smallest) to M (largest) members",
    opcode: 446,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(cardOptions),
    ...numkeysLayout(0),
    run: (context, slot, args) => {
      const { keys, limit } = cardOptions(args);
      return integer(combine(setsOf(context, slot, keys, "inter"), "inter", limit).count);
    },
  },
]);
