import { coverageProbe, type Term } from "../../base/index.ts";
import { encodeLeases, InternalRequest, SET_LEASES } from "../../execution/state-machine/index.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** The length of a lease. In a cluster of mixed versions, every version's LEASE_WAIT_MS must exceed every LEASE_MS. */
const LEASE_MS = 45;
/** How long a new leader waits for the leases of its predecessors to end. It allows for clocks that differ by 10 %. */
const LEASE_WAIT_MS = 50;
/** A lease that is in use is renewed at this age, so that the round has time to return. */
const RENEWAL_MS = 15;

interface Round {
  readonly context: number;
  readonly sentMs: number;
  readonly sentWallMs: number;
}

interface Writer {
  readonly canSubmit: boolean;
  submitWrite(request: InternalRequest, args: readonly Uint8Array[]): void;
}

/**
 * A leader's read lease (Raft thesis, section 6.4.1), under which it serves reads without a ReadIndex round.
 *
 * A confirmed round proves that no later leader had been elected when the round was sent. The lease lasts for LEASE_MS
 * from that moment. Unlike in the thesis, followers do not refuse to vote during a lease. Instead, a newly elected
 * leader applies no entry for LEASE_WAIT_MS, and so answers no write and no read. Elections, leadership transfers and
 * restarts therefore need no special handling.
 *
 * Whether a group allows leases is replicated state, which the log operation SET_LEASES changes. A leader uses leases
 * only after it has applied the entry that allows them, and stops before it proposes the entry that forbids them. A new
 * leader therefore has to wait only if its own state allows leases.
 */
export class ReadLease {
  readonly #node: Pick<NodeServices, "env" | "wantsLeases">;
  readonly #replica: ReplicaView;
  /** The round from which the lease is counted. */
  #confirmed: Round | undefined;
  /** The round in flight that will renew the lease. */
  #pending: Round | undefined;
  /** The number of this replica's elections that were less than LEASE_WAIT_MS ago. */
  #recentElections = 0;
  /** The term in which this replica has proposed to forbid leases, unless it has allowed them again since. */
  #forbiddenInTerm: Term | undefined;
  #isProposing = false;

  constructor(node: Pick<NodeServices, "env" | "wantsLeases">, replica: ReplicaView) {
    this.#node = node;
    this.#replica = replica;
  }

  // --- The successor's side

  onElected(): void {
    this.#recentElections += 1;
    this.#node.env.setTimer(LEASE_WAIT_MS, () => {
      this.#recentElections -= 1;
      if (this.#replica.stateMachine.allowsLeases === true) this.#replica.wake();
    });
  }

  /**
   * A predecessor may still serve reads, so the next entry must not be applied yet. This also holds if the replica has
   * lost its leadership again, because it would still reply to the writes that it has proposed.
   */
  get delaysApplying(): boolean {
    return this.#recentElections > 0 && this.#replica.stateMachine.allowsLeases === true;
  }

  // --- The holder's side

  /** Call this before the round is handed to the Raft core. */
  onRoundBegun(context: number): void {
    if (this.#pending !== undefined || !this.#isAllowed()) return;
    const { env } = this.#node;
    this.#pending = { context, sentMs: env.monotonicMs(), sentWallMs: env.wallMs() };
  }

  onRoundConfirmed(context: number): void {
    if (this.#pending?.context !== context) return;
    this.#confirmed = this.#pending;
    this.#pending = undefined;
  }

  onRoundDropped(context: number): void {
    if (this.#pending?.context === context) this.#pending = undefined;
  }

  onStepDown(): void {
    this.#confirmed = undefined;
    this.#pending = undefined;
  }

  /**
   * Returns the state of the lease, which holds only for the reads that have already arrived. "renew" means that the
   * lease is valid, and that the caller should begin a round.
   */
  check(): "none" | "valid" | "renew" {
    const round = this.#confirmed;
    if (round === undefined || !this.#isAllowed()) return "none";
    const { env } = this.#node;
    // The monotonic clock may stop while the host is suspended, and the wall clock may be set back. Both must agree.
    const wallAgeMs = env.wallMs() - round.sentWallMs;
    const ageMs = Math.max(env.monotonicMs() - round.sentMs, wallAgeMs);
    if (wallAgeMs < 0 || ageMs >= LEASE_MS) {
      this.#confirmed = undefined;
      return "none";
    }
    return ageMs >= RENEWAL_MS && this.#pending === undefined ? "renew" : "valid";
  }

  #isAllowed(): boolean {
    const { stateMachine, term } = this.#replica;
    return stateMachine.allowsLeases === true && stateMachine.applied.term === term && this.#forbiddenInTerm !== term;
  }

  /** If this replica leads, proposes SET_LEASES when the group's state differs from the cluster's setting. */
  tick(writer: Writer): void {
    const { stateMachine, term, group } = this.#replica;
    const { allowsLeases, applied } = stateMachine;
    // Once leases are forbidden, later leaders do not wait for them. So the leader must first have waited for the
    // leases of its predecessors, which is certain once it has applied an entry of its own term.
    if (allowsLeases === undefined || applied.term !== term) return;
    if (this.#isProposing || !writer.canSubmit) return;
    const isWanted = this.#node.wantsLeases(group);
    if (isWanted ? this.#isAllowed() : !allowsLeases) return;
    coverageProbe("replica: read leases switched");
    if (!isWanted) this.#forbiddenInTerm = term;
    this.#isProposing = true;
    const request = new InternalRequest(SET_LEASES, [encodeLeases(isWanted, term)], (reply) => {
      this.#isProposing = false;
      // Any earlier proposal to forbid leases precedes this one in the log.
      if (isWanted && reply?.type === "simple") this.#forbiddenInTerm = undefined;
    });
    writer.submitWrite(request, request.args);
  }
}
