import { type GroupId, META_GROUP } from "sherd/core/base";
import { isKnownToAddData } from "sherd/core/execution/commands";
import type { Node } from "sherd/core/node";
import type { ConfState } from "sherd/core/raft";
import type { SimHost } from "../node/index.ts";
import { NEARLY_FULL_BYTES } from "./disk-faults.ts";
import { type Fault, type FaultContext, fault } from "./fault.ts";
import { crash } from "./process-faults.ts";

/** The interval at which a fault polls for its trigger. */
const POLL_MS = 10;
/** How long a fault waits for its trigger. */
const WAIT_MS_MAX = 3_000;
/** The maximum downtime of a straggler. */
const AWAY_MS_MAX = 5_000;
/** The maximum time that a straggler's reads are delayed while it waits for a snapshot. */
const READS_WAIT_MS_MAX = 4_000;
/** The duration of the write that installs the snapshot. */
const INSTALL_MS = 1_000;

/**
 * Targeted faults, whose steps are triggered by the cluster's state. They reach states that random faults rarely do.
 */
export const targetedFaults: Readonly<Record<string, Fault>> = {
  /**
   * The node's forwarded commands take effect, but their replies are lost. With `cuts`, its connections break at the
   * end, so that it retries at once.
   */
  "answers lost": fault<{ node: string; forMs: number; cuts: boolean }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      forMs: random.between(50, 400),
      cuts: random.chance(0.7),
    }),
    inject(context, { node, forMs, cuts }) {
      const { network, hosts } = context;
      const { info, alive } = context.host(node);
      if (!alive) return false;
      network.repliesLostTo.add(info.id);
      context.after(forMs, () => {
        network.repliesLostTo.delete(info.id);
        if (cuts) for (const other of hosts) network.cut(info.id, other.info.id);
      });
      return true;
    },
  }),

  /** No leader can move to a node with space. The nodes notice the start and the end at different times. */
  "all disks nearly full": fault<{ forMs: number }>({
    draw: (random) => ({ forMs: random.between(500, 3_000) }),
    inject(context, { forMs }) {
      if (context.hosts.some(({ disk }) => Number.isFinite(disk.capacityBytes))) return false;
      for (const { disk } of context.hosts) disk.capacityBytes = disk.usedBytes() + NEARLY_FULL_BYTES;
      context.after(forMs, () => {
        for (const { disk } of context.hosts) disk.capacityBytes = Number.POSITIVE_INFINITY;
      });
      return true;
    },
  }),

  /**
   * A leader finds its disk nearly full, and begins to transfer its leaderships, whenever one of its own clients sends a
   * write in a session. It must refuse the write, but cannot log the refusal.
   */
  "deposed while refusing": fault({
    draw: () => ({}),
    inject(context) {
      const { world, hosts } = context;
      // The time is extended in small steps, so that it ends with the other faults.
      repeatUntil(context, () => {
        for (const { node } of hosts) if (node !== undefined) refuseUntil(context, node, world.nowMs + POLL_MS);
        return false;
      });
      return true;
    },
  }),

  /**
   * The node flushes, restarts and becomes the leader of its groups, so that state loaded from its store is put to use.
   */
  "restart to lead": fault<{ node: string; awayMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), awayMs: random.between(10, 200) }),
    inject(context, { node, awayMs }) {
      const host = context.host(node);
      const { process, store } = host;
      if (process === undefined || store === undefined) return false;
      const restart = (): void => {
        if (host.process !== process) return;
        crash(context, host, "process", awayMs);
        repeatUntil(context, () => transferTo(context, host));
      };
      process.run(() => {
        store.flush(() => context.after(0, restart));
        host.node?.requestIteration();
      });
      return true;
    },
  }),

  /** The node transfers its leaderships and then hears nothing, so it goes on leading beside its successors. */
  "deposed unawares": fault<{ node: string; forMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), forMs: random.between(60, 400) }),
    inject({ host, hosts, network, after }, { node: name, forMs }) {
      const { process, node, info } = host(name);
      if (node === undefined) return false;
      process?.run(() => {
        node.components.leadership.transferAll();
        node.requestIteration();
      });
      const others = hosts.map((other) => other.info.id).filter((other) => other !== info.id);
      for (const other of others) network.block(other, info.id);
      after(forMs, () => {
        for (const other of others) network.unblock(other, info.id);
      });
      return true;
    },
  }),

  /**
   * A follower crashes just after it has learned of a new learner, and stays down until it needs a snapshot. Then it
   * replays its log so slowly that the membership entry is still queued when the snapshot arrives.
   */
  straggler: fault<{ entries: number }>({
    // The commit index that covers the membership entry reaches the WAL only with the following entries.
    draw: (random) => ({ entries: 3 + random.below(3) }),
    inject(context, { entries }, random) {
      // Ignore restarted replicas. They reload their configuration, which would look like a change.
      const running = context.hosts
        .filter(({ node }) => node !== undefined)
        .map((host) => ({ host, process: host.process }));
      const followers = (): Follower[] =>
        running.flatMap(({ host, process }) => (host.process === process ? followersWithLearner(host) : []));
      const before = new Set(followers().map(({ confState }) => confState));
      repeatUntil(context, () => {
        const candidates = followers().filter(({ confState }) => !before.has(confState));
        if (candidates.length === 0) return false;
        const follower = random.pick(candidates);
        const { node } = follower.host;
        const crashesAt = (node?.log.last(follower.group) ?? 0) + entries;
        repeatUntil(context, () => {
          if (node === undefined || follower.host.node !== node) return true;
          if (node.log.last(follower.group) < crashesAt) return false;
          straggle(context, follower);
          return true;
        });
        return true;
      });
      return true;
    },
  }),
};

