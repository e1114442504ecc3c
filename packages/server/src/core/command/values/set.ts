import { bytesEqual, EMPTY_BYTES, type Slot } from "../../base/index.ts";
import { eachTogether, MemberList, missPage, type Tree } from "../../tree/index.ts";
import { array, integer } from "../replies.ts";
import { CHANGES, UNORDERED } from "../tips.ts";
import { type CommandContext, type CommandSpec, NIL, ONE, type Reply, ZERO } from "../types.ts";
import { Changing } from "./changing.ts";
import { eachRandom, parseCount, parseInteger, scanMembers, scanOptions } from "./members.ts";
import { keysBehindNumber } from "./numbered-keys.ts";
import { packer } from "./packer.ts";
import { HASH_BYTES } from "./sorted-set.ts";
import { cardOptions } from "./sorted-set-combine.ts";
import { replacing } from "./sorted-set-store.ts";
import { SET } from "./types.ts";
import { eachMember, findValue, Items, rowOf, saveAll, Value, valueOf } from "./value.ts";
import { arg, command, refuseSyntax, type ValueCommand, valueCommands } from "./value-command.ts";

type Args = readonly Uint8Array[];

/** True: it is new. */
function addMember(set: Value, member: Uint8Array): boolean {
  if (set.seek(member)) return false;
  set.insert(member, EMPTY_BYTES);
  return true;
}

/** For a single member. */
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

/** Of commands that only read: see `Reading`. */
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

/** Those of all keys; undefined where there is none. */
function setsOf(context: CommandContext, slot: Slot, keys: Args): (Value | undefined)[] {
  const isThere = keys.map((key) => context.get(slot, key) !== undefined);
  if (isThere.includes(false)) missPage();
  return keys.map((key) => findValue(context, slot, key, SET));
}

/** In the order of their hashes. `limit`: of an intersection so many are enough; 0: all. */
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
  (operation: Operation): ValueCommand["run"] =>
  (context, slot, args) => {
    const found = new Items();
    const members = combine(setsOf(context, slot, args), operation);
    for (let at = 0; at < members.count; at += 1) found.bulk(members.tailOf(at));
    return { type: "set", items: found.items };
  };

const stored =
  (operation: Operation): ValueCommand["run"] =>
  (context, slot, args) => {
    const members = combine(setsOf(context, slot, args.slice(1)), operation);
    const set = replacing(context, slot, arg(args, 0), SET);
    set.tree.fill(members, members.asGiven());
    if (members.count > 0) set.save();
    else context.delete(slot, arg(args, 0));
    return integer(members.count);
  };

const OF_MEMBERS = "O(M log N) with M members that are named and N in the set";
const LOG = "O(log N) with N members in the set";
const OF_SET = "O(N) with N members in the set";
const PRODUCT = "O(N K log M) with K sets, N members in the smallest one and M in the largest";
const TOTAL = "O(N) with N members in all sets";
const ACCESS = "RO access";
const ALL = { keys: { first: 1, last: -1, step: 1 } } as const;
const STORE = ["OW update", ACCESS];

