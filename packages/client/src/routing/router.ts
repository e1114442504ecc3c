import { ClientError, type Outcome } from "../errors.ts";
import { Busy } from "../failures.ts";
import { CALLS_MAX, DEADLINE_STEP_MS, FAREWELL_MS, PATIENCE_MS } from "../limits.ts";
import { type EachConnection, Nodes } from "../nodes.ts";
import { type Address, SLOT_COUNT, type SlotRange } from "../slot-map.ts";
import type { Call } from "./call.ts";
import { Loans } from "./loans.ts";
import { Shard, type ShardSite } from "./shard.ts";
import { Ways } from "./ways.ts";

export const closed = (): ClientError => new ClientError("SHERD_CLIENT_CLOSED", "not-done", "The client was closed.");

/**
 * Routes each call to its shard, follows changes of the slot map, and enforces deadlines and the limit on pending
 * calls.
 */
export class Router implements ShardSite {
  readonly nodes: Nodes;
  readonly ways: Ways;
  readonly loans: Loans;
  #shardOfSlot: Shard[] = new Array(SLOT_COUNT);
  /** The current shards by name. `#former` holds shards that left the slot map and may still have calls in flight. */
  #shards = new Map<string, Shard>();
  #former: Shard[] = [];
  #calls = 0;
  /** The number of multi-step operations in progress. See `track`. */
  #longCalls = 0;
  #order = 0;
  #watch: NodeJS.Timeout | undefined;
  #lookedForLeadersAtMs = 0;
  #closing = false;
  #closed = false;
  readonly #dependants = new Set<() => void>();
  #waiters: { readonly calls: number; readonly resolve: () => void }[] = [];

  constructor(seeds: readonly Address[], connection: EachConnection) {
    this.nodes = new Nodes(seeds, connection, {
      onMap: (ranges) => this.#follow(ranges),
      onEnded: (node, reason) => {
        if (reason.code === "SHERD_CLIENT_CLOSED") return;
        this.ways.ended(node);
        this.refresh();
      },
    });
    this.ways = new Ways(this.nodes, connection);
    this.loans = new Loans(this.ways);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** The number of pending calls and multi-step operations. */
  get calls(): number {
    return this.#calls + this.#longCalls;
  }

  /**
   * Runs a multi-step operation, such as a transaction. `close` waits for the operation, and the router keeps accepting
   * its steps until then.
   */
  async during<T>(steps: () => Promise<T>): Promise<T> {
    if (this.#closing) throw closed();
    if (this.#longCalls >= CALLS_MAX) throw new Busy(`${this.#longCalls} multi-step calls are already pending.`);
    this.#longCalls += 1;
    try {
      return await steps();
    } finally {
      this.#longCalls -= 1;
      this.#tellWaiters();
    }
  }

  submit(call: Call): void {
    const isClosed = this.#closed || (this.#closing && this.#longCalls === 0);
    if (isClosed || this.#calls >= CALLS_MAX) {
      const error = isClosed ? closed() : new Busy(`${this.#calls} calls are already pending.`);
      queueMicrotask(() => call.done(error));
      return;
    }
    this.#calls += 1;
    this.#order += 1;
    call.order = this.#order;
    this.#watch ??= setTimeout(() => this.#look(), DEADLINE_STEP_MS);
    this.#shardOf(call.slot).submit(call);
  }

  leaderOf(slot: number): Address {
    return this.#shardOf(slot).leader;
  }

  giveUp(call: Call, errorOf: (outcome: Outcome) => ClientError): void {
    if (!call.finished) call.keeper?.giveUp(call, errorOf);
  }

  /** Resolves when at most `calls` calls are pending. */
  until(calls: number): Promise<void> {
    if (this.calls <= calls) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ calls, resolve }));
  }

  /** Stops accepting calls, waits for the pending ones, closes the sessions, and then closes the connections. */
  async close(): Promise<void> {
    this.#closing = true;
    await this.until(0);
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise((resolve) => {
      timer = setTimeout(resolve, FAREWELL_MS);
    });
    await Promise.race([Promise.all([...this.#shards.values()].map((shard) => shard.farewell())), late]);
    clearTimeout(timer);
    this.destroy();
  }

  /** Closes immediately. Pending calls fail with SHERD_CLIENT_CLOSED. */
  destroy(): void {
    this.#closing = true;
    this.#closed = true;
    clearTimeout(this.#watch);
    this.nodes.destroy();
    this.ways.destroy();
    this.loans.destroy();
    for (const end of this.#dependants) end();
    const error = closed();
    for (const shard of [...this.#shards.values(), ...this.#former]) shard.end(error);
  }

  /** Callbacks that `destroy` runs. Components that own connections register here to close them. */
  get dependants(): Set<() => void> {
    return this.#dependants;
  }

  requeue(call: Call): void {
    this.#shardOf(call.slot).wait(call);
  }

  refresh(): void {
    if (!this.#closed) this.nodes.refreshInBackground();
  }

  finished(call: Call): void {
    if (call.order === 0) return; // A shard's internal call is not counted.
    this.#calls -= 1;
    this.#tellWaiters();
  }

  #tellWaiters(): void {
    if (this.#waiters.length === 0) return;
    const ready = this.#waiters.filter(({ calls }) => this.calls <= calls);
    this.#waiters = this.#waiters.filter(({ calls }) => this.calls > calls);
    for (const { resolve } of ready) resolve();
  }

  #shardOf(slot: number): Shard {
    const known = this.#shardOfSlot[slot];
    if (known !== undefined) return known;
    // The slot map has no owner for this slot. Send the call to any node, which replies with a redirection or an error.
    const stray = new Shard(this, { from: slot, to: slot, leader: this.nodes.all[0] as Address, replicas: [] });
    this.#shardOfSlot[slot] = stray;
    this.#shards.set(stray.name, stray);
    return stray;
  }

  #follow(ranges: readonly SlotRange[]): void {
    const before = this.#shards;
    this.#shards = new Map();
    this.#shardOfSlot = new Array(SLOT_COUNT);
    for (const range of ranges) {
      const name = `${range.from}-${range.to}`;
      const shard = before.get(name) ?? new Shard(this, range);
      before.delete(name);
      this.#shards.set(name, shard);
      this.#shardOfSlot.fill(shard, range.from, range.to + 1);
    }
    for (const shard of before.values()) {
      this.#former.push(shard);
      for (const call of shard.leave()) this.requeue(call);
    }
    for (const { from, leader } of ranges) this.#shardOf(from).follow(leader);
  }

  /**
   * Fails calls that have timed out, and refreshes the slot map if a leader may have failed silently. One timer serves
   * all calls, because a timer costs more than a call.
   */
  #look(): void {
    const nowMs = performance.now();
    let slow = false;
    for (const shard of [...this.#shards.values(), ...this.#former]) if (shard.look(nowMs)) slow = true;
    this.#former = this.#former.filter((shard) => !shard.idle);
    if (slow && nowMs - this.#lookedForLeadersAtMs > PATIENCE_MS) {
      this.#lookedForLeadersAtMs = nowMs;
      this.refresh();
    }
    this.#watch = this.#calls > 0 ? setTimeout(() => this.#look(), DEADLINE_STEP_MS) : undefined;
  }
}
