import {
  ByteWriter,
  coverageProbe,
  type GroupId,
  isServedLevel,
  LEVEL_1,
  LEVEL_SERVED_MIN,
  type Level,
  META_GROUP,
  type NodeId,
  type Rules,
  rulesAt,
} from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { encodeLevel, InternalRequest, RAISE_LEVEL } from "../../execution/state-machine/index.ts";
import {
  type CurrentMap,
  type DirectoryLevels,
  type NodeInfo,
  type NodeLevels,
  shardInfoOf,
} from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";

/** The parts of the node that `Upgrade` depends on. */
export interface UpgradeDependencies {
  readonly self: NodeId;
  readonly links: Pick<PeerLinks, "isUp" | "isTooOld">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** This is a function because the hints are constructed later. */
  hints(): { reportedLevelOf(group: GroupId): Level; send(): void };
  readonly env: Pick<Env, "random32" | "monotonicMs">;
}

/** A node that has been unreachable for this long counts as down. Before that, it may only be starting. */
const MISSING_AFTER_MS = 3_000;

/**
 * Raises the format levels of the groups once every node in the cluster supports the new level.
 *
 * 1. Every node marks its data directory, so that older versions refuse to open it. A new directory is marked when it
 *    is created. An existing one is marked when the operator finishes the upgrade: the node that receives the command
 *    marks its directory, and so does every node that learns of that mark. The decision therefore survives any node
 *    failure or restart. `Opening` marks a directory whose level is no longer served.
 *
 * 2. A leader that knows that all directories are marked raises its group's level with a log entry. A level in effect
 *    in one group proves that all directories were marked, so the other groups follow without another check.
 *
 * If the cluster has a coordinator, its group goes first. The coordinator thus never reads rows of a higher level than
 * its own, and it waits for a shard that is still behind (`LevelGate`).
 *
 * Nodes that were declared dead are ignored while they are down. If one returns with an older version, all peers refuse
 * it (`transport/levels.ts`). If it returns with this version, it marks its directory before it receives any message.
 */
export class Upgrade {
  readonly #deps: UpgradeDependencies;
  readonly #directory: DirectoryLevels;
  /** The levels that each node last reported. */
  readonly #reported: Map<NodeId, NodeLevels> = new Map();
  /** Replicas that have proposed a higher level and do not know the outcome yet. */
  readonly #proposed: Set<Replica> = new Set();
  /** Whether the peers should hear of a raised level before the next periodic hints. */
  #mustAnnounce = false;
  readonly #startedMs: number;
  #hashSeeds: readonly [number, number];
  /** When the link to each previously connected node last went down. */
  readonly #linkDownAtMs: Map<NodeId, number> = new Map();

  constructor(deps: UpgradeDependencies, directory: DirectoryLevels) {
    this.#deps = deps;
    this.#directory = directory;
    this.#startedMs = deps.env.monotonicMs();
    this.#hashSeeds = [deps.env.random32() >>> 0, deps.env.random32() >>> 0];
  }

  /**
   * The seeds of the hash function that orders the members of hashes and sets. A shard stores them when this node
   * raises it from level 1. Later upgrades keep the seeds.
   *
   * Each node draws random seeds and keeps the lowest that it hears of. A level is raised only after all nodes have
   * reported, so all shards of a new cluster get the same seeds. Different seeds would be correct too, but slower for
   * commands that combine or copy collections.
   */
  get hashSeeds(): readonly [number, number] {
    return this.#hashSeeds;
  }

