import { randomUUID } from "node:crypto";
import { ClientError, encodeCommand, type RespConnection, RespError, type RespValue, SLOT_COUNT } from "@sherd/client";
import { z } from "zod";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import {
  type Command,
  type DataRecord,
  firstError,
  keyInSlot,
  listOf,
  outageOf,
  type Store,
  textOf,
} from "../data/index.ts";
import type { ExpiryMode } from "./held-ttls.ts";
import { JSON_DIALECTS, type JsonDialect } from "./json-dialect.ts";
import { CHECKPOINT_PREFIX, isCheckpointKey } from "./scope.ts";

/** The progress of a replay, which is stored in the target. */
export interface Checkpoint {
  /** Identifies the snapshot that was loaded, which the offsets belong to. */
  readonly run: string;
  readonly phase: "clearing" | "loading" | "replaying" | "releasing";
  /** While loading, the number of keys that are known to be stored. */
  readonly keys: number;
  /** The offset of the next command in the source's log, and the source's database at that point. */
  readonly offset: number;
  readonly database: number;
  /** Release 0.3.0 rejects a checkpoint with "suspended", which is right, because it would never resume expiry. */
  readonly held: ExpiryMode;
  /** The keys and commands that were skipped or have failed. */
  readonly omissions: number;
  /** It is known from the snapshot, which a restarted copier no longer has. */
  readonly jsonDialect?: JsonDialect | undefined;
  /** Undefined for a file. `processId` is the `run_id` of the master that has sent the stream. */
  readonly source?:
    | (SourcePart & { readonly replicationId: string; readonly processId?: string | undefined })
    | undefined;
}

/** Which part of a source a replication stream covers. */
export interface SourcePart {
  readonly masters: number;
  /** Texts that describe the master's slots, and the databases that are copied. */
  readonly layout: string;
  readonly databases: string;
}

const count = z.number().int().nonnegative();
const CHECKPOINT: z.ZodType<Checkpoint> = z.object({
  run: z.string(),
  phase: z.enum(["clearing", "loading", "replaying", "releasing"]),
  keys: count,
  offset: count,
  database: count,
  held: z.object({ key: z.boolean(), field: z.boolean() }).or(z.literal("suspended")),
  omissions: count,
  jsonDialect: z.enum(JSON_DIALECTS).optional(),
  source: z
    .object({
      replicationId: z.string(),
      processId: z.string().optional(),
      masters: count,
      layout: z.string(),
      databases: z.string(),
    })
    .optional(),
});

/**
 * An import must skip such a checkpoint. It also skips the keys whose time has passed, so a replay that continued from
 * there would lose those that the source has renewed. A checkpoint with held times is still needed to release them.
 */
export const isSuspendedCheckpoint = ({ key, value }: DataRecord): boolean =>
  isCheckpointKey(key) && value instanceof Uint8Array && textOf(value).includes('"held":"suspended"');

/** A command with the database of the target that it runs in. */
export interface TargetCommand {
  readonly database: number;
  readonly command: Command;
}

/** The replies of the commands, which are empty if they were lost, or the error if none of the commands has run. */
export type Committed = readonly RespValue[] | RespError;

/** A killed process has at most one transaction in flight. */
const CLAIM_ATTEMPTS_MAX = 3;
const CONFLICT = new RespError("TRYAGAIN the checkpoint was written at the same time");

/**
 * The key in the target that holds a checkpoint. It provides exactly-once replay, and fences off earlier processes.
 *
 * Every transaction watches this key, and updates the checkpoint together with the data. A transaction therefore takes
 * effect once, however often it is sent. If a killed process has left one in flight, it fails as soon as the next
 * process has claimed the key.
 */
export class FencedKey<State extends object> {
  readonly store: Store;
  readonly name: string;
  current: State | undefined;
  /** The key's value, which is different after each write. Null if it does not exist. */
  #text: string | null = null;
  #connection: RespConnection | undefined;
  readonly #schema: z.ZodType<State>;

