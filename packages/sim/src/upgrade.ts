import { LEVEL_NEWEST, LEVEL_SERVED_MIN } from "sherd/core/base";
import { NEW_DIRECTORY, type RecordedLevels } from "sherd/core/replication/cluster";
import type { SimHost } from "./node/index.ts";
import type { Random, World } from "./world/index.ts";

/** The time between two actions of the operator. */
const STEP_MS = [200, 3_000] as const;
/** The range of the time after which the operator stops downgrading nodes on purpose. */
const FORWARD_MS = [1_000, 12_000] as const;

/** The format level markers of a directory that the last release has created. */
export const LAST_RELEASE_DIRECTORY: RecordedLevels = { ...NEW_DIRECTORY, directoryLevel: LEVEL_SERVED_MIN };

/**
 * A simulated rolling upgrade of a cluster whose data directories were created by the last release.
 *
 * The operator restarts the nodes one by one with the current release, sometimes downgrades one, and then
 * finishes the upgrade. The operator also makes mistakes: a node that was declared dead returns, or the older release
 * is started after the upgrade.
 *
 * The older release is simulated by the current code with a lower maximum format level. The run fails if such a node
 * receives anything above that level (`node/level-checker.ts`).
 */
export class RollingUpgrade {
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #random: Random;
  /** Whether nodes may be restarted. If not, all nodes run the current release from the start. */
  readonly #restarts: boolean;
  readonly #forwardMs: number;
  #over = false;

  constructor(world: World, hosts: readonly SimHost[], restarts: boolean) {
    this.#world = world;
    this.#hosts = hosts;
    this.#random = world.random.stream("upgrade");
    this.#restarts = restarts;
    this.#forwardMs = this.#random.between(...FORWARD_MS);
    if (restarts) for (const host of hosts) host.releaseLevel = LEVEL_SERVED_MIN;
  }

  /** True if some node has the newest level in all its replicas. */
  get hasTakenEffect(): boolean {
    return this.#hosts.some(({ node }) => {
      const replicas = [...(node?.components.replicas.values() ?? [])];
      return replicas.length > 0 && replicas.every(({ stateMachine }) => stateMachine.level === LEVEL_NEWEST);
    });
  }

  start(): void {
    this.#world.after(this.#random.between(...STEP_MS), () => {
      if (this.#over) return;
      this.#step();
      this.start();
    });
  }

  #step(): void {
    const host = this.#random.pick(this.#hosts);
    const forward = this.#world.nowMs > this.#forwardMs;
    const releaseLevel = forward || this.#random.chance(0.7) ? LEVEL_NEWEST : LEVEL_SERVED_MIN;
    if (this.#restarts && host.releaseLevel !== releaseLevel) {
      this.#world.coverage.count(`upgrade: node goes ${releaseLevel === LEVEL_NEWEST ? "forward" : "back"}`);
      host.releaseLevel = releaseLevel;
      host.process?.crash("process");
    } else if (forward) this.#finish(host);
  }

  #finish(host: SimHost): void {
    const away = this.#hosts.filter(({ process }) => process === undefined);
    const without = this.#random.chance(0.3) ? away : [];
    if (this.ask(host, without) && this.#restarts) {
      for (const dead of without) dead.releaseLevel = LEVEL_SERVED_MIN;
      this.#random.pick(this.#hosts).releaseLevel = LEVEL_SERVED_MIN;
    }
  }

  /** Asks a node to finish the upgrade. Returns false if the node refuses, is down or runs the older release. */
  ask({ process, node, releaseLevel }: SimHost, without: readonly SimHost[]): boolean {
    if (process === undefined || node === undefined || releaseLevel !== LEVEL_NEWEST) return false;
    let refusal: string | undefined = "the process ended";
    process.run(() => {
      refusal = node.finishUpgrade(without.map(({ name }) => name));
    });
    this.#world.coverage.count(`upgrade: ${refusal === undefined ? "finished" : "not finished yet"}`);
    this.#world.trace.event(`operator: finish the upgrade at ${node.id}: ${refusal ?? "yes"}`);
    return refusal === undefined;
  }

  /** Ends the upgrade phase by restarting every node that still runs the older release with the current one. */
  end(): void {
    this.#over = true;
    for (const host of this.#hosts) {
      if (host.releaseLevel === LEVEL_NEWEST) continue;
      host.releaseLevel = LEVEL_NEWEST;
      host.process?.crash("process");
    }
  }
}
