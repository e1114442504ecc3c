import { bytesEqual, EMPTY_BYTES, type Slot } from "../../base/index.ts";
import { eachTogether, MemberList, missPage, type Tree } from "../../tree/index.ts";
import { defineCommands } from "../define.ts";
import { array, integer } from "../replies.ts";
import { CHANGES, UNORDERED } from "../tips.ts";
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
import { arg, refuseSyntax } from "./arguments.ts";
import { Changing } from "./changing.ts";
import { eachRandom, parseCount, parseInteger, scanMembers, scanOptions } from "./members.ts";
import { keysBehindNumber } from "./numbered-keys.ts";
import { packer } from "./packer.ts";
import { HASH_BYTES } from "./sorted-set.ts";
import { cardOptions } from "./sorted-set-combine.ts";
import { replacing } from "./sorted-set-store.ts";
import { SET } from "./types.ts";
import { eachMember, findValue, Items, rowOf, saveAll, Value, valueOf } from "./value.ts";

type Args = readonly Uint8Array[];

/** Returns true if the member is new. */
function addMember(set: Value, member: Uint8Array): boolean {
  if (set.seek(member)) return false;
  set.insert(member, EMPTY_BYTES);
  return true;
}

/** The fast path, for adding or removing a single member. */
const changing = new Changing(SET);

function add(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && changing.begin(context, slot, arg(args, 0))) {
    const member = arg(args, 1);
    if (changing.seek(member)) return ZERO;
    const edit = changing.inserting(member, EMPTY_BYTES);
    if (edit !== undefined) {
      changing.change(edit, 1);
      return ONE;
    }
  }
  const set = valueOf(context, slot, arg(args, 0), SET);
  let added = 0;
  eachMember(set, args.slice(1), (member) => {
    if (addMember(set, member)) added += 1;
  });
  if (added > 0) set.save();
  return integer(added);
}

function remove(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && changing.begin(context, slot, arg(args, 0))) {
    if (!changing.seek(arg(args, 1))) return ZERO;
    const edit = changing.tree.removing();
    if (edit !== undefined) {
      changing.change(edit, -1);
      return ONE;
    }
  }
  const set = findValue(context, slot, arg(args, 0), SET);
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
  const set = findValue(context, slot, from, SET);
  if (set === undefined) return ZERO;
  const target = rowOf(context, slot, to, SET);
  if (!set.seek(member)) return ZERO;
  if (bytesEqual(from, to)) return ONE;
  set.tree.remove();
  const other = new Value(context, slot, to, SET, target);
  addMember(other, member);
  saveAll([set, other]);
  return ONE;
}

/** The fast path for reads. `CollectionReader` explains why it is an editor. */
const reading = new Changing(SET);

function allMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  packer.begin();
  if (!reading.find(context, slot, arg(args, 0))) return packer.items("set", 0);
  const { tree } = reading;
  for (let isThere = tree.seekAt(0); isThere; isThere = tree.next()) packer.tail(tree);
  return packer.items("set", tree.count);
}

function areMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  const members = args.slice(1);
  if (!reading.find(context, slot, arg(args, 0))) return array(members.map(() => ZERO));
  const found: Reply[] = [];
  eachMember(reading, members, (member) => found.push(reading.seek(member) ? ONE : ZERO));
  return array(found);
}

function popCount(args: Args): number | undefined {
  if (args.length > 2) refuseSyntax();
  return args.length === 1 ? undefined : parseCount(arg(args, 1));
}

function pop(context: CommandContext, slot: Slot, args: Args): Reply {
  const count = popCount(args);
  const set = findValue(context, slot, arg(args, 0), SET);
  if (set === undefined) return count === undefined ? NIL : { type: "set", items: [] };
  const found = new Items();
  const { tree } = set;
  const gone = new MemberList(HASH_BYTES);
  eachRandom(set, tree, count ?? 1, () => {
    found.bulk(tree.tail);
    gone.add(tree.key, tree.tail);
  });
  tree.removeAll(gone, gone.sorted());
  if (gone.count > 0) set.save();
  return count === undefined ? (found.items[0] as Reply) : { type: "set", items: found.items };
}

