import { expect, test } from "vitest";
import { SNAPSHOT_LOST, SnapshotAction, type StateMachine } from "../../execution/state-machine/index.ts";
import type { Keyspace, PinnedRows } from "../../storage/store/index.ts";
import {
  ClusterSnapshotPins,
  FULL_DISK_WRITTEN_BYTES_MAX,
  PINNED_SNAPSHOTS_MAX,
  SNAPSHOT_LEASE_MS,
} from "./cluster-snapshot-pins.ts";

/** A replica whose store ends its flushes only when the test says so. */
function newReplica() {
  const state = {
    nowMs: 0,
    open: 0,
    mayYield: false,
    isDiskFull: false,
    engineWrittenBytes: 1e9,
    flushes: [] as ((rows: PinnedRows) => void)[],
  };
  const store = {
    stats: state,
    pinRows: (_: Keyspace, done: (rows: PinnedRows) => void) => void state.flushes.push(done),
  };
  const env = { monotonicMs: () => state.nowMs, log() {} };
  const pins = new ClusterSnapshotPins({ env, store, isDiskNearlyFull: () => state.isDiskFull }, {} as Keyspace);
  const stateMachine = { keyspace: { database: (number: number) => ({ number }) } } as StateMachine;
  return {
    state,
    follow: (action: keyof typeof SnapshotAction, counter: number) =>
      pins.follow({ action: SnapshotAction[action], id: { term: 1, counter } }, stateMachine),
    flush() {
      for (const done of state.flushes.splice(0)) {
        state.open += 1;
        const close = (): void => void (state.open -= 1);
        done({
          keys: (_database, _slots, _after, found, mayYield = false) => {
            state.mayYield = mayYield;
            found({ rows: [], complete: true });
          },
          pages() {},
          raw() {},
          close,
        });
      }
    },
    read(counter: number): string[] {
      const replies: string[] = [];
      const read = { id: { term: 1, counter }, database: 0, slots: { from: 0, to: 9 }, after: undefined };
      pins.read(read, (reply) => replies.push(reply.type === "error" ? reply.kind : "rows"));
      return replies;
    },
    pass(ms: number) {
      state.nowMs += ms;
      pins.tick(state.nowMs);
    },
  };
}

test("a read waits for the flush, and fails if the snapshot is closed meanwhile", () => {
  const replica = newReplica();
  for (const counter of [1, 1, 2]) replica.follow("take", counter);
  const [kept, closed] = [replica.read(1), replica.read(2)];
  replica.follow("close", 2);
  expect([kept, closed]).toEqual([[], [SNAPSHOT_LOST]]);
  replica.flush();
  expect([kept, replica.state.open]).toEqual([["rows"], 1]);
});

test("a pin ends with its lease, which renewals and reads extend", () => {
  const replica = newReplica();
  for (const counter of [1, 2, 3]) replica.follow("take", counter);
  replica.flush();
  replica.pass(SNAPSHOT_LEASE_MS - 1);
  replica.follow("renew", 1);
  replica.read(2);
  replica.pass(1);
  replica.follow("renew", 3);
  expect([1, 2, 3].flatMap((counter) => replica.read(counter))).toEqual(["rows", "rows", SNAPSHOT_LOST]);
  replica.pass(SNAPSHOT_LEASE_MS);
  expect(replica.state).toMatchObject({ open: 0, flushes: [] });
});

test("beyond the limit, the snapshot that was used least recently is released", () => {
  const replica = newReplica();
  for (let counter = 1; counter <= PINNED_SNAPSHOTS_MAX; counter += 1) replica.follow("take", counter);
  replica.follow("renew", 1);
  replica.follow("take", 100);
  replica.flush();
  expect([1, 2, 100].flatMap((counter) => replica.read(counter))).toEqual(["rows", SNAPSHOT_LOST, "rows"]);
  expect(replica.state.open).toBe(PINNED_SNAPSHOTS_MAX);
});

test("a nearly full disk ends the pins under which much was written", () => {
  const replica = newReplica();
  for (const counter of [1, 2]) {
    replica.follow("take", counter);
    replica.flush();
    replica.state.engineWrittenBytes += FULL_DISK_WRITTEN_BYTES_MAX;
  }
  replica.pass(1);
  expect(replica.state.open).toBe(2);
  replica.state.isDiskFull = true;
  replica.pass(1);
  expect([1, 2].flatMap((counter) => replica.read(counter))).toEqual([SNAPSHOT_LOST, "rows"]);
});

test("a read may end among tombstones", () => {
  const replica = newReplica();
  replica.follow("take", 1);
  replica.flush();
  replica.read(1);
  expect(replica.state.mayYield).toBe(true);
});
