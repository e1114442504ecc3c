import { addressName, type RespConnection, RespError, type RespValue } from "@sherd/client";
import * as data from "../data/index.ts";
import { type Change, ChangeCommands } from "./change.ts";
import type { OwnKeys } from "./own-keys.ts";

/** The guard of a killed undo expires after this time. A transaction that has waited longer is aborted. */
const GUARD_TTL_MS = 60_000;

export interface TransactionOptions {
  readonly own: OwnKeys;
  /** See `LogFeed.catchUp`. */
  readonly catchUp: () => Promise<void>;
  readonly isUntouched: (change: Change) => boolean;
}

/** "unstaged" means that a staging key is missing. Neither that nor "aborted" has had an effect. */
export type Outcome =
  | "aborted"
  | "unstaged"
  | { readonly sent: readonly Change[]; readonly refused: ReadonlyMap<Change, RespValue | undefined> };

/**
 * Changes keys of one database that nobody has written since the window. The logs show the writes before the WATCH, and
 * a write after it aborts the transaction.
 */
export class Transactions {
  readonly #store: data.Store;
  readonly #options: TransactionOptions;
  /** The connections to each server that watch nothing. There are as many as attempts have run at once. */
  readonly #idle: Map<string, RespConnection[]> = new Map();

  constructor(store: data.Store, options: TransactionOptions) {
    this.#store = store;
    this.#options = options;
  }

  /** After a lost reply or any other outage, it starts again before the WATCH. */
  async run(changes: readonly Change[]): Promise<Outcome> {
    const { key } = changes[0] as Change;
    // WATCH does not notice a flush if the keys are absent. It notices that the flush deletes this key.
    const guard = this.#options.own.beside(key);
    const outcome = await this.#store.retry(async () => {
      const reply = await this.#store.call(guard, ["SET", guard, "", "PX", String(GUARD_TTL_MS)]);
      return reply instanceof RespError ? reply : this.#onConnection(key, (one) => this.#attempt(one, guard, changes));
    });
    if (typeof outcome === "string" || outcome instanceof RespError) await this.#store.call(guard, ["DEL", guard]);
    if (outcome instanceof RespError) throw this.#store.failure("storing", key, outcome);
    return outcome;
  }

  /** A connection is used again only if EXEC has ended its WATCH. */
  async #onConnection(
    key: Uint8Array,
    body: (connection: RespConnection) => Promise<Outcome | RespError>,
  ): Promise<Outcome | RespError> {
    const server = this.#store.serverOf(key);
    const idle = this.#idle.get(addressName(server)) ?? [];
    this.#idle.set(addressName(server), idle);
    const known = idle.pop();
    const connection = known?.usable === true ? known : this.#store.connect(server);
    let outcome: Outcome | RespError | undefined;
    try {
      const reply = connection === known ? "OK" : await connection.call(["SHERD.FORWARD"]);
      outcome = reply instanceof RespError ? reply : await body(connection);
      return outcome;
    } finally {
      if (outcome === undefined || outcome === "unstaged" || outcome instanceof RespError) connection.destroy();
      else idle.push(connection);
    }
  }

  async #attempt(connection: RespConnection, guard: Buffer, changes: readonly Change[]): Promise<Outcome | RespError> {
    const { own, catchUp, isUntouched } = this.#options;
    const staged = changes.flatMap((change) => change.staged ?? []);
    const watched = await connection.call(["WATCH", guard, ...staged, ...changes.map(({ key }) => key)]);
    if (watched instanceof RespError) return watched;
    const existing = staged.length === 0 ? 0 : await connection.call(["EXISTS", ...staged]);
    if (existing instanceof RespError) return existing;
    if (existing !== staged.length) return "unstaged";
    // Without this reply, the commands could run outside of a transaction.
    const opened = await connection.call(["MULTI"]);
    if (opened instanceof RespError) return opened;
    await catchUp();
    const sent = changes.filter(isUntouched);
    const writes = new ChangeCommands(sent);
    // A key that is never stored shows a later replay that the following writes are those of an undo.
    const mark = own.beside(guard);
    const prelude = [
      ["SET", mark, ""],
      ["DEL", mark, guard],
    ];
    for (const change of sent) change.isInDoubt = true;
    const replies = await Promise.all([...prelude, ...writes.commands, ["EXEC"]].map((one) => connection.call(one)));
    const error = data.firstError(replies);
    if (error !== undefined) return error;
    const results = replies.at(-1);
    if (!Array.isArray(results)) return "aborted";
    return { sent, refused: writes.refusedBy(data.listOf(results).slice(prelude.length)) };
  }
}
