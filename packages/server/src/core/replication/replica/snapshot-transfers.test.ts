import { beforeEach, describe, expect, test } from "vitest";
import {
  type Index,
  index,
  observeCoverage,
  type ReplicaId,
  replicaId,
  SNAPSHOT_KEPT_MS,
  TICK_MS,
  term,
} from "../../base/index.ts";
import type { AppliedState } from "../../execution/state-machine/index.ts";
import type { IncomingSnapshot, SnapshotReader } from "../../storage/store/index.ts";
import { SNAPSHOT_KEEPALIVE_TICKS, SNAPSHOT_STALL_TICKS, SNAPSHOT_STORE_WAIT_TICKS_MAX } from "./limits.ts";
import type { Replica } from "./replica.ts";
import { SNAPSHOT_BACK_OFF_TICKS_MAX, SNAPSHOT_BACK_OFF_TICKS_MIN } from "./snapshot-back-off.ts";
import { SNAPSHOT_ASK_TICKS } from "./snapshot-sender.ts";
import { SnapshotTransfers } from "./snapshot-transfers.ts";
import { decodeTransfer, encodeTransfer, type TransferMessage } from "./transfer-codec.ts";
import type { NodeServices } from "./types.ts";
import { CURRENT_TICKS, PIN_IDLE_TICKS_MAX } from "./wal-pins.ts";

const MIB = 1024 * 1024;
const US = replicaId(1);
const PEER = replicaId(2);

/** A replica's transfers. It records the sent messages, flushes, pins, and reports to the Raft core. */
class World {
  readonly sent: TransferMessage[] = [];
  readonly reports: boolean[] = [];
  readonly provided: Index[] = [];
  /** The snapshots that are being opened. Each costs a flush. */
  readonly opening: ((reader: SnapshotReader) => void)[] = [];
  readonly incoming: { dropped: boolean; kept: boolean }[] = [];
  /** The number of chunks that are kept from each interrupted transfer. */
  readonly kept: Map<string, number> = new Map();
  /** Chunks that are not durable yet. */
  readonly adding: ((sound: boolean) => void)[] = [];
  /** The chunks of the snapshot. */
  readonly chunks: Uint8Array[] = [];
  /** The chunks at which transfers resumed. */
  readonly sought: number[] = [];
  opened = 0;
  closed = 0;
  pinned: Index | undefined;
  matched = 0;
  nowMs = 0;
  last = 100;
  first = 1;
  busy = false;
  readonly room = { usualBytes: 1_000, diskFreeBytes: 150 * MIB };
  readonly replica = {
    group: 1,
    durable: index(40),
    keyspace: {},
    stopped: undefined as unknown,
    get serves(): boolean {
      return this.stopped === undefined;
    },
    leads: true,
    stateMachine: {},
    wake: () => {},
    replaceKeyspace: () => {},
  };
  /** Completes the installation of a snapshot. */
  committed: (() => void) | undefined;
  readonly transfers: SnapshotTransfers;

