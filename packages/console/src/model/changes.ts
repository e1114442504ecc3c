/** Changes a key by compare-and-set, so that a change never overwrites or deletes what the user has not seen. */
import { RespError, type RespValue } from "@sherd/client/protocol";
import { bytesEqual, joined, utf8Bytes } from "./bytes.ts";
import type { Caller, Command } from "./commands.ts";

/** A condition of a change: `read` must still return `reply`. */
export interface Check {
  readonly read: Command;
  readonly reply: RespValue;
  /** Names what is read, for the user. */
  readonly label: string;
  /** Formats a different reply, or returns undefined if the thing no longer exists. The default shows the reply itself. */
  readonly shown?: (reply: RespValue) => Uint8Array | string | undefined;
  /** If the check fails, this message is all that the user is told. */
  readonly otherwise?: string;
}

/** A change of one key. */
export interface Change {
  /** The first check reads the thing that is changed. */
  readonly checks?: readonly Check[];
  readonly writes: readonly Command[];
  /**
   * How the user may go on after a conflict. `overwrite` replaces the values that the conflict has shown, and `force`
   * drops the checks, without which a busy key could never be deleted. By default, the user must start again.
   */
  readonly onConflict?: "overwrite" | "force";
}

export interface Difference {
  readonly label: string;
  /** Undefined if the thing no longer exists. */
  readonly now: Uint8Array | string | undefined;
}

/** Another client has changed what the user saw. */
export class Conflict extends Error {
  readonly differences: readonly Difference[];
  /** Undefined if the user cannot go on. */
  readonly remedy: Change["onConflict"];
  /** The checks, with the replies that were found instead. */
  readonly #current: readonly Check[];

  constructor(differences: readonly Difference[], remedy: Change["onConflict"], current: readonly Check[]) {
    super("Another client has changed this in the meantime, so your change was not made.");
    this.differences = differences;
    this.remedy = remedy;
    this.#current = current;
  }

  /** Returns the change that is made if the user goes on. */
  resolve(change: Change): Change {
    if (this.remedy === undefined) return change;
    if (this.remedy === "force") return { writes: change.writes };
    const updated = (check: Check): Check => this.#current.find(({ read }) => isSame(read, check.read)) ?? check;
    return { ...change, checks: (change.checks ?? []).map(updated) };
  }
}

function partsOf(reply: RespValue): Uint8Array[] {
  if (reply instanceof Uint8Array) return [utf8Bytes(`$${reply.length}:`), reply];
  if (Array.isArray(reply)) return [utf8Bytes(`*${reply.length}:`), ...(reply as RespValue[]).flatMap(partsOf)];
  return [utf8Bytes(reply === null ? "_" : `${typeof reply === "string" ? "+" : ":"}${reply as number};`)];
}

/** Different replies have different encodings. The script has the same function. */
const encoded = (reply: RespValue): Uint8Array => joined(partsOf(reply));
const isSame = (left: RespValue, right: RespValue): boolean => bytesEqual(encoded(left), encoded(right));

/**
 * The arguments are the number of checks, each check's command and encoded reply, and the writes. Each command begins
 * with its number of words. The reply is that of EXEC, or null if a check has failed.
 */
const SCRIPT = `
local function encoded(reply)
  if not reply then return '_' end
  if type(reply) == 'string' then return '$' .. #reply .. ':' .. reply end
  if type(reply) == 'number' then return string.format(':%.0f;', reply) end
  if reply.ok or reply.err then return '+' .. (reply.ok or reply.err) .. ';' end
  local parts = {}
  for index, item in ipairs(reply) do parts[index] = encoded(item) end
  return '*' .. #parts .. ':' .. table.concat(parts)
end
local at = 2
local function run()
  local first = at + 1
  at = first + tonumber(ARGV[at])
  return redis.pcall(unpack(ARGV, first, at - 1))
end
for _ = 1, tonumber(ARGV[1]) do
  local found = encoded(run())
  if found ~= ARGV[at] then return false end
  at = at + 1
end
local replies = {}
while at <= #ARGV do replies[#replies + 1] = run() end
return replies`;

