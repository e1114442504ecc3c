import {
  assert,
  coverageProbe,
  INFLIGHT_COST_MAX,
  type Index,
  isLargeRequest,
  LARGE_REQUEST_LIMITS,
  type LargeRequestLimits,
  type Level,
  ROW_VALUE_BYTES_MAX,
  rulesAt,
  type Slot,
  type Term,
} from "../../base/index.ts";
import {
  type ErrorReply,
  estimatedCostOf,
  INDETERMINATE,
  NUMBER_BYTES_MAX,
  noEffectError,
} from "../../execution/commands/index.ts";
import { WHOLE_SHARE } from "../../execution/state-machine/index.ts";
import type { Entry } from "../../raft/index.ts";
import { LargeWrites } from "./large-writes.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import { type Clocks, type Proposal, ProposalBuilder } from "./proposal-builder.ts";
import type { PendingRequest, Request } from "./types.ts";

const TIMED_OUT_WITHOUT_EFFECT: ErrorReply = noEffectError(
  "CLUSTERDOWN",
  "The shard could not begin the write in time: it had no effect",
);

/**
 * The writes of one replica, from their arrival until their outcome is known. The writes of one entry are a `Proposal`,
 * which goes through these steps:
 * 1. `ProposalBuilder` collects the writes. A write that is too large for one entry goes to `LargeWrites` instead.
 * 2. `next` returns the proposal's entry, which the caller submits to the Raft core.
 * 3. The Raft core appends it to the log (`accepted`), or does not (`dropped` or `putBack`).
 * 4. `matchCommitted` finds that the proposal was committed, or that another leader has replaced it.
 * 5. The entry is applied, and the writes get their replies.
 *
 * The writes of a dropped or replaced proposal had no effect, so they are proposed or routed again.
 *
 * The *cost* of a write is an estimate of the bytes that a replica must load or copy to apply it (`estimatedCostOf`).
 * For example, a short APPEND may have to load a long value. The cost is limited per entry, and for all unapplied
 * entries together, so that applying them cannot stall the replicas.
 */
export class Proposals {
  readonly #builder: ProposalBuilder;
  readonly #largeWrites: LargeWrites;
  readonly #largeLimits: LargeRequestLimits;
  /**
   * The proposal that the Raft core has neither accepted nor dropped yet. There is only one at a time. With two, a Raft
   * core that is near its limit of uncommitted bytes might drop the first and accept the second, which would reorder
   * the writes.
   */
  #submitted: { readonly proposalId: number; readonly proposal: Proposal } | undefined;
  /** The proposals that are in the log and not applied yet, in index order. */
  #inLog: Proposal[] = [];
  /** The estimated cost of applying the proposals in `#inLog`. */
  #inLogCost = 0;
  #inLogBytes = 0;
  /** The proposal that is being applied. Some of its commands may have their replies. */
  #applying: Proposal | undefined;
  /** The value of `ProposalBuilder.cumulativeBytes` up to which all writes have been applied or lost. */
  #resolvedBytes = 0;
  readonly #inLogCostMax: number;

