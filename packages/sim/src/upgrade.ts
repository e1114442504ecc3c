import { LEVEL_1, LEVEL_2, LEVEL_NEWEST, type Level } from "sherd/core/base";
import { LEVEL_1_DIRECTORY, NEW_DIRECTORY, type RecordedLevels } from "sherd/core/replication/cluster";
import type { SimHost } from "./node/index.ts";
import type { Random, World } from "./world/index.ts";

/** The time between two actions of the operator. */
const STEP_MS = [200, 3_000] as const;
/** The range of the time after which the operator stops downgrading nodes on purpose. */
const FORWARD_MS = [1_000, 12_000] as const;

/**
 * A simulated rolling upgrade. In half of the runs, the data directories were created by an older release of format
 * level 1 or 2. The profile `upgrade` starts at level 3, and two others at the level of the last release.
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
  /** The maximum format level of the older release. */
  readonly #older: Level;
  #over = false;

  constructor(world: World, hosts: readonly SimHost[], restarts: boolean, older: Level = LEVEL_1) {
    this.#world = world;
    this.#hosts = hosts;
    this.#random = world.random.stream("upgrade");
    this.#restarts = restarts;
    this.#older = older;
    this.#forwardMs = this.#random.between(...FORWARD_MS);
    if (restarts) for (const host of hosts) host.releaseLevel = this.#older;
  }

  /** Draws the format level markers of the run's new data directories. */
  static drawDirectoryLevels(random: Random): RecordedLevels {
    if (!random.stream("first level").chance(0.5)) return NEW_DIRECTORY;
    return random.stream("second level").chance(0.5)
      ? { ...LEVEL_1_DIRECTORY, directoryLevel: LEVEL_2 }
      : LEVEL_1_DIRECTORY;
  }

  /** The markers of a directory that the release of this level has created. Releases record that from level 3 on. */
  static createdAt(level: Level): RecordedLevels {
    return { ...NEW_DIRECTORY, directoryLevel: level, createdLevel: level };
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
    const releaseLevel = forward || this.#random.chance(0.7) ? LEVEL_NEWEST : this.#older;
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
      for (const dead of without) dead.releaseLevel = this.#older;
      this.#random.pick(this.#hosts).releaseLevel = this.#older;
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
