import { encodedBytesOf, type GroupId, type NodeId, type Slot, TICK_MS } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import { type CommandSpec, mayGrowData } from "../../execution/commands/index.ts";
import { type CurrentMap, membersOf } from "../../replication/cluster/index.ts";

/** A limit ends unless its node repeats it within this time, so a node that fails slows nobody. */
export const WRITE_LIMIT_MS = 2_000;
/** About what a command takes in the WAL besides its arguments. */
const COMMAND_BYTES = 32;
/** Unused credit, and debt that delays other clients, are limited to what this time allows. */
const BURST_MS = 2 * TICK_MS;

interface Dependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
}

/**
 * Slows the writes of this node's clients to the rate that `CatchUpPacer` has asked for, here or on another node. It is
 * a token bucket, whose waiting clients get equal shares. They wait before they are routed, where no timeout runs.
 */
export class WriteLimiter {
  readonly #deps: Dependencies;
  readonly #limits: Map<NodeId, { readonly bytesPerSecond: number; readonly untilMs: number }> = new Map();
  /** The shards with a replica on a node that has asked. Only their writes fill that node's WAL. */
  readonly #shards: Set<GroupId | undefined> = new Set();
  readonly #waiting: Set<ScheduledWork> = new Set();
  /** A command that exceeds a burst is large. Only later large commands wait for the rest of its cost. */
  #nextLargeMs = 0;
  /** A caller that cannot wait may pass one large command early after each one of a waiting client. */
  #mayPassLarge = false;
  #bytesPerMs = 0;
  #credit = 0;
  /** Credit that is set aside for callers that cannot wait. The waiting clients would leave them none. */
  #reserve = 0;
  #hasRefused = false;
  #tickMs = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return this.#limits.size > 0;
  }

  limit(node: NodeId, bytesPerSecond: number): void {
    this.#limits.set(node, { bytesPerSecond, untilMs: this.#deps.env.monotonicMs() + WRITE_LIMIT_MS });
  }

  /** Returns false if the command must wait. The client, if there is one, is resumed when it should try again. */
  admits(client: ScheduledWork | undefined, spec: CommandSpec, args: readonly Uint8Array[], slot?: Slot): boolean {
    if (this.#shards.size === 0) return true;
    if (slot === undefined ? !mayGrowData(spec) : !this.#shards.has(this.#deps.map.shardOf(slot))) return true;
    const bytes = COMMAND_BYTES + encodedBytesOf(args);
    const costMs = bytes / this.#bytesPerMs;
    const usesReserve = client === undefined && this.#reserve > 0;
    const isEarly = this.#tickMs < this.#nextLargeMs && !(client === undefined && this.#mayPassLarge);
    if ((this.#credit <= 0 && !usesReserve) || (costMs > BURST_MS && isEarly)) {
      if (client === undefined) this.#hasRefused = true;
      else this.#waiting.add(client);
      return false;
    }
    if (costMs > BURST_MS) {
      this.#nextLargeMs = Math.max(this.#nextLargeMs, this.#tickMs) + costMs;
      this.#mayPassLarge = client !== undefined;
    }
    const cost = Math.min(bytes, BURST_MS * this.#bytesPerMs);
    if (usesReserve) this.#reserve -= cost;
    else this.#credit -= cost;
    return true;
  }

  tick(nowMs: number): void {
    if (!this.isActive) return;
    const elapsedMs = nowMs - this.#tickMs;
    this.#tickMs = nowMs;
    this.#updateLimits(nowMs);
    if (this.isActive) return this.#refill(Math.min(elapsedMs, BURST_MS) * this.#bytesPerMs);
    this.#nextLargeMs = 0;
    this.#resume(Number.MAX_SAFE_INTEGER);
  }

  #refill(bytes: number): void {
    const reserved = this.#hasRefused && this.#reserve <= 0 ? bytes / 2 : 0;
    this.#hasRefused = false;
    this.#reserve += reserved;
    this.#resume(Math.min(this.#credit + bytes - reserved, BURST_MS * this.#bytesPerMs));
  }

  #updateLimits(nowMs: number): void {
    for (const [node, { untilMs }] of this.#limits) if (nowMs >= untilMs) this.#limits.delete(node);
    this.#bytesPerMs = Math.min(...Array.from(this.#limits.values(), ({ bytesPerSecond }) => bytesPerSecond)) / 1_000;
    const map = this.#deps.map.current;
    this.#shards.clear();
    for (const { group } of map.shards)
      if (membersOf(map, group).some(({ node }) => this.#limits.has(node))) this.#shards.add(group);
  }

  /** A client that has written something goes to the end of the queue. */
  #resume(credit: number): void {
    const clients = [...this.#waiting];
    const served: ScheduledWork[] = [];
    let left = credit;
    for (const [at, client] of clients.entries()) {
      if (left <= 0) break;
      const share = left / (clients.length - at);
      this.#waiting.delete(client);
      this.#credit = share;
      client.runTimeSlice(Number.POSITIVE_INFINITY);
      if (this.#credit < share) served.push(client);
      left -= share - this.#credit;
    }
    for (const client of served.reverse()) if (this.#waiting.delete(client)) this.#waiting.add(client);
    this.#credit = left;
  }
}
