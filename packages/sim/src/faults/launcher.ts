import type { SimHost } from "../node/index.ts";
import type { World } from "../world/index.ts";

/** The downtime of a node whose exit was not caused by a fault with its own downtime. */
const AWAY_MS = 300;
/** The delay before restarting a node that refused its data directory. It will refuse again, but is retried anyway. */
const REFUSED_MS = 5_000;

/** Restarts nodes that have exited, as the host agent (`sherd machine`) does. */
export class Launcher {
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #awayMs: Map<SimHost, number> = new Map();
  #faultsOver = false;

  constructor(world: World, hosts: readonly SimHost[]) {
    this.#world = world;
    this.#hosts = hosts;
    for (const host of hosts) host.onEnded = () => this.#ended(host);
  }

  /** Sets the downtime that follows the node's next exit. */
  setDowntime(host: SimHost, awayMs: number): void {
    this.#awayMs.set(host, awayMs);
  }

  /** Starts all nodes now. A node that refuses its data directory after this stays down. */
  endFaults(): void {
    this.#faultsOver = true;
    for (const host of this.#hosts) this.start(host);
  }

  #ended(host: SimHost): void {
    const asked = this.#awayMs.get(host) ?? AWAY_MS;
    this.#awayMs.delete(host);
    if (host.refusal !== undefined && this.#faultsOver) return;
    this.#world.after(host.refusal === undefined ? asked : Math.max(asked, REFUSED_MS), () => this.start(host));
  }

  /** Starts a node with the current addresses of the others as seeds, as an updated cluster file would provide them. */
  start(host: SimHost): void {
    if (host.alive || !host.installed) return;
    const others = this.#hosts.filter((other) => other !== host);
    host.seeds = others.map(({ info: { addresses } }) => `${addresses.host}:${addresses.peerPort}`);
    host.start();
  }
}
