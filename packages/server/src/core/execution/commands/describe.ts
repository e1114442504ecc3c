import { FAMILIES } from "./families.ts";
import { array, bulkText, integer } from "./replies.ts";
import type { CommandSpec, KeyPositions, Reply } from "./types.ts";
import { keysOf } from "./validate.ts";

const simple = (text: string): Reply => ({ type: "simple", text });
const set = (items: readonly Reply[]): Reply => ({ type: "set", items });
const map = (entries: readonly (readonly [string, Reply])[]): Reply => ({
  type: "map",
  entries: entries.map(([key, value]) => [bulkText(key), value] as const),
});

/** Returns a command's entry in COMMAND INFO. redis-py does not connect unless it has all ten fields. */
export function commandEntry(spec: CommandSpec): Reply {
  const { first, last, step } = routedBy(spec);
  return array([
    bulkText(spec.name),
    integer(spec.arity),
    set(shownFlagsOf(spec).map(simple)),
    integer(first),
    integer(last),
    integer(step),
    set(categoriesOf(spec).map(simple)),
    array((spec.tips ?? []).map(bulkText)),
    // The keys counted by `numkeys` come after all other keys.
    array(
      keyRangesOf(spec).map((use, at, uses) =>
        spec.keyWord === undefined
          ? keySpecification(use, at === uses.length - 1 ? spec.keyCount : undefined)
          : keysAfterKeyword(use.flags, spec.keyWord),
      ),
    ),
    array((spec.subcommands ?? []).map(commandEntry)),
  ]);
}

/** The flag `movablekeys` tells clients to use COMMAND GETKEYS, because the keys have no fixed positions. */
function shownFlagsOf({ shownFlags, flags, keysIn }: CommandSpec): readonly string[] {
  const shown = shownFlags ?? flags;
  return keysIn === undefined || shown.includes("movablekeys") ? shown : [...shown, "movablekeys"];
}

/** Returns the positions of the arguments that cluster clients route by: keys, or shard channels. */
const routedBy = ({ keys, channels }: CommandSpec): CommandSpec["keys"] =>
  channels?.sharded === true ? channels : keys;

/** Consecutive keys that a command uses in the same way. */
interface KeyRange extends KeyPositions {
  readonly flags: readonly string[];
}

function keyRangesOf(spec: CommandSpec): KeyRange[] {
  const { first, last, step } = routedBy(spec);
  // Redis lists shard channels among the key specifications, with the flag `not_key`.
  if (spec.channels?.sharded === true) return [{ first, last, step, flags: ["not_key"] }];
  return spec.keyUses.map((use, at, uses) => {
    const from = first + at * step;
    return { flags: use.split(" "), first: from, last: at === uses.length - 1 ? last : from, step };
  });
}

/** Returns true if the command cannot be called without a subcommand. */
const isContainer = (spec: CommandSpec): boolean => spec.subcommands !== undefined && spec.arity === -2;

/** Derives the ACL categories of a command from its flags, its family and its `aclCategories`. */
export function categoriesOf(spec: CommandSpec): string[] {
  if (isContainer(spec)) return ["@slow"];
  const categories: string[] = [];
  if ((spec.shownFlags ?? spec.flags).includes("write")) categories.push("@write");
  if (spec.flags.includes("readonly") && spec.family !== "scripting") categories.push("@read");
  if (spec.flags.includes("pubsub")) categories.push("@pubsub");
  const ofFamily = spec.family === "internal" ? null : FAMILIES[spec.family].aclCategory;
  if (ofFamily !== null) categories.push(ofFamily);
  if (spec.flags.includes("blocking")) categories.push("@blocking");
  if (spec.flags.includes("admin")) categories.push("@admin", "@dangerous");
  categories.push(...spec.aclCategories);
  categories.push(spec.flags.includes("fast") ? "@fast" : "@slow");
  return categories;
}

function keySpecification({ flags, first, last, step }: KeyRange, keyCount?: number): Reply {
  if (keyCount !== undefined) return countedKeys(flags, keyCount);
  return map([
    ["flags", set(flags.map(simple))],
    [
      "begin_search",
      map([
        ["type", bulkText("index")],
        ["spec", map([["index", integer(first)]])],
      ]),
    ],
    [
      "find_keys",
      map([
        ["type", bulkText("range")],
        // Redis counts `lastkey` from the first key here. A negative value counts from the end in both notations.
        [
          "spec",
          map([
            ["lastkey", integer(last < 0 ? last : last - first)],
            ["keystep", integer(step)],
            ["limit", integer(0)],
          ]),
        ],
      ]),
    ],
  ]);
}

/** Returns the key specification for keys that follow a `numkeys` argument. */
function countedKeys(flags: readonly string[], at: number): Reply {
  const places = [
    ["keynumidx", integer(0)],
    ["firstkey", integer(1)],
    ["keystep", integer(1)],
  ] as const;
  return map([
    ["flags", set(flags.map(simple))],
    [
      "begin_search",
      map([
        ["type", bulkText("index")],
        ["spec", map([["index", integer(at)]])],
      ]),
    ],
    [
      "find_keys",
      map([
        ["type", bulkText("keynum")],
        ["spec", map(places)],
      ]),
    ],
  ]);
}

/** Returns the key specification for keys that follow a keyword and make up half of the remaining arguments. */
function keysAfterKeyword(flags: readonly string[], { word, from }: NonNullable<CommandSpec["keyWord"]>): Reply {
  const places = [
    ["lastkey", integer(-1)],
    ["keystep", integer(1)],
    ["limit", integer(2)],
  ] as const;
  const search = [
    ["keyword", bulkText(word)],
    ["startfrom", integer(from)],
  ] as const;
  return map([
    ["flags", set(flags.map(simple))],
    [
      "begin_search",
      map([
        ["type", bulkText("keyword")],
        ["spec", map(search)],
      ]),
    ],
    [
      "find_keys",
      map([
        ["type", bulkText("range")],
        ["spec", map(places)],
      ]),
    ],
  ]);
}

/** Returns the reply of COMMAND GETKEYSANDFLAGS: each key, with how the command uses it. */
export function keysAndFlags(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
  const uses = spec.keyUses;
  return array(
    keysOf(spec, args).map((bytes, at) => {
      const use = uses[Math.min(at, uses.length - 1)] as string;
      return array([{ type: "bulk", bytes }, set(use.split(" ").map(simple))]);
    }),
  );
}

/** Returns a command's entry in COMMAND DOCS. The field `syntax` is sherd's own. */
export function commandDocs(spec: CommandSpec): readonly [Reply, Reply] {
  const fields: (readonly [string, Reply])[] = [
    ["summary", bulkText(spec.summary)],
    ["since", bulkText(spec.since)],
    ["group", bulkText(spec.family)],
  ];
  if (spec.complexity !== undefined) fields.push(["complexity", bulkText(spec.complexity)]);
  fields.push(["syntax", bulkText(spec.syntax)]);
  if (spec.subcommands !== undefined) {
    fields.push(["subcommands", { type: "map", entries: spec.subcommands.map(commandDocs) }]);
  }
  return [bulkText(spec.name), map(fields)];
}
