import { assert, type GroupId, groupId } from "sherd/core/base";
import type { Replica } from "sherd/core/replication/replica";
import type { LogOptions } from "sherd/core/storage/wal";
import { drawEngine, Harness, KIB } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { ProgramRunner } from "../workload/program-runner.ts";
import { Violation, type World } from "../world/index.ts";

export const INVARIANTS = {
  serves: "a majority serves while a replica lags in applying",
  rests: "the leadership of a shard with laggards comes to rest",
  memory: "memory does not depend on a replica's backlog",
  room: "a backlog stays within the room of the WAL",
  reported: "a node reports that its replica lags in applying",
} as const;

export const SHARD: GroupId = groupId(1);
const USUAL_WAL_BYTES: number = 512 * KIB;
const VALUE = "v".repeat(KIB);
const WRITE_EVERY_MS = 40;
/** At this rate, a replica applies less than a tenth of what the clients write. */
const ENTRY_MS = 250;
/** The Raft core holds the uncommitted entries, a follower's queue, and what a leader keeps for its followers. */
const HELD_BYTES_MAX: number = USUAL_WAL_BYTES / 4;

export interface StageOptions {
  readonly log?: LogOptions;
}

/** The time of a client's last successful write, and its longest wait for one. */
interface Client {
  lastMs: number;
  longestMs: number;
}

/** Three nodes with one shard. Each node has a client that writes all the time. */
export class Stage extends Harness {
  writes = 0;
  /** The leader at the start, which is the preferred one, and its followers in a drawn order. */
  readonly leader: SimHost;
  readonly followers: readonly [SimHost, SimHost];
  #isWriting = true;
  readonly #clients: Map<SimHost, Client> = new Map();

  constructor(world: World, sabotage: Sabotage | undefined, { log }: StageOptions) {
    super(world, {
      sabotage,
      engine: drawEngine(world),
      log: {
        segmentBytes: 128 * KIB,
        frameBytesMax: 64 * KIB,
        retainedBytesMax: USUAL_WAL_BYTES,
        absentBytesMax: 8_192 * KIB,
        ...log,
      },
    });
    this.cluster.start();
    this.repeatUntilDone("operator", [["select", "0"]], [["config", "set", "leaders-follow-traffic", "no"]]);
    this.runFor(5_000);
    this.leader = this.leaderOf(SHARD);
    const first = world.random.stream("followers").pick(this.others(this.leader));
    this.followers = [first, this.others(this.leader, first)[0] as SimHost];
    for (const host of this.hosts) this.#startClient(host);
  }

  #startClient(host: SimHost): void {
    const client = { lastMs: this.world.nowMs, longestMs: 0 };
    this.#clients.set(host, client);
    const runner = new ProgramRunner(
      this.world,
      { name: host.name, setup: [["select", "0"]], next: () => this.#set(client) },
      () => [host],
    );
    const next = (): void => runner.run(() => void (this.#isWriting && this.world.after(WRITE_EVERY_MS, next)));
    next();
  }

  *#set(client: Client): Program {
    if ((yield { commands: [["set", `k${this.writes % 50}`, VALUE]] })?.[0]?.reply !== "OK") return;
    this.writes += 1;
    client.longestMs = Math.max(client.longestMs, this.world.nowMs - client.lastMs);
    client.lastMs = this.world.nowMs;
  }

  replicaOn({ node }: SimHost): Replica {
    const replica = node?.replicaOf(SHARD);
    assert(replica !== undefined, "the node runs");
    return replica;
  }

  /** Gives the hosts a backlog that takes minutes, and that is several times as large as their queues in memory. */
  slowDown(...hosts: readonly SimHost[]): void {
    for (const { slowApplying } of hosts) slowApplying.entryMs = ENTRY_MS;
    this.expectService(this.hosts, 500, () => this.runFor(5_000));
    for (const host of hosts) this.expectLag(host);
  }

  expectLag(host: SimHost): void {
    const { ready, problems, groups } = host.node?.status() ?? {};
    const reportedMs = groups?.find(({ group }) => group === SHARD)?.applyLagMs ?? 0;
    const { committed, applied } = this.replicaOn(host);
    const ratio = reportedMs / ((committed - applied) * ENTRY_MS);
    if (ready === false && problems?.some(({ kind }) => kind === "apply-lag") && ratio > 0.5 && ratio < 2) return;
    throw new Violation(
      INVARIANTS.reported,
      `${host.name} reports ${reportedMs} ms for ${committed - applied} entries`,
    );
  }

  /** During `action` and for some seconds after it, no client of these hosts may wait longer for a successful write. */
  expectService(hosts: readonly SimHost[], pauseMsMax: number, action: () => void): void {
    for (const client of this.#clients.values()) Object.assign(client, { lastMs: this.world.nowMs, longestMs: 0 });
    action();
    this.runFor(pauseMsMax + 2_000);
    for (const [host, { lastMs, longestMs }] of this.#clients) {
      const pauseMs = Math.round(Math.max(longestMs, this.world.nowMs - lastMs));
      if (hosts.includes(host) && pauseMs > pauseMsMax)
        throw new Violation(INVARIANTS.serves, `no write through ${host.name} has succeeded for ${pauseMs} ms`);
    }
  }

  /** Runs for this long, during which the shard's term may rise at most so often. */
  expectRest(changesMax: number, forMs: number): void {
    const termOf = (): number => Math.max(...this.hosts.map(({ node }) => node?.replicaOf(SHARD)?.term ?? 0));
    const before = termOf();
    this.runFor(forMs);
    if (termOf() - before > changesMax) throw new Violation(INVARIANTS.rests, `${termOf() - before} elections`);
  }

  expectBoundedMemory({ name, node }: SimHost): void {
    const heldBytes = node?.raft.counters.heldBytes ?? 0;
    if (heldBytes > HELD_BYTES_MAX)
      throw new Violation(INVARIANTS.memory, `the Raft core of ${name} holds ${heldBytes} bytes`);
  }

  /** Ends all faults, and checks that the laggards apply what the others have. */
  finish(): void {
    this.cluster.network.heal();
    for (const host of this.hosts) host.heal();
    for (const host of this.hosts) if (!host.alive) host.start();
    this.waitUntil("all nodes are ready", () => this.hosts.every(({ node }) => node?.status().ready), {
      pollMs: 100,
      msMax: 30_000,
      invariant: INVARIANTS.reported,
    });
    this.#isWriting = false;
    this.runFor(1_000);
    this.checkReplicas();
  }
}
