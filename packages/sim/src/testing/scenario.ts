import { type GroupId, groupId } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { ChangeMembers } from "sherd/core/node";
import { NEW_DIRECTORY, type RecordedLevels } from "sherd/core/replication/cluster";
import { COMPARISON_LIMITS } from "sherd/core/replication/comparison";
import type { LogOptions } from "sherd/core/storage/wal";
import type { Operation } from "../checkers/index.ts";
import { Cluster, type ClusterOptions } from "../cluster.ts";
import type { Sabotage, SimHost, Sizes } from "../node/index.ts";
import { call, interpretReply } from "../workload/index.ts";
import { World } from "../world/index.ts";

const KIB = 1024;

/** A cluster of three nodes for scripted scenarios, by default with one shard. It has no workload and no faults. */
export class Scenario {
  readonly world: World;
  readonly cluster: Cluster;
  readonly group: GroupId = groupId(1);

  /**
   * `log` and `limits` override the default limits, which are too large for a scenario to reach. A second cluster gets
   * the world of the first instead of a seed.
   */
  constructor(
    seed: bigint | World,
    sabotage?: Sabotage,
    log: LogOptions = {},
    spares = 0,
    newDirectoryLevels: RecordedLevels = NEW_DIRECTORY,
    limits: Partial<Sizes> = {},
    shards = 1,
    optionsFor?: (world: World) => Partial<ClusterOptions>,
  ) {
    this.world = seed instanceof World ? seed : new World(seed);
    this.cluster = new Cluster(this.world, {
      nodes: 3,
      shards,
      spares,
      network: {
        latencyMs: [0.1, 1],
        lossProbability: 0,
        reorderProbability: 0,
        duplicateProbability: 0,
        lateProbability: 0,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 512 * KIB, frameBytesMax: 256 * KIB, ...log },
        store: { cacheBytesMax: 1024 * KIB },
        ...limits,
      },
      // Scenarios count entries, flushes and messages, so no check may begin by itself.
      comparison: { ...COMPARISON_LIMITS, intervalMs: 0 },
      diskWriteMs: [0.1, 1],
      engineMs: [0.02, 1],
      sabotage,
      newDirectoryLevels,
      ...optionsFor?.(this.world),
    });
    this.cluster.start();
    this.waitUntil("a leader", () => this.leaders().length === 1);
    this.runFor(2_500);
  }

  runFor(ms: number): void {
    this.world.run(this.world.nowMs + ms);
  }

  /** Throws if the condition is not reached within `timeoutMs` of virtual time. */
  waitUntil(what: string, reached: () => boolean, timeoutMs = 10_000): void {
    this.world.run(this.world.nowMs + timeoutMs, reached);
    if (!reached()) throw new Error(`${what}: not within ${timeoutMs} ms`);
  }

  leaders(): SimHost[] {
    return this.cluster.hosts.filter(({ node }) => node?.replicaOf(this.group)?.leads === true);
  }

  /** Returns the leader. Throws unless there is exactly one. */
  leader(): SimHost {
    const [leader, ...more] = this.leaders();
    if (leader === undefined || more.length > 0) throw new Error("there is not exactly one leader");
    return leader;
  }

  others(host: SimHost): SimHost[] {
    return this.cluster.hosts.filter((other) => other !== host);
  }

  isolate(host: SimHost): void {
    for (const other of this.others(host)) {
      this.cluster.network.block(host.info.id, other.info.id);
      this.cluster.network.block(other.info.id, host.info.id);
    }
  }

  transferLeader(to: SimHost): void {
    const from = this.leader();
    const replica = to.node?.replicaOf(this.group);
    from.process?.run(() => {
      if (replica !== undefined) from.node?.raft.transferLeader(this.group, replica.id);
      from.node?.env.requestIteration();
    });
    this.waitUntil(`${to.name} leads`, () => this.leaders().includes(to) && this.leaders().length === 1);
  }

  /** Sends an operator's request to a running node. Throws unless the cluster accepts it. */
  changeMembers(at: SimHost, make: ChangeMembers): void {
    const replies: Reply[] = [];
    at.process?.run(() => at.node?.changeMembers(make, (reply) => replies.push(reply)));
    this.waitUntil("the reply", () => replies.length > 0);
    if (replies[0]?.type !== "simple") throw new Error(`the change was refused: ${JSON.stringify(replies[0])}`);
  }

  send(to: SimHost, kind: Operation["kind"], key: string, redirect = false, valueBytes = 0): Operation {
    const operation = this.cluster.recorder.begin("test", key, { kind, keys: [key], valueBytes });
    to.process?.run(() =>
      call(to, operation, redirect, (reply) => this.cluster.recorder.end(operation, interpretReply(operation, reply))),
    );
    return operation;
  }
}
