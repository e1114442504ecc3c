import { RespError, type RespValue } from "@sherd/client";
import { ELEMENT_BYTES_MAX } from "../../../core/base/index.ts";
import { ITEM_PARTS_MAX, READ_MEMBERS_MAX, WATCH_ATTEMPTS_MAX } from "../limits.ts";
import {
  type Command,
  clockMs,
  firstError,
  isUnknownCommand,
  listOf,
  requireInteger,
  textOf,
} from "../store/replies.ts";
import type { Store } from "../store/store.ts";
import { bytesOfItem, type ChunkedValue, type Item, safeTime, type Value, withFieldExpiry } from "../values/value.ts";

/** The result of one attempt to read a key. */
export type Attempt =
  | { readonly status: "read"; readonly value: Value; readonly expiresAtMs: number | undefined }
  | { readonly status: "gone" }
  /** `cost` is that of the inconsistent value, if it was read to its end. */
  | { readonly status: "changed"; readonly cost?: number }
  | { readonly status: "disconnected" }
  /** The server cannot return the value in one reply. */
  | { readonly status: "too-large" };

/** Thrown for a key that no further attempt can read. The message is the reason for leaving it out. */
export class UnreadableKey extends Error {}

/** Adds an item that was read from a store, unless it is too large for a line of an export and for sherd. */
export function addChecked(value: ChunkedValue, item: Item): void {
  if (bytesOfItem(item) > ELEMENT_BYTES_MAX || item.length > ITEM_PARTS_MAX)
    throw new UnreadableKey(`a member is larger than ${ELEMENT_BYTES_MAX} bytes`);
  value.add(item);
}

/** The commands that ask when these fields of a hash expire. */
export function fieldExpiryCommands(key: Uint8Array, fields: readonly Item[]): Command[] {
  const commands: Command[] = [];
  for (let from = 0; from < fields.length; from += READ_MEMBERS_MAX) {
    const names = fields.slice(from, from + READ_MEMBERS_MAX).map(([name]) => name as Uint8Array);
    commands.push(["HPEXPIRETIME", key, "FIELDS", String(names.length), ...names]);
  }
  return commands;
}

/** What PEXPIRETIME, PTTL and HPEXPIRETIME return for a key or field that does not exist. */
const MISSING = -2;

/** Joins the fields of a hash with their replies to HPEXPIRETIME, and drops those that have expired meanwhile. */
export const withExpiries = (fields: readonly Item[], expiries: readonly RespValue[]): Item[] =>
  fields.flatMap((field, at) =>
    expiries[at] === MISSING ? [] : [withFieldExpiry(field, safeTime(requireInteger(expiries[at])))],
  );

/** The replies about one key, all from one moment. */
export interface KeyReplies {
  readonly replies: readonly RespValue[];
  readonly exists: boolean;
  readonly expiresAtMs: number | undefined;
}

/** A store that is read from: what its server supports, and how to read several things from it atomically. */
export class Source {
  readonly store: Store;
  readonly hasFieldExpiry: boolean;
  /** Redis before version 7 only has PTTL, which needs the server's clock. */
  readonly #hasExpireTime: boolean;
  /** A Redis at `maxmemory` refuses to queue any command after MULTI, even a read. */
  #refusesTransactions = false;
  /** The reply to the first probe with each command. */
  readonly #probes: Map<string, Promise<RespValue>> = new Map();

  private constructor(store: Store, hasExpireTime: boolean, hasFieldExpiry: boolean) {
    this.store = store;
    this.#hasExpireTime = hasExpireTime;
    this.hasFieldExpiry = hasFieldExpiry;
  }

  static async open(store: Store): Promise<Source> {
    const key = Buffer.from("sherd");
    const [expiry, fieldExpiry] = await store.pipeline(key, [
      ["PEXPIRETIME", key],
      ["HPEXPIRETIME", key, "FIELDS", "1", key],
    ]);
    return new Source(store, !isUnknownCommand(expiry), !isUnknownCommand(fieldExpiry));
  }

