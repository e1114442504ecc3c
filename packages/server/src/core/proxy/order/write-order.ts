import { assert } from "../../base/index.ts";
import type { Footprint } from "./footprint.ts";

/** A client that has waited this long may time out. The shortest default timeout of a common library is 250 ms. */
const OVERDUE_MS_MIN = 100;
/** Where even the fastest writes take that long, those on a hot key must still run concurrently. */
const OVERDUE_PER_FASTEST_WRITE = 1.5;
/** The estimate of the fastest write rises by this much in a tick, so that one hang hardly changes it. */
const FASTEST_RISE_MS = 5;

interface Resumable {
  resume(): void;
}

export interface Claim {
  /** Writes that have arrived after this stamp wait. */
  readonly stamp: number;
  /** The client is known to have gone. Only then does a script conflict with keys that it has not declared. */
  readonly isAbandoned: boolean;
  /** Its client has had to wait itself, and may still be there. Such claims form convoys, so they count only briefly. */
  isWeak: boolean;
  /** These are resumed when the claim is released. */
  readonly waiters: Set<Resumable>;
  isReleased: boolean;
  footprint: Footprint | undefined;
}

/** Claims, sorted by their stamps. */
type Claims = Claim[];

/** Returns the number of claims that are older than the stamp. */
function countBefore(claims: Claims, stamp: number): number {
  let low = 0;
  for (let high = claims.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((claims[middle] as Claim).stamp < stamp) low = middle + 1;
    else high = middle;
  }
  return low;
}

function lastBefore(claims: Claims | undefined, stamp: number, skipsWeak: boolean): Claim | undefined {
  if (claims === undefined) return undefined;
  let at = countBefore(claims, stamp) - 1;
  while (skipsWeak && claims[at]?.isWeak === true) at -= 1;
  return claims[at];
}

/** The claims of one proxy, indexed by key. */
export class WriteOrder {
  /** When a client has last timed out with a write. */
  lastTimeoutMs: number = Number.NEGATIVE_INFINITY;
  /** Most claims end before another client writes, so their keys are computed only then. */
  readonly #unindexed: Map<Claim, () => Footprint | undefined> = new Map();
  readonly #byHash: Map<number, Claims> = new Map();
  readonly #all: Claims = [];
  readonly #abandoned: Claims = [];
  readonly #onAllKeys: Claims = [];
  readonly #toResume: Set<Resumable> = new Set();
  #isResuming = false;
  #stamp = 0;
  /** No claim in `#unindexed` is older. */
  #unindexedStampMin: number = Number.POSITIVE_INFINITY;
  #fastestWriteMs = 0;
  #fastestInTickMs: number = Number.POSITIVE_INFINITY;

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

  /** The caller must release the claim. `footprint` is called at most once, and only before that. */
  claim(stamp: number, isAbandoned: boolean, footprint: () => Footprint | undefined): Claim {
    const claim: Claim = {
      stamp,
      isAbandoned,
      isWeak: false,
      waiters: new Set(),
      isReleased: false,
      footprint: undefined,
    };
    this.#unindexed.set(claim, footprint);
    this.#unindexedStampMin = Math.min(this.#unindexedStampMin, stamp);
    return claim;
  }

  /** Whether the claim's keys have been computed. */
  isIndexed(claim: Claim): boolean {
    return !this.#unindexed.has(claim);
  }

  /** Makes all writes on these keys wait, whenever they have arrived. Returns the function that ends this. */
  claimForAll(footprint: Footprint | undefined): () => void {
    const claim = this.claim(-this.nextStamp(), true, () => footprint);
    return () => this.release(claim);
  }

  release(claim: Claim): void {
    assert(!claim.isReleased, "a claim is released once");
    claim.isReleased = true;
    if (this.#unindexed.delete(claim)) return;
    for (const claims of this.#listsOf(claim))
      claims.splice(claims.indexOf(claim, countBefore(claims, claim.stamp)), 1);
    for (const hash of claim.footprint?.hashes ?? [])
      if (this.#byHash.get(hash)?.length === 0) this.#byHash.delete(hash);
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
    return this.#all.length > 0 && (this.#all[0] as Claim).stamp < stamp;
  }

  /** Returns a claim for which a write must wait. It prefers a recent one, which is usually the last to end. */
  conflictOf(
    { hashes, hasAllKeys, hasUndeclaredKeys }: Footprint,
    stamp: number,
    skipsWeak: boolean,
  ): Claim | undefined {
    if (!this.hasClaimsBefore(stamp)) return undefined;
    if (hasAllKeys) return lastBefore(this.#all, stamp, skipsWeak);
    for (const hash of hashes) {
      const claim = lastBefore(this.#byHash.get(hash), stamp, skipsWeak);
      if (claim !== undefined) return claim;
    }
    return (
      lastBefore(this.#onAllKeys, stamp, skipsWeak) ??
      (hasUndeclaredKeys ? lastBefore(this.#abandoned, stamp, skipsWeak) : undefined)
    );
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
      for (const claims of this.#listsOf(claim)) claims.splice(countBefore(claims, claim.stamp), 0, claim);
    }
  }

  *#listsOf({ footprint, isAbandoned }: Claim): Iterable<Claims> {
    if (footprint === undefined) return;
    yield this.#all;
    if (isAbandoned) yield this.#abandoned;
    if (footprint.hasAllKeys || (isAbandoned && footprint.hasUndeclaredKeys)) yield this.#onAllKeys;
    for (const hash of footprint.hashes) {
      const claims = this.#byHash.get(hash) ?? [];
      this.#byHash.set(hash, claims);
      yield claims;
    }
  }
}
