import { REQUEST_MS_MAX } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { type ErrorReply, err, errorReply, OK, type Reply } from "../execution/commands/index.ts";
import { type CurrentMap, MAP_CONFLICT, type MembersChange, MembershipDraft } from "../replication/cluster/index.ts";

/** The maximum number of membership changes that can be pending on one node. */
const MEMBER_CHANGES_WAITING_MAX = 64;

/**
 * Applies a change to the draft, or returns the reason why it is not possible. The function is called again after a
 * conflict with a concurrent change, so it must not fail if its change has already been made.
 */
export type ChangeMembers = (draft: MembershipDraft) => string | undefined;

/** The connection to the meta group. */
export interface MembersProposer {
  /** Reads the version of the map. The read is linearizable. */
  askVersion(complete: (reply: Reply) => void): void;
  propose(change: MembersChange, complete: (reply: Reply) => void): void;
  /** Fetches the map if the local copy is older than this version. */
  wantMap(version: number): void;
}

interface PendingChange {
  readonly make: ChangeMembers;
  readonly complete: (reply: Reply) => void;
  readonly untilMs: number;
  /** The map version that must be available locally before the next attempt. Undefined while a reply is outstanding. */
  awaited: number | undefined;
}

const TOO_MANY: ErrorReply = err(
  `${MEMBER_CHANGES_WAITING_MAX} membership changes are already pending on this node; try again later`,
);
const UNKNOWN: ErrorReply = errorReply(
  "INDETERMINATE",
  "the membership change timed out and may or may not take effect; it is safe to repeat it",
);

/**
 * Runs the membership changes that operators request on this node, with optimistic concurrency control. A change is
 * computed from a map that is at least as new as the request, because an older map could wrongly show it as unnecessary
 * or impossible. The change takes effect only if the membership is still the same; otherwise it is computed again.
 */
export class MemberChanges {
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #map: CurrentMap;
  readonly #proposer: MembersProposer;
  #waiting: readonly PendingChange[] = [];

  constructor(env: Pick<Env, "monotonicMs">, map: CurrentMap, proposer: MembersProposer) {
    this.#env = env;
    this.#map = map;
    this.#proposer = proposer;
  }

  /** Completes with OK or an error, within REQUEST_MS_MAX. */
  change(make: ChangeMembers, complete: (reply: Reply) => void): void {
    if (this.#waiting.length >= MEMBER_CHANGES_WAITING_MAX) return complete(TOO_MANY);
    const untilMs = this.#env.monotonicMs() + REQUEST_MS_MAX;
    const waiting: PendingChange = { make, complete, untilMs, awaited: undefined };
    this.#waiting = [...this.#waiting, waiting];
    this.#proposer.askVersion((reply) => {
      if (reply.type === "integer") this.#await(waiting, Number(reply.value));
      else this.#finish(waiting, reply);
    });
  }

  /** Times out overdue changes, and attempts those whose awaited map version has arrived. */
  retry(): void {
    const nowMs = this.#env.monotonicMs();
    for (const waiting of this.#waiting) {
      if (nowMs >= waiting.untilMs) this.#finish(waiting, UNKNOWN);
      else if (waiting.awaited !== undefined && this.#map.current.version >= waiting.awaited) this.#attempt(waiting);
    }
  }

  #await(waiting: PendingChange, version: number): void {
    waiting.awaited = version;
    this.#proposer.wantMap(version);
    this.retry();
  }

  #attempt(waiting: PendingChange): void {
    waiting.awaited = undefined;
    const draft = new MembershipDraft(this.#map.current);
    const problem = waiting.make(draft);
    if (problem !== undefined) return this.#finish(waiting, err(problem));
    if (draft.change === undefined) return this.#finish(waiting, OK);
    this.#proposer.propose(draft.change, (reply) => {
      if (reply.type !== "error") this.#finish(waiting, OK);
      else if (reply.kind === MAP_CONFLICT) this.#await(waiting, Number(reply.text));
      else this.#finish(waiting, reply);
    });
  }

  #finish(waiting: PendingChange, reply: Reply): void {
    if (!this.#waiting.includes(waiting)) return;
    this.#waiting = this.#waiting.filter((other) => other !== waiting);
    waiting.complete(reply);
  }
}