  constructor() {
    this.transfers = new SnapshotTransfers(this.#dependencies(), this.replica as unknown as Replica);
    this.freeze([PEER]);
  }

  freeze(learners: readonly ReplicaId[]): void {
    const confState = { voters: [US], learners, votersOutgoing: [] };
    this.transfers.onFrozen({ index: index(50), term: term(3), confState } as unknown as AppliedState);
  }

  #dependencies(): NodeServices {
    let number = 0;
    const dependencies = {
      copyBytesPerSecond: 0,
      isCaughtUp: () => false,
      isDiskNearlyFull: () => this.room.diskFreeBytes < 128 * MIB,
      nodeOf: () => "peer",
      onCopyRestarted: () => {},
      nextNumber: () => (number += 1),
      env: { log: () => {}, monotonicMs: () => this.nowMs },
      log: {
        last: () => index(this.last),
        room: this.room,
        retainedBytes: 1_000,
        bytesFrom: (_: unknown, from: Index) => this.last - from,
        first: () => index(this.first),
        pin: (_: unknown, from: Index | undefined) => {
          this.pinned = from;
        },
      },
      raft: {
        reportSnapshot: (_: unknown, __: unknown, arrived: boolean) => this.reports.push(arrived),
        provideSnapshot: (_: unknown, __: unknown, at: Index) => this.provided.push(at),
        progress: () => [{ peer: PEER, matched: index(this.matched) }],
        stepSnapshot: () => {},
      },
      store: {
        openSnapshot: (_: unknown, done: (reader: SnapshotReader) => void) => {
          this.opened += 1;
          this.opening.push(done);
        },
        keptSnapshot: () => undefined,
        keptChunks: (_: unknown, snapshot: string) => this.kept.get(snapshot),
        receiveSnapshot: (_: unknown, snapshot: string, done: (incoming: IncomingSnapshot) => void) => {
          const incoming = { dropped: false, kept: false };
          this.incoming.push(incoming);
          done({
            keyspace: { appliedIndex: index(50) },
            chunks: this.kept.get(snapshot) ?? 0,
            keep: () => (incoming.kept = true),
            add: (_: unknown, sound: (is: boolean) => void) => this.adding.push(sound),
            commit: (ready: () => void) => (this.committed = ready),
            drop: () => (incoming.dropped = true),
          } as unknown as IncomingSnapshot);
        },
      },
      sendTransfer: (_: unknown, __: ReplicaId, bytes: Uint8Array) => this.sent.push(decodeTransfer(bytes)),
      transferLocks: { claim: () => !this.busy, release: () => {}, holdsSnapshot: () => {} },
    };
    return dependencies as unknown as NodeServices;
  }

  hear(message: TransferMessage, from: ReplicaId = PEER): void {
    this.transfers.receive(from, encodeTransfer(message));
  }

  /** The peer answers the last message. */
  answer(type: "granted" | "refused" | "received" | "installed"): void {
    const id = this.sent.at(-1)?.id as number;
    this.hear(type === "granted" ? { type, id, chunks: 0 } : { type, id });
  }

  /** Completes the flush, and opens an empty snapshot at index 50. */
  opens(change: Partial<SnapshotReader> = {}): void {
    const next = (done: (chunk: Uint8Array | undefined) => void): void => done(this.chunks.shift());
    const reader = {
      applied: index(50),
      next,
      seek: (chunk: number) => this.sought.push(chunk),
      bytesBefore: (chunk: number) => chunk * MIB,
      estimateBytes: (done: (bytes: number) => void) => done(100 * MIB),
    };
    this.opening.shift()?.({ ...reader, ...change, close: () => (this.closed += 1) } as unknown as SnapshotReader);
  }

  tick(times = 1): void {
    for (let at = 0; at < times; at += 1) {
      this.nowMs += TICK_MS;
      this.transfers.tick();
    }
  }

  count(type: TransferMessage["type"]): number {
    return this.sent.filter((message) => message.type === type).length;
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});

