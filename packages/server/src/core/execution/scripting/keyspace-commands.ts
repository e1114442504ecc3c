import {
  databaseOf,
  Glob,
  inDatabase,
  latin1,
  latin1Bytes,
  PATTERN_BYTES_MAX,
  type Slot,
  utf8Bytes,
} from "../../base/index.ts";
import {
  array,
  bulk,
  bulkText,
  type CommandContext,
  type CommandSpec,
  commandByName,
  type ErrorReply,
  err,
  integer,
  NIL,
  NOT_AN_INTEGER,
  NOT_RESIDENT,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../commands/index.ts";
import { SCRIPT_KEY_WORK_BYTES, SCRIPT_KEYS_MAX } from "./limits.ts";

const TYPE = commandByName(utf8Bytes("type")) as CommandSpec;

const PATTERN_TOO_LONG = err(`the pattern is longer than ${PATTERN_BYTES_MAX} bytes`);
const INVALID_CURSOR = err("invalid cursor");
const TOO_MANY = err(
  `a script finds keys by themselves where the database has up to ${SCRIPT_KEYS_MAX} of them in the script's shard; SCAN them outside of it and name them`,
);
const NOT_IN_READS = err(
  "KEYS, SCAN and RANDOMKEY are not allowed in EVAL_RO and EVALSHA_RO: use EVAL, which sees all keys as of one moment",
);

type Result = Reply | typeof NOT_RESIDENT;
type Args = readonly Uint8Array[];
type Keys = NonNullable<ReturnType<CommandContext["keysOf"]>>;

export const KEYSPACE_COMMANDS: ReadonlySet<string> = new Set(["dbsize", "keys", "scan", "randomkey"]);

/**
 * Runs one of `KEYSPACE_COMMANDS` for a script, and returns undefined for any other command. `slot` selects the
 * database. Below level 3 a script sees only the keys of its own shard.
 */
export function runKeyspaceCommand(
  name: string,
  context: CommandContext,
  slot: Slot,
  args: Args,
  isRead: boolean,
): Result | undefined {
  switch (name) {
    case "dbsize": {
      const count = context.keyCount(slot);
      return count === undefined ? NOT_RESIDENT : integer(count);
    }
    case "keys":
      return withKeys(context, slot, isRead, (keys) => matching(context, keys, args[0]));
    case "scan":
      return withKeys(context, slot, isRead, (keys) => scan(context, slot, keys, args));
    case "randomkey":
      return withKeys(context, slot, isRead, (keys) => {
        const drawn = keys[Math.floor(context.pages.random() * keys.length)];
        return drawn === undefined ? NIL : bulk(latin1Bytes(drawn.key));
      });
    default:
      return undefined;
  }
}

function withKeys(context: CommandContext, slot: Slot, isRead: boolean, run: (keys: Keys) => Result): Result {
  // A read runs concurrently with applying, so it would not see all keys as of one point in time.
  if (isRead) return NOT_IN_READS;
  const count = context.keyCount(slot);
  if (count === undefined) return NOT_RESIDENT;
  if (count > SCRIPT_KEYS_MAX) return TOO_MANY;
  if (!context.charge(count * SCRIPT_KEY_WORK_BYTES)) return NOT_RESIDENT;
  const keys = context.keysOf(slot);
  return keys === undefined ? NOT_RESIDENT : run(keys);
}

/** Returns the keys that match the pattern, or undefined if the command has exceeded its cost limit. */
function found(context: CommandContext, keys: Keys, pattern: Uint8Array | undefined): Keys | ErrorReply | undefined {
  if (pattern === undefined) return keys;
  if (pattern.length > PATTERN_BYTES_MAX) return PATTERN_TOO_LONG;
  const glob = new Glob(latin1(pattern));
  const matches: Keys[number][] = [];
  for (const key of keys) {
    const { steps } = glob;
    if (glob.matches(key.key)) matches.push(key);
    if (!context.charge(glob.steps - steps)) return undefined;
  }
  return matches;
}

const names = (keys: Keys): Reply => array(keys.map(({ key }) => bulk(latin1Bytes(key))));

function matching(context: CommandContext, keys: Keys, pattern: Uint8Array | undefined): Result {
  const matches = found(context, keys, pattern);
  if (matches === undefined) return NOT_RESIDENT;
  return "type" in matches ? matches : names(matches);
}

/** Returns all matching keys in one batch with cursor 0. That is allowed, because COUNT is only a hint. */
function scan(context: CommandContext, slot: Slot, keys: Keys, [cursor, ...options]: Args): Result {
  if (!/^\d{1,20}$/.test(latin1(cursor as Uint8Array))) return INVALID_CURSOR;
  let pattern: Uint8Array | undefined;
  let kind: string | undefined;
  for (let at = 0; at < options.length; at += 2) {
    const [name, value] = [word(options[at] as Uint8Array), options[at + 1]];
    if (value === undefined) return SYNTAX_ERROR;
    if (name === "match") pattern = value;
    else if (name === "type") kind = word(value);
    else if (name !== "count") return SYNTAX_ERROR;
    else {
      const count = parseInt64(value);
      if (count === undefined) return NOT_AN_INTEGER;
      if (count < 1n) return SYNTAX_ERROR;
    }
  }
  const matches = found(context, keys, pattern);
  if (matches === undefined) return NOT_RESIDENT;
  if ("type" in matches) return matches;
  const those = kind === undefined ? matches : ofKind(context, databaseOf(slot), matches, kind);
  return those === undefined ? NOT_RESIDENT : array([bulkText("0"), names(those)]);
}

function ofKind(context: CommandContext, database: number, keys: Keys, kind: string): Keys[number][] | undefined {
  const those: Keys[number][] = [];
  let missed = false;
  for (const one of keys) {
    const type = TYPE.run?.(context, inDatabase(database, one.slot), [latin1Bytes(one.key)]);
    if (type === NOT_RESIDENT) missed = true;
    else if (type?.type === "simple" && type.text === kind) those.push(one);
  }
  return missed ? undefined : those;
}
