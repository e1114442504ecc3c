import { Busy } from "../call-errors.ts";
import { ClientError, type Outcome } from "../errors.ts";
import { CALLS_MAX, DEADLINE_CHECK_INTERVAL_MS, SESSION_CLOSE_TIMEOUT_MS, SLOW_CALL_MS } from "../limits.ts";
import { Nodes, type SharedConnectionOptions } from "../nodes.ts";
import { type Address, SLOT_COUNT, type SlotRange } from "../slot-map.ts";
import type { Call } from "./call.ts";
import { ConnectionPool } from "./connection-pool.ts";
import { LeaderRoutes } from "./leader-routes.ts";
import { Shard, type ShardRouter } from "./shard.ts";

export const closedError = (): ClientError =>
  new ClientError("SHERD_CLIENT_CLOSED", "not-done", "The application has closed the client.");

const multiSlotName = (name: string): string => `${name} multi-slot`;

/**
 * Routes each call to its shard, follows changes of the slot map, and enforces deadlines and the limit on pending
 * calls.
 */
export class Router implements ShardRouter {
  readonly nodes: Nodes;
  readonly routes: LeaderRoutes;
  readonly pool: ConnectionPool;
  #shardOfSlot: Shard[] = new Array(SLOT_COUNT);
  /** The current shards, by name. */
  #shards = new Map<string, Shard>();
  /** The shards that are no longer in the slot map, and may still have calls in flight. */
  #removedShards: Shard[] = [];
  #calls = 0;
  /** The number of multi-step operations in progress. See `runMultiStep`. */
  #multiStepCalls = 0;
  #order = 0;
  #deadlineTimer: NodeJS.Timeout | undefined;
  #refreshedAtMs = 0;
  #closing = false;
  #closed = false;
  readonly #destroyCallbacks = new Set<() => void>();
  #waiters: { readonly condition: () => boolean; readonly resolve: () => void }[] = [];