function randomCount(args: Args): number | undefined {
  if (args.length > 2) refuseSyntax();
  return args.length === 1 ? undefined : parseInteger(arg(args, 1));
}

function randomMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  const count = randomCount(args);
  const set = findValue(context, slot, arg(args, 0), SET);
  if (set === undefined) return count === undefined ? NIL : array([]);
  const found = new Items();
  eachRandom(set, set.tree, count ?? 1, () => found.bulk(set.tree.tail));
  return count === undefined ? (found.items[0] as Reply) : array(found.items);
}

type Operation = "union" | "inter" | "diff";

/** Opens the sets at all keys, with undefined for a key that does not exist. */
function setsOf(context: CommandContext, slot: Slot, keys: Args): (Value | undefined)[] {
  const isThere = keys.map((key) => context.get(slot, key) !== undefined);
  if (isThere.includes(false)) missPage();
  return keys.map((key) => findValue(context, slot, key, SET));
}

/** Returns the resulting members in hash order. An intersection stops after `limit` members, unless `limit` is 0. */
function combine(sets: readonly (Value | undefined)[], operation: Operation, limit = 0): MemberList {
  const found = new MemberList(HASH_BYTES);
  const trees = sets.flatMap((set) => (set === undefined ? [] : [set.tree]));
  if (operation === "union") {
    eachTogether(trees, ([at]) => {
      const tree = trees[at as number] as Tree;
      found.add(tree.key, tree.tail);
    });
    return found;
  }
  if (operation === "inter" ? trees.length < sets.length : sets[0] === undefined) return found;
  if (operation === "inter") trees.sort((one, other) => one.count - other.count);
  const [first, ...others] = trees as [Tree, ...Tree[]];
  const isIn = (other: Tree): boolean => other.follow(first);
  for (let isThere = first.seekAt(0); isThere; isThere = first.next()) {
    if (operation === "inter" ? others.every(isIn) : !others.some(isIn)) found.add(first.key, first.tail);
    if (found.count === limit && limit > 0) break;
  }
  return found;
}

const answered =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const found = new Items();
    const members = combine(setsOf(context, slot, args), operation);
    for (let at = 0; at < members.count; at += 1) found.bulk(members.tailOf(at));
    return { type: "set", items: found.items };
  };

const stored =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const members = combine(setsOf(context, slot, args.slice(1)), operation);
    const set = replacing(context, slot, arg(args, 0), SET);
    set.tree.fill(members, members.asGiven());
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
    run: (context, slot, args) => integer(reading.count(context, slot, arg(args, 0))),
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
    run: (context, slot, args) =>
      reading.find(context, slot, arg(args, 0)) && reading.seek(arg(args, 1)) ? ONE : ZERO,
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
    isReplyOwn: true,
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
    tips: [CHANGES],
    parse: popCount,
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
    tips: [CHANGES],
    parse: randomCount,
    run: randomMembers,
  },
  {
    name: "sscan",
    syntax: "SSCAN key cursor [MATCH pattern] [COUNT count]",
    summary: "Returns a batch of members and the cursor for the next batch.",
    since: "2.8.0",
    complexity: "O(N) for N returned members",
    opcode: 439,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [CHANGES],
    parse: scanOptions,
    run: (context, slot, args) => {
      const set = findValue(context, slot, arg(args, 0), SET);
      return scanMembers(set, args, set?.tree, (tree, items) => items.bulk(tree.tail));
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
    run: answered("union"),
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
    run: answered("inter"),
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
    run: answered("diff"),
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
    run: stored("union"),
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
    run: stored("inter"),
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
    run: stored("diff"),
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
    parse: cardOptions,
    ...keysBehindNumber(0),
    run: (context, slot, args) => {
      const { keys, limit } = cardOptions(args);
      return integer(combine(setsOf(context, slot, keys), "inter", limit).count);
    },
  },
]);