  /** The levels that this node reports to its peers. */
  get levels(): NodeLevels {
    const { newest, recorded } = this.#directory;
    return { newest, ...recorded, inForce: this.#inForce() };
  }

  /** The rules that all nodes are known to support. */
  get clusterRules(): Rules {
    return rulesAt(Math.max(LEVEL_SERVED_MIN, this.#directory.recorded.minPeerLevel, this.#inForce()));
  }

  #inForce(): Level {
    let level = LEVEL_1;
    for (const { stateMachine } of this.#deps.replicas.values()) level = Math.max(level, stateMachine.level);
    return level;
  }

  /**
   * The highest level that the cluster has, or will reach without the operator. Clients' commands are checked at this
   * level. Otherwise a new cluster, which raises its level just after it has started, would refuse some writes for a
   * moment. Such a write is accepted, and waits for the level.
   */
  get expectedLevel(): Level {
    const { newest, recorded } = this.#directory;
    let level = newest;
    // Peers below `minPeerLevel` are refused, so they cannot hold the level back.
    const lowest = Math.max(LEVEL_SERVED_MIN, recorded.minPeerLevel);
    while (level > lowest && this.obstacleTo(level) !== undefined) level -= 1;
    return level;
  }

  /** True if the node is connected, and supports this node's newest level. */
  runsThisRelease(node: NodeId): boolean {
    return this.#deps.links.isUp(node) && (this.#reported.get(node)?.newest ?? LEVEL_1) >= this.#directory.newest;
  }

  /** The level that the group is known to have reached. A level is never lowered, so any replica proves it. */
  levelOfGroup(group: GroupId): Level {
    return Math.max(this.#deps.replicas.get(group)?.stateMachine.level ?? LEVEL_1, this.#reportedLevelOf(group));
  }

  /** True unless the shard is known to have reached the level of the coordinator's group. */
  isBehindCoordinator(group: GroupId): boolean {
    const { map, replicas } = this.#deps;
    const { coordinator } = map.current;
    const wanted = (coordinator === undefined ? undefined : replicas.get(coordinator))?.stateMachine.level ?? LEVEL_1;
    return this.levelOfGroup(group) < wanted;
  }

  /** The level of a group, as far as the map and the leaders' hints show it. */
  #reportedLevelOf(group: GroupId): Level {
    const initial = shardInfoOf(this.#deps.map.current, group)?.creation?.level ?? LEVEL_1;
    return Math.max(initial, this.#deps.hints().reportedLevelOf(group));
  }

  /**
   * Whether every shard has a level with a coordinator, and none is ahead of the meta group, at whose level the
   * coordinator starts.
   */
  mayAddCoordinator(metaLevel: Level): boolean {
    return this.#deps.map.current.shards.every(({ group }) => {
      const level = this.levelOfGroup(group);
      return rulesAt(level).hasCoordinator && level <= metaLevel;
    });
  }

  /** No other group may overtake the coordinator's. Only its leader counts, because a follower may apply sooner. */
  #highestLevelFor({ group, stateMachine: { level } }: Replica): Level {
    const { coordinator } = this.#deps.map.current;
    if (group === (coordinator ?? META_GROUP)) return this.#directory.newest;
    // The coordinator's group may be being created at this shard's present level (see `mayAddCoordinator`).
    if (coordinator === undefined) return rulesAt(level).hasCoordinator ? level : this.#directory.newest;
    const local = this.#deps.replicas.get(coordinator);
    return local?.leads === true ? local.stateMachine.level : this.#reportedLevelOf(coordinator);
  }

  onReport(from: NodeId, levels: NodeLevels, hashSeeds?: readonly [number, number]): void {
    if (hashSeeds !== undefined && hashSeeds[0] < this.#hashSeeds[0]) this.#hashSeeds = hashSeeds;
    this.#reported.set(from, levels);
    this.#directory.raise(levels.minPeerLevel, levels.deadNodes);
  }

  /**
   * Forgets the node's report, because it may return with another version, unless its directory is marked with the
   * newest level.
   */
  linkDown(node: NodeId): void {
    this.#linkDownAtMs.set(node, this.#deps.env.monotonicMs());
    const reported = this.#reported.get(node);
    if (reported !== undefined && reported.directoryLevel < this.#directory.newest) this.#reported.delete(node);
  }

  /**
   * Finishes the upgrade, after which no node can be downgraded. `without` names nodes that will never return. Returns
   * the reason if the upgrade cannot be finished, or undefined if it now completes on its own.
   */
  finish(without: readonly string[], leaders: { leaderOf(group: GroupId): unknown }): string | undefined {
    const { self } = this.#deps;
    const { nodes, shards, coordinator } = this.#deps.map.current;
    const dead = [...nodes.values()].filter(({ name }) => without.includes(name));
    const unknownName = without.find((name) => !dead.some((node) => node.name === name));
    if (unknownName !== undefined) return `no node of the cluster is called ${unknownName}`;
    // Once the level is in effect in one group, the upgrade completes on its own, even if nodes are down.
    if (this.#inForce() >= this.#directory.newest) return undefined;
    // Leaving out such a node would end it, and with it perhaps a cluster that still serves.
    const old = [...nodes.values()].find(({ id }) => this.#deps.links.isTooOld(id));
    if (old !== undefined)
      return `${old.name} runs a release before 0.10.0: stop all nodes, and then start them with this version`;
    const alive = dead.find(({ id }) => id === self || this.#deps.links.isUp(id));
    if (alive !== undefined) return `${alive.name} runs, so it is not dead: leave out --without ${alive.name}`;
    for (const node of nodes.values()) {
      const problem = node.id === self || dead.includes(node) ? undefined : this.#problemOf(node);
      if (problem !== undefined) return problem;
    }
    const groups = [META_GROUP, ...shards.map((shard) => shard.group), coordinator ?? META_GROUP];
    const leaderless = groups.find((group) => leaders.leaderOf(group) === undefined);
    // The replicas of an old cluster start only after this step.
    if (leaderless !== undefined && isServedLevel(this.#directory.minPeerLevel))
      return `group ${leaderless} has no leader: \`sherd status\` says more`;
    this.#directory.raise(
      this.#directory.newest,
      dead.map(({ id }) => id),
    );
    return undefined;
  }

  /** Returns the reason why the given node prevents finishing the upgrade, if it does. */
  #problemOf({ id, name }: NodeInfo): string | undefined {
    if (!this.#deps.links.isUp(id)) {
      if (this.#isDeclaredDead(id, this.#directory.newest)) return undefined;
      return `${name} cannot be reached: start it, or, if it will never come back, add --without ${name}`;
    }
    if (!this.#reported.has(id)) return `${name} has only just connected: try again`;
    if (this.runsThisRelease(id)) return undefined;
    return `${name} runs an older version of sherd: restart it with this version`;
  }

  /**
   * Returns why `level` cannot take effect without the operator, and what the operator must do. Returns undefined if
   * the level is about to be raised, as in a new cluster.
   */
  obstacleTo(level: Level): string | undefined {
    const others = [...this.#deps.map.current.nodes.values()].filter(({ id }) => id !== this.#deps.self);
    const old = others.find(({ id }) => (this.#reported.get(id)?.newest ?? level) < level);
    if (old !== undefined) {
      return `${old.name} runs an older version of sherd: restart it with this version, then run \`sherd cluster upgrade --finish\``;
    }
    const missing = others.find(({ id }) => this.#isMissing(id) && !this.#isDeclaredDead(id, level));
    // Once the level is in effect in one group, the others follow even if nodes are down.
    if (missing !== undefined && this.#inForce() < level) {
      const { name } = missing;
      return `${name} has not been seen for a while and may run an older version of sherd: start it, or, if it will never come back, run \`sherd cluster upgrade --finish --without ${name}\``;
    }
    // The operator has finished the upgrade. The other nodes mark their directories as soon as they hear of that.
    if (this.#directory.recorded.minPeerLevel >= level) return undefined;
    const isMarked = (id: NodeId): boolean => (this.#reported.get(id)?.directoryLevel ?? level) >= level;
    if (this.#directory.recorded.directoryLevel >= level && others.every(({ id }) => isMarked(id))) return undefined;
    return "the cluster's upgrade is not finished: run `sherd cluster upgrade --finish`";
  }

  /** True if the node is down and the version that it will return with is unknown. */
  #isMissing(node: NodeId): boolean {
    if (this.#deps.links.isUp(node) || this.#reported.has(node)) return false;
    return this.#deps.env.monotonicMs() - (this.#linkDownAtMs.get(node) ?? this.#startedMs) >= MISSING_AFTER_MS;
  }

  #isDeclaredDead(node: NodeId, level: Level): boolean {
    return this.#highestLevelIgnoringDead() >= level && this.#directory.recorded.deadNodes.includes(node);
  }

  /**
   * Returns the highest level that may take effect without the nodes that were declared dead. The operator's
   * `--without` holds for one upgrade only, because the node may have come back since. Before the first upgrade, the
   * nodes that count as dead are those that missed the bootstrap.
   */
  #highestLevelIgnoringDead(): Level {
    const { minPeerLevel, directoryLevel } = this.#directory.recorded;
    return minPeerLevel === LEVEL_1 ? directoryLevel : minPeerLevel;
  }

  /** Raises the level of the groups that this node leads, once all nodes are ready. Call this on every tick. */
  raiseLevels(): void {
    const directory = this.#directory;
    const inForce = this.#inForce();
    // A directory that was created at this level learns from its groups that the level is in effect.
    if (inForce > directory.recorded.minPeerLevel) directory.raise(inForce, []);
    if (this.#mustAnnounce) this.#deps.hints().send();
    this.#mustAnnounce = false;
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.leads || replica.stateMachine.level >= directory.newest) continue;
      const agreed = Math.max(this.#agreedLevel(replica.stateMachine.level), inForce);
      const level = Math.min(agreed, this.#highestLevelFor(replica));
      if (replica.stateMachine.level < level && isServedLevel(level)) this.#raise(replica, level);
    }
  }

  /**
   * Returns the highest level that all directories are marked with, or that has taken effect in some group.
   *
   * A group that cannot serve at its `current` level does not wait for a node that has failed since the bootstrap or
   * the opening. That node is refused when it returns, unless it supports the level that peers need anyway.
   */
  #agreedLevel(current: Level): Level {
    const { self } = this.#deps;
    const { newest, recorded } = this.#directory;
    const isBegun = recorded.minPeerLevel === LEVEL_1 || isServedLevel(recorded.minPeerLevel);
    const ofMissing = isBegun && !isServedLevel(current) ? Math.max(LEVEL_SERVED_MIN, recorded.minPeerLevel) : LEVEL_1;
    let directoryLevel = newest;
    let inForce = LEVEL_1;
    for (const node of this.#deps.map.current.nodes.keys()) {
      const reported = node === self ? { ...recorded, inForce: LEVEL_1 } : this.#reported.get(node);
      inForce = Math.max(inForce, reported?.inForce ?? LEVEL_1);
      const isLeftOut = recorded.deadNodes.includes(node) && !this.#deps.links.isUp(node);
      const marked = reported?.directoryLevel ?? (this.#isMissing(node) ? ofMissing : LEVEL_1);
      directoryLevel = Math.min(
        directoryLevel,
        Math.max(marked, isLeftOut ? this.#highestLevelIgnoringDead() : LEVEL_1),
      );
    }
    return Math.min(newest, Math.max(directoryLevel, inForce));
  }

  #encodeSeeds(): Uint8Array {
    const out = new ByteWriter(8);
    for (const seed of this.#hashSeeds) out.u32(seed);
    return out.copy();
  }

  /**
   * The entry does not wait for room in the replica's queues. Reads may fill them while they wait for a batch's locks,
   * which the coordinator releases only after the shard has raised its level.
   */
  #raise(replica: Replica, level: Level): void {
    if (this.#proposed.has(replica)) return;
    coverageProbe("upgrade: format level raised");
    this.#proposed.add(replica);
    // The outcome does not matter: if the level has not been raised, the next tick proposes it again.
    const request = new InternalRequest(RAISE_LEVEL, [encodeLevel(level), this.#encodeSeeds()], () => {
      this.#proposed.delete(replica);
      // Cross-shard requests, and the creation of the coordinator, wait for the shards' levels.
      this.#mustAnnounce = true;
    });
    replica.requests.submitWrite(request, request.args);
  }
}
