import type { GroupId, Index, Term } from "sherd/core/base";
import type { Forward } from "sherd/core/replication/messages";
import type { Replica } from "sherd/core/replication/replica";
import { Violation } from "../world/index.ts";
import { LEASE_MS_MAX } from "./read-rounds.ts";

/** Checks what one node must do so that reads without a ReadIndex round are safe. */
export class LeaderConduct {
  readonly #name: string;
  readonly #terms: Map<GroupId, Term> = new Map();
  readonly #electedMs: Map<GroupId, number> = new Map();
  /** The applied index at the end of the last iteration, for the replicas whose state allowed leases then. */
  readonly #appliedWithLeases: Map<GroupId, Index> = new Map();

  constructor(name: string) {
    this.#name = name;
  }

  /** The Raft core has opened the group, or has reported a new role or term. */
  roleChanged(group: GroupId, term: Term, isLeader: boolean, nowMs: number): void {
    this.#terms.set(group, term);
    if (isLeader) this.#electedMs.set(group, nowMs);
  }

  forwarded({ group, confirmation }: Forward): void {
    if (confirmation === undefined || confirmation.term === this.#terms.get(group)) return;
    throw new Violation(
      "a forwarded read states the term of its sender's Raft core",
      `${this.#name}, group ${group}: it states ${confirmation.term} in term ${this.#terms.get(group)}`,
    );
  }

  /** Call this at the end of every iteration. */
  check({ group, applied, leads, stateMachine }: Replica, nowMs: number): void {
    const before = this.#appliedWithLeases.get(group);
    if (stateMachine.allowsLeases === true) this.#appliedWithLeases.set(group, applied);
    else this.#appliedWithLeases.delete(group);
    const ledMs = nowMs - (this.#electedMs.get(group) ?? Number.NEGATIVE_INFINITY);
    if (!leads || before === undefined || before === applied || ledMs >= LEASE_MS_MAX) return;
    throw new Violation(
      "a new leader applies nothing while its predecessor may have a lease",
      `${this.#name}, group ${group}: index ${applied} was applied ${ledMs.toFixed(1)} ms after the election`,
    );
  }

  processEnded(): void {
    this.#electedMs.clear();
    this.#appliedWithLeases.clear();
  }
}
