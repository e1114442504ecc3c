import { randomUUID } from "node:crypto";
import { ClientError, encodeCommand, type RespConnection, RespError, type RespValue, SLOT_COUNT } from "@sherd/client";
import type { z } from "zod";
import { CHECKPOINT_PREFIX } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import { type Command, firstError, keyInSlot, outageOf, type Store, textOf } from "../data/index.ts";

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

  /** Sends an idempotent command outside a transaction. Each attempt first checks the key, on the same connection. */
  callIfUnchanged(command: Command): Promise<Outcome> {
    return this.store.retry(async () => {
      const obstacle = await this.#watch(this.#text);
      if (obstacle !== undefined) return obstacle;
      const replies = await this.#send([command]);
      return firstError(replies) ?? { replies };
    });
  }

  /** Runs idempotent commands in any databases, outside a transaction. */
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

  #refused(cause: RespError): SherdError {
    const detail = `${this.store.name} refused a transaction: ${sentence(cause.message)}`;
    return new SherdError("SHERD_OPERATION_FAILED", detail, { cause });
  }

  /** Throws if the target cannot replay commands. It changes nothing. */
  async mustAllowTransactions(): Promise<void> {
    const reads = [0, SLOT_COUNT - 1].map((slot) => ["EXISTS", keyInSlot(slot)]);
    const refusal = firstError(await this.store.retry(() => this.#send([["MULTI"], ...reads, ["EXEC"]])));
    if (refusal === undefined && !/^[0-6]\./.test(this.store.topology.version ?? "")) return;
    if (refusal !== undefined && !["MOVED", "CROSSSLOT"].includes(refusal.kind)) throw this.#refused(refusal);
    const detail = `${this.store.name} cannot replay commands. The target must be the RESP port of a sherd cluster, or a single Redis 7 or Valkey.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }

  /** Works like `tryCommit`, but returns "changed" if the key no longer has the value that was last read or written. */
  async transact(commands: readonly TargetCommand[], next: State | undefined): Promise<Committed | "changed"> {
    const text = encode(next);
    const transaction = new Transaction(this.name, this.store.database).add(commands).end(text);
    const pipeline = transaction.take();
    // The retrier repeats the attempt if it returns an error that shows an outage.
    const outcome = await this.store.retry(
      async () => (await this.#watch(text)) ?? transaction.outcomeOf(await this.#send(pipeline)),
    );
    return this.#adopt(outcome, text, next);
  }

  /**
   * Works like `transact`, but has only one part of the commands in memory at a time. It cannot send them again, so an
   * outage throws SHERD_UNREACHABLE. The caller must then read the checkpoint.
   */
  async transactStream(parts: AsyncIterable<readonly TargetCommand[]>, next: State): Promise<Committed | "changed"> {
    const [store, text] = [this.store, encode(next)];
    const obstacle = await store.retry(() => this.#watch(text));
    if (obstacle !== undefined) return this.#adopt(obstacle, text, next);
    // On a new connection, the remaining commands would run outside the transaction.
    const [connection, transaction] = [this.#connection as RespConnection, new Transaction(this.name, store.database)];
    const broken = (cause: unknown): never => {
      const detail = `${store.name} failed during a large transaction: ${outageOf(cause) ?? String(cause)}`;
      throw new SherdError("SHERD_UNREACHABLE", detail, { cause });
    };
    const send = async (): Promise<RespValue[]> => {
      const replies = await sendPipeline(connection, transaction.take()).catch(broken);
      return outageOf(replies) === undefined ? replies : broken(replies);
    };
    try {
      for await (const part of parts) {
        // The retrier only limits the wait.
        const refusal = firstError(await store.retry(send));
        if (refusal !== undefined) return refusal;
        transaction.add(part);
      }
      transaction.end(text);
      const outcome = transaction.outcomeOf(await store.retry(send));
      return outcome === CONFLICT ? "changed" : this.#adopt(outcome, text, next);
    } finally {
      connection.destroy();
    }
  }

  /** Watches the key. Returns undefined if the transaction that stores `text` can be sent. */
  async #watch(text: string | null): Promise<Outcome | undefined> {
    const replies = await this.#send([
      ["SELECT", String(this.store.database)],
      ["UNWATCH"],
      ["WATCH", this.name],
      ["GET", this.name],
    ]);
    const [error, found] = [firstError(replies), replies[3] === null ? null : textOf(replies[3])];
    if (error !== undefined || found === this.#text) return error;
    return found === text ? { replies: [] } : "changed";
  }

  #adopt(outcome: Outcome, text: string | null, next: State | undefined): Committed | "changed" {
    if (outcome === "changed" || outcome instanceof RespError) return outcome;
    [this.#text, this.current] = [text, next];
    return outcome.replies;
  }

  #send(commands: readonly Command[]): Promise<RespValue[]> {
    if (this.#connection?.usable !== true) this.#connection = this.store.connect(this.store.address);
    return sendPipeline(this.#connection, commands);
  }
}

const encode = (state: object | undefined): string | null =>
  state === undefined ? null : JSON.stringify({ ...state, write: randomUUID() });

/** After an error that shows an outage, the state of the connection is unknown, so it is closed. */
function sendPipeline(connection: RespConnection, commands: readonly Command[]): Promise<RespValue[]> {
  return new Promise((resolve, reject) => {
    const replies: RespValue[] = [];
    if (commands.length === 0) return resolve(replies);
    connection.sendEncodedTogether(commands.map(encodeCommand), (result) => {
      if (result instanceof ClientError) return reject(result);
      if (replies.push(result) < commands.length) return;
      if (outageOf(replies) !== undefined) connection.close();
      resolve(replies);
    });
  });
}

/** The replies are in an object, so that the error of a single command does not look like an outage. */
type Outcome = { readonly replies: readonly RespValue[] } | RespError | "changed";

/** Builds the commands from MULTI to EXEC, which also replace the checkpoint. */
class Transaction {
  readonly #key: string;
  readonly #database: number;
  /** Where the replies of the added commands are in the reply of EXEC. */
  readonly #positions: number[] = [];
  readonly #unsent: Command[] = [["MULTI"]];
  #queued = 0;
  #selected: number;

  constructor(key: string, database: number) {
    this.#key = key;
    this.#database = database;
    this.#selected = database;
    // The key is deleted first, because SWAPDB would take it to another database.
    this.#queue({ database, command: ["DEL", key] });
  }

  add(commands: readonly TargetCommand[]): this {
    for (const command of commands) this.#positions.push(this.#queue(command));
    return this;
  }

  end(text: string | null): this {
    if (text !== null) this.#queue({ database: this.#database, command: ["SET", this.#key, text] });
    this.#unsent.push(["EXEC"]);
    return this;
  }

  /** Returns the commands since the last call. */
  take(): Command[] {
    return this.#unsent.splice(0);
  }

  /** The last of the replies must be that of EXEC. */
  outcomeOf(replies: readonly RespValue[]): Outcome {
    const results = replies.at(-1);
    if (!Array.isArray(results)) return firstError(replies) ?? CONFLICT;
    return { replies: this.#positions.map((at) => (results as RespValue[])[at] ?? null) };
  }

  #queue({ database, command }: TargetCommand): number {
    if (database !== this.#selected) {
      this.#selected = database;
      this.#queue({ database, command: ["SELECT", String(database)] });
    }
    this.#unsent.push(command);
    this.#queued += 1;
    return this.#queued - 1;
  }
}
