import type { ChangeMembers } from "sherd/core/node";
import type { SimHost } from "./node/index.ts";
import type { Random, World } from "./world/index.ts";

/** The delay before a change is retried. */
export const RETRY_MS = 700;

/** Requests membership changes, and retries each at random nodes until one acknowledges it. */
export class Operator {
  /** The number of changes that are not yet acknowledged. */
  open = 0;
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: () => readonly SimHost[];

  constructor(world: World, random: Random, hosts: () => readonly SimHost[]) {
    this.#world = world;
    this.#random = random;
    this.#hosts = hosts;
  }

  /**
   * Requests a change and calls `done` when it is acknowledged. The summary counts it under the first word of `what`.
   */
  say(what: string, make: ChangeMembers, done: () => void): void {
    this.open += 1;
    this.#world.trace.event(`operator: ${what}`);
    this.#world.coverage.count(`members: ${what.split(" ")[0]}`);
    let over = false;
    const again = (): void => {
      if (over) return;
      this.#world.after(RETRY_MS, again);
      const at = this.#random.pick(this.#hosts());
      at.process?.run(() =>
        at.node?.changeMembers(this.#countingConflicts(make), (reply) => {
          if (reply.type === "error") this.#world.trace.event(`operator hears ${reply.kind} ${reply.text}`);
          if (over || reply.type === "error") return;
          over = true;
          this.open -= 1;
          // Run `done` outside the process that replied.
          this.#world.after(0, done);
        }),
      );
    };
    again();
  }

  /** Counts repeated calls of `make`. A node calls it again if a competing change was committed first. */
  #countingConflicts(make: ChangeMembers): ChangeMembers {
    let isFirst = true;
    return (draft) => {
      if (!isFirst) this.#world.coverage.count("members: change retried after a conflict");
      isFirst = false;
      return make(draft);
    };
  }
}
