import { expect, test } from "vitest";
import { LEVEL_2 } from "../../../base/index.ts";
import { Entries, Replica } from "../testing/replica.ts";

class Shard {
  readonly log: Entries;
  readonly replica: Replica = new Replica(1 << 20);

  constructor(level?: number) {
    this.log = new Entries().raise(level);
  }

  run(line: string): string | undefined {
    const { index } = this.log.add(line);
    this.replica.apply(this.log);
    return this.replica.replies.get(`${index} 0`);
  }

  /** Watches the key. The returned function runs a transaction and says whether it was aborted. */
  watch(key: string): () => boolean {
    const watched = [key, ...this.replica.watch(key).slice(0, 2)].join("@");
    return () => this.run(`exec ${watched} ; set other 1`) === "(nil)";
  }

  passTime(ms: number): void {
    this.log.logTimeMs += ms;
    this.run("set clock 1");
  }
}

test("SWAPDB aborts a transaction whose watched key has the same version in both databases, also after a restart", () => {
  const shard = new Shard();
  shard.run("exec set k zero ; 1 set k one");
  const [isAborted, isAbsentAborted] = [shard.watch("k"), shard.watch("absent")];
  shard.run("swap 0 1");
  shard.replica.flush();
  shard.replica.crash();
  expect([isAborted(), isAbsentAborted(), shard.watch("k")()]).toEqual([true, false, false]);
});

test("swapping twice aborts it too, and swapping other databases or one with itself does not", () => {
  const shard = new Shard();
  shard.run("set k zero");
  const isAborted = shard.watch("k");
  shard.run("swap 1 2");
  shard.run("swap 0 0");
  expect(isAborted()).toBe(false);
  shard.run("swap 0 1");
  shard.run("swap 0 1");
  expect(isAborted()).toBe(true);
});

test.each([3, 2_000])(
  "a field that expires aborts it, and one that expired before WATCH does not (%i fields)",
  (count) => {
    const shard = new Shard();
    const fields = Array.from({ length: count }, (_, n) => `field-${n}`);
    shard.run(`hset h stays 1 late 1 ${fields.join(" 1 ")} 1`);
    shard.run(`hpexpire h 100 fields ${count} ${fields.join(" ")}`);
    shard.run("hpexpire h 300 fields 1 late");
    const isFirstAborted = shard.watch("h");
    shard.passTime(99);
    expect(isFirstAborted()).toBe(false);
    shard.passTime(1);
    expect(isFirstAborted()).toBe(true);

    // The expired fields are still stored, and their pages are not in memory.
    shard.replica.flush();
    shard.replica.crash();
    const isSecondAborted = shard.watch("h");
    shard.passTime(199);
    expect(isSecondAborted()).toBe(false);
    shard.passTime(1);
    expect([isSecondAborted(), shard.watch("h")()]).toEqual([true, false]);
  },
);

test("level 2 gives and compares the versions that release 0.2.0 does", () => {
  const shard = new Shard(LEVEL_2);
  shard.run("exec hset k f 1 ; hpexpire k 100 fields 1 f ; 1 set k one");
  expect(shard.replica.watch("k")).toHaveLength(1);
  const isAborted = shard.watch("k");
  shard.run("swap 0 1");
  expect(isAborted()).toBe(false);
});

test("the LSN since which a key is absent changes only if the key may have existed", () => {
  const shard = new Shard();
  const since = (): number | undefined => shard.replica.watch("k")[2];
  shard.passTime(1);
  const seen = [since()];
  for (const line of ["set other 1", "del other", "del k", "swap 1 2"]) shard.run(line);
  expect(since()).toBe(seen[0]);
  for (const lines of [
    ["set k 1", "del k"],
    ["rpush k 1", "lpop k"],
    ["swap 0 1", "swap 0 1"],
  ]) {
    for (const line of lines) shard.run(line);
    seen.push(since());
  }
  shard.run("set k 1 px 5");
  shard.passTime(10);
  seen.push(since());
  expect(seen).not.toContain(undefined);
  expect(new Set(seen).size).toBe(5);
});
