/** One attempt of a client and its observed result. A retry is a separate operation with a different value. */
export type Operation = (Base & Command) | ExecOperation;

/** A command and its result, without client or times. It is an operation by itself or part of a transaction. */
export type Command =
  | SetCommand
  | GetCommand
  | DeleteCommand
  | ExistsCommand
  | MultiSetCommand
  | MultiGetCommand
  | IncrementCommand
  | AppendCommand
  | FlushCommand;

export interface Base {
  readonly id: number;
  readonly client: string;
  /** The name of the operation's history: its key, or the hash tag of keys that are used together. */
  readonly key: string;
  /** The keys of the operation, which are all in one slot. */
  readonly keys: readonly string[];
  /** The logical time of the invocation. An operation that ended before another began has smaller times. */
  readonly began: number;
  readonly beganMs: number;
  /** The logical time of the completion. It is Infinity while the operation is open, or if its outcome is unknown. */
  ended: number;
  endedMs: number;
  outcome: Outcome;
  /** The preceding operation of the same pipeline and key, if any, which must take effect first. */
  readonly behind: readonly Operation[];
}

/**
 * - `open`: in flight.
 * - `done`: acknowledged.
 * - `refused`: rejected with an error that guarantees that it had no effect.
 * - `unknown`: the reply was INDETERMINATE or the connection broke. It may take effect at any time, or never.
 */
export type Outcome = "open" | "done" | "refused" | "unknown";

interface OnKeys {
  /** The keys of the command, which are all in one slot. */
  readonly keys: readonly string[];
}

interface SetCommand extends OnKeys {
  readonly kind: "set";
  /** Unique to this operation. */
  readonly value: string;
  /** The NX or XX option. */
  readonly only?: "nx" | "xx";
  /** The TTL, which is sent as PX. */
  readonly expiresMs?: number;
  /** Once done: 1 if the key was set, 0 if the condition failed. */
  result: number;
}

interface GetCommand extends OnKeys {
  readonly kind: "get";
  /** Once done: the value, or null if the key did not exist. */
  result: string | null;
}

interface DeleteCommand extends OnKeys {
  readonly kind: "del";
  /** Once done: the number of deleted keys. */
  result: number;
}

interface ExistsCommand extends OnKeys {
  readonly kind: "exists";
  /** Once done: the number of existing keys. */
  result: number;
}

/** An MSET that sets several keys of one slot to the same value. */
interface MultiSetCommand extends OnKeys {
  readonly kind: "mset";
  /** Unique to this operation. */
  readonly value: string;
  result: number;
}

interface MultiGetCommand extends OnKeys {
  readonly kind: "mget";
  /** Once done: the values in the order of the keys, with null for a missing key. */
  result: readonly (string | null)[];
}

/** An INCR. */
interface IncrementCommand extends OnKeys {
  readonly kind: "incr";
  /** Once done: the incremented value. */
  result: number;
}

interface AppendCommand extends OnKeys {
  readonly kind: "append";
  /** Unique to this operation. All appended pieces of a history have the same length. */
  readonly value: string;
  /** Once done: the length of the string after the append. */
  result: number;
}

/** A FLUSHALL. It deletes each shard's keys atomically, so it is part of every history. */
interface FlushCommand extends OnKeys {
  readonly kind: "flush";
  result: number;
}

export type IncrementOperation = Base & IncrementCommand;
export type AppendOperation = Base & AppendCommand;

/** A MULTI/EXEC transaction, which applies all its commands atomically or none of them. */
export interface ExecOperation extends Base {
  readonly kind: "exec";
  /** The commands in order. They hold their results once the transaction is done. */
  readonly commands: readonly Command[];
  /** The value that was read from each watched key after its WATCH. */
  readonly watched: readonly Watched[];
  /** Once done: 1 if the transaction committed, 0 if it aborted because a watched key had changed. */
  result: number;
}

export interface Watched {
  readonly key: string;
  readonly value: string | null;
  /** The logical time just before the WATCH was sent. */
  readonly since: number;
}

export const isRead = (of: Operation | Command): boolean =>
  of.kind === "exec" ? of.commands.every(isRead) : of.kind === "get" || of.kind === "exists" || of.kind === "mget";

export function describe(operation: Operation): string {
  const { outcome, client, beganMs, endedMs, id } = operation;
  const end = Number.isFinite(endedMs) ? endedMs.toFixed(3) : "";
  const times = `${beganMs.toFixed(3).padStart(11)} .. ${end.padStart(11)}`;
  return `${times}  ${client.padEnd(6)} #${id} ${what(operation)} (${outcome})`;
}

function what(operation: Operation): string {
  const done = operation.outcome === "done";
  if (operation.kind !== "exec") return describeCommand(operation, operation.key, done);
  const watched = operation.watched.map(({ key, value }) => `watch ${key} = ${shown(value)}, `).join("");
  const commands = operation.commands
    .map((command) => describeCommand(command, "", done && operation.result === 1))
    .join("; ");
  return `exec ${watched}[${commands}]${done && operation.result === 0 ? " = aborted" : ""}`;
}

/** Formats a command. Its key is omitted if it equals `key`. */
function describeCommand(command: Command, key: string, done: boolean): string {
  const { kind, keys } = command;
  const named = keys.length === 1 && keys[0] === key ? "" : ` ${keys.join(" ")}`;
  const written = "value" in command ? ` ${shown(command.value)}` : "";
  const condition = kind === "set" && command.only !== undefined ? ` ${command.only}` : "";
  const ends = kind === "set" && command.expiresMs !== undefined ? ` px ${command.expiresMs}` : "";
  const silent = !done || kind === "mset" || kind === "flush" || (kind === "set" && condition === "");
  return `${kind}${named}${written}${condition}${ends}${silent ? "" : ` = ${seenBy(command)}`}`;
}

function seenBy(command: Command): string {
  if (command.kind === "mget") return command.result.map(shown).join(" ");
  return command.kind === "get" ? shown(command.result) : String(command.result);
}

const SHOWN_MAX = 24;

const shown = (value: string | null): string => (value === null ? "nothing" : value.slice(0, SHOWN_MAX));
