import { REQUEST_MS_MAX } from "../base/index.ts";
import { type CurrentMap, MAP_CONFLICT, type MembersChange, MembersDraft } from "../cluster/index.ts";
import { type ErrorReply, err, errorReply, OK, type Reply } from "../command/index.ts";
import type { Env } from "../env/index.ts";

/** Changes of members that wait on a node at once. */
const MEMBER_CHANGES_WAITING_MAX = 64;

/** Makes the change in the draft, or says why it cannot be. Called again when others were faster: what is done already is no error. */
export type ChangeMembers = (draft: MembersDraft) => string | undefined;

/** The way to the group of the cluster map, and back. */
export interface MembersProposer {
  /** Answered with the version of the map, at least as new as when it was asked for. */
  askVersion(complete: (reply: Reply) => void): void;
  propose(change: MembersChange, complete: (reply: Reply) => void): void;
  /** There is a map of at least this version. */
  wantMap(version: number): void;
}

interface PendingChange {
  readonly make: ChangeMembers;
  readonly complete: (reply: Reply) => void;
  readonly untilMs: number;
  /** The change is made from a map of at least this version; undefined: the meta group has yet to answer. */
  awaited: number | undefined;
}

const TOO_MANY: ErrorReply = err(`more than ${MEMBER_CHANGES_WAITING_MAX} changes of members wait; try again`);
const UNKNOWN: ErrorReply = errorReply(
  "INDETERMINATE",
  "the outcome is not known: the change may or may not take effect; asking for it again does no harm",
);

/**
 * What operators ask of the membership at this node. A change is made from a map that is as new as the question: an older one may say
 * that there is nothing to do, or that it cannot be done. It takes effect on the members it was made from; else it is made again.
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

  /** Answers OK, or an error; bounded by REQUEST_MS_MAX. */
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

  /** Perhaps with a newer map. */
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
    const draft = new MembersDraft(this.#map.current);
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