  /** Tells why the server refuses a command for every key, if it does. Each command is sent only once. */
  async whyUnavailable(role: "source" | "target", key: Uint8Array, probe: Command): Promise<string | undefined> {
    const name = textOf(probe[0]);
    const id = `${role} ${name}`;
    if (!this.#probes.has(id)) this.#probes.set(id, this.store.call(key, probe));
    const reply = await this.#probes.get(id);
    if (!(reply instanceof RespError)) return undefined;
    if (isUnknownCommand(reply))
      return `the ${role} has no command ${name}; this type needs sherd, or Redis with its module`;
    const isGeneral = reply.message.includes("permissions to run");
    return isGeneral ? `the ${role} refuses ${name}: ${reply.message}` : undefined;
  }

  /** The commands whose replies `parseKeyReplies` expects after those of the reads. */
  expiryCommands(key: Uint8Array): Command[] {
    return this.#hasExpireTime ? [["PEXPIRETIME", key]] : [["TIME"], ["PTTL", key]];
  }

  parseKeyReplies(key: Uint8Array, all: readonly RespValue[]): KeyReplies {
    const replies = all.slice(0, this.#hasExpireTime ? -1 : -2);
    const expiry = all.at(-1);
    const refusal = firstError(all.slice(replies.length));
    if (refusal !== undefined || (typeof expiry !== "number" && typeof expiry !== "bigint")) {
      throw this.store.failure("reading", key, refusal);
    }
    const originMs = this.#hasExpireTime ? 0 : clockMs(all.at(-2));
    const expiresAtMs = expiry < 0 ? undefined : safeTime(originMs + Number(expiry));
    return { replies, exists: expiry !== MISSING, expiresAtMs };
  }

  /**
   * Returns a transaction whose EXEC replies null if a watched key was written. For Redis the transaction is empty,
   * because a Redis at `maxmemory` would refuse to queue a command.
   */
  watchCheckCommands(key: Uint8Array): Command[] {
    return [["MULTI"], ...(this.store.topology.kind === "sherd" ? [["EXISTS", key]] : []), ["EXEC"]];
  }

  /**
   * Atomically runs the reads of all keys and fetches their expiry times. The keys must be in one slot, and `readsOf`
   * must return the same number of commands for each. Returns the error if the server refused the whole transaction.
   */
  async readAtomically(
    keys: readonly Uint8Array[],
    readsOf: (key: Uint8Array) => readonly Command[],
  ): Promise<KeyReplies[] | RespError | "changed"> {
    const reads = keys.flatMap((key) => [...readsOf(key), ...this.expiryCommands(key)]);
    const replies = await (this.#refusesTransactions
      ? this.#readWithWatch(keys, reads)
      : this.#readInTransaction(keys, reads));
    if (replies === "changed" || replies instanceof RespError) return replies;
    const each = reads.length / keys.length;
    return keys.map((key, at) => this.parseKeyReplies(key, replies.slice(at * each, (at + 1) * each)));
  }

  async #readInTransaction(keys: readonly Uint8Array[], reads: readonly Command[]): Promise<Replies> {
    const key = keys[0] as Uint8Array;
    const replies = await this.store.pipeline(key, [["MULTI"], ...reads, ["EXEC"]]);
    if (Array.isArray(replies.at(-1))) return listOf(replies.at(-1));
    const refusal = firstError(replies);
    if (refusal === undefined) throw this.store.failure("reading", key, refusal);
    if (refusal.kind !== "OOM") return refusal;
    this.#refusesTransactions = true;
    return this.#readWithWatch(keys, reads);
  }

  async #readWithWatch(keys: readonly Uint8Array[], reads: readonly Command[]): Promise<Replies> {
    const key = keys[0] as Uint8Array;
    // Several keys get only one attempt, because the caller splits the batch if one of them changes.
    for (let left = keys.length > 1 ? 1 : WATCH_ATTEMPTS_MAX; left > 0; left -= 1) {
      const [watch, ...replies] = await this.store.pipeline(key, [
        ["WATCH", ...keys],
        ...reads,
        ...this.watchCheckCommands(key),
      ]);
      const refusal = firstError([watch, ...replies.slice(reads.length)]);
      if (refusal !== undefined) return refusal;
      if (replies.at(-1) !== null) return replies.slice(0, reads.length);
    }
    return "changed";
  }
}

type Replies = readonly RespValue[] | RespError | "changed";