/** A script copies its arguments several times, so a larger change uses only WATCH. */
const SCRIPT_BYTES_MAX = 4 * 1024 * 1024;
/** Each attempt takes two round trips, and fails if any part of the key is written between them. */
const ATTEMPTS_MAX = 30;
const BUSY = `Your change was not made, because other parts of this key were written during all ${ATTEMPTS_MAX} attempts. Try again. With permission to run EVAL, a change of up to 4 MiB needs only one attempt.`;

function scriptOf(key: Uint8Array, { checks = [], writes }: Change): Command | undefined {
  const counted = (command: Command): Command => [`${command.length}`, ...command];
  const args = [...checks.flatMap(({ read, reply }) => [...counted(read), encoded(reply)]), ...writes.flatMap(counted)];
  const bytes = args.reduce((sum, { length }) => sum + length, 0);
  return bytes > SCRIPT_BYTES_MAX ? undefined : ["EVAL", SCRIPT, "1", key, `${checks.length}`, ...args];
}

const shownByDefault = (reply: RespValue): Difference["now"] =>
  reply === null ? undefined : reply instanceof Uint8Array ? reply : `${reply as number}`;

/** Throws unless all checks hold. If the key's type has changed, reads fail, but the conflict is the better explanation. */
function verify({ checks = [], onConflict }: Change, results: readonly PromiseSettledResult<RespValue>[]): void {
  const current = checks.map((check, at) => {
    const result = results[at];
    return result?.status !== "fulfilled" || isSame(result.value, check.reply)
      ? check
      : { ...check, reply: result.value };
  });
  const failed = current.filter((check, at) => check !== checks[at]);
  if (failed[0]?.otherwise !== undefined) throw new Error(failed[0].otherwise);
  const differences = failed.map(({ label, reply, shown = shownByDefault }) => ({ label, now: shown(reply) }));
  const isGone = failed[0] === current[0] && differences[0]?.now === undefined;
  if (isGone && failed.length > 0) throw new Conflict(differences.slice(0, 1), undefined, current);
  if (failed.length > 0) throw new Conflict(differences, onConflict, current);
  for (const result of results) if (result.status === "rejected") throw result.reason as Error;
}

/** Returns the reply of EXEC. */
async function runTransaction(caller: Caller, key: Uint8Array, change: Change): Promise<RespValue> {
  const send = (command: Command): Promise<RespValue> => caller.call(command);
  const watch = send(["WATCH", key]);
  const reads = (change.checks ?? []).map(({ read }) => send(read));
  // The writes wait for the reply of MULTI, because they would run one by one if it were refused.
  verify(change, await Promise.allSettled([...reads, watch, send(["MULTI"])]));
  return (await Promise.all([...change.writes, ["EXEC"]].map(send))).at(-1) as RespValue;
}

/**
 * Makes the change atomically. The caller must use a connection for nothing else, and close it afterwards.
 *
 * WATCH also notices writes to other parts of the key, which are no conflict. The change is then made by a script,
 * which no write can interrupt, or else tried again.
 */
export async function applyChange(
  caller: Caller,
  key: Uint8Array,
  change: Change,
  mayRunScripts = false,
): Promise<void> {
  const { checks = [], writes } = change;
  if (checks.length === 0 && writes.length === 1) return void (await caller.call(writes[0] as Command));
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    // If the script's check fails, the next transaction finds the difference.
    const script = mayRunScripts && attempt % 2 === 1 ? scriptOf(key, change) : undefined;
    const replies = await (script === undefined ? runTransaction(caller, key, change) : caller.call(script));
    if (replies === null) continue;
    for (const reply of replies as readonly RespValue[]) {
      if (reply instanceof RespError) throw new Error(reply.message);
      // Only JSON.SET replies so.
      if (reply === null) throw new Error("Your change was not made, because its path no longer exists.");
    }
    return;
  }
  throw new Error(BUSY);
}
