import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { isFrozenLevel } from "../../base/index.ts";
import { allCommands, type CommandSpec, commandByOpcode, commandsByOpcode, FAMILIES } from "./index.ts";

const named = allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);
const internal = commandsByOpcode.filter(({ family }) => family === "internal");

test("the opcodes of released levels never change, and a new command does not claim such a level", () => {
  const released = [...named, ...internal]
    .filter(({ opcode, level }) => opcode > 0 && isFrozenLevel(level))
    .sort((left, right) => left.opcode - right.opcode)
    .map(({ opcode, name, level }) => `${opcode} ${name} ${level}`);
  expect(released).toEqual(
    readFileSync(new URL("golden/opcodes.txt", import.meta.url), "utf8")
      .trimEnd()
      .split("\n"),
  );
});

test("every command that writes keys declares its keyspace events", () => {
  const writes = named.filter(({ opcode, flags }) => opcode > 0 && flags.includes("write"));
  const silent = writes.filter(({ events, family }) => events === undefined && family !== "scripting");
  expect(silent.map(({ name }) => name)).toEqual([]);
});

test("an opcode leads to the handler of its command", () => {
  for (const spec of named) if (spec.opcode > 0) expect(commandByOpcode(spec.opcode)?.run, spec.name).toBe(spec.run);
  for (const opcode of [0, -1, 0xfeff, 0xff00, 1.5]) expect(commandByOpcode(opcode)).toBeUndefined();
});

const filesMatching = (path: RegExp): URL[] =>
  readdirSync(new URL(".", import.meta.url), { recursive: true, encoding: "utf8" })
    .filter((file) => path.test(file))
    .map((file) => new URL(file, import.meta.url));

const isSpec = (value: unknown): value is CommandSpec =>
  typeof value === "object" && value !== null && "syntax" in value && "family" in value;

test("table.ts lists every declared command, each under a name of its own", async () => {
  const sources = filesMatching(/^(?!testing).*(?<!\.test)\.ts$/);
  const modules = await Promise.all(sources.map((file) => import(file.href) as Promise<Record<string, unknown>>));
  const declared = modules.flatMap((module) => Object.values(module).flat()).filter(isSpec);
  const forClients = new Set(declared.filter(({ family }) => family !== "internal"));
  expect([...forClients].filter((spec) => !named.includes(spec)).map(({ name }) => name)).toEqual([]);
  expect(new Set(named.map(({ name }) => name)).size).toBe(named.length);
  expect(new Set(named.map(({ family }) => family))).toEqual(new Set(Object.keys(FAMILIES)));
});

test("all specs have the same fields in the same order, so that V8 gives them one hidden class", () => {
  expect(new Set([...named, ...internal].map((spec) => Object.keys(spec).join())).size).toBe(1);
});

/** Returns the fewest arguments that a syntax allows, including the command name. */
function requiredArguments(syntax: string): number {
  const required = syntax.replace(/\[[^[\]]*\]/g, "").replace(/<([^<>|]*)\|[^<>]*>/g, "$1");
  return required === syntax ? syntax.trim().split(/ +/).length : requiredArguments(required);
}

test("the syntax starts with the command's name and agrees with its arity", () => {
  for (const { name, syntax, summary, arity } of named) {
    expect(`${syntax} `.startsWith(`${name.toUpperCase().replace("|", " ")} `), syntax).toBe(true);
    expect(requiredArguments(syntax), syntax).toBe(Math.abs(arity));
    if (arity > 0) expect(syntax, "A fixed arity allows no optional arguments.").not.toContain("[");
    // HELP sends the summary as a simple string.
    expect(summary, name).toMatch(/^[A-Z][ -~]*\.$/);
  }
});

test("exactly the commands with keys declare how they use them", () => {
  for (const { name, keys, keysIn, keyUses } of named) {
    expect(keyUses.length > 0, name).toBe(keys.first > 0 || keysIn !== undefined);
  }
});

/**
 * The replies of these commands depend on the clock, on the Lua engine or on the storage layout. They have their own
 * tests.
 */
const NOT_GENERATED =
  /^((sherd\.m?)?(restore|dump)|eval|fcall|object\||memory\||move$|h?p?ttl$|hpexpire$|p?expiretime$)/;

test("the generators of the differential tests name every command that runs on a shard", () => {
  const sources = filesMatching(/^testing.random-/).map((file) => readFileSync(file, "utf8"));
  const words = new Set(sources.join(" ").toLowerCase().split(/\W+/));
  const missing = named
    .filter(({ name, opcode }) => opcode > 0 && !NOT_GENERATED.test(name))
    .filter(({ name }) => !name.split(/[|.]/).every((part) => words.has(part)))
    .map(({ name }) => name);
  expect(missing, "Add these commands to a generator in testing/random-*.ts.").toEqual([]);
});
