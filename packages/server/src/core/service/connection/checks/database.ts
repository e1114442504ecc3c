import { DATABASES, latin1 } from "../../../base/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  err,
  findSubcommand,
  NOT_AN_INTEGER,
} from "../../../execution/commands/index.ts";

/*
 * Some clients, such as ioredis, ignore a failed SELECT. Their FLUSHDB would then delete the keys of the database that
 * they are still in. After a failed SELECT, a connection therefore rejects all commands on keys until a SELECT succeeds
 * or the client sends RESET.
 */

const OUT_OF_RANGE = err(
  `DB index is out of range: there are databases 0 to ${DATABASES - 1}, and commands on keys are refused on this connection until it ` +
    "selects one of them",
);

/** The error for a command on keys after a failed SELECT. */
export const NO_DATABASE_SELECTED: ErrorReply = err(
  "no such database: the connection's last SELECT failed, so commands on keys are refused. Correct the " +
    "number in the client's URL or settings, or SELECT a database that the user may access",
);

/** Parses the argument of SELECT. */
export function parseDatabase(arg: Uint8Array): number | ErrorReply {
  const text = latin1(arg);
  if (!/^-?\d{1,10}$/.test(text)) return NOT_AN_INTEGER;
  const number = Number(text);
  return number >= 0 && number < DATABASES ? Math.abs(number) : OUT_OF_RANGE;
}

/** Local commands that report on keys although they have no key arguments. */
const KEYS_OF_SLOT: ReadonlySet<string> = new Set(["cluster|countkeysinslot", "cluster|getkeysinslot"]);

/** Whether the command reads, changes, counts or lists keys. */
export function concernsKeys(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  const [first] = args;
  const subcommand = spec.subcommands === undefined || first === undefined ? undefined : findSubcommand(spec, first);
  const { opcode, keys, flags, name } = subcommand ?? spec;
  if (opcode > 0 || keys.first > 0) return true;
  return flags.includes("readonly") || flags.includes("write") || KEYS_OF_SLOT.has(name);
}
