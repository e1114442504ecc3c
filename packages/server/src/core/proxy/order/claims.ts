import { assert } from "../../base/index.ts";
import type { Footprint } from "./footprint.ts";

export interface Resumable {
  resume(): void;
}

export interface Claim {
  /** Writes that have arrived after this stamp wait. */
  readonly stamp: number;
  /** Who must release the claim. It is undefined once that has happened. */
  owner: object | undefined;
  /** Its client has had to wait itself, and may still be there. Such claims form convoys, so they count only briefly. */
  isWeak: boolean;
  /** These are resumed when the claim is released. */
  readonly waiters: Set<Resumable>;
  footprint: Footprint | undefined;
}

/** Returns the number of claims that are older than the stamp. */
function countBefore(claims: readonly Claim[], stamp: number): number {
  let low = 0;
  for (let high = claims.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((claims[middle] as Claim).stamp < stamp) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Claims by what they cover, each list sorted by stamp. */
export class ClaimIndex<Key> {
  readonly #lists: Map<Key, Claim[]> = new Map();

  add(key: Key, claim: Claim): void {
    const claims = this.#lists.get(key);
    if (claims === undefined) this.#lists.set(key, [claim]);
    else claims.splice(countBefore(claims, claim.stamp), 0, claim);
  }

  delete(key: Key, claim: Claim): void {
    const claims = this.#lists.get(key) ?? [];
    const at = claims.indexOf(claim, countBefore(claims, claim.stamp));
    assert(at >= 0, "a claim is removed from where it was added");
    if (claims.length === 1) this.#lists.delete(key);
    else claims.splice(at, 1);
  }

  /** Returns the most recent claim that is older than the stamp, because that is usually the last to end. */
  lastBefore(key: Key, stamp: number, skipsWeak = false): Claim | undefined {
    const claims = this.#lists.get(key);
    if (claims === undefined) return undefined;
    let at = countBefore(claims, stamp) - 1;
    while (skipsWeak && claims[at]?.isWeak === true) at -= 1;
    return claims[at];
  }
}
