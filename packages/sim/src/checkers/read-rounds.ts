import type { GroupId } from "sherd/core/base";
import { Violation } from "../world/index.ts";

/** A lease of 45 ms on a clock that is 5 % slow. No lease may last longer, and no successor may wait less. */
export const LEASE_MS_MAX: number = 45 / 0.95;

/** A point in time. `order` is a logical clock, which orders events that have the same virtual time. */
export interface Moment {
  readonly order: number;
  readonly ms: number;
}

/**
 * Checks that the leadership is confirmed for every read (Raft thesis, section 6.4). Before a node replies to a read,
 * one of these must have happened:
 * - The group's leader has confirmed a ReadIndex round that started after the read arrived.
 * - The node has stated its replica's term to the leader after the read arrived.
 * - The group has had leases, and a confirmed round started less than a lease before the read arrived.
 */
export class ReadRounds {
  readonly #nowMs: () => number;
  #order = 0;
  /** The start of each round, by group, node and context. */
  readonly #begun: Map<string, Moment> = new Map();
  /** The start of each group's newest confirmed round. */
  readonly #confirmed: Map<GroupId, Moment> = new Map();
  /** When each node last stated its term, by group and node. */
  readonly #stated: Map<string, Moment> = new Map();
  readonly #withLeases: Set<GroupId> = new Set();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  began(group: GroupId, round: string): void {
    this.#begun.set(`${group} ${round}`, this.#now());
  }

  confirmed(group: GroupId, round: string): void {
    const began = this.#begun.get(`${group} ${round}`);
    if (began === undefined) throw broken(`group ${group}: round ${round} is confirmed, but it was never started`);
    if (began.order > (this.#confirmed.get(group)?.order ?? 0)) this.#confirmed.set(group, began);
  }

  statedTerm(group: GroupId, node: string): void {
    this.#stated.set(`${group} ${node}`, this.#now());
  }

  allowsLeases(group: GroupId): void {
    this.#withLeases.add(group);
  }

  /** Records the arrival of a read. The caller must pass the returned moment to `answered`. */
  came(): Moment {
    return this.#now();
  }

  /** `groups` are the shards that have owned the read's slot. */
  answered(groups: readonly GroupId[], came: Moment, what: string, node: string): void {
    if (groups.some((group) => this.#isConfirmed(group, came, node))) return;
    throw broken(
      `group ${groups.join(" or ")}: ${what} at ${node} was answered, but no round that started after it was confirmed`,
    );
  }

  #isConfirmed(group: GroupId, came: Moment, node: string): boolean {
    if ((this.#stated.get(`${group} ${node}`)?.order ?? 0) > came.order) return true;
    const round = this.#confirmed.get(group);
    if (round === undefined) return false;
    return round.order > came.order || (this.#withLeases.has(group) && came.ms - round.ms <= LEASE_MS_MAX);
  }

  #now(): Moment {
    this.#order += 1;
    return { order: this.#order, ms: this.#nowMs() };
  }
}

const broken = (detail: string): Violation => new Violation("a read waits until the leadership is confirmed", detail);
