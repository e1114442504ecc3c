import { assert, DISK_RESERVE_BYTES, groupId } from "sherd/core/base";
import type { Node } from "sherd/core/node";
import { Harness, KIB, situationOf } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import type { Program } from "../transactions/index.ts";
import { ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";

export const LAGGING_REPLICA = "lagging-replica";

export const INVARIANTS = {
  current: "a replica becomes current while clients write",
  copies: "a lagging replica gets no needless copy",
  floor: "clients are slowed only if necessary, and not below the floor",
  stops: "a copy that cannot succeed stops, and says so",
  files: "the WAL gives its surplus files back under load",
} as const;

const SHARDS = [groupId(1), groupId(2)] as const;
const KEYS = 400;
const VALUE_BYTES = 4 * KIB;
const LOG = {
  segmentBytes: 32 * KIB,
  frameBytesMax: 28 * KIB,
  retainedBytesMax: 64 * KIB,
  absentBytesMax: 512 * KIB,
  floorBytesPerSecond: 12 * KIB,
} as const;

/** Three nodes with data, one of which is down. The other two each have a client that never stops writing. */
class Run extends Harness {
  /** What the clients try to write together, in bytes per second. */
  rate: number = 2_000 * KIB;
  writes = 0;
  copies = 0;
  readonly problems: Set<string> = new Set();
  readonly lagging: SimHost;
  readonly peers: readonly SimHost[];
  readonly random: Random = this.world.random.stream(LAGGING_REPLICA);
  /** Values are parts of this text, so that they hardly compress. */
  readonly #text: string;
  #mayFail = true;
  #copiesMax = 0;

  constructor(world: World, sabotage: Sabotage | undefined) {
    super(world, {
      shards: SHARDS.length,
      sabotage: { ...sabotage, node: (node, ...rest) => this.#countCopies(sabotage?.node?.(node, ...rest) ?? node) },
      sizes: { log: LOG, store: { cacheBytesMax: 4_096 * KIB, snapshotChunkBytes: 8 * KIB } },
    });
    this.#text = Array.from({ length: 16 * KIB }, () => this.random.between(1, 2).toString(36).slice(2, 10)).join("");
    for (const { clocks } of this.hosts) clocks.isExact = true;
    this.cluster.start();
    this.runFor(4_000);
    this.lagging = this.random.pick(this.hosts);
    this.peers = this.others(this.lagging);
    for (const host of this.peers) this.#startClient(host);
    this.write(KEYS * VALUE_BYTES);
    this.lagging.process?.crash("power");
    this.runFor(3_000);
  }

  #startClient(host: SimHost): void {
    const client = { name: host.name, setup: [["select", "0"]], next: () => this.#set() };
    const runner = new ProgramRunner(this.world, client, () => [host]);
    const next = (): void => runner.run(() => this.world.after((2_000 * VALUE_BYTES) / this.rate, next));
    next();
  }

  *#set(): Program {
    const at = Math.floor(this.random.between(0, this.#text.length - VALUE_BYTES));
    this.writes += 1;
    const reply = (yield { commands: [["set", `k${this.writes % KEYS}`, this.#text.slice(at, at + VALUE_BYTES)]] })?.[0]
      ?.reply;
    if (reply !== "OK" && !this.#mayFail) throw new Violation(INVARIANTS.floor, `SET got ${JSON.stringify(reply)}`);
  }

  /** Writes this much quickly. Afterwards the clients write slowly. */
  write(bytes: number): void {
    const until = this.writes + bytes / VALUE_BYTES;
    this.rate = 400 * KIB;
    this.world.runFor(60_000, () => this.writes >= until);
    this.rate = 8 * KIB;
  }

  #countCopies(node: Node): Node {
    const { store } = node.components.host;
    const open = store.openSnapshot.bind(store);
    store.openSnapshot = (keyspace, ...rest) => {
      if (SHARDS.includes(keyspace.group)) this.copies += 1;
      open(keyspace, ...rest);
    };
    return node;
  }

  /** Sizes the other nodes' disks so that their WALs may grow to about this size. */
  setRoom(bytes: number): void {
    for (const { disk } of this.peers) disk.capacityBytes = DISK_RESERVE_BYTES + 2 * bytes;
  }

  /** Starts the lagging node behind slow links. Rates are in KiB/s. */
  comeBack(linkRate: number, clientRate: number, copiesMax: number): void {
    const bytesPerMs = linkRate * this.random.between(0.95, 1.1);
    for (const { info } of this.peers) this.cluster.network.slow(info.id, this.lagging.info.id, 0, bytesPerMs);
    this.rate = clientRate * KIB;
    this.#copiesMax = copiesMax;
    this.#mayFail = false;
    if (this.lagging.node === undefined) this.lagging.start();
  }

  /** Checks the invariants every second until the condition holds. */
  until(invariant: string, seconds: number, isReached: () => boolean): void {
    const writes: number[] = [];
    do {
      if (writes.push(this.writes) > seconds) throw new Violation(invariant, `not within ${seconds} s`);
      this.runFor(1_000);
      for (const { node } of this.peers) for (const { kind } of node?.status().problems ?? []) this.problems.add(kind);
      if (this.copies > this.#copiesMax) throw new Violation(INVARIANTS.copies, `${this.copies} copies have begun`);
      const rate = ((this.writes - (writes.at(-20) ?? Number.NEGATIVE_INFINITY)) * VALUE_BYTES) / 20;
      // The floor includes the WAL's own bytes, and the limit oscillates around it.
      if (rate < 0.75 * LOG.floorBytesPerSecond) throw new Violation(INVARIANTS.floor, `${rate} bytes per second`);
    } while (!isReached());
  }

  /** Waits until each shard's replica has had all that the others had applied a second earlier. */
  untilCurrent(): void {
    const appliedOn = ({ node }: SimHost): number[] => SHARDS.map((group) => node?.replicaOf(group)?.applied ?? 0);
    let due = appliedOn(this.peers[0] as SimHost);
    const behind = new Set(SHARDS.keys());
    this.until(INVARIANTS.current, 240, () => {
      for (const [at, applied] of appliedOn(this.lagging).entries())
        if (applied >= (due[at] as number)) behind.delete(at);
      due = appliedOn(this.peers[0] as SimHost);
      return behind.size === 0;
    });
  }
}

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS: Readonly<Record<string, (run: Run) => void>> = {
  "a node reboots, and so does a leader"(run) {
    run.write(280 * KIB);
    const leader = run.peers.find(({ node }) => node?.replicaOf(SHARDS[0])?.leads) as SimHost;
    leader.process?.crash("power");
    leader.start();
    run.runFor(5_000);
    run.comeBack(1_000, 20, 0);
    run.untilCurrent();
  },
  "a long copy is interrupted"(run) {
    run.write(700 * KIB);
    run.comeBack(50, 30, SHARDS.length);
    run.until(INVARIANTS.current, 10, () => run.copies > 0);
    run.runFor(4_000);
    run.lagging.process?.crash("process");
    run.write(600 * KIB);
    run.comeBack(100, 30, SHARDS.length);
    run.untilCurrent();
    if (run.problems.has("writes-slowed")) throw new Violation(INVARIANTS.floor, "there was enough room");
  },
  "a copy needs the clients to give way"(run) {
    run.write(700 * KIB);
    run.setRoom(1_200 * KIB);
    run.comeBack(60, 100, SHARDS.length);
    run.untilCurrent();
    assert(run.problems.has("writes-slowed"), "the clients were slowed");
  },
  "a replica returns, and is slower than the clients"(run) {
    run.write(200 * KIB);
    run.setRoom(1_200 * KIB);
    // The first append has all missed entries, and takes seconds. Until it has arrived, the replica counts as absent.
    run.comeBack(40, 20, 0);
    run.runFor(4_000);
    run.rate = 150 * KIB;
    run.untilCurrent();
    assert(run.problems.has("writes-slowed"), "the clients were slowed");
  },
  "a copy lacks room until the disk grows"(run) {
    run.write(700 * KIB);
    run.setRoom(400 * KIB);
    run.comeBack(12, 20, SHARDS.length);
    run.until(INVARIANTS.stops, 20, () => run.problems.has("copy-impossible"));
    run.runFor(40_000);
    run.until(INVARIANTS.stops, 1, () => true);
    run.setRoom(10_000 * KIB);
    run.comeBack(200, 20, 2 * SHARDS.length);
    run.untilCurrent();
  },
};

/** Returns the number of writes. Throws a `Violation` if an invariant is broken. */
export function playLaggingReplica(world: World, { sabotage }: DriverOptions): number {
  const [name, play] = situationOf(world, Object.entries(SITUATIONS));
  world.coverage.count(`fault: ${name}`);
  const run = new Run(world, sabotage);
  play(run);
  run.comeBack(10_000, 30, run.copies);
  const filesOf = ({ disk }: SimHost): number => disk.paths().filter((path) => path.endsWith(".segment")).length;
  run.until(INVARIANTS.files, 30, () => run.peers.every((host) => filesOf(host) <= 6));
  return run.writes;
}
