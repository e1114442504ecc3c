import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { describeBytes, sentence } from "../../../remote/types.ts";
import {
  CHUNK_BYTES,
  SCRIPT_COMMAND_BYTES_MAX,
  STAGING_ATTEMPTS_MAX,
  STAGING_TTL_MS,
  STEP_MEMBERS_MAX,
  STEP_WORDS_MAX,
} from "../limits.ts";
import type { DataRecord } from "../record.ts";
import { type Command, firstError, listOf, type Word } from "../store/replies.ts";
import { stagingKeysOf } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { hasStreamCounters } from "../values/stream-steps.ts";
import { type ChunkedValue, plainTypeOf } from "../values/value.ts";

/*
 * Stores a value that needs many commands, atomically, by writing to a temporary key and renaming it.
 *
 * The value is built in steps under a temporary key, the staging key, in the slot of the real key. The last step
 * renames it. So the real key never holds a part of the value. The staging key has a TTL, so it expires if this process
 * dies.
 *
 * Each step is one script, which also renames the staging key to the name that the next step expects. The name thus
 * records how many steps have run, and a step that is sent again after a lost reply does not run twice.
 *
 * A very large element is added between two scripts, by a transaction. If the transaction had to be sent twice, it may
 * have run twice, so the value is built again under new staging keys.
 *
 * An ACL may allow the real key and not the staging keys. A value that needs only one step is then built under its real
 * key, which is still atomic. But if the server rejects one of its commands, a value that it was to replace is lost.
 */

/**
 * KEYS: the real key, the staging key before this step, the staging key after it.
 * ARGV: `keep` or `replace`; `first` or `next`; `more`, `last` or the real key's expiry time; then the commands without
 * their key, each preceded by its number of words.
 */
const STEP_SCRIPT = `local key, staging, after = KEYS[1], KEYS[2], KEYS[3]
local isDirect = staging == key
if not isDirect and redis.call('exists', after) == 1 then return 'staged' end
if ARGV[1] == 'keep' and redis.call('exists', key) == 1 then
  if ARGV[2] == 'next' then redis.call('del', staging) end
  return 'exists'
end
if ARGV[2] == 'next' and redis.call('exists', staging) == 0 then return 'lost' end
if isDirect then redis.call('del', key) end
local failure
local function run(...)
  local reply = failure or redis.pcall(...)
  if type(reply) == 'table' and reply.err then failure = reply end
end
local at = 4
while at <= #ARGV and not failure do
  local last = at + tonumber(ARGV[at])
  if ARGV[at + 1] == 'xgroup' then run('xgroup', ARGV[at + 2], staging, unpack(ARGV, at + 3, last))
  else run(ARGV[at + 1], staging, unpack(ARGV, at + 2, last)) end
  at = last + 1
end
if ARGV[3] == 'more' then run('pexpire', staging, ${STAGING_TTL_MS})
elseif ARGV[3] == 'last' then run('persist', staging)
else run('pexpireat', staging, ARGV[3]) end
if redis.call('exists', staging) == 0 then return failure or 'expired' end
if not isDirect then run('rename', staging, ARGV[3] == 'more' and after or key) end
if failure then
  redis.pcall('del', staging)
  return failure
end
return ARGV[3] == 'more' and 'staged' or 'stored'`;

/** KEYS: the key. ARGV: its expiry time or nothing, and one command without the key, which creates the whole value. */
const CREATE_SCRIPT = Buffer.from(`if redis.call('exists', KEYS[1]) == 1 then return 0 end
redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))
if ARGV[1] ~= '' then redis.call('pexpireat', KEYS[1], ARGV[1]) end
return 1`);

/** `exists`: the key was left as it is. `expired`: the key, or every field of the hash, has expired. */
export type Outcome = "stored" | "exists" | "expired";

export interface StagedWrite {
  readonly store: Store;
  readonly record: DataRecord;
  readonly value: ChunkedValue;
  readonly replaces: boolean;
  /** Returns the time up to which hash fields are skipped as expired. */
  readonly cutoffMs: () => number;
  /** Called each time that the last step is sent. */
  readonly onCommit: () => void;
}

/** Stores the value atomically. */
export async function storeStaged(write: StagedWrite): Promise<Outcome> {
  const command = write.replaces ? undefined : singleCommandOf(write);
  if (command !== undefined) return create(write, command);
  for (let attempt = 0; attempt < STAGING_ATTEMPTS_MAX; attempt += 1) {
    // The outcome is also "lost" if the last step has run and was sent again after a lost reply. The next attempt then
    // finds the key, or replaces it with the same value.
    const outcome = await runSteps(write);
    if (outcome !== "lost") return outcome;
  }
  const detail =
    `storing ${describeBytes(write.record.key)} at ${write.store.name}: its staging key disappeared ${STAGING_ATTEMPTS_MAX} times, or the connection was lost as often. ` +
    "Check that the server does not evict keys (maxmemory) and that no client flushes the database.";
  throw new SherdError("SHERD_OPERATION_FAILED", detail);
}

/** The one command that builds a small collection without field TTLs, or undefined for any other value. */
function singleCommandOf(write: StagedWrite): Command | undefined {
  if (plainTypeOf(write.value) === undefined || write.value.count > STEP_MEMBERS_MAX) return undefined;
  const [command] = commandsOf(write);
  return command;
}

const commandsOf = ({ value, store, cutoffMs }: StagedWrite): Iterable<Command> =>
  TRANSFER_TYPES[value.type].commands(value, { hasCounters: hasStreamCounters(store.topology.version), cutoffMs });

