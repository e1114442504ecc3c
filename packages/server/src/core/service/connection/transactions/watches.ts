import {
  assert,
  coverageProbe,
  databaseOf,
  type GroupId,
  KEY_BYTES_MAX,
  type RequestLimits,
  type Slot,
  utf8Bytes,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "../../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  commandByName,
  crossKeyError,
  type ErrorReply,
  err,
  integer,
  type KeyLocation,
  needsCoordinator,
  OK,
  type Reply,
  slotOfKey,
  transactions,
  type Watched,
} from "../../../execution/commands/index.ts";
import type { InputBudget } from "../../../execution/resp/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { executeOrCoordinate, type KeyspaceClient } from "../../keyspace/index.ts";
import { InFlightRequest, type RequestOwner, TO_COORDINATOR } from "../requests/index.ts";
import { INPUT_MEMORY_FULL, TRANSACTION_ARGUMENT_OVERHEAD_BYTES } from "./multi.ts";

const WATCH = commandByName(utf8Bytes("watch")) as CommandSpec;

/** No new row gets this version. Expecting it of a key that was absent therefore makes the shard abort EXEC. */
const VERSION_OF_NO_ROW = 1;

const numbersOf = (items: readonly Reply[]): number[] =>
  items.map((item) => {
    assert(item.type === "integer", "versions and times are integers");
    return Number(item.value);
  });

/** The keys of one WATCH that are in one shard. */
class WatchedKeys {
  readonly keys: readonly Uint8Array[];
  readonly slot: Slot;
  /**
   * The client has sent READONLY, and reads from this node's replica. The versions must come from that replica too, or
   * they could be newer than the values that the client reads. `Watches.reading` may clear the flag.
   */
  allowStale: boolean;
  /** The memory that the keys have reserved from the shared input budget. */
  readonly bytes: number;
  /** The keys with their versions. Undefined until the shard has replied. */
  watched: readonly Watched[] | undefined;
  /** The earliest time at which a hash field of these keys expires, which counts as a change. Infinite if none does. */
  untilMs: number = Number.POSITIVE_INFINITY;
  /**
   * The position in the shard's log (a version) since which the absent keys have been absent, or 0 if the shard does not
   * know. It is undefined if no key was absent, or if `confirm` has been called.
   */
  absentSince: number | undefined;
  /** How often the slots of the absent keys have moved. After a move, `absentSince` refers to another shard's log. */
  #moves: number | undefined;

  /** Copies the keys, which are views of the connection's input. */
  constructor(keys: readonly Uint8Array[], slot: Slot, allowStale: boolean) {
    this.allowStale = allowStale;
    this.keys = keys.map((key) => key.slice());
    this.slot = slot;
    this.bytes = bytesOf(keys);
  }

  /**
   * Records the shard's reply, which lists the keys' versions, followed by `untilMs`, `absentSince` and `#moves`. If
   * the read is repeated, the new reply replaces the earlier one.
   */
  record(items: readonly Reply[]): void {
    const numbers = numbersOf(items);
    const database = databaseOf(this.slot);
    this.watched = this.keys.map((key, at) => ({ key, version: numbers[at] as number, database }));
    this.untilMs = numbers[this.keys.length] || Number.POSITIVE_INFINITY;
    [this.absentSince, this.#moves] = numbers.slice(this.keys.length + 1);
  }

  /**
   * Records the reply to the second read (see `Watches.confirmAbsence`). Unless the absent keys have stayed absent, the
   * transaction will be aborted.
   */
  confirm(reply: Reply): void {
    const numbers = reply.type === "array" ? numbersOf(reply.items) : [];
    const [since, moves] = numbers.slice(this.keys.length + 1);
    // `since` covers only the keys that are still absent. A key that exists now may be deleted again before EXEC.
    const isCreated = this.watched?.some(({ version }, at) => version === 0 && numbers[at] !== 0);
    // Let the shard abort the transaction, instead of this node. A retry with SHERD.ONCE must reach the shard, which
    // may have a stored reply for it.
    if (isCreated || since === 0 || since !== this.absentSince || moves !== this.#moves) {
      this.watched = this.watched?.map((watched) => ({ ...watched, version: watched.version || VERSION_OF_NO_ROW }));
    }
    this.absentSince = undefined;
  }
}

const bytesOf = (keys: readonly Uint8Array[]): number =>
  keys.reduce((sum, key) => sum + key.length + TRANSACTION_ARGUMENT_OVERHEAD_BYTES, 0);

function readVersions(
  node: NodeApi,
  { slot, keys, allowStale }: WatchedKeys,
  complete: (reply: Reply) => void,
  onEscalation?: () => void,
): void {
  executeOrCoordinate(
    node,
    { spec: transactions.watch, slot, args: keys, redirect: false, allowStale, complete },
    (reply) => {
      if (needsCoordinator(reply)) onEscalation?.();
    },
  );
}

/** A WATCH in flight to one shard. The shard replies with the keys' versions, and the client gets OK. */
class WatchRequest extends InFlightRequest {
  readonly #keys: WatchedKeys;
  readonly #watches: Watches;
  #hasFailed = false;

