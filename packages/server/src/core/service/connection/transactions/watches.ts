import { assert, databaseOf, type GroupId, type RequestLimits, type Slot, utf8Bytes } from "../../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  crossKeyError,
  type ErrorReply,
  err,
  type KeyPlace,
  OK,
  type Reply,
  type ShardOf,
  transactions,
  type Watched,
} from "../../../execution/commands/index.ts";
import type { InputBudget } from "../../../execution/resp/index.ts";
import { InFlightRequest, type RequestOwner } from "../requests/index.ts";
import { INPUT_MEMORY_FULL, TRANSACTION_ARGUMENT_OVERHEAD_BYTES } from "./multi.ts";

const WATCH = commandByName(utf8Bytes("watch")) as CommandSpec;

/** A WATCH in flight. The shard replies with the keys' versions, and the client gets OK. */
export class WatchRequest extends InFlightRequest {
  /** The keys with their versions. Undefined until the shard has replied. */
  watched: readonly Watched[] | undefined;
  /** When a field of one of the keys expires. It is infinite if none does. */
  untilMs: number = Number.POSITIVE_INFINITY;
  /** The memory that the keys have reserved from the shared input budget. */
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

  /** Cancels a WATCH that was rejected before it was sent to the shard. */
  cancel(): void {
    this.#watches.forget(this);
  }

  /** May be called again if the read is repeated. The later versions then replace the earlier ones. */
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
    this.#watches.completed(this);
    super.complete(OK);
  }
}

/**
 * The keys that one client watches. They must share a slot or shard like the keys of one command, because EXEC is one
 * command.
 */
export class Watches {
  readonly #input: InputBudget;
  readonly #shardOf: ShardOf | undefined;
  /** One request for each WATCH that has not failed. */
  #requests: WatchRequest[] = [];
  /** The requests whose versions have not arrived. Totals are kept, because a client may send one WATCH per key. */
  readonly #inFlight: Set<WatchRequest> = new Set();
  #keys = 0;
  #bytes = 0;

  constructor(input: InputBudget, shardOf: ShardOf | undefined) {
    this.#input = input;
    this.#shardOf = shardOf;
  }

  /** The oldest WATCH, or undefined if no key is watched. */
  get first(): WatchRequest | undefined {
    return this.#requests[0];
  }

  /** The number of watched keys. */
  get keys(): number {
    return this.#keys;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether a WATCH is still in flight. */
  get isInFlight(): boolean {
    return this.#inFlight.size > 0;
  }

  get versions(): Watched[] {
    return this.#requests.flatMap(({ watched }) => watched ?? []);
  }

  /** When the first field of a watched hash expires, or 0 if none does. */
  get untilMs(): number {
    const firstMs = this.#requests.reduce((ms, { untilMs }) => Math.min(ms, untilMs), Number.POSITIVE_INFINITY);
    return Number.isFinite(firstMs) ? firstMs : 0;
  }

  /** The location of the first key of each WATCH. */
  get locations(): (KeyPlace & { readonly group: GroupId })[] {
    return this.#requests.map(({ args, slot, group }) => ({ key: args[0] as Uint8Array, slot, group }));
  }

  /** Returns an error if these keys cannot be watched in addition to the current ones. */
  conflict(args: readonly Uint8Array[], slot: Slot, { watchedKeysMax }: RequestLimits): Reply | undefined {
    const { first } = this;
    const place = { key: args[0] as Uint8Array, slot };
    const refusal =
      first && crossKeyError({ key: first.args[0] as Uint8Array, slot: first.slot }, place, this.#shardOf);
    if (refusal !== undefined) return refusal;
    return this.keys + args.length > watchedKeysMax
      ? err(`at most ${watchedKeysMax} keys may be watched at a time`)
      : undefined;
  }

  /** Builds the request that reads the keys' versions from the shard. */
  add(
    owner: RequestOwner,
    args: readonly Uint8Array[],
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
  ): WatchRequest | ErrorReply {
    const bytes = args.reduce((sum, arg) => sum + arg.length + TRANSACTION_ARGUMENT_OVERHEAD_BYTES, 0);
    if (!this.#input.reserve(bytes)) return INPUT_MEMORY_FULL;
    const keys = args.map((arg) => arg.slice());
    const request = new WatchRequest(owner, keys, bytes, slot, group, arrivedUs, this);
    this.#requests.push(request);
    this.#inFlight.add(request);
    this.#keys += keys.length;
    this.#bytes += bytes;
    return request;
  }

  /** The versions of a WATCH have arrived. */
  completed(request: WatchRequest): void {
    this.#inFlight.delete(request);
  }

  /** Removes a WATCH that failed, and so has no effect. */
  forget(refused: WatchRequest): void {
    const at = this.#requests.lastIndexOf(refused);
    // UNWATCH may have arrived before the shard's reply.
    if (at < 0) return;
    this.#requests.splice(at, 1);
    this.#inFlight.delete(refused);
    this.#keys -= refused.args.length;
    this.#bytes -= refused.bytes;
    this.#input.release(refused.bytes);
  }

  end(): void {
    this.#input.release(this.bytes);
    this.#requests = [];
    this.#inFlight.clear();
    this.#keys = 0;
    this.#bytes = 0;
  }
}
