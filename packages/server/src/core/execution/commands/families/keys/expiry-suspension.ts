import {
  DATABASES,
  type DatabaseSet,
  databaseSetOf,
  databasesIn,
  EVERY_DATABASE,
  type Slot,
} from "../../../../base/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { err, errorReply } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { defineCommands, defineInternalCommand, helpCommand } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, type ExpirySuspension, NO_KEYS, OK, type Reply } from "../../types.ts";

const OWN = { since: "", flags: ["admin", "noscript"], repliesAsync: true } as const;

/** The command with which `sherd copy --follow` and `sherd import` leave expiry to the log that they replay. */
export const suspensionCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "sherd.expiry",
    syntax: "SHERD.EXPIRY subcommand [argument ...]",
    summary:
      "Suspends and resumes the expiry of keys and hash fields. Used by `sherd copy --follow` and `sherd import`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      helpCommand("sherd.expiry", ""),
      {
        ...OWN,
        name: "sherd.expiry|resume",
        syntax: "SHERD.EXPIRY RESUME [database ...]",
        summary: "Resumes expiry in the given databases, or in all. Everything whose time has passed expires at once.",
        arity: -2,
      },
      {
        ...OWN,
        name: "sherd.expiry|status",
        syntax: "SHERD.EXPIRY STATUS",
        summary: "Returns the numbers of the databases in which expiry is suspended.",
        arity: 2,
      },
      {
        ...OWN,
        name: "sherd.expiry|suspend",
        syntax: "SHERD.EXPIRY SUSPEND [database ...]",
        summary:
          "Suspends expiry in the given databases, or in all. Each must be empty, unless it is suspended already.",
        arity: -2,
      },
    ],
  },
]);

const BAD_DATABASES = err(`name at most ${DATABASES} databases, by their numbers from 0 to ${DATABASES - 1}`);
const NOT_ON_SHARD = err("only the coordinator runs SHERD.EXPIRY");

const notEmpty = (database: number): Reply =>
  errorReply(
    "CONFLICT",
    `Expiry can be suspended only in an empty database, and database ${database} has keys. Expired keys count until they have been deleted`,
  );

function parseDatabases(args: readonly Uint8Array[]): DatabaseSet | undefined {
  if (args.length === 0) return EVERY_DATABASE;
  if (args.length > DATABASES) return undefined;
  const numbers = args.map((bytes) => Number(parseInt64(bytes)));
  return numbers.every((number) => number >= 0 && number < DATABASES) ? databaseSetOf(numbers) : undefined;
}

type Step = (suspension: ExpirySuspension, named: DatabaseSet, context: CommandContext, slot: Slot) => Reply;

/** A database must be empty, because keys and fields that have expired and are not deleted yet would reappear. */
const suspend: Step = (suspension, named, context, slot) => {
  for (const database of databasesIn(named & ~suspension.suspended)) {
    const keys = orAbort(context.keyCount(context.slotIn(database, slot)));
    if (keys > 0) return notEmpty(database);
  }
  suspension.setSuspended(suspension.suspended | named);
  return OK;
};

const resume: Step = (suspension, named) => {
  suspension.setSuspended(suspension.suspended & ~named);
  return OK;
};

const define = (name: string, opcode: number, access: "write" | "readonly", step: Step): CommandSpec =>
  defineInternalCommand({
    name: `sherd.expiry|${name}`,
    opcode,
    level: 4,
    arity: -1,
    flags: [access, "noscript"],
    keys: NO_KEYS,
    run(context, slot, args) {
      const named = parseDatabases(args);
      if (named === undefined) return BAD_DATABASES;
      return context.suspension === undefined ? NOT_ON_SHARD : step(context.suspension, named, context, slot);
    },
  });

/** The internal commands behind the subcommands of SHERD.EXPIRY. They run on the coordinator. */
export const suspensionSteps: Readonly<Record<"suspend" | "resume" | "status", CommandSpec>> = {
  suspend: define("suspend", 640, "write", suspend),
  resume: define("resume", 641, "write", resume),
  status: define("status", 642, "readonly", ({ suspended }) => array(databasesIn(suspended).map(integer))),
};