  /** The key is in the store's own database. */
  constructor(store: Store, suffix: string, schema: z.ZodType<State>) {
    this.#schema = schema;
    this.store = store;
    this.name = CHECKPOINT_PREFIX + suffix;
  }

  /** Reads the checkpoint. */
  async read(): Promise<State | undefined> {
    const reply = await this.store.call(Buffer.from(this.name), ["GET", this.name]);
    if (reply instanceof RespError) throw this.store.failure("reading", Buffer.from(this.name), reply);
    this.#text = reply === null ? null : textOf(reply);
    try {
      this.current = this.#text === null ? undefined : this.#schema.parse(JSON.parse(this.#text));
      return this.current;
    } catch (cause) {
      throw new SherdError("SHERD_REPLAY_STOPPED", `${this.#where} is not a checkpoint of this release.`, { cause });
    }
  }

  /** Reads the checkpoint and writes it again, after which no other process can commit. */
  async claim(): Promise<State | undefined> {
    await this.mustAllowTransactions();
    for (let attempt = 0; attempt < CLAIM_ATTEMPTS_MAX; attempt += 1) {
      const found = await this.read();
      if (found === undefined) return undefined;
      const result = await this.transact([], found);
      if (result instanceof RespError) throw this.#refused(result);
      if (result !== "changed") return found;
    }
    throw new SherdError("SHERD_REPLAY_STOPPED", `${this.#where} keeps changing, so another process is writing it.`);
  }

  /** Runs the commands and stores the checkpoint, atomically. Undefined deletes it. */
  async tryCommit(commands: readonly TargetCommand[], next: State | undefined): Promise<Committed> {
    const result = await this.transact(commands, next);
    if (result !== "changed") return result;
    const detail = `${this.#where} was changed or deleted: another process has taken over or has finished the work, or a client has flushed the database.`;
    throw new SherdError("SHERD_REPLAY_STOPPED", detail);
  }

  /** Works like `tryCommit`, and throws on any error. */
  async commit(next: State | undefined, commands: readonly TargetCommand[] = []): Promise<void> {
    const result = await this.tryCommit(commands, next);
    const error = result instanceof RespError ? result : firstError(result);
    if (error !== undefined) throw this.#refused(error);
  }

  /** Changes some fields of the current checkpoint. */
  update(fields: Partial<State>, commands: readonly TargetCommand[] = []): Promise<void> {
    return this.commit({ ...(this.current as State), ...fields }, commands);
  }

  /** Runs reads in any databases, outside a transaction. */
  async query(reads: readonly TargetCommand[]): Promise<RespValue[]> {
    const commands = reads.flatMap(({ database, command }) => [["SELECT", String(database)], command]);
    const replies = await this.store.retry(() => this.#send(commands));
    return replies.filter((_, at) => at % 2 === 1);
  }

  /** Returns for each command the error with which the target refuses to queue it, if any. No command runs. */
  async refusalsOf(commands: readonly Command[]): Promise<(RespError | undefined)[]> {
    const { store } = this;
    return store.retry(() =>
      store.withConnection(store.address, async (connection) => {
        const refusals: (RespError | undefined)[] = [];
        for (const command of commands) {
          // The command is not pipelined with MULTI, because it would run if that failed.
          const begun = await connection.call(["MULTI"]);
          if (begun instanceof RespError && outageOf(begun) !== undefined) return [begun];
          if (begun instanceof RespError) throw this.#refused(begun);
          const [queued, discarded] = await Promise.all([connection.call(command), connection.call(["DISCARD"])]);
          if (discarded instanceof RespError) throw this.#refused(discarded);
          refusals.push(queued instanceof RespError ? queued : undefined);
        }
        return refusals;
      }),
    );
  }

  get #where(): string {
    return `The key ${this.name} at ${this.store.name}`;
  }

