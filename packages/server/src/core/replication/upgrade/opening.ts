import { type GroupId, isServedLevel, META_GROUP, type NodeId } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { type ErrorReply, noEffectError } from "../../execution/commands/index.ts";
import type { CurrentMap, DirectoryLevels } from "../cluster/index.ts";
import type { Upgrade } from "./upgrade.ts";

interface OpeningDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "log">;
  readonly map: CurrentMap;
  readonly upgrade: Pick<Upgrade, "levelOfGroup" | "raiseLevels" | "runsThisRelease">;
  readonly hints: { leaderOf(group: GroupId): unknown; send(): void };
  readonly routing: { retry(group: GroupId): void };
}

/** The first sentence is that of Redis, which some clients match. */
const LOADING = noEffectError(
  "LOADING",
  "Redis is loading the dataset in memory. The cluster has an old format level, and serves when all its nodes run this version. `sherd status` says more.",
);

/**
 * Brings a cluster to a format level that this release serves.
 *
 * A data directory of an old cluster is left as it is until all members run this release, or the operator has named the
 * lost ones (`Upgrade.finish`). Its replicas do not start, so the old release can still open it. The node then marks
 * the directory, and the replicas apply the tails of their logs by the old rules. The first proposal of each leader
 * raises the level.
 *
 * A new cluster takes the same steps, but does not wait. Its groups begin without a level, exactly as in earlier
 * releases, because a founder that starts late may find a cluster that such a release has formed.
 *
 * Nothing here needs to be stored: the marks and the logs say how far a killed node had come.
 */
export class Opening {
  /** True once the cluster has a coordinator, and the level of every group that has a leader is served. */
  isOpen = false;
  /** The error for clients' requests while a directory of an old level is opened. Undefined at all other times. */
  refusal: ErrorReply | undefined;
  readonly #deps: OpeningDependencies;
  readonly #directory: DirectoryLevels;
  #waiting: (() => void)[] = [];

  constructor(deps: OpeningDependencies, directory: DirectoryLevels) {
    this.#deps = deps;
    this.#directory = directory;
    if (this.isWaiting) this.refusal = LOADING;
  }

  /** True while an old release may still open the directory. The node must then change neither its WAL nor its store. */
  get isWaiting(): boolean {
    return this.#directory.isOld;
  }

  /** Says what the node waits for, and what the operator can do. Undefined unless `isWaiting`. */
  get waitingReason(): string | undefined {
    if (!this.isWaiting) return undefined;
    const names = this.#missingMembers().join(", ");
    const what = `the cluster has format level ${this.#directory.minPeerLevel}, so it opens only when all nodes run this version`;
    if (names === "") return what;
    return `${what}: stop any older version on ${names}, and start this one there. For a node that is lost for good, run \`sherd cluster upgrade --finish --without NAME\`. Until then, the old version can still open the directory`;
  }

  /** Calls `start` once the directory is marked, which may be before this method returns. */
  whenMarked(start: () => void): void {
    if (this.isWaiting) this.#waiting.push(start);
    else start();
  }

  /** Call this in every iteration until `isOpen`, so that no step waits for a tick. Returns true if replicas have started. */
  runIteration(): boolean {
    const { self, env, map, upgrade, hints, routing } = this.#deps;
    // A node that has not received its first map does not know the members.
    if (this.isWaiting && map.current.nodes.has(self) && this.#missingMembers().length === 0)
      this.#directory.raise(this.#directory.newest, []);
    if (this.isWaiting) {
      // A new directory learns its cluster's level only from a peer.
      this.refusal = LOADING;
      return false;
    }
    const waiting = this.#waiting;
    this.#waiting = [];
    // The peers must mark their directories before they get a message from these replicas.
    if (waiting.length > 0) hints.send();
    if (waiting.length > 0)
      env.log("warn", "upgrading data of an old format level, which its release cannot open again");
    for (const start of waiting) start();
    upgrade.raiseLevels();
    const { shards, coordinator } = map.current;
    const isServed = (group: GroupId): boolean => isServedLevel(upgrade.levelOfGroup(group));
    const groups = [META_GROUP, ...shards.map(({ group }) => group)];
    for (const group of groups.filter(isServed)) routing.retry(group);
    // A shard without a leader, such as one that has lost its quorum, must not keep the others from serving.
    const mayServe = (group: GroupId): boolean => isServed(group) || hints.leaderOf(group) === undefined;
    this.isOpen = coordinator !== undefined && isServed(coordinator) && groups.every(mayServe);
    if (this.isOpen) this.refusal = undefined;
    return waiting.length > 0;
  }

  #missingMembers(): string[] {
    const { self, map, upgrade } = this.#deps;
    return [...map.current.nodes.values()]
      .filter(({ id }) => id !== self && !upgrade.runsThisRelease(id))
      .map(({ name }) => name);
  }
}
