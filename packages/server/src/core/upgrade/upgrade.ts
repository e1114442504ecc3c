import { ByteWriter, type GroupId, LEVEL_FIRST, type Level, META_GROUP, mark, type NodeId } from "../base/index.ts";
import type { CurrentMap, DirectoryLevels, NodeInfo, NodeLevels } from "../cluster/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import { encodeLevel, InternalRequest, RAISE_LEVEL } from "../machine/index.ts";
import type { Replica } from "../replica/index.ts";

/** What this node knows by itself, and what it reaches others by. */
export interface Surroundings {
  readonly self: NodeId;
  readonly links: Pick<PeerLinks, "isUp">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly env: Pick<Env, "random32" | "monotonicMs">;
}

/** A node that has been missed for so long is away; before, it may only be starting. */
const AWAY_MS = 3_000;

/**
 * Raises the levels of the groups, when no version is left in the cluster that would not understand.
 *
 * 1. Every node marks its directory, so that an older version refuses it. A new directory is marked from the start; an older
 *    one when the operator finishes the upgrade: the node that is told so marks its own, and every node that hears of it does
 *    the same. So the operator's word outlives any node, and any start.
 * 2. Who leads a group, and knows that all directories are marked, raises its level by an entry. Where a level is in force in
 *    one group all directories were marked, so the others follow without asking again.
 *
 * Nodes that were declared dead do not count while they are away. One that comes back with an older version is refused by
 * every other (`peer/levels.ts`); with this one, it marks its directory before anything else reaches it.
 */
export class Upgrade {
  readonly #at: Surroundings;
  readonly #directory: DirectoryLevels;
  /** What each node said last. Undefined: it runs, and knows of no levels. */
  readonly #said: Map<NodeId, NodeLevels | undefined> = new Map();
  /** Replicas that have proposed a raise and do not know yet what became of it. */
  readonly #proposed: Set<Replica> = new Set();
  readonly #startedMs: number;
  /** Since when each node has been missed that was there before. */
  readonly #missedMs: Map<NodeId, number> = new Map();

  constructor(at: Surroundings, directory: DirectoryLevels) {
    this.#at = at;
    this.#directory = directory;
    this.#startedMs = at.env.monotonicMs();
  }

