import type { CommandSpec, KeyPositions, Reply } from "../../types.ts";
import { declaredKeysOf } from "../arguments/validate.ts";
import { array, bulkText, integer } from "../replies/replies.ts";
import { FAMILIES } from "./families.ts";
import type { KeySpec } from "./key-specs.ts";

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
    array(keySpecificationsOf(spec)),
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

/** One of the two steps of a key specification: where the search for keys begins, and how it finds them. */
const searchStep = (type: string, fields: Readonly<Record<string, number | string>>): Reply =>
  map([
    ["type", bulkText(type)],
    [
      "spec",
      map(
        Object.entries(fields).map(([name, value]) => [
          name,
          typeof value === "number" ? integer(value) : bulkText(value),
        ]),
      ),
    ],
  ]);

const UNKNOWN = searchStep("unknown", {});
const atIndex = (index: number): Reply => searchStep("index", { index });
const afterKeyword = (keyword: string, startfrom: number): Reply => searchStep("keyword", { keyword, startfrom });
/** `lastkey` counts from the first key, or if negative from the end. With a `limit` of 2, half the range are keys. */
const inRange = (lastkey: number, keystep: number, limit = 0): Reply =>
  searchStep("range", { lastkey, keystep, limit });
const counted = (keystep: number): Reply => searchStep("keynum", { keynumidx: 0, firstkey: 1, keystep });

const specification = (flags: readonly string[], begin: Reply, find: Reply): Reply =>
  map([
    ["flags", set(flags.map(simple))],
    ["begin_search", begin],
    ["find_keys", find],
  ]);

function declaredSpecification({ use, at, countedStep, afterWord, from = 1, isList }: KeySpec): Reply {
  const flags = use.split(" ");
  if (afterWord !== undefined && isList === true)
    return specification([...flags, "incomplete"], afterKeyword(afterWord, from), inRange(-1, 1));
  if (afterWord !== undefined) return specification(flags, afterKeyword(afterWord, from), inRange(0, 1));
  if (at === undefined) return specification(flags, UNKNOWN, UNKNOWN);
  return specification(flags, atIndex(at), countedStep === undefined ? inRange(0, 1) : counted(countedStep));
}

function keySpecificationsOf(spec: CommandSpec): Reply[] {
  const { keySpecs, keysAfterKeyword, numkeysAt } = spec;
  if (keySpecs !== undefined) return keySpecs.map(declaredSpecification);
  return keyRangesOf(spec).map(({ flags, first, last, step }, at, ranges) => {
    if (keysAfterKeyword !== undefined)
      return specification(flags, afterKeyword(keysAfterKeyword.word, keysAfterKeyword.from), inRange(-1, 1, 2));
    // The keys counted by `numkeys` come after all other keys.
    if (numkeysAt !== undefined && at === ranges.length - 1)
      return specification(flags, atIndex(numkeysAt), counted(1));
    return specification(flags, atIndex(first), inRange(last < 0 ? last : last - first, step));
  });
}

/** Returns the reply of COMMAND GETKEYSANDFLAGS: each key, with how the command uses it. */
export function keysAndFlags(spec: CommandSpec, args: readonly Uint8Array[]): Reply {
  const uses = spec.keyUses;
  return array(
    declaredKeysOf(spec, args).map((bytes, at) => {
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