/** Most collections are small and new. One command is atomic by itself, so they need no staging key. */
async function create(
  { store, record: { key, expiresAtMs }, onCommit }: StagedWrite,
  command: Command,
): Promise<Outcome> {
  const reply = await store.call(
    key,
    ["EVAL", CREATE_SCRIPT, "1", key, String(expiresAtMs ?? ""), ...command],
    onCommit,
  );
  if (typeof reply !== "number") throw store.failure("storing", key, reply);
  return reply === 1 ? "stored" : "exists";
}

async function runSteps(write: StagedWrite): Promise<Outcome | "lost"> {
  const { store, record, replaces, onCommit } = write;
  const { key, expiresAtMs } = record;
  const stagingKey = stagingKeysOf(key);
  let step = 0;
  let isStaged = false;
  for (const { words, isLast, isScript } of stepsOf(commandsOf(write))) {
    if (!isScript) {
      if (!(await runLargeCommand(store, key, stagingKey(step), words, isStaged))) return "lost";
      isStaged = true;
      continue;
    }
    const keys = [key, stagingKey(step), stagingKey(step + 1)];
    const modes = [
      replaces ? "replace" : "keep",
      isStaged ? "next" : "first",
      isLast ? String(expiresAtMs ?? "last") : "more",
    ];
    const run = (names: readonly Uint8Array[]): Promise<RespValue> =>
      store.call(key, ["EVAL", STEP_SCRIPT, "3", ...names, ...modes, ...words], isLast ? onCommit : undefined);
    let reply = await run(keys);
    if (reply instanceof RespError && reply.kind === "NOPERM") {
      if (isStaged || !isLast) throw notAllowed(store, key, stagingKey(step), reply);
      reply = await run([key, key, key]);
    }
    if (!(reply instanceof Uint8Array)) throw store.failure("storing", key, reply);
    const status = Buffer.from(reply).toString() as Outcome | "lost" | "staged";
    // A hash is empty, and so does not exist, while all of its fields so far have expired.
    if (status !== "staged" && (status !== "expired" || isLast)) return status;
    isStaged = status === "staged";
    step += 1;
  }
  return "expired";
}

/**
 * Runs a command on the staging key, which must exist if `isStaged`. Returns false if the value must be built again.
 */
async function runLargeCommand(
  store: Store,
  key: Uint8Array,
  stagingKey: Uint8Array,
  [name, ...words]: Command,
  isStaged: boolean,
): Promise<boolean> {
  let sends = 0;
  const commands = [
    ["EXISTS", stagingKey],
    [name as Word, stagingKey, ...words],
    ["PEXPIRE", stagingKey, String(STAGING_TTL_MS)],
  ];
  const replies = await store.pipeline(key, [["MULTI"], ...commands, ["EXEC"]], () => {
    sends += 1;
  });
  const refusal = firstError(replies);
  if (refusal?.kind === "NOPERM") throw notAllowed(store, key, stagingKey, refusal);
  if (refusal !== undefined) throw store.failure("storing", key, refusal);
  const [existed, reply] = listOf(replies.at(-1));
  const isIntact = sends === 1 && (existed === 1) === isStaged;
  if (isIntact && !(reply instanceof RespError)) return true;
  await store.call(key, ["DEL", stagingKey]);
  if (isIntact) throw store.failure("storing", key, reply);
  return false;
}

function notAllowed(store: Store, key: Uint8Array, stagingKey: Uint8Array, { message }: RespError): SherdError {
  const detail =
    `storing ${describeBytes(key)} at ${store.name}: ${sentence(message)} A value of this size is built under a staging key such as ` +
    `${describeBytes(stagingKey)}, so the user also needs the key pattern ~*:sherd-staging:*.`;
  return new SherdError("SHERD_OPERATION_FAILED", detail);
}

interface Step {
  /** The arguments of a script, or one large command without its key. */
  readonly words: Command;
  readonly isScript: boolean;
  /** The last step is always a script. */
  readonly isLast: boolean;
}

/** Packs commands into the arguments of scripts. */
function* stepsOf(commands: Iterable<Command>): Generator<Step> {
  let words: Word[] = [];
  let bytes = 0;
  let count = 0;
  let isEmpty = true;
  for (const command of commands) {
    isEmpty = false;
    const size = bytesOfWords(command);
    // XGROUP does not have its key first.
    if (size > SCRIPT_COMMAND_BYTES_MAX && command[0] !== "xgroup") {
      if (words.length > 0) yield { words, isScript: true, isLast: false };
      [words, bytes, count] = [[], 0, 0];
      yield { words: command, isScript: false, isLast: false };
      continue;
    }
    const members = membersOf(command);
    const isFull =
      bytes + size > CHUNK_BYTES ||
      words.length + command.length > STEP_WORDS_MAX ||
      count + members > STEP_MEMBERS_MAX;
    if (isFull && words.length > 0) {
      yield { words, isScript: true, isLast: false };
      [words, bytes, count] = [[], 0, 0];
    }
    words.push(String(command.length), ...command);
    bytes += size;
    count += members;
  }
  if (!isEmpty) yield { words, isScript: true, isLast: true };
}

const bytesOfWords = (words: Command): number => words.reduce((sum, { length }) => sum + length, 0);

function membersOf(command: Command): number {
  const [name] = command;
  if (name === "rpush" || name === "sadd") return command.length - 1;
  return name === "hset" || name === "zadd" ? (command.length - 1) / 2 : 1;
}