  #refused({ message }: RespError): SherdError {
    return new SherdError("SHERD_OPERATION_FAILED", `${this.store.name} refused a transaction: ${sentence(message)}`);
  }

  /** Throws if the target cannot replay commands. It changes nothing. */
  async mustAllowTransactions(): Promise<void> {
    const reads = [0, SLOT_COUNT - 1].map((slot) => ["EXISTS", keyInSlot(slot)]);
    const refusal = firstError(await this.store.retry(() => this.#send([["MULTI"], ...reads, ["EXEC"]])));
    if (refusal === undefined && !/^[0-6]\./.test(this.store.topology.version ?? "")) return;
    if (refusal !== undefined && !["MOVED", "CROSSSLOT"].includes(refusal.kind)) throw this.#refused(refusal);
    const detail = `${this.store.name} cannot replay commands. The target must be the RESP port of a sherd cluster whose upgrade is finished, or a single Redis 7 or Valkey.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }

  /** Works like `tryCommit`, but returns "changed" if the key no longer has the value that was last read or written. */
  async transact(commands: readonly TargetCommand[], next: State | undefined): Promise<Committed | "changed"> {
    const text = next === undefined ? null : JSON.stringify({ ...next, write: randomUUID() });
    const { transaction, positions } = this.#transactionOf(commands, text);
    // The retrier repeats the attempt if it returns an error that shows an outage.
    const result = await this.store.retry(async (): Promise<Committed | "changed"> => {
      const checked = await this.#send([
        ["SELECT", String(this.store.database)],
        ["UNWATCH"],
        ["WATCH", this.name],
        ["GET", this.name],
      ]);
      const found = checked[3] === null ? null : textOf(checked[3]);
      if (firstError(checked) !== undefined) return firstError(checked) as RespError;
      if (found !== this.#text) return found === text ? [] : "changed";
      const replies = await this.#send(transaction);
      const results = replies.at(-1);
      if (!Array.isArray(results)) return firstError(replies) ?? CONFLICT;
      // An error of a single command must not look like an outage.
      return [positions.map((at) => (results as RespValue[])[at] ?? null)];
    });
    if (result === "changed" || result instanceof RespError) return result;
    [this.#text, this.current] = [text, next];
    return listOf(result[0]);
  }

  /** `positions` tells where the replies of `commands` are in the reply of EXEC. */
  #transactionOf(
    commands: readonly TargetCommand[],
    text: string | null,
  ): { transaction: Command[]; positions: number[] } {
    // The key is deleted first, because SWAPDB would take it to another database.
    const transaction: Command[] = [["MULTI"], ["DEL", this.name]];
    let selected = this.store.database;
    const add = ({ database, command }: TargetCommand): number => {
      if (database !== selected) transaction.push(["SELECT", String(database)]);
      selected = database;
      return transaction.push(command) - 2;
    };
    const positions = commands.map(add);
    if (text !== null) add({ database: this.store.database, command: ["SET", this.name, text] });
    transaction.push(["EXEC"]);
    return { transaction, positions };
  }

  /** Sends a pipeline. After an error that shows an outage, the state of the connection is unknown, so it is closed. */
  #send(commands: readonly Command[]): Promise<RespValue[]> {
    if (this.#connection?.usable !== true) this.#connection = this.store.connect(this.store.address);
    const connection = this.#connection;
    return new Promise((resolve, reject) => {
      const replies: RespValue[] = [];
      connection.sendEncodedTogether(commands.map(encodeCommand), (result) => {
        if (result instanceof ClientError) return reject(result);
        if (replies.push(result) < commands.length) return;
        if (outageOf(replies) !== undefined) connection.close();
        resolve(replies);
      });
    });
  }
}

export class CheckpointKey extends FencedKey<Checkpoint> {
  constructor(store: Store, suffix: string) {
    super(store, suffix, CHECKPOINT);
  }
}