const commands: readonly ValueCommand[] = [
  command(
    "sadd",
    430,
    -3,
    "write denyoom fast",
    "1.0.0",
    "integer",
    OF_MEMBERS,
    "RW insert",
    "Adds members, and answers how many are new.",
    add,
  ),
  command(
    "srem",
    431,
    -3,
    "write fast",
    "1.0.0",
    "integer",
    OF_MEMBERS,
    "RW delete",
    "Removes members, and the key with the last one; answers how many there were.",
    remove,
  ),
  command(
    "scard",
    432,
    2,
    "readonly fast",
    "1.0.0",
    "integer",
    "O(1)",
    "RO",
    "How many members there are.",
    (context, slot, args) => integer(reading.count(context, slot, arg(args, 0))),
  ),
  command(
    "sismember",
    433,
    3,
    "readonly fast",
    "1.0.0",
    "integer",
    LOG,
    "RO",
    "Whether the set has a member.",
    (context, slot, args) => (reading.find(context, slot, arg(args, 0)) && reading.seek(arg(args, 1)) ? ONE : ZERO),
  ),
  command(
    "smismember",
    434,
    -3,
    "readonly fast",
    "6.2.0",
    "array",
    OF_MEMBERS,
    ACCESS,
    "Whether the set has each of several members.",
    areMembers,
  ),
  command("smembers", 435, 2, "readonly", "1.0.0", "set", OF_SET, ACCESS, "All members.", allMembers, {
    tips: [UNORDERED],
    isReplyOwn: true,
  }),
  command(
    "smove",
    436,
    4,
    "write fast",
    "1.0.0",
    "integer",
    LOG,
    ["RW access delete", "RW insert"],
    "Moves a member to another set.",
    move,
    {
      keys: { first: 1, last: 2, step: 1 },
    },
  ),
  command(
    "spop",
    437,
    -2,
    "write fast",
    "1.0.0",
    "bulk nil set",
    "O(M log N) with M members that are taken and N in the set",
    "RW access delete",
    "Takes a random member, or several.",
    pop,
    { parse: popCount, tips: [CHANGES] },
  ),
  command(
    "srandmember",
    438,
    -2,
    "readonly",
    "1.0.0",
    "bulk nil array",
    "O(M log N) with M members in the answer",
    ACCESS,
    "A random member, or several: different ones, or with a negative count perhaps the same again.",
    randomMembers,
    { parse: randomCount, tips: [CHANGES] },
  ),
  command(
    "sscan",
    439,
    -3,
    "readonly",
    "2.8.0",
    "array",
    "O(N) with N members in the answer",
    ACCESS,
    "Some members, and a cursor for those behind them: MATCH a pattern, COUNT about so many.",
    (context, slot, args) => {
      const set = findValue(context, slot, arg(args, 0), SET);
      return scanMembers(set, args, set?.tree, (tree, items) => items.bulk(tree.tail));
    },
    { parse: scanOptions, tips: [CHANGES] },
  ),
  command("sunion", 440, -2, "readonly", "1.0.0", "set", TOTAL, ACCESS, "The members of all sets.", answered("union"), {
    ...ALL,
    tips: [UNORDERED],
  }),
  command(
    "sinter",
    441,
    -2,
    "readonly",
    "1.0.0",
    "set",
    PRODUCT,
    ACCESS,
    "The members that all sets have.",
    answered("inter"),
    { ...ALL, tips: [UNORDERED] },
  ),
  command(
    "sdiff",
    442,
    -2,
    "readonly",
    "1.0.0",
    "set",
    PRODUCT,
    ACCESS,
    "The members of the first set that no other has.",
    answered("diff"),
    { ...ALL, tips: [UNORDERED] },
  ),
  command(
    "sunionstore",
    443,
    -3,
    "write denyoom",
    "1.0.0",
    "integer",
    TOTAL,
    STORE,
    "Stores what SUNION would answer, and answers how many members that is.",
    stored("union"),
    ALL,
  ),
  command(
    "sinterstore",
    444,
    -3,
    "write denyoom",
    "1.0.0",
    "integer",
    PRODUCT,
    ["RW update", ACCESS],
    "Stores what SINTER would answer, and answers how many members that is.",
    stored("inter"),
    ALL,
  ),
  command(
    "sdiffstore",
    445,
    -3,
    "write denyoom",
    "1.0.0",
    "integer",
    PRODUCT,
    STORE,
    "Stores what SDIFF would answer, and answers how many members that is.",
    stored("diff"),
    ALL,
  ),
  command(
    "sintercard",
    446,
    -3,
    "readonly",
    "7.0.0",
    "integer",
    PRODUCT,
    ACCESS,
    "How many members all sets have; LIMIT: up to so many.",
    (context, slot, args) => {
      const { keys, limit } = cardOptions(args);
      return integer(combine(setsOf(context, slot, keys), "inter", limit).count);
    },
    { parse: cardOptions, ...keysBehindNumber(0) },
  ),
];

/** Family "set". */
export const setCommands: readonly CommandSpec[] = valueCommands("set", commands);
