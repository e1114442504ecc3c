import { expect, test } from "vitest";
import { index, term } from "../../base/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { loadLog } from "./unapplied-entries.ts";

const ENTRIES_PER_READ = 4;

/** Starts a replica that has applied entry 2 of 12. Entry `change` is a change of members. */
function start(commit: number, change?: number) {
  const wal = Array.from({ length: 12 }, (_, at): Entry => {
    const kind = at + 1 === change ? EntryKind.confChangeV2 : EntryKind.normal;
    return { index: index(at + 1), term: term(1), kind, data: new Uint8Array(1) };
  });
  const readNow = (_: unknown, from: number, to: number) => wal.slice(from - 1, to - 1).slice(0, ENTRIES_PER_READ);
  const queued: number[][] = [];
  const replica = {
    keyspace: { system: () => undefined },
    stateMachine: {},
    history: { load() {}, append() {} },
    failures: { onAppended() {} },
    onCommitted: (entries: readonly Entry[]) => queued.push(entries.map((entry) => entry.index)),
  };
  const recovered = { hardState: { commit }, applied: 2, last: 12 };
  return { queued, ...loadLog({ readNow }, replica as never, recovered as never) };
}

test("a start queues the committed entries read by read, because each call adds a command for the Raft core", () => {
  const { queued, entries } = start(8);
  expect(queued).toEqual([
    [3, 4, 5, 6],
    [7, 8],
  ]);
  expect(entries.map((entry) => entry.index)).toEqual([9, 10, 11, 12]);
});

test.each([
  ["applied", 2, undefined],
  ["the next entry to apply", 3, 3],
  ["the last committed entry", 8, 8],
  ["not committed", 9, undefined],
])("what the Raft core is told of a change of members that is %s", (_, change, expected) => {
  expect(start(8, change).lastReleasedChange).toBe(expected);
});
