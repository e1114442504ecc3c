/** Turns the declaration of a command into its `CommandSpec`. docs/inside/adding.md explains how to add a command. */

import { type CommandSpec, NO_KEYS } from "../../types.ts";
import { MISSES } from "../events/rules.ts";
import { READS_NO_VALUE } from "../limits/costs.ts";
import { type StepHandler, withSteps } from "../runtime/steps.ts";
import { FAMILIES, type FamilyName } from "./families.ts";

type Mandatory<Field extends keyof CommandSpec> = Required<Pick<CommandSpec, Field>>;
type Optional<Field extends keyof CommandSpec> = Partial<Pick<CommandSpec, Field>>;

/**
 * A format level written as a number. `LEVEL_NEWEST` deliberately does not have this type: it rises with new releases,
 * and a command's level must never change.
 */
export type FixedLevel = 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10;

/** Where a command's keys are among its arguments. */
export type KeyLayout = Mandatory<"keys"> & Optional<"keysIn" | "numkeysAt" | "keysAfterKeyword" | "keySpecs">;

/** The fields of every command that clients can send. */
type ClientCommand = Mandatory<"name" | "syntax" | "summary" | "since" | "arity" | "flags"> &
  Optional<"aclCategories" | "variantOf" | "tips">;

/** A command that runs on a shard. If it has the flag "write", it is replicated through the shard's log. */
export type ShardCommand = ClientCommand &
  KeyLayout &
  Mandatory<"complexity" | "duration" | "opcode" | "keyUses" | "replies" | "run"> &
  Optional<
    | "shownFlags"
    | "hasUndeclaredKeys"
    | "derivedKeysIn"
    | "blocks"
    | "check"
    | "cost"
    | "events"
    | "runsInSlices"
    | "pausesInTransaction"
    | "keepsIdleTime"
    | "describesReplica"
  > & {
    readonly level: FixedLevel;
    /** The handler for a large input, which can pause. It takes precedence over `run`. */
    readonly inSteps?: StepHandler;
  };

/**
 * A local command, which the client's node handles without a shard. `service/connection/handlers/local-commands.ts`
 * finds its handler by name.
 */
export type NodeCommand = ClientCommand &
  Optional<
    "complexity" | "shownFlags" | "keys" | "keysIn" | "keySpecs" | "keyUses" | "replies" | "channels" | "repliesAsync"
  > & {
    readonly opcode?: never;
    readonly run?: never;
    readonly subcommands?: readonly CommandDeclaration[];
  };

export type CommandDeclaration = ShardCommand | NodeCommand;

/** A command that nodes send to shards. Clients cannot name it, so it has no documentation and no ACL category. */
export type InternalCommand = Mandatory<"name" | "opcode" | "arity" | "flags" | "keys"> &
  Optional<
    "duration" | "keysIn" | "hasUndeclaredKeys" | "commandsIn" | "check" | "run" | "events" | "isOnCollection"
  > & {
    readonly level: FixedLevel;
  };

/** Declares the commands of one family. `table.ts` must list the result. */
export const defineCommands = (family: FamilyName, declarations: readonly CommandDeclaration[]): CommandSpec[] =>
  declarations.map((declaration) => defineCommand(family, declaration));

/** Works like `defineCommands` for a single declaration. */
export function defineCommand(family: FamilyName, declaration: CommandDeclaration): CommandSpec {
  if (declaration.opcode !== undefined) return defineShardCommand(family, declaration);
  const { subcommands, ...fields } = declaration;
  const inherited = declaration.aclCategories ?? [];
  const defineSubcommand = (sub: CommandDeclaration): CommandSpec =>
    defineCommand(family, { ...sub, aclCategories: [...inherited, ...(sub.aclCategories ?? [])] });
  return createSpec({
    ...fields,
    family,
    ...(subcommands !== undefined && { subcommands: subcommands.map(defineSubcommand) }),
  });
}

export const defineInternalCommand = (declaration: InternalCommand): CommandSpec =>
  createSpec({ ...declaration, family: "internal" });

/** Returns the declaration of a container's HELP subcommand, whose reply is generated from the other subcommands. */
export const helpCommand = (container: string, since: string): NodeCommand => ({
  name: `${container}|help`,
  syntax: `${container.toUpperCase()} HELP`,
  summary: "Lists the subcommands.",
  since,
  arity: 2,
  flags: ["loading", "stale"],
});

/** Adds the defaults that follow from the flags and the family. A read emits `keymiss` for its missing keys. */
function defineShardCommand(family: FamilyName, fields: ShardCommand): CommandSpec {
  return createSpec({
    ...fields,
    family,
    ...(fields.inSteps !== undefined && { run: withSteps(fields.inSteps, fields.run), runsInSlices: true }),
    ...(fields.flags.includes("readonly") && fields.hasUndeclaredKeys !== true && { events: fields.events ?? MISSES }),
    ...(FAMILIES[family].isCollection === true && { isOnCollection: true }),
  });
}

/**
 * Fills in the remaining defaults. Every spec is created by this one object literal, so that all specs have the same
 * hidden class in V8. Each request reads about a dozen fields of its spec, and those reads are then monomorphic.
 */
function createSpec(fields: Mandatory<"name" | "family" | "arity" | "flags"> & Partial<CommandSpec>): CommandSpec {
  const { values, workAtMost, growth, workPerArgument } =
    fields.cost ?? (fields.family === "internal" ? READS_NO_VALUE : {});
  return {
    name: fields.name,
    family: fields.family,
    syntax: fields.syntax ?? "",
    summary: fields.summary ?? "",
    since: fields.since ?? "",
    complexity: fields.complexity,
    opcode: fields.opcode ?? 0,
    level: fields.level ?? 1,
    arity: fields.arity,
    flags: fields.flags,
    shownFlags: fields.shownFlags,
    aclCategories: fields.aclCategories ?? [],
    variantOf: fields.variantOf,
    keys: fields.keys ?? NO_KEYS,
    keysIn: fields.keysIn,
    numkeysAt: fields.numkeysAt,
    keysAfterKeyword: fields.keysAfterKeyword,
    keySpecs: fields.keySpecs,
    derivedKeysIn: fields.derivedKeysIn,
    keyUses: fields.keyUses ?? [],
    hasUndeclaredKeys: fields.hasUndeclaredKeys,
    channels: fields.channels,
    replies: fields.replies ?? [],
    cost: { values, workAtMost, growth, workPerArgument },
    duration: fields.duration ?? "long",
    keepsIdleTime: fields.keepsIdleTime,
    describesReplica: fields.describesReplica,
    tips: fields.tips,
    subcommands: fields.subcommands,
    commandsIn: fields.commandsIn,
    blocks: fields.blocks,
    repliesAsync: fields.repliesAsync,
    check: fields.check,
    run: fields.run,
    events: fields.events,
    runsInSlices: fields.runsInSlices,
    pausesInTransaction: fields.pausesInTransaction,
    isOnCollection: fields.isOnCollection,
  } satisfies Record<keyof CommandSpec, unknown> as CommandSpec;
}
