import type { Slot } from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";
import type { WriteSlowdown } from "../data-size/write-slowdown.ts";
import type { WriteLimiter } from "./write-limiter.ts";

type Eviction = Pick<WriteSlowdown, "admits">;

/** Passes a write through the limit for a lagging replica, and then through that for eviction. It pays each only once. */
export class WriteGate {
  readonly #limiter: WriteLimiter;
  readonly #eviction: Eviction;
  /** The clients whose next write has passed the first limit. */
  readonly #paid: WeakSet<ScheduledWork> = new WeakSet();

  constructor(limiter: WriteLimiter, eviction: Eviction) {
    this.#limiter = limiter;
    this.#eviction = eviction;
  }

  /** Returns false if the command must wait. The client is then resumed when it should try again. */
  admits(client: ScheduledWork, spec: CommandSpec, args: readonly Uint8Array[], slot?: Slot): boolean {
    const limiter = this.#limiter;
    if (limiter.isActive && !this.#paid.delete(client) && !limiter.admits(client, spec, args, slot)) return false;
    if (this.#eviction.admits(client, spec, args, slot)) return true;
    this.#paid.add(client);
    return false;
  }

  /** A caller with a deadline asks this before `admits`, so that its write never waits for a lagging replica. */
  refuses(client: ScheduledWork, spec: CommandSpec, args: readonly Uint8Array[], slot: Slot): boolean {
    if (!this.#limiter.isActive) return false;
    if (!this.#limiter.admits(undefined, spec, args, slot)) return true;
    this.#paid.add(client);
    return false;
  }
}
