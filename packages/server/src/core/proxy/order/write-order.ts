import { assert } from "../../base/index.ts";
import type { Command } from "../wire/index.ts";
import { type Claim, ClaimIndex, type Resumable } from "./claims.ts";
import { Doubts, type SlotMap } from "./doubts.ts";
import { type Footprint, footprintOf } from "./footprint.ts";

/** A client that has waited this long may time out. The shortest default timeout of a common library is 250 ms. */
const OVERDUE_MS_MIN = 100;
/** Where even the fastest writes take that long, those on a hot key must still run concurrently. */
const OVERDUE_PER_FASTEST_WRITE = 1.5;
/** The estimate of the fastest write rises by this much in a tick, so that one hang hardly changes it. */
const FASTEST_RISE_MS = 5;

/** A key's hash, or the list of all claims, or of those on all keys. */
type List = number | "any" | "allKeys";

function listsOf({ footprint }: Claim): List[] {
  if (footprint === undefined) return [];
  return footprint.hasAllKeys ? ["any", "allKeys"] : ["any", ...footprint.hashes];
}

/** The claims of one proxy, indexed by key. */
export class WriteOrder {
  /** The number of claims that have not been released. */
  size = 0;
  /** When a client has last timed out with a write. */
  lastTimeoutMs: number = Number.NEGATIVE_INFINITY;
  /** Most claims end before another client writes, so their keys are computed only then. */
  readonly #unindexed: Map<Claim, () => Footprint | undefined> = new Map();
  readonly #indexed: ClaimIndex<List> = new ClaimIndex();
  readonly #doubts: Doubts;
  readonly #toResume: Set<Resumable> = new Set();
  #isResuming = false;
  #stamp = 0;
  /** No claim in `#unindexed` is older. */
  #unindexedStampMin: number = Number.POSITIVE_INFINITY;
  #fastestWriteMs = 0;
  #fastestInTickMs: number = Number.POSITIVE_INFINITY;

  constructor(currentMap: () => SlotMap | undefined) {
    this.#doubts = new Doubts(currentMap);
  }

  get fastestWriteMs(): number {
    return this.#fastestWriteMs;
  }

  /** A client that has had no reply for this long needs a claim. */
  get overdueMs(): number {
    return Math.max(OVERDUE_MS_MIN, OVERDUE_PER_FASTEST_WRITE * this.#fastestWriteMs);
  }

  /** Returns a number that is higher than all earlier ones. */
  nextStamp(): number {
    this.#stamp += 1;
    return this.#stamp;
  }

  /** The owner must release the claim. `footprint` is called at most once, and only before that. */
  claim(owner: object, stamp: number, footprint: () => Footprint | undefined): Claim {
    const claim: Claim = { stamp, owner, isWeak: false, waiters: new Set(), footprint: undefined };
    this.size += 1;
    this.#unindexed.set(claim, footprint);
    this.#unindexedStampMin = Math.min(this.#unindexedStampMin, stamp);
    return claim;
  }

  /** Whether the claim's keys have been computed. */
  isIndexed(claim: Claim): boolean {
    return !this.#unindexed.has(claim);
  }

  /** Claims what a late attempt of these commands may change. The default slot is that of their first key. */
  claimInDoubt(owner: object, stamp: number, commands: readonly Command[], sessionSlot?: number): Claim {
    const footprint = footprintOf(commands);
    const claim = this.claim(owner, stamp, () => footprint);
    this.#doubts.add(claim, commands, sessionSlot);
    return claim;
  }

  /** Makes writes wait for a cancellation, whenever they have arrived. Returns the function that ends this. */
  claimForAll(commands: readonly Command[], sessionSlot: number): () => void {
    const release = (): void => this.release(release, claim);
    const claim = this.claimInDoubt(release, -this.nextStamp(), commands, sessionSlot);
    return release;
  }

  release(owner: object, claim: Claim): void {
    assert(claim.owner === owner, "only its owner releases a claim, and only once");
    claim.owner = undefined;
    this.size -= 1;
    this.#doubts.delete(claim);
    if (!this.#unindexed.delete(claim)) for (const list of listsOf(claim)) this.#indexed.delete(list, claim);
    for (const waiter of claim.waiters) this.#toResume.add(waiter);
    // A waiter may release a claim in turn. The outer call then continues, so the stack stays flat.
    if (this.#isResuming) return;
    this.#isResuming = true;
    for (const waiter of this.#toResume) {
      this.#toResume.delete(waiter);
      waiter.resume();
    }
    this.#isResuming = false;
  }

  /** Whether any claim on a key is older than the stamp. */
  hasClaimsBefore(stamp: number): boolean {
    if (this.#unindexedStampMin < stamp) this.#index(stamp);
    return this.#indexed.lastBefore("any", stamp) !== undefined;
  }

  /** Returns a claim for which the commands must wait. `footprint` is theirs. */
  conflictOf(commands: readonly Command[], footprint: Footprint, stamp: number, skipsWeak: boolean): Claim | undefined {
    if (!this.hasClaimsBefore(stamp)) return undefined;
    if (footprint.hasAllKeys) return this.#indexed.lastBefore("any", stamp, skipsWeak);
    for (const hash of footprint.hashes) {
      const claim = this.#indexed.lastBefore(hash, stamp, skipsWeak);
      if (claim !== undefined) return claim;
    }
    return this.#indexed.lastBefore("allKeys", stamp, skipsWeak) ?? this.#doubts.conflictOf(commands, stamp);
  }

  onWriteDone(tookMs: number): void {
    this.#fastestInTickMs = Math.min(this.#fastestInTickMs, tookMs);
  }

  tick(): void {
    if (this.#fastestInTickMs === Number.POSITIVE_INFINITY) return;
    this.#fastestWriteMs = Math.min(this.#fastestInTickMs, this.#fastestWriteMs + FASTEST_RISE_MS);
    this.#fastestInTickMs = Number.POSITIVE_INFINITY;
  }

  #index(beforeStamp: number): void {
    this.#unindexedStampMin = Number.POSITIVE_INFINITY;
    for (const [claim, footprint] of this.#unindexed) {
      if (claim.stamp >= beforeStamp) {
        this.#unindexedStampMin = Math.min(this.#unindexedStampMin, claim.stamp);
        continue;
      }
      this.#unindexed.delete(claim);
      claim.footprint = footprint();
      for (const list of listsOf(claim)) this.#indexed.add(list, claim);
    }
  }
}
