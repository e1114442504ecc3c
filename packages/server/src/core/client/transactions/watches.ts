import { assert, databaseOf, type GroupId, type Slot, TRANSACTION_WATCHED_MAX, utf8Bytes } from "../../base/index.ts";
import {
  apart,
  type CommandSpec,
  commandByName,
  type ErrorReply,
  err,
  type KeyPlace,
  OK,
  type Reply,
  type ShardOf,
  transactions,
  type Watched,
} from "../../command/index.ts";
import type { InputBudget } from "../../resp/index.ts";
import { OpenRequest, type RequestOwner } from "../requests/index.ts";
import { NO_ROOM, TRANSACTION_ARGUMENT_OVERHEAD_BYTES } from "./multi.ts";

const TOO_MANY_WATCHED = err(`at most ${TRANSACTION_WATCHED_MAX} keys may be watched at a time`);
const WATCH = commandByName(utf8Bytes("watch")) as CommandSpec;

/** WATCH on its way: the shard answers with versions, the client gets OK. */
export class WatchRequest extends OpenRequest {
  /** The keys with their versions; undefined until the shard has answered. */
  watched: readonly Watched[] | undefined;
  /** When a field of one of the keys expires. It is infinite if none does. */
  untilMs: number = Number.POSITIVE_INFINITY;
  /** What the keys take of the memory that all clients share for input. */
  readonly bytes: number;
  readonly #watches: Watches;

  constructor(
    owner: RequestOwner,
    keys: readonly Uint8Array[],
    bytes: number,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
    watches: Watches,
  ) {
    super(owner, transactions.watch, keys, slot, group, false, arrivedUs);
    this.bytes = bytes;
    this.#watches = watches;
  }

  override get sent(): CommandSpec {
    return WATCH;
  }

  /** The client may not watch any more, so the shard will not be asked. */
  giveUp(): void {
    this.#watches.forget(this);
  }

  /** May happen again: a read that was overtaken is read again, and the later versions count. */
  override complete(reply: Reply): void {
    if (reply.type !== "array") {
      this.#watches.forget(this);
      return super.complete(reply);
    }
    const numbers = reply.items.map((item) => {
      assert(item.type === "integer", "versions and times are integers");
      return Number(item.value);
    });
    const database = databaseOf(this.slot);
    this.watched = this.args.map((key, at) => ({ key, version: numbers[at] as number, database }));
    this.untilMs = numbers[this.args.length] ?? Number.POSITIVE_INFINITY;
    super.complete(OK);
  }
}

/** What one client watches. It is no further apart than the keys of one command, because EXEC is one. */
export class Watches {
  readonly #input: InputBudget;
  readonly #shardOf: ShardOf | undefined;
  /** One for each WATCH that was not answered with an error. */
  #requests: WatchRequest[] = [];

  constructor(input: InputBudget, shardOf: ShardOf | undefined) {
    this.#input = input;
    this.#shardOf = shardOf;
  }

  /** The oldest WATCH; undefined when nothing is watched. */
  get first(): WatchRequest | undefined {
    return this.#requests[0];
  }

  /** How many keys are watched. */
  get keys(): number {
    return this.#requests.reduce((sum, { args }) => sum + args.length, 0);
  }

  get bytes(): number {
    return this.#requests.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The shard has yet to say what some of the keys are. */
  get awaited(): boolean {
    return this.#requests.some(({ watched }) => watched === undefined);
  }

  get versions(): Watched[] {
    return this.#requests.flatMap(({ watched }) => watched ?? []);
  }

  /** When the first field of a watched hash expires, or 0 if none does. */
  get untilMs(): number {
    const firstMs = Math.min(...this.#requests.map(({ untilMs }) => untilMs));
    return Number.isFinite(firstMs) ? firstMs : 0;
  }

  /** Of the first key of each WATCH. */
  get places(): (KeyPlace & { readonly group: GroupId })[] {
    return this.#requests.map(({ args, slot, group }) => ({ key: args[0] as Uint8Array, slot, group }));
  }

  /** Why these keys cannot be watched together with those that are. */
  conflict(args: readonly Uint8Array[], slot: Slot): Reply | undefined {
    const { first } = this;
    const place = { key: args[0] as Uint8Array, slot };
    const refusal = first && apart({ key: first.args[0] as Uint8Array, slot: first.slot }, place, this.#shardOf);
    if (refusal !== undefined) return refusal;
    return this.keys + args.length > TRANSACTION_WATCHED_MAX ? TOO_MANY_WATCHED : undefined;
  }

  /** The request that asks the shard for the keys' versions. */
  add(
    owner: RequestOwner,
    args: readonly Uint8Array[],
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
  ): WatchRequest | ErrorReply {
    const bytes = args.reduce((sum, arg) => sum + arg.length + TRANSACTION_ARGUMENT_OVERHEAD_BYTES, 0);
    if (!this.#input.take(bytes)) return NO_ROOM;
    const keys = args.map((arg) => arg.slice());
    const request = new WatchRequest(owner, keys, bytes, slot, group, arrivedUs, this);
    this.#requests.push(request);
    return request;
  }

  /** The WATCH was answered with an error, after which nothing has happened. */
  forget(refused: WatchRequest): void {
    const at = this.#requests.indexOf(refused);
    // UNWATCH may have come before the answer.
    if (at < 0) return;
    this.#requests.splice(at, 1);
    this.#input.give(refused.bytes);
  }

  end(): void {
    this.#input.give(this.bytes);
    this.#requests = [];
  }
}
