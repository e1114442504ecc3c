import type { GroupId } from "../../base/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import type { CatchUp, LeaderHints } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { NotServingReason, Problem } from "./model.ts";

/** Elections and leadership transfers end within this time. */
const GRACE_MS = 3_000;
const SAMPLE_MS = 200;
/** A longer gap between two samples is a stall of this process, which says nothing about the network. */
const SAMPLE_GAP_MS_MAX = 500;

interface ServingDependencies {
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "hasActiveLeader">;
  readonly catchUp: CatchUp;
  readonly stoppedShards: ReadonlyMap<GroupId, unknown>;
}

/** Other replicas do not count, because a higher number of replicas gives all nodes a learner at the same time. */
function isVoter({ id, stateMachine }: Replica): boolean {
  const { voters, votersOutgoing } = stateMachine.applied.confState;
  return voters.includes(id) || votersOutgoing.includes(id);
}

/**
 * Judges whether clients are better off on another node. Readiness is stricter, because it says whether another node
 * may be restarted.
 *
 * A node that reaches only some shards counts as serving. It cannot tell a partition from dead peers, and in the second
 * case a load balancer would drop the only nodes that are left.
 */
export class ServingMonitor {
  readonly #deps: ServingDependencies;
  #sampledMs: number | undefined;
  /** For how long the node has reached no shard, and at least one shard. One of the two is 0. */
  #unreachedMs = 0;
  #reachedMs = 0;
  /** For how long each voter has been catching up with a leader. */
  #catchingUpMs: ReadonlyMap<GroupId, number> = new Map();
  /** The node has caught up since it started or was cut off. Until then, none of its problems is routine. */
  #hasCaughtUp = false;

  constructor(deps: ServingDependencies) {
    this.#deps = deps;
  }

  /** True if the node has reached no shard's leader for longer than an election takes. */
  get isCutOff(): boolean {
    return this.#unreachedMs >= GRACE_MS;
  }

  tick(nowMs: number): void {
    this.#sampledMs ??= nowMs;
    if (nowMs - this.#sampledMs < SAMPLE_MS) return;
    this.#sample(Math.min(nowMs - this.#sampledMs, SAMPLE_GAP_MS_MAX));
    this.#sampledMs = nowMs;
  }

  /** Returns why a load balancer should avoid a node that has these problems. */
  reasonsAmong(problems: readonly Problem[]): NotServingReason[] {
    const kinds = new Set<NotServingReason>(problems.filter(({ unready }) => unready).map(({ kind }) => kind));
    // The leaders answer the searches.
    kinds.delete("index-rebuilding");
    // The node forwards its requests to the leader, and a leader that lags is as slow through every node.
    kinds.delete("apply-lag");
    if (this.isCutOff) kinds.add("cut-off");
    if (this.#hasCaughtUp) {
      kinds.delete("no-leader");
      if ([...this.#catchingUpMs.values()].every((ms) => ms < GRACE_MS)) kinds.delete("catching-up");
    }
    return [...kinds];
  }

  #sample(elapsedMs: number): void {
    const { map, replicas, hints, catchUp, stoppedShards } = this.#deps;
    const { shards } = map.current;
    // A shard that has stopped at a failed command is the same through every node, so only the others are evidence.
    const running = shards.filter(({ group }) => !stoppedShards.has(group));
    const reachesAny =
      running.length === 0 ? shards.length > 0 : running.some(({ group }) => hints.hasActiveLeader(group));
    this.#unreachedMs = reachesAny ? 0 : this.#unreachedMs + elapsedMs;
    this.#reachedMs = reachesAny ? this.#reachedMs + elapsedMs : 0;

    const catchingUpMs = new Map<GroupId, number>();
    for (const replica of replicas.values()) {
      const { group } = replica;
      if (!catchUp.isCaughtUp(replica) && isVoter(replica) && hints.hasActiveLeader(group) && !stoppedShards.has(group))
        catchingUpMs.set(group, (this.#catchingUpMs.get(group) ?? 0) + elapsedMs);
    }
    this.#catchingUpMs = catchingUpMs;

    // A returning node finds the leaders one by one, and learns only then how far behind it is.
    if (this.isCutOff) this.#hasCaughtUp = false;
    else this.#hasCaughtUp ||= catchingUpMs.size === 0 && this.#reachedMs >= GRACE_MS;
  }
}