describe("sending", () => {
  test("a busy receiver causes no flush, because the sender opens the snapshot only after the receiver accepts", () => {
    world.transfers.send(PEER);
    expect(world.sent.map(({ type }) => type)).toEqual(["ask"]);
    expect(world.opened).toBe(0);
    world.answer("refused");
    world.tick(SNAPSHOT_BACK_OFF_TICKS_MIN);
    world.transfers.send(PEER);
    world.answer("granted");
    world.answer("granted");
    expect(world.opened).toBe(1);
    world.opens();
    expect(world.sent.at(-1)).toMatchObject({ type: "end", chunks: 0 });
  });

  test("an unreadable snapshot is abandoned at once for a new one", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    // Corrupt rows of the cluster map are rewritten from memory, and the snapshot's reader then never gets a reply.
    world.opens({ isLost: true, next: () => {} });
    world.tick();
    expect([world.closed, world.reports, world.sent.at(-1)?.type]).toEqual([1, [false], "cancelled"]);
    world.tick(SNAPSHOT_BACK_OFF_TICKS_MIN);
    world.transfers.send(PEER);
    world.answer("granted");
    expect(world.opened).toBe(2);
  });

  test("a receiver that refuses is retried with capped exponential backoff, however often the Raft core asks", () => {
    const asked: number[] = [];
    for (let tick = 0; tick < 10 * SNAPSHOT_BACK_OFF_TICKS_MAX; tick += 1) {
      world.transfers.send(PEER);
      if (world.count("ask") > asked.length) {
        asked.push(tick);
        world.answer("refused");
      }
      world.tick();
    }
    const waits = asked.slice(1).map((tick, at) => tick - (asked[at] as number));
    expect(waits.slice(0, 4)).toEqual([1, 2, 4, 8].map((times) => times * SNAPSHOT_BACK_OFF_TICKS_MIN));
    expect(Math.max(...waits)).toBe(SNAPSHOT_BACK_OFF_TICKS_MAX);
    expect(world.opened).toBe(0);
  });

  test("the backoff is reset once the receiver has accepted a snapshot", () => {
    world.transfers.send(PEER);
    world.answer("refused");
    world.tick(SNAPSHOT_BACK_OFF_TICKS_MIN);
    for (const installs of [1, 2]) {
      world.transfers.send(PEER);
      world.answer("granted");
      world.opens();
      world.answer("received");
      expect(world.provided).toHaveLength(installs);
      world.answer("installed");
      expect(world.reports.at(-1)).toBe(true);
    }
    expect(world.closed).toBe(2);
  });

  test("a silent receiver times out soon, and is told so", () => {
    world.transfers.send(PEER);
    world.tick(SNAPSHOT_ASK_TICKS);
    expect(world.sent.map(({ type }) => type)).toEqual(["ask", "cancelled"]);
    world.transfers.send(PEER);
    expect(world.count("ask")).toBe(1);
  });

  test("a stopped replica starts no transfer, because it would never release the node's transfer slot", () => {
    world.replica.stopped = new Error("damaged");
    world.transfers.send(PEER);
    expect(world.sent).toEqual([]);
  });

  test("during a slow flush the sender sends keepalives, and the receiver's timeout starts after the flush", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    world.tick(3 * SNAPSHOT_STALL_TICKS);
    expect(world.count("alive")).toBe(Math.floor((3 * SNAPSHOT_STALL_TICKS) / SNAPSHOT_KEEPALIVE_TICKS));
    expect(world.count("cancelled")).toBe(0);
    world.opens();
    world.tick(SNAPSHOT_STALL_TICKS - 1);
    expect(world.count("cancelled")).toBe(0);
    world.tick();
    expect(world.count("cancelled")).toBe(1);
  });

  test("a flush that never completes times out, which unpins its entries", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    world.tick(SNAPSHOT_STORE_WAIT_TICKS_MAX - 1);
    expect(world.count("cancelled")).toBe(0);
    world.tick();
    expect(world.count("cancelled")).toBe(1);
    expect(world.pinned).toBeUndefined();
  });

  test("a MsgSnapshot that arrives after its transfer was abandoned is reported as failed", () => {
    const seen: string[] = [];
    observeCoverage((name) => seen.push(name));
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    world.answer("received");
    world.tick(SNAPSHOT_STALL_TICKS);
    expect(world.reports).toEqual([false]);
    // The Raft core sends MsgSnapshot late, because it waited for a message from the peer.
    world.transfers.sendInstall(PEER, new Uint8Array(1));
    observeCoverage(undefined);
    expect(world.reports).toEqual([false, false]);
    expect(world.count("install")).toBe(0);
    expect(seen).toContain("snapshot: install without its transfer");
  });

  test("a snapshot whose flush completes after its sender has given up is closed", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    world.transfers.stopSending();
    world.opens();
    expect(world.closed).toBe(1);
    expect(world.sent.at(-1)?.type).toBe("cancelled");
  });
});

