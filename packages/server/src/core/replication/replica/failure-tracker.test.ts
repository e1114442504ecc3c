import { expect, test } from "vitest";
import { groupId, index, LEVEL_NEWEST, LSNS_PER_ENTRY, latin1Bytes, replicaId } from "../../base/index.ts";
import type { ApplyPosition } from "../../env/index.ts";
import { commandByName, type Reply } from "../../execution/commands/index.ts";
import { EntryEncoder, Opcode } from "../../execution/state-machine/index.ts";
import { Entries, Replica, SLOT } from "../../execution/state-machine/testing/replica.ts";
import type { Entry } from "../../raft/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import { readApplyFailures } from "./apply-failures.ts";
import { FailureTracker } from "./failure-tracker.ts";

const NAME = { group: groupId(1), replica: replicaId(1) };
const lsnOf = (entry: Entry, position: number): number => entry.index * LSNS_PER_ENTRY + position;

/** The state that outlives a process. Each start replays the whole log. */
class Host {
  readonly files = new Map<string, Uint8Array>();
  readonly disk = {
    readFile: (path: string) => this.files.get(path),
    writeFile: (path: string, bytes: Uint8Array) => void this.files.set(path, bytes),
    removeFile: (path: string) => void this.files.delete(path),
  };
  readonly log = new Entries();
  marked: ApplyPosition | undefined;
  markerWrites = 0;

  /** Applies the log until the replica stops, or until the command with the LSN `endsAt` ends the process. */
  run(endsAt?: number, exception?: Error, lastAtStart = this.log.all.at(-1)!.index) {
    const set = (position?: ApplyPosition): void => {
      this.marked = position;
      this.markerWrites += 1;
    };
    const fatal = (error: Error): never => {
      throw error;
    };
    const applyMarker = { previous: this.marked, set, clear: set };
    this.marked = undefined;
    const deps = { env: { fatal }, disk: this.disk, map: { current: {} as ClusterMap }, applyMarker };
    const tracker = new FailureTracker(
      { ...deps, log: walOf(this.log.all) },
      { ...NAME, applied: index(0), last: lastAtStart },
    );
    const { machine } = new Replica(1 << 20);
    for (const entry of this.log.all) {
      while (machine.applied.index < entry.index) {
        const stop = tracker.stopIn(entry, machine);
        if (stop !== undefined) return { ...stop.failed, keys: machine.keyspace.keys };
        const gate = tracker.beginApply(entry, machine);
        const outcome = { hasEnded: false };
        machine.apply(entry, undefined, undefined, (lsn) => {
          const verdict = gate?.(lsn) ?? "run";
          outcome.hasEnded = verdict === "run" && lsn === endsAt;
          return outcome.hasEnded ? "stop" : verdict;
        });
        if (outcome.hasEnded) return exception === undefined ? "died" : tracker.fail(entry, machine, exception);
        tracker.endApply(entry);
      }
    }
    tracker.forgetThrough(machine.applied.index);
    return "applied";
  }
}

const walOf = (entries: readonly Entry[]) => ({
  term: (_: unknown, at: number) => entries.find((entry) => entry.index === at)?.term,
});

test.each([
  [LEVEL_NEWEST, 1],
  [1, 0],
])("after two exceptions, a replica of level %i stops with %i commands of the entry applied", (level, keys) => {
  const host = new Host();
  if (level === LEVEL_NEWEST) host.log.raise();
  const lsn = lsnOf(host.log.add("set a 1", "incr b", "set c 1"), 1);
  for (const attempt of [1, 2])
    expect(() => host.run(lsn, new TypeError("bug"))).toThrow(
      `Shard 1 failed to apply INCR at LSN ${lsn} (attempt ${attempt})`,
    );
  expect(readApplyFailures(host.disk, NAME)[0]?.stack).toContain("failure-tracker.test");
  expect(host.run()).toEqual({ lsn, command: "INCR", cause: "exception", error: "TypeError: bug", failures: 2, keys });
});

test("a death during a look-ahead is recorded for the entry that ran, which then never runs speculatively", () => {
  const host = new Host();
  const entries = [host.log.add("set a 1"), host.log.add("set b 1")];
  const start = (): FailureTracker => {
    const applyMarker = { previous: host.marked, set: (at?: ApplyPosition) => void (host.marked = at), clear() {} };
    const deps = {
      env: { fatal: () => expect.unreachable() },
      disk: host.disk,
      map: { current: {} as ClusterMap },
      applyMarker,
    };
    return new FailureTracker(
      { ...deps, log: walOf(entries) },
      { ...NAME, applied: index(0), last: entries[1]!.index },
    );
  };
  const first = start();
  expect(entries.map((entry) => first.beginLookAhead(entry))).toEqual([true, true]);
  const second = start();
  expect(entries.map((entry) => second.beginLookAhead(entry))).toEqual([true, false]);
  expect(readApplyFailures(host.disk, NAME)).toMatchObject([{ lsn: lsnOf(entries[1]!, 0), count: 0 }]);
});

test("deaths in one command stop the replica, and a later kill elsewhere does not make it forget that", () => {
  const host = new Host();
  const earlier = lsnOf(host.log.raise().add("set a 1"), 0);
  const lsn = lsnOf(host.log.add("set b 1", "incr c"), 1);
  expect([lsn, lsn, lsn, earlier].map((at) => host.run(at))).toEqual(["died", "died", "died", "died"]);
  expect(host.run(lsn)).toMatchObject({ lsn, command: "INCR", cause: "death", keys: 2 });
});

test("kills at different commands stop nothing, and their records are bounded and deleted", () => {
  const host = new Host();
  const entry = host.log.raise().add(...new Array<string>(30).fill("incr a"));
  for (let position = 0; position < 30; position += 1) expect(host.run(lsnOf(entry, position))).toBe("died");
  expect(readApplyFailures(host.disk, NAME)).toHaveLength(16);
  expect([host.run(), host.files.size]).toEqual(["applied", 0]);
});

test("entries that arrive after the start are not marked", () => {
  const host = new Host();
  host.log.raise().add("set a 1");
  expect([host.run(undefined, undefined, index(0)), host.markerWrites]).toEqual(["applied", 0]);
});

test("a session answers the retry of a skipped command with the error, and goes on", () => {
  const { machine } = new Replica(1 << 20);
  const log = new Entries().raise();
  machine.apply(log.all[0]!, undefined);
  const entry = log.add("set unused 1");
  const encoder = new EntryEncoder();
  encoder.add(Opcode.sessionOpen, SLOT, undefined, []);
  for (const sequence of [1, 1, 2]) {
    const header = { session: lsnOf(entry, 0), sequence, ackedBelow: 1 };
    encoder.add(commandByName(latin1Bytes("incr"))!.opcode, SLOT, header, [latin1Bytes("a")]);
  }
  const replies: Reply[] = [];
  const sink = { reply: (_position: number, reply: Reply) => void replies.push(reply) };
  machine.apply({ ...entry, data: encoder.finish(1_000) }, sink, undefined, (lsn) =>
    lsn === lsnOf(entry, 1) ? "skip" : "run",
  );
  const skipped = { text: expect.stringContaining("SHERD_COMMAND_SKIPPED") };
  expect(replies.slice(1)).toMatchObject([skipped, skipped, { value: 1 }]);
});
