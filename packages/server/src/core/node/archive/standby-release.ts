import { STANDBY_CHECKPOINT_KEY } from "../../archive/index.ts";
import { latin1Bytes, type Slot, slot } from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  OK,
  READ_ONLY,
  type Reply,
  slotOfKey,
  suspensionSteps,
} from "../../execution/commands/index.ts";
import type { Request } from "../../replication/replica/index.ts";

const CHECKPOINT_KEY = latin1Bytes(STANDBY_CHECKPOINT_KEY);
const DEL = commandByName(latin1Bytes("del")) as CommandSpec;

type Done = (reply: Reply) => void;

interface ReleaseDependencies {
  coordinate(request: Request): void;
  /** Lifts the shards' write fence, but leaves `read-only` on. */
  liftFence(done: Done): void;
}

/**
 * Undoes what a follower has set up in a standby, before that is opened for writes. The requests go straight to the
 * coordinator, so neither `read-only` nor a load refuses them. Both methods are idempotent, and reply with OK or an error.
 */
export class StandbyRelease {
  readonly #deps: ReleaseDependencies;

  constructor(deps: ReleaseDependencies) {
    this.#deps = deps;
  }

  /** Deletes the checkpoint, after which no transaction of the follower commits. */
  fenceFollower(done: Done): void {
    const remove = (next: Done): void => this.#send(DEL, [CHECKPOINT_KEY], slotOfKey(CHECKPOINT_KEY), next);
    remove((reply) => {
      // The shards' reply decides, because after an interrupted command they may have a fence that the map lacks.
      if (reply.type !== "error" || reply.kind !== READ_ONLY.kind) return done(reply);
      this.#deps.liftFence((lifted) => (lifted === OK ? remove(done) : done(lifted)));
    });
  }

  resumeExpiry(done: Done): void {
    this.#send(suspensionSteps.resume, [], slot(0), done);
  }

  #send(spec: CommandSpec, args: readonly Uint8Array[], at: Slot, done: Done): void {
    const complete = (reply: Reply): void => done(reply.type === "error" ? reply : OK);
    this.#deps.coordinate({ spec, args, slot: at, redirect: false, allowStale: false, complete });
  }
}
