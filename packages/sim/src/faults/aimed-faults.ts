import { type GroupId, META_GROUP } from "sherd/core/base";
import type { ConfState } from "sherd/core/raft";
import type { Machine } from "../node/index.ts";
import { type Fault, fault, type Stage } from "./fault.ts";
import { crash } from "./process-faults.ts";

/** The interval at which a fault polls for its trigger. */
const LOOK_MS = 10;
/** How long a fault waits for its trigger. */
const WAIT_MS_MAX = 3_000;
/** The maximum downtime of a straggler. */
const AWAY_MS_MAX = 5_000;
/** The maximum time that a straggler's reads are delayed while it waits for a snapshot. */
const READS_WAIT_MS_MAX = 4_000;
/** The duration of the write that installs the snapshot. */
const INSTALL_MS = 1_000;

/**
 * Targeted faults, whose stages are triggered by the cluster's state. They reach states that random faults rarely do.
 */
export const aimedFaults: Readonly<Record<string, Fault>> = {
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
    inject(stage, { node, forMs, cuts }) {
      const { network, machines } = stage;
      const { info, alive } = stage.machine(node);
      if (!alive) return false;
      network.answersLostTo.add(info.id);
      stage.after(forMs, () => {
        network.answersLostTo.delete(info.id);
        if (cuts) for (const other of machines) network.cut(info.id, other.info.id);
      });
      return true;
    },
  }),

  /**
   * The node flushes, restarts and becomes the leader of its groups, so that state loaded from its store is put to use.
   */
  "restart to lead": fault<{ node: string; awayMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), awayMs: random.between(10, 200) }),
    inject(stage, { node, awayMs }) {
      const machine = stage.machine(node);
      const { process, store } = machine;
      if (process === undefined || store === undefined) return false;
      const restart = (): void => {
        if (machine.process !== process) return;
        crash(stage, machine, "process", awayMs);
        repeatUntil(stage, () => transferTo(stage, machine));
      };
      process.run(() => {
        store.flush(() => stage.after(0, restart));
        machine.node?.requestPass();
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
    inject(stage, { entries }, random) {
      // Ignore restarted replicas. They reload their configuration, which would look like a change.
      const running = stage.machines
        .filter(({ node }) => node !== undefined)
        .map((machine) => ({ machine, process: machine.process }));
      const followers = (): Follower[] =>
        running.flatMap(({ machine, process }) => (machine.process === process ? followersWithLearner(machine) : []));
      const before = new Set(followers().map(({ confState }) => confState));
      repeatUntil(stage, () => {
        const candidates = followers().filter(({ confState }) => !before.has(confState));
        if (candidates.length === 0) return false;
        const follower = random.pick(candidates);
        const { node } = follower.machine;
        const crashesAt = (node?.log.last(follower.group) ?? 0) + entries;
        repeatUntil(stage, () => {
          if (node === undefined || follower.machine.node !== node) return true;
          if (node.log.last(follower.group) < crashesAt) return false;
          straggle(stage, follower);
          return true;
        });
        return true;
      });
      return true;
    },
  }),
};

function repeatUntil(stage: Stage, isDone: () => boolean, leftMs = WAIT_MS_MAX): void {
  if (!isDone() && leftMs > 0) stage.after(LOOK_MS, () => repeatUntil(stage, isDone, leftMs - LOOK_MS));
}

/** Asks the leaders of the node's groups to transfer leadership to it. Returns whether it already leads all of them. */
function transferTo({ machines }: Stage, heir: Machine): boolean {
  if (heir.node === undefined) return false;
  const following = [...heir.node.replicas()].filter(({ leads, serves }) => serves && !leads);
  for (const { group, id, leader } of following) {
    // Once the follower knows its leader, the leader can reach it.
    const from = machines.find(({ node }) => node?.replicaOf(group)?.id === leader);
    from?.process?.run(() => {
      from.node?.raft.transferLeader(group, id);
      from.node?.requestPass();
    });
  }
  return following.length === 0;
}

interface Follower {
  readonly machine: Machine;
  readonly group: GroupId;
  readonly confState: ConfState;
}

/** Returns the node's voting followers in shards that have a learner. */
function followersWithLearner(machine: Machine): Follower[] {
  // Skip a leaving node. The learner is about to replace its replicas, which get no snapshot.
  if (machine.node?.map.membership?.leaving.some(({ node }) => node === machine.info.id)) return [];
  const replicas = [...(machine.node?.replicas() ?? [])].filter((replica) => {
    const { voters, learners } = replica.machine.applied.confState;
    return replica.group !== META_GROUP && !replica.leads && voters.includes(replica.id) && learners.length > 0;
  });
  return replicas.map((replica) => ({ machine, group: replica.group, confState: replica.machine.applied.confState }));
}

function straggle(stage: Stage, follower: Follower): void {
  const { machines, launcher, world } = stage;
  const { machine, group } = follower;
  // The other nodes need a quorum to get ahead of the straggler.
  if (machines.some(({ installed, alive, refusal }) => installed && !alive && refusal === undefined)) return;
  if (machine.node?.replicaOf(group) === undefined) return;
  const last = machine.node.log.last(group);
  crash(stage, machine, "process", AWAY_MS_MAX);
  world.coverage.count("straggler crashes");
  const returns = (): boolean => {
    if (machine.alive) return true;
    if (!machines.some((other) => hasMovedOn(other, group, last))) return false;
    launcher.start(machine);
    delayReplay(stage, follower);
    return true;
  };
  repeatUntil(stage, returns, AWAY_MS_MAX);
}

/** Whether the node leads the group, the group has no learner any more, and the entry after `last` is truncated. */
function hasMovedOn({ node }: Machine, group: GroupId, last: number): boolean {
  const replica = node?.replicaOf(group);
  if (node === undefined || replica?.leads !== true) return false;
  return replica.machine.applied.confState.learners.length === 0 && node.log.first(group) > last + 1;
}

/**
 * Delays row reads until the group's snapshot is being installed, and then delays the install while the reads complete.
 */
function delayReplay({ world }: Stage, { machine, group }: Follower): void {
  const { process } = machine;
  if (process === undefined) return;
  const readsWaitUntilMs = world.nowMs + READS_WAIT_MS_MAX;
  let installedAtMs: number | undefined;
  process.delaysEngine = (request) => {
    if (machine.node?.replicaOf(group)?.transfers.installing) installedAtMs ??= world.nowMs + INSTALL_MS;
    if (installedAtMs !== undefined) return request === "write" && world.nowMs < installedAtMs;
    return request === "read" && machine.node !== undefined && world.nowMs < readsWaitUntilMs;
  };
}
