import { assert } from "../../base/index.ts";
import { allCommands, type CommandSpec, categoriesOf, searchCommands } from "../commands/index.ts";

/** All ACL categories of Redis, and those of its JSON, Bloom and search modules. */
export const categoryNames: readonly string[] = [
  "keyspace",
  "read",
  "write",
  "set",
  "sortedset",
  "list",
  "hash",
  "string",
  "bitmap",
  "hyperloglog",
  "geo",
  "stream",
  "pubsub",
  "admin",
  "fast",
  "slow",
  "blocking",
  "dangerous",
  "connection",
  "transaction",
  "scripting",
  "json",
  "bloom",
  "search",
];

const byName: ReadonlyMap<string, readonly CommandSpec[]> = index();

function index(): Map<string, CommandSpec[]> {
  const found = new Map<string, CommandSpec[]>();
  const everything: CommandSpec[] = [];
  for (const name of categoryNames) found.set(`@${name}`, []);
  for (const command of allCommands) {
    const subcommands = command.subcommands ?? [];
    // The name of a container command includes all its subcommands.
    found.set(command.name, [command, ...subcommands]);
    for (const subcommand of subcommands) found.set(subcommand.name, [subcommand]);
    for (const spec of [command, ...subcommands]) {
      everything.push(spec);
      for (const category of categoriesOf(spec)) found.get(category)?.push(spec);
    }
  }
  // Older releases did not accept the name FT.DROP, so a stored rule for FT.DROPINDEX must decide about both.
  found.get(searchCommands.dropIndex.name)?.push(searchCommands.drop);
  found.set("@all", everything);
  return found;
}

/**
 * Returns the commands that a lower-case rule name selects, such as `get`, `config`, `config|get`, `@read` or `@all`.
 * Returns undefined for an unknown name.
 */
export const commandsOf = (name: string): readonly CommandSpec[] | undefined => byName.get(name);

/** Maps each of sherd's variants of a Redis command, and their subcommands, to that Redis command. */
export const ORIGINALS: ReadonlyMap<CommandSpec, CommandSpec> = new Map(
  allCommands.flatMap(({ name, variantOf }) => {
    if (variantOf === undefined) return [];
    const original = commandsOf(variantOf)?.[0];
    assert(original !== undefined, `${name} is a variant of a command that exists`);
    return (commandsOf(name) ?? []).map((variant) => [variant, original] as const);
  }),
);