  constructor(owner: RequestOwner, keys: WatchedKeys, group: GroupId, arrivedUs: number, watches: Watches) {
    super(owner, transactions.watch, keys.keys, keys.slot, group, false, arrivedUs);
    this.#keys = keys;
    this.#watches = watches;
  }

  override get clientSpec(): CommandSpec {
    return WATCH;
  }

  /** The keys of a failed WATCH are no longer watched, so a repetition must not turn its error into OK. */
  override get isRepeatable(): boolean {
    return !this.#hasFailed;
  }

  protected override onSend(): void {
    if (this.group === TO_COORDINATOR) coverageProbe("connection: escalated WATCH");
    this.#watches.reading(this.#keys, this.allowStale);
  }

  /** A later EXEC must not wait for the versions. */
  protected override onRejected(): void {
    this.#watches.forget(this.#keys);
  }

  protected override replyForClient(reply: Reply): Reply {
    if (reply.type === "array") {
      this.#watches.completed(this.#keys, reply.items);
      return OK;
    }
    this.#hasFailed = true;
    this.#watches.forget(this.#keys);
    return reply;
  }
}

/** The keys that one client watches. */
export class Watches {
  readonly #input: InputBudget;
  /** The keys of each WATCH that has not failed. */
  #parts: WatchedKeys[] = [];
  /** The parts whose versions have not arrived. */
  readonly #inFlight: Set<WatchedKeys> = new Set();
  /** The number of watched keys and their memory. These are running totals, because there may be one WATCH per key. */
  keys = 0;
  bytes = 0;
  /** The number of parts whose versions come from a leader, and not from this node's replica. */
  partsOnLeaders = 0;

  constructor(input: InputBudget) {
    this.#input = input;
  }

