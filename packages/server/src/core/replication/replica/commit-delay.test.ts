import { expect, test } from "vitest";
import { ELECTION_TICKS, type Index } from "../../base/index.ts";
import { CommitDelay } from "./commit-delay.ts";

/** Proposes an entry on each tick, which commits after the given number of ticks. Returns the verdict of each tick. */
function verdictsOf(delay: CommitDelay, commitTicks: number): boolean[] {
  return Array.from({ length: 10 * ELECTION_TICKS }, (_, tick) => {
    delay.onProposed(tick as Index);
    delay.tick(Math.max(0, tick - commitTicks) as Index, true);
    return delay.exceedsElectionTimeout;
  });
}

test("a steady load that commits in time is never slow", () => {
  expect(verdictsOf(new CommitDelay(), ELECTION_TICKS - 1)).not.toContain(true);
});

test("a steady load that commits late is slow on every tick, until it has ended", () => {
  const delay = new CommitDelay();
  expect(verdictsOf(delay, 2 * ELECTION_TICKS).slice(2 * ELECTION_TICKS)).not.toContain(false);
  for (let tick = 0; tick < 2; tick++) delay.tick(1_000 as Index, true);
  expect(delay.exceedsElectionTimeout).toBe(false);
});

test("entries from before a step down do not count", () => {
  const delay = new CommitDelay();
  verdictsOf(delay, 2 * ELECTION_TICKS);
  delay.tick(0 as Index, false);
  for (let tick = 0; tick < 2 * ELECTION_TICKS; tick++) {
    delay.tick(0 as Index, true);
    expect(delay.exceedsElectionTimeout).toBe(false);
  }
});
