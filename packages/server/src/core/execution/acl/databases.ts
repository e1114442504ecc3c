/** Decides which databases a command uses, for Valkey's rules `db=` and `resetdbs`. */
import { DATABASES, type DatabaseSet, EVERY_DATABASE, hasDatabase, latin1 } from "../../base/index.ts";
import { type CommandSpec, categoriesOf, channelsOf, word } from "../commands/index.ts";
import { commandsOf } from "./known-commands.ts";
import type { User } from "./user.ts";

type Args = readonly Uint8Array[];

const specsOf = (...names: string[]): ReadonlySet<CommandSpec> =>
  new Set(names.flatMap((name) => commandsOf(name) ?? []));

/** The commands that read or change every database. */
const ON_ALL = specsOf("flushall", "sync", "sherd.snapshot", "sherd.archive", "sherd.expiry", "sherd.standby");
/** Indexes cover database 0, whichever one the client has selected. */
const ON_INDEXES = specsOf("@search");
/** These have a category or a key argument, but do not use the selected database. A session's key only names a shard. */
const NOT_ON_SELECTED = specsOf("swapdb", "sherd.open", "sherd.close");

/** As in Valkey, a command uses the selected database if it has keys or one of three categories. */
const ON_SELECTED: ReadonlySet<CommandSpec> = new Set([
  ...specsOf("cluster|countkeysinslot", "cluster|getkeysinslot"),
  ...(commandsOf("@all") ?? []).filter(
    (spec) =>
      !NOT_ON_SELECTED.has(spec) &&
      (spec.keys.first > 0 ||
        spec.keysIn !== undefined ||
        categoriesOf(spec).some((category) => /^@(?:keyspace|read|write)$/.test(category))),
  ),
]);

/** The arguments that are numbers of databases. */
const NAMED_IN: ReadonlyMap<string, (args: Args) => Args> = new Map([
  ["select", (args: Args) => args.slice(0, 1)],
  ["swapdb", (args: Args) => args.slice(0, 2)],
  ["move", (args: Args) => args.slice(1, 2)],
  ["copy", (args: Args) => args.filter((_, at) => at > 2 && word(args[at - 1] as Uint8Array) === "db")],
]);

/** No command accepts a longer number. */
const NUMBER_BYTES_MAX = 32;

/** Accepts every spelling that any command does. An invalid number gets the command's own error. */
function databaseIn(arg: Uint8Array): number | undefined {
  const number = arg.length > 0 && arg.length <= NUMBER_BYTES_MAX ? Number(latin1(arg)) : Number.NaN;
  return Number.isInteger(number) && number >= 0 && number < DATABASES ? Math.abs(number) : undefined;
}

const EVENT_CHANNEL = /^__key(?:space|event)@(\d{1,2})__:/;
const EVENT_PREFIX_BYTES_MAX = "__keyspace@15__:".length;

/** Returns the database whose keyspace notifications the channel carries, if it is such a channel. */
export function databaseOfChannel(name: string): number | undefined {
  const digits = EVENT_CHANNEL.exec(name)?.[1];
  return digits === undefined || Number(digits) >= DATABASES ? undefined : Number(digits);
}

/** True if the user may access the database, or if there is none. */
export const mayUseDatabase = (user: Pick<User, "databases"> | undefined, database: number | undefined): boolean =>
  database === undefined || user?.databases === undefined || hasDatabase(user.databases, database);

/** A connection that has lost its user has no databases. */
export const databasesOf = (user: Pick<User, "databases"> | undefined): DatabaseSet =>
  user === undefined ? 0 : (user.databases ?? EVERY_DATABASE);

/**
 * Returns what Valkey reports if the command needs a database that the user lacks: the number if an argument names it,
 * and otherwise the command's name. `selected` is the database in which the command would run.
 */
export function deniedDatabase(user: User, spec: CommandSpec, args: Args, selected: number): string | undefined {
  if (databasesOf(user) === EVERY_DATABASE) return undefined;
  const isDenied = (database: number | undefined): boolean => !mayUseDatabase(user, database);
  const named = NAMED_IN.get(spec.name)?.(args).map(databaseIn).find(isDenied);
  if (named !== undefined) return `${named}`;
  if (ON_ALL.has(spec)) return spec.name;
  if ((isDenied(selected) && ON_SELECTED.has(spec)) || (isDenied(0) && ON_INDEXES.has(spec))) return spec.name;
  if (spec.channels === undefined || spec.channels.use === "unsubscribe") return undefined;
  const prefixes = channelsOf(spec, args).map((channel) => latin1(channel.subarray(0, EVENT_PREFIX_BYTES_MAX)));
  return prefixes.map(databaseOfChannel).find(isDenied)?.toString();
}
