import type { Machine } from "../node/index.ts";
import type { World } from "../world/index.ts";

/** The downtime of a node whose exit was not caused by a fault with its own downtime. */
const AWAY_MS = 300;
/** The delay before restarting a node that refused its data directory. It will refuse again, but is retried anyway. */
const REFUSED_MS = 5_000;

/** Restarts nodes that have exited, as the host agent (`sherd machine`) does. */
export class Launcher {
  readonly #world: World;
  readonly #machines: readonly Machine[];
  readonly #awayMs: Map<Machine, number> = new Map();
  #faultsOver = false;

  constructor(world: World, machines: readonly Machine[]) {
    this.#world = world;
    this.#machines = machines;
    for (const machine of machines) machine.onEnded = () => this.#ended(machine);
  }

  /** Sets the downtime that follows the node's next exit. */
  stayAway(machine: Machine, awayMs: number): void {
    this.#awayMs.set(machine, awayMs);
  }

  /** Starts all nodes now. A node that refuses its data directory after this stays down. */
  endFaults(): void {
    this.#faultsOver = true;
    for (const machine of this.#machines) this.start(machine);
  }

  #ended(machine: Machine): void {
    const asked = this.#awayMs.get(machine) ?? AWAY_MS;
    this.#awayMs.delete(machine);
    if (machine.refusal !== undefined && this.#faultsOver) return;
    this.#world.after(machine.refusal === undefined ? asked : Math.max(asked, REFUSED_MS), () => this.start(machine));
  }

  /** Starts a node with the current addresses of the others as seeds, as an updated cluster file would provide them. */
  start(machine: Machine): void {
    if (machine.alive || !machine.installed) return;
    const others = this.#machines.filter((other) => other !== machine);
    machine.seeds = others.map(({ info: { addresses } }) => `${addresses.host}:${addresses.peerPort}`);
    machine.start();
  }
}