describe("an interrupted transfer", () => {
  const sequences = (): number[] => world.sent.flatMap((part) => (part.type === "chunk" ? [part.sequence] : []));

  /** Two of three chunks are sent, and the peer falls silent. */
  function breakOff(): void {
    world.chunks.push(...[1, 2, 3, 4, 5, 6].map((byte) => new Uint8Array([byte])));
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    expect(sequences()).toEqual([0, 1, 2, 3]);
    world.tick(SNAPSHOT_STALL_TICKS + SNAPSHOT_BACK_OFF_TICKS_MIN);
  }

  test("resumes with the missing part of the same snapshot, without another flush", () => {
    breakOff();
    world.transfers.send(PEER);
    const [first, again] = world.sent.filter(({ type }) => type === "ask") as { id: number; snapshot: number }[];
    expect(again?.snapshot).toBe(first?.id);
    world.hear({ type: "granted", id: again?.id as number, chunks: 2 });
    expect([world.opened, world.closed, world.sought, world.pinned]).toEqual([1, 0, [2], 51]);
    expect(sequences()).toEqual([0, 1, 2, 3, 2, 3]);
    world.hear({ type: "ack", id: again?.id as number, chunks: 4 });
    expect(world.sent.at(-1)).toMatchObject({ type: "end", chunks: 4 });
    world.answer("received");
    world.answer("installed");
    expect([world.provided, world.closed]).toEqual([[50], 1]);
  });

  test("is kept for longer if it has come far, but only while the replica leads", () => {
    world.chunks.push(...Array.from({ length: 3_000 }, () => new Uint8Array(1)));
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    for (let chunks = 1; chunks <= 2_000; chunks += 1) world.hear({ type: "ack", id: 1, chunks });
    world.transfers.unreachable(PEER);
    world.nowMs += 2 * SNAPSHOT_KEPT_MS;
    world.tick();
    expect(world.closed).toBe(0);
    world.replica.leads = false;
    world.tick();
    expect(world.closed).toBe(1);
  });

  test("starts over if the snapshot was opened while the peer was no member, because the peer would refuse it", () => {
    world.freeze([]);
    breakOff();
    world.transfers.send(PEER);
    world.answer("granted");
    expect([world.closed, world.opened]).toEqual([1, 2]);
  });

  test("starts over if the log no longer reaches back to the snapshot", () => {
    breakOff();
    world.first = 52;
    world.transfers.send(PEER);
    expect(world.closed).toBe(1);
    world.answer("granted");
    expect(world.opened).toBe(2);
  });

  test("leaves no snapshot open for long, however often a busy peer is retried, or if the replica is corrupt", () => {
    breakOff();
    for (let tick = 0; tick < SNAPSHOT_KEPT_MS / TICK_MS; tick += 1) {
      world.transfers.send(PEER);
      if (world.sent.at(-1)?.type === "ask") world.answer("refused");
      world.tick();
    }
    expect(world.closed).toBe(1);
    world = new World();
    breakOff();
    world.replica.stopped = new Error("damaged");
    world.transfers.stopSending();
    expect(world.closed).toBe(1);
  });

  test("is resumed by a receiver that reports its progress", () => {
    world.kept.set("2:5", 3);
    world.hear({ type: "ask", id: 7, snapshot: 5 });
    expect(world.sent).toEqual([{ type: "granted", id: 7, chunks: 3 }]);
    world.hear({ type: "chunk", id: 7, sequence: 3, bytes: new Uint8Array(1) });
    world.adding.shift()?.(true);
    expect(world.sent.at(-1)).toEqual({ type: "ack", id: 7, chunks: 4 });
    world.hear({ type: "end", id: 7, chunks: 4 });
    expect(world.sent.at(-1)).toEqual({ type: "received", id: 7 });
  });
});

