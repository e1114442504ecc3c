import { expect, test } from "vitest";
import { latin1Bytes } from "../../../base/index.ts";
import { areUnchanged, decodeObservation, type Observation, observing, type Reply } from "../../commands/index.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

const KEYS = ["present", "absent", "expiring"].map(latin1Bytes);

class Shard {
  readonly log: Entries = new Entries().raise();
  readonly replica: Replica = new Replica(1 << 20);

  constructor() {
    this.run("set present 1", "set expiring 1 px 100", "set other 1");
  }

  /** A number advances log time by that many milliseconds. */
  run(...steps: readonly (string | number)[]): void {
    for (const step of steps) {
      if (typeof step === "number") this.log.logTimeMs += step;
      this.log.add(typeof step === "number" ? "set clock 1" : step);
    }
    this.replica.apply(this.log);
  }

  observe(): Observation {
    // This fetches the rows, which the read below needs in memory.
    this.replica.read("exists present absent expiring");
    const reply = this.replica.machine.reads.run(observing.confirm, SLOT, KEYS, 0, Number.POSITIVE_INFINITY, 1);
    return decodeObservation(reply as Reply) as Observation;
  }
}

test.each<[string, (string | number)[], boolean]>([
  ["nothing", [], true],
  ["changes of other keys", ["set other 2", "del other", "set new 1", 50], true],
  ["a write of the same value", ["set present 1"], false],
  ["a deletion", ["del present"], false],
  ["a deletion and a creation that keep the count", ["rename present absent"], false],
  ["an expiry", [100], false],
  ["a key that comes and goes", ["set absent 1", "del absent"], false],
  ["a key that comes and is renamed", ["rename other absent", "rename absent other"], false],
  ["a key that comes and expires", ["set absent 1 px 10", 20], false],
  ["a key that comes, expires and is removed", ["set absent 1 px 10", 20, "del absent"], false],
  ["two swaps", ["swap 0 1", "swap 0 1"], false],
])("a confirmation after %s", (_, steps, isConfirmed) => {
  const shard = new Shard();
  const first = shard.observe();
  shard.run(...steps);
  expect(areUnchanged(first, shard.observe())).toBe(isConfirmed);
});

test("removing a key that had already expired does not fail a confirmation", () => {
  const shard = new Shard();
  shard.run(100);
  const first = shard.observe();
  shard.run("del expiring");
  expect(areUnchanged(first, shard.observe())).toBe(true);
});

test("a key that comes and goes is noticed after a flush, and by a replica that did not record deletions", () => {
  for (const isRestarted of [false, true]) {
    const shard = new Shard();
    shard.run("flushall");
    const first = shard.observe();
    shard.run("set absent 1", isRestarted ? "del absent" : "flushall");
    if (isRestarted) {
      shard.replica.flush();
      shard.replica.crash();
    }
    expect(areUnchanged(first, shard.observe())).toBe(false);
  }
});
