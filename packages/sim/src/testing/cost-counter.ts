import type { Node } from "sherd/core/node";
import { Replica } from "sherd/core/replication/replica";
import { CoreInstance } from "../../../server/src/core/raft/instance.ts";
import { SimConnection } from "../network/connection.ts";
import { replaceMethods, type Sabotage, type SimHost } from "../node/index.ts";

export const COSTS = [
  "iterations",
  "component runs",
  "Raft core calls",
  "entries",
  "WAL writes",
  "WAL bytes",
  "frames sent",
  "messages sent",
  "bytes sent",
] as const;

type Costs = Record<(typeof COSTS)[number], number>;
type Method = (this: unknown, ...args: unknown[]) => unknown;

/** A component run is a call of one of these methods, on one of the node's components or on a replica. */
const COMPONENT_METHODS = ["beginIteration", "runIteration", "endIteration", "submitToRaft", "applyAndServe"];

const noCosts = (): Costs => Object.fromEntries(COSTS.map((cost) => [cost, 0])) as Costs;

/** Counts the work of simulated nodes. The cluster must be created with `hooks`. */
export class CostCounter {
  /** The costs of the node whose event is running. */
  #current = noCosts();
  readonly #undos: (() => void)[] = [];

  readonly hooks: Sabotage = {
    links: (links) =>
      replaceMethods(links, {
        send: (...args) => {
          this.#current["messages sent"] += 1;
          links.send(...args);
        },
        sendParts: (...args) => {
          this.#current["messages sent"] += 1;
          links.sendParts(...args);
        },
      }),
  };

  /** Returns each host's work during `body`. */
  measure(hosts: readonly SimHost[], body: () => void): Costs[] {
    this.#count(CoreInstance.prototype, "exec", "Raft core calls");
    this.#countRuns(Replica.prototype);
    this.#observe(SimConnection.prototype, "write", (bytes) => {
      this.#current["frames sent"] += 1;
      this.#current["bytes sent"] += (bytes as Uint8Array).length;
    });
    const results = hosts.map(({ node, process }) => this.#watch(node as Node, process as object));
    try {
      body();
      return results.map((result) => result());
    } finally {
      for (const undo of this.#undos.splice(0).toReversed()) undo();
    }
  }

  #watch({ components, log }: Node, process: object): () => Costs {
    const costs = noCosts();
    const before = log.stats;
    this.#observe(process, "run", () => {
      this.#current = costs;
    });
    const { loop, ...others } = components;
    this.#count(loop, "runIteration", "iterations");
    for (const component of new Set<unknown>(Object.values(others)))
      if (component instanceof Object) this.#countRuns(component);
    return () => ({
      ...costs,
      entries: log.stats.entries - before.entries,
      "WAL writes": log.stats.writes - before.writes,
      "WAL bytes": log.stats.writtenBytes - before.writtenBytes,
    });
  }

  #countRuns(component: object): void {
    for (const name of COMPONENT_METHODS) if (name in component) this.#count(component, name, "component runs");
  }

  #count(target: object, name: string, cost: keyof Costs): void {
    this.#observe(target, name, () => {
      this.#current[cost] += 1;
    });
  }

  #observe(target: object, name: string, onCall: (...args: unknown[]) => void): void {
    const original = Reflect.get(target, name) as Method;
    const observed: Method = function (...args) {
      onCall(...args);
      return original.apply(this, args);
    };
    Reflect.set(target, name, observed);
    this.#undos.push(() => Reflect.set(target, name, original));
  }
}