describe("the entries after a snapshot", () => {
  test("are pinned from before it is opened until the peer is current", () => {
    world.transfers.send(PEER);
    expect(world.pinned).toBeUndefined();
    world.answer("granted");
    expect(world.pinned).toBe(41);
    world.opens();
    expect(world.pinned).toBe(51);
    world.answer("received");
    world.last = 200;
    world.answer("installed");
    world.tick();
    expect(world.pinned).toBe(51);
    world.matched = 150;
    world.last = 300;
    world.tick();
    expect(world.pinned).toBe(151);
    world.tick(CURRENT_TICKS);
    world.matched = 200;
    world.tick();
    expect(world.pinned).toBe(201);
    world.matched = 300;
    world.tick();
    expect(world.pinned).toBeUndefined();
  });

  test("are not held by a stuck receiver, either before or after it has installed the snapshot", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    world.tick(SNAPSHOT_STALL_TICKS + 1);
    expect(world.pinned).toBe(51);
    world.nowMs += SNAPSHOT_KEPT_MS;
    world.tick();
    expect(world.pinned).toBeUndefined();
    world.tick(SNAPSHOT_BACK_OFF_TICKS_MIN);
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    world.answer("received");
    world.answer("installed");
    world.tick(PIN_IDLE_TICKS_MAX - 1);
    expect([world.pinned, world.transfers.pins.following]).toEqual([51, []]);
    world.tick();
    expect(world.pinned).toBeUndefined();
  });

  test("are pinned without a snapshot for a peer that is far behind, once it advances", () => {
    world.last = 1_000;
    world.matched = 10;
    world.tick(30);
    expect(world.pinned).toBeUndefined();
    world.matched = 20;
    world.tick(10);
    expect(world.pinned).toBe(21);
  });

  test("stay pinned after a loss of the leadership for as long as the snapshot is kept", () => {
    world.transfers.send(PEER);
    world.answer("granted");
    world.opens();
    world.transfers.stopSending();
    expect(world.pinned).toBe(51);
    world.transfers.closeKeptSnapshot();
    world.tick();
    expect(world.pinned).toBeUndefined();
  });
});

