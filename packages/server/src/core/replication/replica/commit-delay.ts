import { ELECTION_TICKS, type Index } from "../../base/index.ts";

/** Tells whether a leader's entries take longer than an election timeout to commit. It follows one entry at a time. */
export class CommitDelay {
  #proposed = 0;
  #followed = 0;
  #ticks = 0;
  /** The time that the entry before the followed one took. */
  #previousTicks = 0;

  get exceedsElectionTimeout(): boolean {
    return Math.max(this.#ticks, this.#previousTicks) >= ELECTION_TICKS;
  }

  onProposed(index: Index): void {
    this.#proposed = index;
  }

  /** A replica that does not lead forgets its entries, because the next leader may replace them. */
  tick(committed: Index, leads: boolean): void {
    if (leads && committed < this.#followed) {
      this.#ticks += 1;
      return;
    }
    if (!leads) this.#proposed = 0;
    this.#previousTicks = leads ? this.#ticks : 0;
    this.#ticks = 0;
    this.#followed = this.#proposed;
  }
}
