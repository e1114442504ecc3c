import { describe, expect, test } from "vitest";
import { allCommands, type CommandSpec, categoriesOf } from "../commands/index.ts";
import { denialOf } from "./denial.ts";
import { commandsOf } from "./known-commands.ts";
import { impliedDenials } from "./missing-commands.ts";
import { rulesOf } from "./testing/rules.ts";
import { parseScriptUser, parseUser, rulesForScripts, type User } from "./user.ts";

const userWith = (rules: string): User => parseUser({ name: "u", rules: rulesOf(`on ~* &* ${rules}`) });

/** Returns whether the user may run the command and each of its subcommands, without duplicates. */
const verdicts = (user: User, { name }: CommandSpec): boolean[] => [
  ...new Set(commandsOf(name)!.map((spec) => denialOf(user, spec, []) === undefined)),
];

const OWN = allCommands.filter(({ name }) => name.startsWith("sherd."));

describe.each(OWN.filter(({ variantOf }) => variantOf !== undefined))("$name, a variant of $variantOf", (variant) => {
  const { name, variantOf } = variant;
  const categories = categoriesOf(commandsOf(variantOf!)![0]!);

  test.each([
    `+@all -${variantOf}`,
    `+@all +${name} -${variantOf}`,
    `+@all -${name}`,
    `-@all +${variantOf}`,
    ...categories.map((category) => `+@all -${category}`),
  ])("is denied by %s", (rules) => {
    expect(verdicts(userWith(rules), variant)).toEqual([false]);
  });

  test.each([
    "+@all",
    `-@all +${name}`,
    `+@all -${variantOf} +${name}`,
    `+@all -${variantOf} +${variantOf}`,
    `+@all -${variantOf} +${name} +@hash -get`,
  ])("is allowed by %s", (rules) => {
    expect(verdicts(userWith(rules), variant)).toEqual([true]);
  });

  if (variant.flags.includes("noscript") || variant.subcommands !== undefined) return;
  test("is denied to scripts, but logged rules keep their meaning", () => {
    const user = userWith(`+@all -${variantOf}`);
    expect(verdicts(parseScriptUser(rulesForScripts(user)), variant)).toEqual([false]);
    expect(verdicts(parseScriptUser(user.rules), variant)).toEqual([true]);
  });
});

test("each of sherd's own commands is a variant, or has a reason to be none", () => {
  const expected = [
    // These need the permission for the command in their arguments.
    "sherd.once",
    "sherd.await",
    // These only change how the connection's commands are sent, and each of those is checked.
    "sherd.open",
    "sherd.close",
    "sherd.forward",
    "sherd.option",
    ...OWN.filter(({ family }) => family === "proxy").map(({ name }) => name),
    // These do the work of Redis commands that sherd lacks.
    ...["-bgrewriteaof", "-replicaof", "-client|import-source"].flatMap(impliedDenials).map((rule) => rule.slice(1)),
    // Redis has nothing like these.
    "sherd.events",
    "sherd.lastbackup",
    "sherd.verify",
  ];
  const others = OWN.filter(({ variantOf }) => variantOf === undefined).map(({ name }) => name);
  expect(others.sort()).toEqual(expected.sort());
});