describe("receiving", () => {
  test("a node that receives another snapshot refuses, and incoming nothing", () => {
    world.busy = true;
    world.hear({ type: "ask", id: 7 });
    expect(world.sent).toEqual([{ type: "refused", id: 7 }]);
    expect(world.incoming).toEqual([]);
  });

  test("a duplicate offer starts one transfer, and a new leader's offer replaces it", () => {
    world.hear({ type: "ask", id: 7 });
    world.hear({ type: "ask", id: 7 });
    expect(world.sent).toEqual([{ type: "granted", id: 7, chunks: 0 }]);
    world.hear({ type: "ask", id: 8 }, US);
    expect(world.incoming.map(({ kept }) => kept)).toEqual([true, false]);
    expect(world.sent.slice(1)).toEqual([
      { type: "refused", id: 7 },
      { type: "granted", id: 8, chunks: 0 },
    ]);
  });

  test("a sender that gives up frees its receiver at once", () => {
    world.hear({ type: "ask", id: 7 });
    world.hear({ type: "cancelled", id: 6 });
    expect(world.incoming).toEqual([{ dropped: false, kept: false }]);
    world.hear({ type: "cancelled", id: 7 });
    expect(world.incoming).toEqual([{ dropped: false, kept: true }]);
    world.hear({ type: "ask", id: 8 });
    expect(world.count("granted")).toBe(2);
  });

  test("the receiver sends keepalives while its rows are being written and installed", () => {
    const slow = 3 * SNAPSHOT_STALL_TICKS;
    world.hear({ type: "ask", id: 7 });
    world.hear({ type: "chunk", id: 7, sequence: 0, bytes: new Uint8Array(1) });
    world.tick(slow);
    expect(world.count("alive")).toBe(Math.floor(slow / SNAPSHOT_KEEPALIVE_TICKS));
    expect(world.count("refused")).toBe(0);
    world.adding.shift()?.(true);
    world.hear({ type: "end", id: 7, chunks: 1 });
    world.hear({ type: "install", id: 7, message: new Uint8Array(1) });
    world.transfers.install(index(50), () => {});
    world.tick(slow);
    expect(world.count("alive")).toBe(2 * Math.floor(slow / SNAPSHOT_KEEPALIVE_TICKS));
    world.committed?.();
    expect(world.sent.at(-1)).toEqual({ type: "installed", id: 7 });
  });

  test("a working sender sends keepalives, and a silent one times out", () => {
    world.hear({ type: "ask", id: 7 });
    world.tick(SNAPSHOT_STALL_TICKS - 1);
    world.hear({ type: "alive", id: 7 });
    world.tick(SNAPSHOT_STALL_TICKS - 1);
    expect(world.count("refused")).toBe(0);
    world.tick();
    expect(world.count("refused")).toBe(1);
  });

  test("an engine that never writes does not hold the node's transfer slot for ever", () => {
    world.hear({ type: "ask", id: 7 });
    world.hear({ type: "chunk", id: 7, sequence: 0, bytes: new Uint8Array(1) });
    world.tick(SNAPSHOT_STORE_WAIT_TICKS_MAX);
    expect(world.incoming).toEqual([{ dropped: false, kept: true }]);
  });

  test("once the Raft core has the snapshot, no message from the sender discards the rows", () => {
    const late: TransferMessage[] = [
      { type: "chunk", id: 7, sequence: 0, bytes: new Uint8Array(1) },
      { type: "end", id: 7, chunks: 9 },
      { type: "install", id: 7, message: new Uint8Array(1) },
      { type: "cancelled", id: 7 },
    ];
    world.hear({ type: "ask", id: 7 });
    world.hear({ type: "end", id: 7, chunks: 0 });
    world.hear({ type: "install", id: 7, message: new Uint8Array(1) });
    for (const message of late) world.hear(message);
    expect(world.incoming).toEqual([{ dropped: false, kept: false }]);
    let installed = false;
    world.transfers.install(index(50), () => (installed = true));
    for (const message of late) world.hear(message);
    expect(world.transfers.installing).toBe(true);
    world.committed?.();
    expect(installed).toBe(true);
    expect(world.transfers.installing).toBe(false);
    expect(world.sent.at(-1)).toEqual({ type: "installed", id: 7 });
  });
});

test.each([
  ["more space is free", 150, 200, 0],
  ["an hour has passed", 150, 150, 3_600_000],
  ["the other files that filled it are gone", 9_000, 9_000, 0],
])("a copy that fills the disk is dropped, and refused until %s", (_, freeMib, laterFreeMib, waitMs) => {
  world.room.diskFreeBytes = freeMib * MIB;
  world.hear({ type: "ask", id: 7 });
  for (let sequence = 0; sequence <= 40; sequence += 1) {
    if (sequence === 40) world.room.diskFreeBytes = 100 * MIB;
    world.hear({ type: "chunk", id: 7, sequence, bytes: new Uint8Array(MIB / 2) });
    world.adding.shift()?.(true);
  }
  expect(world.incoming).toEqual([{ dropped: true, kept: false }]);
  const askAfter = (ms: number, mib: number): string | undefined => {
    world.room.diskFreeBytes = mib * MIB;
    world.nowMs += ms;
    world.tick();
    world.hear({ type: "ask", id: 8 });
    return world.sent.at(-1)?.type;
  };
  expect([askAfter(1_800_000, 151), askAfter(waitMs, laterFreeMib)]).toEqual(["refused", "granted"]);
});
