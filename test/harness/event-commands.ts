import fc from "fast-check";
import * as plain from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import { optionsOfValkey } from "../../packages/server/src/core/execution/commands/testing/random-options.ts";
import * as streams from "../../packages/server/src/core/execution/commands/testing/random-streams.ts";
import * as types from "../../packages/server/src/core/execution/commands/testing/random-types.ts";
import * as values from "../../packages/server/src/core/execution/commands/testing/random-values.ts";

export type Command = plain.Command;

const { call, words } = plain;
const key = fc.constantFrom(...plain.KEYS);
const database = words("0 1 15");

/** Commands that the generators of replies lack, because they need a connection or several databases. */
const more: fc.Arbitrary<Command> = fc.oneof(
  call("move", key, database),
  call("copy", key, key, words("db"), database),
  call("select", database),
  call("swapdb", database, database),
  call("rpush", key, words("a b")),
  call("zadd", key, words("1 2"), words("a b")),
  fc.tuple(words("blpop brpop bzpopmin bzpopmax"), key, key).map((start) => [...start, "0.001"]),
  call("blmove", key, key, words("left right"), words("left right"), words("0.001")),
  call("brpoplpush", key, key, words("0.001")),
  call("blmpop", words("0.001"), words("2"), key, key, words("left right")),
  call("bzmpop", words("0.001"), words("2"), key, key, words("min max")),
);

const FAMILIES: readonly fc.Arbitrary<Command>[] = [
  plain.strings,
  plain.counters,
  plain.fractions,
  plain.keys,
  plain.bitmaps,
  plain.bitfields,
  values.lists,
  values.sets,
  values.sortedSets,
  values.hashes,
  values.hashesWithEnds,
  types.hyperloglogs,
  types.geo,
  types.sorting,
  // With a time in the past, Valkey's MSETEX sends `expired` only at some later time.
  optionsOfValkey.filter((command) => command[0] !== "msetex" || !/ (ex|px)at 1\b/i.test(command.join(" "))),
  more,
];

/** The keys lose their hash tag, so that they are in different shards. SPOP takes all members, not random ones. */
const spread = (command: Command): Command =>
  (command[0] === "spop" ? ["spop", command[1] as string, "1000"] : command).map((arg) => arg.replace("{k}", ""));

const isBlocking = (command: Command): boolean => /^b[lrz]/.test(command[0] as string) || command.includes("block");

/** Groups the commands into transactions, scripts and single commands. */
function grouped([commands, forms]: readonly [readonly Command[], readonly number[]]): Command[][] {
  const left = commands.map(spread);
  const groups: Command[][] = [];
  for (let at = 0; left.length > 0; at += 1) {
    const form = forms[at % forms.length] as number;
    const [first] = left as [Command];
    if (form === 0) groups.push([["multi"], ...left.splice(0, 3), ["exec"]]);
    else if (form > 1 || isBlocking(first)) groups.push(left.splice(0, 1));
    else groups.push([["eval", "return redis.call(unpack(ARGV))", "0", ...(left.shift() as Command)]]);
  }
  return groups;
}

/** Random sequences on one type of value, as groups of commands that belong together. */
export const commandSequences: fc.Arbitrary<Command[][]> = fc
  .tuple(
    fc.oneof(
      ...FAMILIES.map((family) => plain.sequenceOf(fc.oneof({ weight: 8, arbitrary: family }, values.others), 30)),
      streams.streams,
      streams.groupsOfConsumers,
    ),
    fc.array(fc.nat(6), { minLength: 7, maxLength: 7 }),
  )
  .map(grouped);