  /** Whether a WATCH is still in flight. */
  get isInFlight(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Whether `confirmAbsence` must be called before EXEC. */
  get needsConfirmation(): boolean {
    return this.#parts.some(({ absentSince }) => absentSince !== undefined);
  }

  /**
   * Asks the shards whether the keys that were absent at WATCH have stayed absent.
   *
   * Versions alone have an ABA problem: a key that was created and deleted again has version 0, as before, but the
   * client may have read it in between. A key that is created and deleted after this check is harmless, because the
   * client has queued its commands by now.
   *
   * `isInFlight` is true until `done` is called, which may happen synchronously.
   */
  confirmAbsence(node: NodeApi, done: () => void): void {
    const parts = this.#parts.filter(({ absentSince }) => absentSince !== undefined);
    let pending = parts.length;
    for (const part of parts) this.#inFlight.add(part);
    for (const part of parts) {
      readVersions(node, part, (reply) => {
        part.confirm(reply);
        this.#inFlight.delete(part);
        // EXEC must be woken even if the node has discarded the watches meanwhile.
        pending -= 1;
        if (pending === 0) done();
      });
    }
  }

  get versions(): Watched[] {
    return this.#parts.flatMap(({ watched }) => watched ?? []);
  }

  /** When the first field of a watched hash expires, or 0 if none does. */
  get untilMs(): number {
    const firstMs = this.#parts.reduce((least, { untilMs }) => Math.min(least, untilMs), Number.POSITIVE_INFINITY);
    return Number.isFinite(firstMs) ? firstMs : 0;
  }

  /** The location of the first key of each WATCH in each shard. */
  get locations(): KeyLocation[] {
    return this.#parts.map(({ keys, slot }) => ({ key: keys[0] as Uint8Array, slot }));
  }

  /** Returns an error if one command cannot use this key together with the watched ones. */
  crossKeyError(location: KeyLocation): Reply | undefined {
    const [first] = this.#parts;
    return first && crossKeyError({ key: first.keys[0] as Uint8Array, slot: first.slot }, location, undefined);
  }

  /** Returns an error if this many more keys cannot be watched. */
  limitError(count: number, { watchedKeysMax }: RequestLimits): Reply | undefined {
    return this.keys + count > watchedKeysMax
      ? err(`at most ${watchedKeysMax} keys may be watched at a time`)
      : undefined;
  }

  /** Builds the request that reads the keys' versions from their shard. */
  add(
    owner: RequestOwner,
    keys: readonly Uint8Array[],
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
  ): InFlightRequest | ErrorReply {
    if (!this.#input.reserve(bytesOf(keys))) return INPUT_MEMORY_FULL;
    return new WatchRequest(owner, this.#addPart(keys, slot, owner.allowStale), group, arrivedUs, this);
  }

  /**
   * Watches keys of several shards, and reads their versions concurrently. If one read fails, none of the keys is
   * watched. The client must have nothing else in flight.
   */
  addAcrossShards(client: KeyspaceClient, node: NodeApi, keys: readonly Uint8Array[]): AsyncReply | ErrorReply {
    if (!this.#input.reserve(bytesOf(keys))) return INPUT_MEMORY_FULL;
    const byShard = new Map<GroupId | undefined, Uint8Array[]>();
    for (const key of keys) {
      const group = node.shardOf(slotOfKey(key));
      const known = byShard.get(group);
      if (known === undefined) byShard.set(group, [key]);
      else known.push(key);
    }
    const parts = [...byShard.values()].map((part) =>
      this.#addPart(
        part,
        withDatabaseNumber(client.database ?? 0, withMultiSlotFlag(slotOfKey(part[0] as Uint8Array))),
        client.allowStale,
      ),
    );
    const asyncReply = new AsyncReply();
    let failure: Reply | undefined;
    let pending = parts.length;
    for (const part of parts) {
      const complete = (reply: Reply): void => {
        if (reply.type === "array") this.completed(part, reply.items);
        else failure ??= reply;
        pending -= 1;
        if (pending > 0) return;
        if (failure !== undefined) for (const failed of parts) this.forget(failed);
        asyncReply.complete(failure ?? OK);
      };
      readVersions(node, part, complete, () => this.reading(part, false));
    }
    return asyncReply;
  }

  /**
   * Watches a key as if it had already changed, for a WATCH that was lost with another connection. The shard aborts the
   * transaction, unless it has the stored reply of an earlier attempt.
   */
  addChanged(key: Uint8Array, database: number): ErrorReply | undefined {
    if (key.length > KEY_BYTES_MAX) return err("the key of WATCH-LOST is too long");
    if (!this.#input.reserve(bytesOf([key]))) return INPUT_MEMORY_FULL;
    const part = this.#addPart([key], withDatabaseNumber(database, slotOfKey(key)), false);
    this.completed(part, [integer(VERSION_OF_NO_ROW)]);
    return undefined;
  }

  /** The caller has reserved the memory. */
  #addPart(keys: readonly Uint8Array[], slot: Slot, allowStale: boolean): WatchedKeys {
    const part = new WatchedKeys(keys, slot, allowStale);
    this.#parts.push(part);
    this.#inFlight.add(part);
    this.keys += keys.length;
    this.bytes += part.bytes;
    if (!allowStale) this.partsOnLeaders += 1;
    return part;
  }

  /**
   * The versions are being read, perhaps not for the first time. Without `allowStale` they come from a leader, even if
   * the client has sent READONLY.
   */
  reading(part: WatchedKeys, allowStale: boolean): void {
    // UNWATCH may have arrived meanwhile. A part that is still watched is near the end.
    if (this.#parts.lastIndexOf(part) < 0) return;
    this.#inFlight.add(part);
    if (allowStale || !part.allowStale) return;
    part.allowStale = false;
    this.partsOnLeaders += 1;
  }

  /** The shard has replied with the versions. */
  completed(part: WatchedKeys, items: readonly Reply[]): void {
    part.record(items);
    this.#inFlight.delete(part);
  }

  /** Removes the keys of a WATCH that failed, and so has no effect. */
  forget(part: WatchedKeys): void {
    const at = this.#parts.lastIndexOf(part);
    // UNWATCH may have arrived before the shard's reply.
    if (at < 0) return;
    this.#parts.splice(at, 1);
    this.#inFlight.delete(part);
    this.keys -= part.keys.length;
    this.bytes -= part.bytes;
    if (!part.allowStale) this.partsOnLeaders -= 1;
    this.#input.release(part.bytes);
  }

  end(): void {
    this.#input.release(this.bytes);
    this.#parts = [];
    this.#inFlight.clear();
    this.keys = 0;
    this.bytes = 0;
    this.partsOnLeaders = 0;
  }
}