  /** What this node tells the others. */
  get levels(): NodeLevels {
    const { newest, marks } = this.#directory;
    return { newest, ...marks, inForce: this.#inForce() };
  }

  #inForce(): Level {
    let level = LEVEL_FIRST;
    for (const { machine } of this.#at.replicas.values()) level = Math.max(level, machine.level);
    return level;
  }

  /** A level that the node is known to understand. Returns undefined until the node has said which version it runs. */
  levelOf(node: NodeId): Level | undefined {
    if (this.#said.has(node)) return this.#said.get(node)?.newest ?? LEVEL_FIRST;
    const { newest, marks } = this.#directory;
    // Nodes below `least` are refused when they connect.
    return marks.least >= newest ? newest : undefined;
  }

  heard(from: NodeId, levels: NodeLevels | undefined): void {
    this.#said.set(from, levels);
    if (levels !== undefined) this.#directory.raise(levels.least, levels.without);
  }

  /** It may come back with another version. What its directory is marked with stays. */
  linkDown(node: NodeId): void {
    this.#missedMs.set(node, this.#at.env.monotonicMs());
    const said = this.#said.get(node);
    if (said === undefined || said.marked < this.#directory.newest) this.#said.delete(node);
  }

  /**
   * The operator's word that no node goes back to an older version. `without`: names of nodes that will never come back.
   * Returns why it cannot be, or undefined: it goes on by itself from here.
   */
  finish(without: readonly string[], leaders: { leaderOf(group: GroupId): unknown }): string | undefined {
    const { self } = this.#at;
    const { nodes, shards } = this.#at.map.current;
    const dead = [...nodes.values()].filter(({ name }) => without.includes(name));
    const stranger = without.find((name) => !dead.some((node) => node.name === name));
    if (stranger !== undefined) return `no node of the cluster is called ${stranger}`;
    // From there it goes on by itself, whoever is away.
    if (this.#inForce() >= this.#directory.newest) return undefined;
    const alive = dead.find(({ id }) => id === self || this.#at.links.isUp(id));
    if (alive !== undefined) return `${alive.name} runs, so it is not dead: leave out --without ${alive.name}`;
    for (const node of nodes.values()) {
      const problem = node.id === self || dead.includes(node) ? undefined : this.#problemOf(node);
      if (problem !== undefined) return problem;
    }
    for (const group of [META_GROUP, ...shards.map((shard) => shard.group)]) {
      if (leaders.leaderOf(group) === undefined) return `group ${group} has no leader: \`sherd status\` says more`;
    }
    this.#directory.raise(
      this.#directory.newest,
      dead.map(({ id }) => id),
    );
    return undefined;
  }

  /** Why the upgrade cannot be finished yet, as far as this node is the reason. */
  #problemOf({ id, name }: NodeInfo): string | undefined {
    if (!this.#at.links.isUp(id)) {
      if (this.#isDeclaredDead(id, this.#directory.newest)) return undefined;
      return `${name} cannot be reached: start it, or, if it will never come back, add --without ${name}`;
    }
    if (!this.#said.has(id)) return `${name} has only just connected: try again`;
    const newest = this.#said.get(id)?.newest ?? LEVEL_FIRST;
    if (newest >= this.#directory.newest) return undefined;
    return `${name} runs an older version of sherd: start this one there`;
  }

  /**
   * Why `level` will not come into force without the operator, and what the operator has to do. Returns undefined if the level
   * is about to be raised, as in a new cluster.
   */
  obstacleTo(level: Level): string | undefined {
    const others = [...this.#at.map.current.nodes.values()].filter(({ id }) => id !== this.#at.self);
    const old = others.find(({ id }) => this.#said.has(id) && (this.#said.get(id)?.newest ?? LEVEL_FIRST) < level);
    if (old !== undefined) {
      return `${old.name} runs an older version of sherd: start this one there, then run \`sherd cluster upgrade --finish\``;
    }
    const away = others.find(({ id }) => this.#isAway(id) && !this.#isDeclaredDead(id, level));
    if (away !== undefined) {
      const { name } = away;
      return `${name} has not been seen for a while and may run an older version of sherd: start it, or, if it will never come back, run \`sherd cluster upgrade --finish --without ${name}\``;
    }
    const isMarked = (id: NodeId): boolean =>
      !this.#said.has(id) || (this.#said.get(id)?.marked ?? LEVEL_FIRST) >= level;
    if (this.#directory.marks.marked >= level && others.every(({ id }) => isMarked(id))) return undefined;
    return "the cluster's upgrade is not finished: run `sherd cluster upgrade --finish`";
  }

  /** The node is down, and the version that it will come back with is unknown. */
  #isAway(node: NodeId): boolean {
    if (this.#at.links.isUp(node) || this.#said.has(node)) return false;
    return this.#at.env.monotonicMs() - (this.#missedMs.get(node) ?? this.#startedMs) >= AWAY_MS;
  }

  /** `--without` holds for one upgrade only: a node that an earlier upgrade left out may have come back since. */
  #isDeclaredDead(node: NodeId, level: Level): boolean {
    const { least, without } = this.#directory.marks;
    return least >= level && without.includes(node);
  }

  /** Raises what is led here, when it is time. */
  tick(): void {
    const directory = this.#directory;
    const inForce = this.#inForce();
    // A directory that began with the level is told so by its groups.
    if (inForce > directory.marks.least) directory.raise(inForce, []);
    let agreed: Level | undefined;
    for (const replica of this.#at.replicas.values()) {
      if (!replica.leads || replica.machine.level >= directory.newest) continue;
      agreed ??= Math.max(this.#agreed(), inForce);
      if (replica.machine.level < agreed) this.#raise(replica, agreed);
    }
  }

  /** The level that all directories are marked with, or that was once in force somewhere. */
  #agreed(): Level {
    const { self } = this.#at;
    const { newest, marks } = this.#directory;
    let marked = newest;
    let inForce = LEVEL_FIRST;
    for (const node of this.#at.map.current.nodes.keys()) {
      const said = node === self ? { ...marks, inForce: LEVEL_FIRST } : this.#said.get(node);
      inForce = Math.max(inForce, said?.inForce ?? LEVEL_FIRST);
      const isLeftOut = marks.without.includes(node) && !this.#at.links.isUp(node);
      marked = Math.min(marked, Math.max(said?.marked ?? LEVEL_FIRST, isLeftOut ? marks.least : LEVEL_FIRST));
    }
    return Math.min(newest, Math.max(marked, inForce));
  }

  /** By which the shard will hash members of hashes and sets, from this level on. */
  #hashSeeds(): Uint8Array {
    const out = new ByteWriter(8);
    out.u32(this.#at.env.random32());
    out.u32(this.#at.env.random32());
    return out.copy();
  }

  #raise(replica: Replica, level: Level): void {
    if (this.#proposed.has(replica) || !replica.requests.accepts) return;
    mark("upgrade: a level is raised");
    this.#proposed.add(replica);
    // The outcome does not matter: if the level has not been raised, the next tick proposes it again.
    const request = new InternalRequest(RAISE_LEVEL, [encodeLevel(level), this.#hashSeeds()], () =>
      this.#proposed.delete(replica),
    );
    replica.requests.submitWrite(request, request.args);
  }
}
