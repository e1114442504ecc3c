import { expect, test } from "vitest";
import { index, LEVEL_6, LSNS_PER_ENTRY, latin1Bytes } from "../../../base/index.ts";
import { type CommandSpec, commandByName } from "../../commands/index.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

test("versions continue from the LSNs of level 6, and are counted across restarts and snapshots within an entry", () => {
  const log = new Entries().raise(LEVEL_6);
  const old = log.add("set a 1").index * LSNS_PER_ENTRY;
  const first = log.raise().add("set b 1", "set c 1").index * LSNS_PER_ENTRY;
  log.add("set d 1");
  for (const interruption of ["crash", "move"] as const) {
    const replica = new Replica(1 << 20);
    let before = 0;
    replica.apply(log, () => {
      if (replica.machine.applied.nextVersion === before) return false;
      before = replica.machine.applied.nextVersion;
      replica.flush();
      replica[interruption]();
      return true;
    });
    expect(["a", "b", "c", "d"].flatMap((key) => replica.watch(key))).toEqual([old, first, first + 1, first + 3]);
  }
});

test("after a century of entries, a shard tells the writes of one entry apart, and an old row counts as unchanged", () => {
  const [log, replica] = [new Entries().raise(), new Replica(1 << 20)];
  log.add("set old 1");
  replica.apply(log);
  const { applied, reads } = replica.machine;
  applied.index = index(2 ** 46);
  const since = applied.nextVersion;
  replica.machine.apply({ ...log.add("set a 1", "set b 1"), index: index(2 ** 46 + 1) }, undefined);
  expect(replica.versionOf("b") - replica.versionOf("a")).toBe(1);
  const get = commandByName(latin1Bytes("get")) as CommandSpec;
  expect(["old", "a"].map((key) => reads.changedSince(get, SLOT, [latin1Bytes(key)], since))).toEqual([false, true]);
});