  /**
   * `appliedLengthOf` returns the length of a key's value in the applied state, for the cost estimates. Only tests set
   * `entryCostMax` and `inFlightCostMax`.
   */
  constructor(
    appliedLengthOf: (slot: Slot, key: Uint8Array) => number,
    entryCostMax?: number,
    inFlightCostMax: number = INFLIGHT_COST_MAX,
    largeLimits: LargeRequestLimits = LARGE_REQUEST_LIMITS,
    recordBytesMax?: number,
  ) {
    this.#largeLimits = largeLimits;
    this.#largeWrites = new LargeWrites(largeLimits);
    this.#inLogCostMax = inFlightCostMax;
    // Each unapplied write lengthens a value by at most its own size plus its growth. A short INCRBYFLOAT can produce
    // hundreds of digits, so every value is assumed to be as long as the longest number.
    const maxLengthOf = (slot: Slot, key: Uint8Array): number => {
      const unappliedBytes = this.#builder.cumulativeBytes - this.#resolvedBytes;
      return Math.min(ROW_VALUE_BYTES_MAX, Math.max(appliedLengthOf(slot, key), NUMBER_BYTES_MAX) + unappliedBytes);
    };
    const lengths = { maxLengthOf };
    this.#builder = new ProposalBuilder(
      ({ spec, slot }, args) => estimatedCostOf(spec, slot, args, lengths),
      entryCostMax,
      recordBytesMax,
    );
  }

  /** `level` is the group's format level, which limits what the entry may contain. */
  add(
    request: Request,
    args: readonly Uint8Array[],
    clocks: Clocks,
    level: Level,
    isDiskFull: boolean,
    isOverCeiling: boolean,
    nodeShare: number = WHOLE_SHARE,
  ): void {
    const memoryShare = rulesAt(level).logsMemoryShare ? nodeShare : WHOLE_SHARE;
    if (isLargeRequest(args, this.#largeLimits)) {
      this.#largeWrites.add({ request, args, arrivedMs: clocks.monotonicMs() }, memoryShare);
    } else this.#builder.add(request, args, clocks, isDiskFull, isOverCeiling, memoryShare);
  }

  // --- Writes that have not been proposed

  get empty(): boolean {
    return this.#builder.empty && this.#largeWrites.isEmpty;
  }

  /** A large write is waiting, or some of its entries have not been applied. */
  get isStaging(): boolean {
    const isProposed = (this.#submitted?.proposal.largeWrite ?? this.#applying?.largeWrite) !== undefined;
    return !this.#largeWrites.isEmpty || this.#largeWrites.inFlight > 0 || isProposed;
  }

  /** The number of waiting writes, not counting large ones. */
  get commands(): number {
    return this.#builder.commands;
  }

  /** The size of the waiting writes, not counting large ones. */
  get bytes(): number {
    return this.#builder.bytes;
  }

  /** Whether writes are waiting, and the next entry may be submitted now, in this term. */
  canPropose(term: Term): boolean {
    if ((this.#builder.empty && !this.#largeWrites.canPropose) || this.awaitsRaftCore) return false;
    // A proposal of an older term may still turn out to be lost. Its writes would then be routed again, and must run
    // before the waiting ones. So nothing is proposed until its outcome is known.
    const oldest = this.#inLog[0];
    return oldest === undefined || (oldest.term === term && this.#inLogCost < this.#inLogCostMax);
  }

  /** Returns the entry to propose under this id. `canPropose` must be true. */
  next(proposalId: number, term: Term, clocks: Clocks): Uint8Array {
    const logTimeMs = clocks.timeMs();
    const large = this.#largeWrites;
    const proposal = large.canPropose
      ? large.next(term, logTimeMs, clocks.monotonicMs())
      : this.#builder.takeFirst(logTimeMs);
    this.#submitted = { proposalId, proposal };
    return proposal.data;
  }

  /** The Raft core has neither accepted nor dropped the last proposal yet. */
  get awaitsRaftCore(): boolean {
    return this.#submitted !== undefined;
  }

  /** Removes and returns all writes that have not been proposed, in order. */
  takeUnproposed(): PendingRequest[] {
    return this.#takeFromBuilder().concat(this.#largeWrites.takeAll());
  }

  #takeFromBuilder(): PendingRequest[] {
    return this.#builder.take(0).flatMap((proposal) => proposal.withdraw());
  }

  // --- Results from the Raft core

  accepted(proposalId: number, term: Term, index: Index): void {
    const proposal = this.#takeSubmitted(proposalId);
    proposal.term = term;
    proposal.index = index;
    this.#inLog.push(proposal);
    this.#inLogCost += proposal.cost;
    this.#inLogBytes += proposal.data.length;
    if (proposal.largeWrite !== undefined) this.#largeWrites.accepted();
  }

  /**
   * The Raft core has dropped the proposal. Returns its writes and all later ones, in order, for rerouting. With
   * `keepsLargeWrites`, the waiting large writes stay here, so that their staged parts need not be logged again. The
   * caller sets it if the replica still leads and the Raft core was merely full.
   */
  dropped(proposalId: number, keepsLargeWrites = false): PendingRequest[] {
    const proposal = this.#takeSubmitted(proposalId);
    if (!keepsLargeWrites) return proposal.withdraw().concat(this.takeUnproposed());
    const withdrawn = this.#largeWrites.retry(proposal) ? [] : proposal.withdraw();
    return withdrawn.concat(this.#takeFromBuilder());
  }

  /** The Raft core has dropped the proposal, and its writes stay here as the first that wait. The replica must lead. */
  putBack(proposalId: number): void {
    const proposal = this.#takeSubmitted(proposalId);
    if (proposal.largeWrite !== undefined) this.#largeWrites.retry(proposal);
    else if (!proposal.isCompleted) this.#builder.putBack(proposal);
  }

  #takeSubmitted(proposalId: number): Proposal {
    const submitted = this.#submitted;
    assert(submitted?.proposalId === proposalId, "the Raft core reports on the latest proposal");
    this.#submitted = undefined;
    return submitted.proposal;
  }

  // --- Outcomes

  /**
   * Whether the outcome of some proposed writes is unknown. If so, no later write may overtake them. The writes in
   * `#submitted` count too: the Raft core may first report a new leader, and only then that it has dropped them.
   */
  get hasWritesInDoubt(): boolean {
    if (this.#submitted?.proposal.isCompleted === false || this.#applying?.isCompleted === false) return true;
    return this.#inLog.some((proposal) => !proposal.isCompleted);
  }

  /**
   * Matches a committed entry against the proposals in the log. Returns `own`, the entry's proposal if this replica
   * made it, and `lost`, the writes that can no longer be committed. A proposal is lost in two cases:
   * - An entry of another term is committed at the proposal's index.
   * - An entry of a later term is committed at a lower index. Terms never decrease along the log, so the proposal
   *   cannot follow that entry.
   *
   * Without the second rule the replica could wait for ever. If it leads again, it proposes nothing until it knows the
   * outcome of its older proposals (`canPropose`), so the log might never reach their indexes.
   */
  matchCommitted(entry: Entry): { readonly own: Proposal | undefined; readonly lost: readonly PendingRequest[] } {
    const lost: PendingRequest[] = [];
    let own: Proposal | undefined;
    for (let proposal = this.#inLog[0]; proposal !== undefined; proposal = this.#inLog[0]) {
      assert(proposal.index >= entry.index, "a proposal is tracked until its index is applied");
      if (proposal.index > entry.index && proposal.term >= entry.term) break;
      this.#inLog.shift();
      this.#inLogCost -= proposal.cost;
      this.#inLogBytes -= proposal.data.length;
      if (proposal.largeWrite !== undefined) this.#largeWrites.inFlight -= 1;
      if (proposal.index === entry.index && proposal.term === entry.term) {
        own = proposal;
        this.#applying = proposal;
        break;
      }
      this.#stopCountingBytes(proposal);
      lost.push(...proposal.withdraw());
    }
    return { own, lost };
  }

  /**
   * Call this only when the entry passed to `matchCommitted` has been applied completely. A reply can trigger a new
   * write while the entry is partly applied, and that write's cost estimate must still count the entry as unapplied.
   */
  onEntryApplied(): void {
    if (this.#applying === undefined) return;
    this.#stopCountingBytes(this.#applying);
    this.#applying = undefined;
  }

  /**
   * Removes a proposal that has been applied or lost from the unapplied bytes. Large writes
   * bypass the builder, and were never counted.
   */
  #stopCountingBytes(proposal: Proposal): void {
    if (proposal.largeWrite === undefined) this.#resolvedBytes = proposal.cumulativeBytes;
  }

  /**
   * Fails the writes that arrived before `arrivedBeforeMs`, with a reply that says whether they may still take effect.
   * `leaderTerm` is the current term if this replica leads.
   */
  expire(arrivedBeforeMs: number, leaderTerm?: Term): void {
    // The waiting writes had no effect. They were never proposed, for example because the memtable is full.
    for (const proposal of this.#builder.takeOlder(arrivedBeforeMs)) proposal.rejectAll(TIMED_OUT_WITHOUT_EFFECT);
    this.#largeWrites.expire(arrivedBeforeMs, TIMED_OUT_WITHOUT_EFFECT);
    // The other writes are in the log, so they may still take effect.
    if (this.#applying?.hasTimedOut(arrivedBeforeMs, leaderTerm) === true) this.#applying.completeAll(INDETERMINATE);
    for (const proposal of this.#inLog) {
      if (!proposal.hasTimedOut(arrivedBeforeMs, leaderTerm)) continue;
      coverageProbe("replica: write timed out");
      proposal.completeAll(INDETERMINATE);
    }
  }

  hasOverdue(check: OverdueCheck): boolean {
    if (this.#builder.hasOverdue(check) || this.#largeWrites.hasOverdue(check)) return true;
    return this.#applying?.hasOverdue(check) === true || this.#inLog.some((proposal) => proposal.hasOverdue(check));
  }

  /** Fails all proposed writes as INDETERMINATE, because this replica will not learn whether they are committed. */
  fail(): void {
    this.#submitted?.proposal.completeAll(INDETERMINATE);
    this.#applying?.completeAll(INDETERMINATE);
    this.#applying = undefined;
    for (const proposal of this.#inLog) proposal.completeAll(INDETERMINATE);
    this.#inLog = [];
    this.#inLogCost = 0;
    this.#inLogBytes = 0;
    this.#largeWrites.inFlight = 0;
  }

  /** The size of the proposed entries that have not been applied. */
  get inLogBytes(): number {
    return this.#inLogBytes;
  }

  get inLogCount(): number {
    return this.#inLog.length;
  }
}
