import { type GroupId, LEADER_WAIT_MS } from "../../base/index.ts";
import { noEffectError } from "../../execution/commands/index.ts";
import type { Request } from "../replica/index.ts";
import type { CoordinatorDependencies } from "./types.ts";

const STILL_BEHIND = noEffectError("CLUSTERDOWN", "The shard has not reported the coordinator's format level");

interface HeldMessage {
  readonly group: GroupId;
  readonly request: Request;
  readonly untilMs: number;
}

/**
 * Holds the coordinator's messages to a shard until that shard has the coordinator's format level. The coordinator's
 * group is the first to raise its level (`Upgrade`), so no shard gets rows of a higher level than its own, whether a
 * batch has written them or they come from another shard.
 *
 * The list is short, because each task of the coordinator waits for its replies.
 */
export class LevelGate {
  readonly #deps: CoordinatorDependencies;
  readonly #held: HeldMessage[] = [];

  constructor(deps: CoordinatorDependencies) {
    this.#deps = deps;
  }

  send(group: GroupId, request: Request): void {
    const { env, upgrade } = this.#deps;
    if (this.#held.length > 0) this.release();
    if (!upgrade.isBehindCoordinator(group)) return this.#deps.requests().route(group, request, request.args);
    this.#held.push({ group, request, untilMs: env.monotonicMs() + LEADER_WAIT_MS });
  }

  /** Sends the messages whose shards have caught up. A shard that takes too long fails like one without a leader. */
  release(): void {
    const { env, upgrade } = this.#deps;
    for (const message of this.#held.splice(0)) {
      const { group, request, untilMs } = message;
      if (!upgrade.isBehindCoordinator(group)) this.#deps.requests().route(group, request, request.args);
      else if (env.monotonicMs() >= untilMs) request.complete(STILL_BEHIND);
      else this.#held.push(message);
    }
  }
}
