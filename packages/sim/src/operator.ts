import type { ChangeMembers } from "sherd/core/node";
import type { Machine } from "./node/index.ts";
import type { Random, World } from "./world/index.ts";

/** Between two attempts at the same change. */
export const AGAIN_MS = 700;

/** Asks for changes of the membership, each again and again at any node until one acknowledges it. */
export class Operator {
  /** Changes that are not acknowledged yet. */
  open = 0;
  readonly #world: World;
  readonly #random: Random;
  readonly #machines: () => readonly Machine[];

  constructor(world: World, random: Random, machines: () => readonly Machine[]) {
    this.#world = world;
    this.#random = random;
    this.#machines = machines;
  }

  /** The first word of `what` names the kind of change in the summary. */
  say(what: string, make: ChangeMembers, done: () => void): void {
    this.open += 1;
    this.#world.trace.event(`operator: ${what}`);
    this.#world.coverage.count(`members: ${what.split(" ")[0]}`);
    let over = false;
    const again = (): void => {
      if (over) return;
      this.#world.after(AGAIN_MS, again);
      const at = this.#random.pick(this.#machines());
      at.process?.run(() =>
        at.node?.changeMembers(this.#countingConflicts(make), (reply) => {
          if (reply.type === "error") this.#world.trace.event(`operator hears ${reply.kind} ${reply.text}`);
          if (over || reply.type === "error") return;
          over = true;
          this.open -= 1;
          // Not within the process that answered.
          this.#world.after(0, done);
        }),
      );
    };
    again();
  }

  /** A node makes a change again when another one was committed first. */
  #countingConflicts(make: ChangeMembers): ChangeMembers {
    let isFirst = true;
    return (draft) => {
      if (!isFirst) this.#world.coverage.count("members: change made again after a conflict");
      isFirst = false;
      return make(draft);
    };
  }
}