const refusesUntilMs = new WeakMap<Node, number>();

/** The first call wraps the node's router. */
function refuseUntil({ world }: FaultContext, node: Node, untilMs: number): void {
  const isWrapped = refusesUntilMs.has(node);
  refusesUntilMs.set(node, untilMs);
  if (isWrapped) return;
  const { routing, leadership } = node.components;
  const route = routing.route.bind(routing);
  routing.route = (group, request, args) => {
    const isDue = world.nowMs <= (refusesUntilMs.get(node) ?? 0) && node.replicaOf(group)?.leads === true;
    const isOwn = request.sessionHeader !== undefined && request.returnToSender === undefined;
    if (!isDue || !isOwn || !isKnownToAddData(request.spec, args)) return route(group, request, args);
    world.trace.event(`the leader of group ${group} refuses a write and steps down`);
    const wasFull = node.diskFull;
    node.diskFull = true;
    leadership.transferAll();
    // The leader acts as if it had already held writes for as long as it may.
    leadership.fullDiskHandover.holdsWrites = () => false;
    route(group, request, args);
    Reflect.deleteProperty(leadership.fullDiskHandover, "holdsWrites");
    // With a full disk, the node could not take over from the next leader that steps down.
    node.diskFull = wasFull;
  };
}

function repeatUntil(context: FaultContext, isDone: () => boolean, leftMs = WAIT_MS_MAX): void {
  if (!isDone() && leftMs > 0) context.after(POLL_MS, () => repeatUntil(context, isDone, leftMs - POLL_MS));
}

/** Asks the leaders of the node's groups to transfer leadership to it. Returns whether it already leads all of them. */
function transferTo({ hosts }: FaultContext, heir: SimHost): boolean {
  if (heir.node === undefined) return false;
  const following = [...heir.node.replicas()].filter(({ leads, serves }) => serves && !leads);
  for (const { group, id, leader } of following) {
    // Once the follower knows its leader, the leader can reach it.
    const from = hosts.find(({ node }) => node?.replicaOf(group)?.id === leader);
    from?.process?.run(() => {
      from.node?.raft.transferLeader(group, id);
      from.node?.requestIteration();
    });
  }
  return following.length === 0;
}

interface Follower {
  readonly host: SimHost;
  readonly group: GroupId;
  readonly confState: ConfState;
}

/** Returns the node's voting followers in shards that have a learner. */
function followersWithLearner(host: SimHost): Follower[] {
  // Skip a leaving node. The learner is about to replace its replicas, which get no snapshot.
  if (host.node?.map.membership?.leaving.some(({ node }) => node === host.info.id)) return [];
  const replicas = [...(host.node?.replicas() ?? [])].filter((replica) => {
    const { voters, learners } = replica.stateMachine.applied.confState;
    return replica.group !== META_GROUP && !replica.leads && voters.includes(replica.id) && learners.length > 0;
  });
  return replicas.map((replica) => ({ host, group: replica.group, confState: replica.stateMachine.applied.confState }));
}

function straggle(context: FaultContext, follower: Follower): void {
  const { hosts, launcher, world } = context;
  const { host, group } = follower;
  // The other nodes need a quorum to get ahead of the straggler.
  if (hosts.some(({ installed, alive, refusal }) => installed && !alive && refusal === undefined)) return;
  if (host.node?.replicaOf(group) === undefined) return;
  const last = host.node.log.last(group);
  crash(context, host, "process", AWAY_MS_MAX);
  world.coverage.count("straggler crashes");
  const returns = (): boolean => {
    if (host.alive) return true;
    if (!hosts.some((other) => hasMovedOn(other, group, last))) return false;
    launcher.start(host);
    delayReplay(context, follower);
    return true;
  };
  repeatUntil(context, returns, AWAY_MS_MAX);
}

/** Whether the node leads the group, the group has no learner any more, and the entry after `last` is truncated. */
function hasMovedOn({ node }: SimHost, group: GroupId, last: number): boolean {
  const replica = node?.replicaOf(group);
  if (node === undefined || replica?.leads !== true) return false;
  return replica.stateMachine.applied.confState.learners.length === 0 && node.log.first(group) > last + 1;
}

/**
 * Delays row reads until the group's snapshot is being installed, and then delays the install while the reads complete.
 */
function delayReplay({ world }: FaultContext, { host, group }: Follower): void {
  const { process } = host;
  if (process === undefined) return;
  const readsWaitUntilMs = world.nowMs + READS_WAIT_MS_MAX;
  let installedAtMs: number | undefined;
  process.delaysEngine = (request) => {
    if (host.node?.replicaOf(group)?.transfers.installing) installedAtMs ??= world.nowMs + INSTALL_MS;
    if (installedAtMs !== undefined) return request === "write" && world.nowMs < installedAtMs;
    return request === "read" && host.node !== undefined && world.nowMs < readsWaitUntilMs;
  };
}