  constructor(seeds: readonly Address[], connection: SharedConnectionOptions) {
    this.nodes = new Nodes(seeds, connection, {
      onMap: (ranges) => this.#applySlotMap(ranges),
      onDisconnected: (node, reason) => {
        if (reason.code === "SHERD_CLIENT_CLOSED") return;
        this.routes.markFailed(node);
        this.refresh();
      },
    });
    this.routes = new LeaderRoutes(this.nodes);
    this.pool = new ConnectionPool(this.routes);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** The number of pending calls and multi-step operations. */
  get calls(): number {
    return this.#calls + this.#multiStepCalls;
  }

  /**
   * True if at most half of the allowed calls are pending. Multi-step operations do not count, because they may
   * themselves be waiting for this.
   */
  get hasRoomForCalls(): boolean {
    return this.#calls <= CALLS_MAX / 2;
  }

  /**
   * Runs a multi-step operation, such as a transaction. `close` waits for the operation, and the router keeps accepting
   * its steps until then.
   */
  async runMultiStep<T>(steps: () => Promise<T>): Promise<T> {
    if (this.#closing) throw closedError();
    if (this.#multiStepCalls >= CALLS_MAX)
      throw new Busy(`${this.#multiStepCalls} multi-step calls are already pending.`);
    this.#multiStepCalls += 1;
    try {
      return await steps();
    } finally {
      this.#multiStepCalls -= 1;
      this.#wakeWaiters();
    }
  }

  /**
   * Like `runMultiStep`, but `steps` also runs while the client is closing, where `submit` accepts or rejects each
   * step. The body of a transaction that `close` waits for can therefore still use such an operation.
   */
  keepOpenDuring<T>(steps: () => Promise<T>): Promise<T> {
    return this.#closing ? steps() : this.runMultiStep(steps);
  }

  submit(call: Call): void {
    const isClosed = this.#closed || (this.#closing && this.#multiStepCalls === 0);
    if (isClosed || this.#calls >= CALLS_MAX) {
      const error = isClosed ? closedError() : new Busy(`${this.#calls} calls are already pending.`);
      queueMicrotask(() => call.done(error));
      return;
    }
    this.#calls += 1;
    this.#order += 1;
    call.order = this.#order;
    this.#deadlineTimer ??= setTimeout(() => this.#checkDeadlines(), DEADLINE_CHECK_INTERVAL_MS);
    this.#ownerOf(call).submit(call);
  }

  leaderOf(slot: number): Address {
    return this.#shardOf(slot).leader;
  }

  abandon(call: Call, errorOf: (outcome: Outcome) => ClientError): void {
    if (!call.finished) call.owner?.abandon(call, errorOf);
  }

  /** Resolves when `condition` holds. It is checked now, and whenever a call or multi-step operation completes. */
  waitUntil(condition: () => boolean): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ condition, resolve }));
  }

  /** Stops accepting calls, waits for the pending ones, closes the sessions, and then closes the connections. */
  async close(): Promise<void> {
    this.#closing = true;
    await this.waitUntil(() => this.calls === 0);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise((resolve) => {
      timer = setTimeout(resolve, SESSION_CLOSE_TIMEOUT_MS);
    });
    await Promise.race([Promise.all([...this.#shards.values()].map((shard) => shard.closeSession())), timeout]);
    clearTimeout(timer);
    this.destroy();
  }

  /** Closes immediately. Pending calls fail with SHERD_CLIENT_CLOSED. */
  destroy(): void {
    this.#closing = true;
    this.#closed = true;
    clearTimeout(this.#deadlineTimer);
    this.nodes.destroy();
    this.routes.destroy();
    for (const callback of this.#destroyCallbacks) callback();
    const error = closedError();
    for (const shard of [...this.#shards.values(), ...this.#removedShards]) shard.failQueued(error);
  }

  /** Callbacks that `destroy` runs. Subscriptions register here, so that they end instead of reconnecting. */
  get destroyCallbacks(): Set<() => void> {
    return this.#destroyCallbacks;
  }

  requeue(call: Call): void {
    this.#ownerOf(call).retryLater(call);
  }

  refresh(): void {
    if (!this.#closed) this.nodes.refreshInBackground();
  }

  finished(call: Call): void {
    if (call.order === 0) return; // A shard's internal call is not counted.
    this.#calls -= 1;
    this.#wakeWaiters();
  }

  #wakeWaiters(): void {
    if (this.#waiters.length === 0) return;
    const ready = this.#waiters.filter(({ condition }) => condition());
    this.#waiters = this.#waiters.filter(({ condition }) => !condition());
    for (const { resolve } of ready) resolve();
  }

  /**
   * Calls whose keys are in several slots go to a second `Shard` object, with its own queue, session and connection.
   * They take longer and depend on other shards, so they must not hold up the calls that need only this shard.
   */
  #ownerOf({ slot, spansSlots }: Call): Shard {
    const shard = this.#shardOf(slot);
    if (!spansSlots) return shard;
    const multiSlot = this.#shards.get(multiSlotName(shard.name)) ?? new Shard(this, shard.name, shard.leader, true);
    this.#shards.set(multiSlotName(shard.name), multiSlot);
    return multiSlot;
  }

  #shardOf(slot: number): Shard {
    const known = this.#shardOfSlot[slot];
    if (known !== undefined) return known;
    // The slot map has no owner for this slot. Send the call to any node, which replies with a redirection or an error.
    const unowned = new Shard(this, `${slot}-${slot}`, this.nodes.all[0] as Address);
    this.#shardOfSlot[slot] = unowned;
    this.#shards.set(unowned.name, unowned);
    return unowned;
  }

  #applySlotMap(ranges: readonly SlotRange[]): void {
    this.routes.forgetFormerNodes();
    const previous = this.#shards;
    this.#shards = new Map();
    this.#shardOfSlot = new Array(SLOT_COUNT);
    for (const range of ranges) {
      const name = `${range.from}-${range.to}`;
      const shard = previous.get(name) ?? new Shard(this, name, range.leader);
      previous.delete(name);
      this.#shards.set(name, shard);
      const multiSlot = previous.get(multiSlotName(name));
      previous.delete(multiSlotName(name));
      if (multiSlot !== undefined) this.#shards.set(multiSlotName(name), multiSlot);
      this.#shardOfSlot.fill(shard, range.from, range.to + 1);
    }
    for (const shard of previous.values()) {
      this.#removedShards.push(shard);
      for (const call of shard.takeQueued()) this.requeue(call);
    }
    for (const { from, leader } of ranges) {
      const shard = this.#shardOf(from);
      shard.setLeader(leader);
      this.#shards.get(multiSlotName(shard.name))?.setLeader(leader);
    }
  }

  /**
   * Fails calls that have timed out, and refreshes the slot map if a leader may have failed silently. One timer serves
   * all calls, because a timer per call would cost more than the call.
   */
  #checkDeadlines(): void {
    const nowMs = performance.now();
    let slow = false;
    for (const shard of [...this.#shards.values(), ...this.#removedShards])
      if (shard.checkDeadlines(nowMs)) slow = true;
    this.#removedShards = this.#removedShards.filter((shard) => !shard.idle);
    if (slow && nowMs - this.#refreshedAtMs > SLOW_CALL_MS) {
      this.#refreshedAtMs = nowMs;
      this.refresh();
    }
    this.#deadlineTimer =
      this.#calls > 0 ? setTimeout(() => this.#checkDeadlines(), DEADLINE_CHECK_INTERVAL_MS) : undefined;
  }
}
