import { expect, test } from "vitest";
import { CatchUpPacer } from "./pacer.ts";

const MIB = 1024 * 1024;

/** A leader among twenty nodes, with 16 GiB of room and clients that offer 20 MiB/s. Sizes and rates are in MiB. */
function leader(phase: "copying" | "following" | "applying") {
  const state = {
    backlog: 500,
    peerRate: 0,
    background: 0,
    copied: 0,
    offered: 20,
    limit: 20,
    slowedSeconds: 0,
    abandoned: 0,
  };
  const stats = { writtenBytes: 0 };
  const settings = { replicaCopyRate: 0 };
  const transfers = {
    pins: { copying: [], following: [], [phase]: [{ peer: 2, from: 1 }] },
    incoming: { neededFreeBytes: undefined as number | undefined },
    postponed: new Set(),
    progressOf: () =>
      state.abandoned > 0
        ? undefined
        : {
            bytes: state.copied * MIB,
            totalBytes: 32_000 * MIB,
            bytesPerSecond: state.peerRate * MIB,
            remainingMs: (1_000 * (32_000 - state.copied)) / state.peerRate,
            idleMs: 0,
          },
    abandon: () => (state.abandoned += 1),
  };
  const room = { backlogBytesMax: 16_000 * MIB, floorBytesPerSecond: MIB, limitedBy: "size" };
  const nodes = new Map(Array.from({ length: 20 }, (_, at) => [at, {}]));
  const map = { nodes, shards: [{ group: 1, replicas: [{ replica: 2, node: 1 }] }] };
  const pacer = new CatchUpPacer({
    env: { log() {} },
    links: { isUp: () => false },
    log: { stats, room, first: () => 1, bytesFrom: () => state.backlog * MIB },
    map: {
      get current() {
        return { ...map, settings: { ...settings } };
      },
    },
    replicas: new Map([
      [
        1,
        {
          group: 1,
          id: 2,
          applied: 0,
          serves: true,
          leads: phase !== "applying",
          hasBacklog: phase === "applying",
          keyspace: { size: { bytes: 0 } },
          transfers,
        },
      ],
    ]),
    writeLimiter: { limit: (_: unknown, rate: number) => (state.limit = Math.min(state.offered, rate / MIB)) },
  } as unknown as ConstructorParameters<typeof CatchUpPacer>[0]);
  let nowMs = 0;
  const run = (seconds: number, change: Partial<typeof state> = {}): string[] => {
    Object.assign(state, change);
    for (const endMs = nowMs + 1_000 * seconds; nowMs < endMs; nowMs += 1_000) {
      stats.writtenBytes += (state.limit + state.background) * MIB;
      state.backlog += state.limit + state.background - (phase !== "copying" ? state.peerRate : 0);
      state.limit = state.offered;
      pacer.tick(nowMs);
      if (state.limit < state.offered) state.slowedSeconds += 1;
    }
    return pacer.problems.map(({ kind }) => kind);
  };
  return { state, settings, transfers, run };
}

test.each(["following", "applying"] as const)(
  "clients give way to a replica that is %s only when the room is about to run out, and then while it gains",
  (phase) => {
    const { state, run } = leader(phase);
    expect(run(1_000, { peerRate: 10 })).toEqual([]);
    expect(run(1_000)).toEqual(["writes-slowed"]);
    expect(state.backlog).toBeLessThan(8_000);
  },
);

test.each([0.8, 1.1])("a follower with %f MiB/s is reported, and slows clients only briefly", (peerRate) => {
  const { state, run } = leader("following");
  expect(run(700, { peerRate })).toEqual(["copy-impossible"]);
  // There have been two trials.
  expect(state.slowedSeconds).toBeLessThanOrEqual(60);
  expect(run(40, { peerRate: 10 })).toEqual(["writes-slowed"]);
});

test("a slow minute neither ends an advanced copy nor slows clients", () => {
  const { state, run } = leader("copying");
  run(60, { backlog: 10_000, copied: 24_000, peerRate: 0.25 });
  expect(state).toMatchObject({ abandoned: 0, slowedSeconds: 0 });
  expect(run(200)).toEqual(["copy-impossible"]);
});

test("a hopeless copy stops at its start, and may start again when its rate limit changes", () => {
  const { settings, transfers, run } = leader("copying");
  expect(run(15, { peerRate: 0.25 })).toEqual(["copy-impossible"]);
  settings.replicaCopyRate = 50 * MIB;
  expect([run(1), transfers.postponed.size]).toEqual([[], 0]);
});

test("growth that cannot be slowed does not push a node's clients below the floor", () => {
  const { state, run } = leader("following");
  run(25, { backlog: 12_500, peerRate: 10, background: 8 });
  expect(state.limit).toBe(1);
});

test("a trial that background work has spoiled is repeated", () => {
  const { run } = leader("following");
  expect(run(40, { backlog: 12_500, peerRate: 10, background: 12 })).toEqual(["copy-impossible"]);
  expect(run(100, { background: 0 })).toEqual(["writes-slowed"]);
});

test("a follower whose backlog shrinks is no longer reported", () => {
  const { run } = leader("following");
  expect(run(40, { backlog: 12_000, peerRate: 10, background: 12 })).toEqual(["copy-impossible"]);
  expect(run(40, { background: 0, offered: 2 })).toEqual([]);
});

test("clients are released when the room is safe, and give way to the end if they outrun the follower again", () => {
  const { state, run } = leader("following");
  expect(run(600, { backlog: 12_500, peerRate: 10, offered: 8 })).toEqual(["writes-slowed"]);
  expect(run(400)).toEqual([]);
  expect(run(1_600, { offered: 20 })).toEqual(["writes-slowed"]);
  expect(state.backlog).toBeLessThan(1_000);
});

test("a receiver reports that it lacks disk space", () => {
  const { transfers, run } = leader("following");
  transfers.incoming.neededFreeBytes = MIB;
  expect(run(1)).toEqual(["copy-impossible"]);
});
