import { clusterSettingsOf } from "sherd/core/replication/cluster";
import type { SimHost } from "./node/index.ts";
import type { Random, World } from "./world/index.ts";

const RETRY_MS = 100;
/** How long read leases stay on, and how long they stay off. */
const ON_MS = [500, 6_000] as const;
const OFF_MS = [20, 600] as const;

/** An operator who switches read leases on as soon as the cluster allows that, and then off and on now and then. */
export class LeaseOperator {
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: readonly SimHost[];
  #isWanted = true;
  #hasEnded = false;

  constructor(world: World, hosts: readonly SimHost[]) {
    this.#world = world;
    this.#random = world.random.stream("lease operator");
    this.#hosts = hosts;
  }

  start(): void {
    this.#step();
  }

  /** The setting stays as it is. */
  end(): void {
    this.#hasEnded = true;
  }

  #step(): void {
    if (this.#hasEnded) return;
    const { node, process } = this.#random.pick(this.#hosts);
    let waitMs = RETRY_MS;
    if (node !== undefined && clusterSettingsOf(node.map).readLeases === this.#isWanted) {
      waitMs = this.#isWanted ? this.#random.between(...ON_MS) : this.#random.between(...OFF_MS);
      this.#isWanted = !this.#isWanted;
    } else if (node?.map.coordinator !== undefined) {
      // The next step looks at the map, so the reply does not matter.
      process?.run(() => node.changeSettings({ readLeases: this.#isWanted }, () => {}));
    }
    this.#world.after(waitMs, () => this.#step());
  }
}
