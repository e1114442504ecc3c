import { type GroupId, LEVEL_1, type Level } from "sherd/core/base";
import {
  CLUSTER_SNAPSHOT_STEP,
  isFromCoordinator,
  SNAPSHOT_STEP_CODEC,
  SnapshotAction,
} from "sherd/core/execution/state-machine";
import type { Node, Request } from "sherd/core/node";
import { shardInfoOf } from "sherd/core/replication/cluster";
import { Violation, type World } from "../world/index.ts";

/** For each run, the highest format level that any replica of each group has had. */
const reachedByRun = new WeakMap<World, Map<GroupId, Level>>();

/** Any node renews or closes a client's snapshot, which involves no rows. */
export const isAboutSnapshotLease = ({ spec }: Request, args: readonly Uint8Array[]): boolean =>
  spec === CLUSTER_SNAPSHOT_STEP && SNAPSHOT_STEP_CODEC.decode(args[0] as Uint8Array)?.action !== SnapshotAction.take;

/** Checks the format levels of one process's replicas, and those of the shards that its coordinator sends to. */
export class LevelChecker {
  readonly #world: World;
  readonly #node: Node;
  readonly #newest: Level;
  readonly #checked: WeakSet<object> = new WeakSet();
  #hook: unknown;
  readonly #reached: Map<GroupId, Level>;

  constructor(world: World, node: Node) {
    const { hints, upgrade } = node.components;
    this.#world = world;
    this.#node = node;
    this.#newest = upgrade.levels.newest;
    this.#reached = reachedByRun.get(world) ?? new Map();
    reachedByRun.set(world, this.#reached);
    this.#watchMessages();
    // The process may crash between reporting a level and the end of its iteration.
    const send = hints.send.bind(hints);
    hints.send = (nodes) => {
      this.check();
      send(nodes);
    };
  }

  /** A message is checked once, when it is sent. So this hook must come before any that delays it (`resharding.ts`). */
  #watchMessages(): void {
    const { routing } = this.#node.components;
    if (routing.route === this.#hook) return;
    const route = routing.route.bind(routing);
    const hook: typeof route = (group, request, args) => {
      const isOwn = request.returnToSender === undefined && isFromCoordinator(request.spec.opcode);
      if (isOwn && isAboutSnapshotLease(request, args)) {
        if (this.#node.components.upgrade.isBehindCoordinator(group))
          this.#world.coverage.count("upgrade: snapshot renewed or closed at another level");
      } else if (isOwn && !this.#checked.has(request)) {
        this.#checked.add(request);
        this.#checkMessageTo(group);
      }
      route(group, request, args);
    };
    routing.route = hook;
    this.#hook = hook;
  }

  check(): void {
    this.#watchMessages();
    const { id, components } = this.#node;
    for (const { group, stateMachine } of components.replicas.values()) {
      const { level } = stateMachine;
      if (level > (this.#reached.get(group) ?? LEVEL_1)) this.#reached.set(group, level);
      // A real release would stop or misread data.
      if (level > this.#newest) {
        throw new Violation(
          "no release receives a format level that it cannot read",
          `node ${id} supports format level ${this.#newest}, but level ${level} is active`,
        );
      }
    }
  }

  #levelOf(group: GroupId): Level {
    return this.#reached.get(group) ?? shardInfoOf(this.#node.map, group)?.creation?.level ?? LEVEL_1;
  }

  #checkMessageTo(shard: GroupId): void {
    const { map } = this.#node;
    // A recovery creates groups at the node's level, and its repair copies no rows.
    if (map.coordinator === undefined || map.recovery !== undefined || shardInfoOf(map, shard) === undefined) return;
    this.check();
    const level = this.#levelOf(shard);
    const own = this.#node.replicaOf(map.coordinator)?.stateMachine.level ?? LEVEL_1;
    // A deposed coordinator may lag behind its group, but cannot commit.
    if (level >= own && level <= this.#levelOf(map.coordinator)) return;
    throw new Violation(
      "the coordinator uses only shards of its own format level",
      `the coordinator has level ${own}, and shard ${shard} has level ${level}`,
    );
  }
}
