import { type GroupId, META_GROUP } from "sherd/core/base";
import type { ConfState } from "sherd/core/raft";
import type { Machine } from "../node/index.ts";
import { type Fault, fault, type Stage } from "./fault.ts";
import { crash } from "./process-faults.ts";

/** How often a fault looks whether its moment has come, ... */
const LOOK_MS = 10;
/** ... and for how long. */
const WAIT_MS_MAX = 3_000;
/** A straggler is away at most this long. */
const AWAY_MS_MAX = 5_000;
/** A straggler's reads wait at most this long for a snapshot, ... */
const READS_WAIT_MS_MAX = 4_000;
/** ... and the write that installs it takes this long. */
const INSTALL_MS = 1_000;

/** Faults of several steps, each timed by what the cluster does. They reach states that blind faults reach too rarely. */
export const aimedFaults: Readonly<Record<string, Fault>> = {
  /** The node's forwarded commands take effect, and their answers are lost. With `cuts`, it notices at the end and retries at once. */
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

  /** The node flushes, restarts, and is made the leader of its groups: it decides by state that it loaded from its store. */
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
   * A follower crashes just after it has learnt of a new learner, and is away until it needs a snapshot. Then it replays its log so
   * slowly that the membership entry is still queued when the snapshot arrives.
   */
  straggler: fault<{ entries: number }>({
    // The log gets the commit index of the membership entry with the entries that follow it.
    draw: (random) => ({ entries: 3 + random.below(3) }),
    inject(stage, { entries }, random) {
      // A replica that restarts reads its configuration again; that is no change.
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

/** Asks the leaders of the node's groups to hand over to it. True: it leads all of them. */
function transferTo({ machines }: Stage, heir: Machine): boolean {
  if (heir.node === undefined) return false;
  const following = [...heir.node.replicas()].filter(({ leads, serves }) => serves && !leads);
  for (const { group, id, leader } of following) {
    // Once it knows its leader, the leader can reach it.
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

/** The node's voting followers of shards that have a learner. */
function followersWithLearner(machine: Machine): Follower[] {
  // The learner is about to replace the replicas of a node that leaves, and these get no snapshot.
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
  // The others need a quorum to get ahead of it.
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

/** The node leads the group, which has no learner any more, and its log lacks the entry after `last`. */
function hasMovedOn({ node }: Machine, group: GroupId, last: number): boolean {
  const replica = node?.replicaOf(group);
  if (node === undefined || replica?.leads !== true) return false;
  return replica.machine.applied.confState.learners.length === 0 && node.log.first(group) > last + 1;
}

/** Reads of rows wait until the group's snapshot is being installed, and then the install waits for them. */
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
