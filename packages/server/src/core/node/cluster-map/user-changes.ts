import { REQUEST_MS_MAX, type Rules, SherdError } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { parseUser } from "../../execution/acl/index.ts";
import {
  type ErrorReply,
  err,
  errorReply,
  type FinalReply,
  noEffectError,
  OK,
  Outcome,
  type Reply,
} from "../../execution/commands/index.ts";
import {
  type CurrentMap,
  encodeUsersChange,
  MAP_CONFLICT,
  type UserInfo,
  usersProblem,
  usersVersion,
} from "../../replication/cluster/index.ts";
import type { Request } from "../../replication/replica/index.ts";

/** The maximum number of changes of users that can be queued on one node. */
export const USER_CHANGES_WAITING_MAX = 64;

/**
 * Computes the new list of users from the current one, or returns an error. The function is called again after a
 * conflict with a concurrent change.
 */
export type ChangeUsers = (users: readonly UserInfo[]) => readonly UserInfo[] | ErrorReply;

/** The connection to the meta group. */
export interface UsersProposer {
  /**
   * Sends a change to the meta group's leader. `retried` is called if it is sent again, and may already have been
   * applied.
   */
  propose(argument: Uint8Array, on: Pick<Request, "complete"> & Required<Pick<Request, "retried">>): void;
  /** Fetches the map if the local copy is older than this version. */
  wantMap(version: number): void;
}

interface PendingChange {
  readonly change: ChangeUsers;
  readonly complete: (reply: FinalReply) => void;
  readonly arrivalMs: number;
  readonly outcome: Outcome;
  /** The version of the users that must be available locally before the change can proceed. */
  awaitedVersion: number | undefined;
  /** The reply to give once `awaitedVersion` has arrived. If it is undefined, the change is attempted again instead. */
  reply: Reply | undefined;
}

const TOO_MANY: Reply = err(
  `${USER_CHANGES_WAITING_MAX} ACL changes are already pending on this node; try again later`,
);
const UNKNOWN: ErrorReply = errorReply(
  "INDETERMINATE",
  "the ACL change may or may not take effect; check with ACL LIST",
);
const NOT_DONE: Reply = noEffectError("CLUSTERDOWN", "The ACL change timed out and had no effect");

const DATABASES_NOT_YET = err(
  new SherdError("SHERD_LEVEL_NOT_YET", "The ACL rules db= and resetdbs need format level 10.").message,
);

/** Makes a change fail if it gives a user rules that some node might be unable to read. */
export const withinLevel =
  (change: ChangeUsers, rules: () => Rules): ChangeUsers =>
  (users) => {
    const list = change(users);
    if ("kind" in list || rules().restrictsDatabases) return list;
    const isTooNew = (user: UserInfo): boolean => !users.includes(user) && parseUser(user).databases !== undefined;
    return list.some(isTooNew) ? DATABASES_NOT_YET : list;
  };

/** The order of the users has no meaning. */
function areSame(some: readonly UserInfo[], others: readonly UserInfo[]): boolean {
  const rulesOf = new Map(others.map(({ name, rules }) => [name, rules]));
  return some.length === others.length && some.every(({ name, rules }) => rulesOf.get(name) === rules);
}

/**
 * Runs the changes of users that are requested on this node, one at a time, with optimistic concurrency control. A
 * change is computed from the local copy of the users, and takes effect only if that version is still current.
 * Otherwise the newer version is fetched and the change is computed again. The reply is delayed until the local map has
 * the result, so that the client reads its own write.
 *
 * A change takes effect at most once. If a reply was lost, the newer version may already include the change, and a
 * second proposal could undo a revocation that came after it. The change then succeeds if it would leave the newer
 * version as it is, and is INDETERMINATE otherwise.
 */
export class UserChanges {
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #map: CurrentMap;
  readonly #proposer: UsersProposer;
  #queue: PendingChange[] = [];

  constructor(env: Pick<Env, "monotonicMs">, map: CurrentMap, proposer: UsersProposer) {
    this.#env = env;
    this.#map = map;
    this.#proposer = proposer;
  }

  change(change: ChangeUsers, complete: (reply: Reply) => void): void {
    if (this.#queue.length >= USER_CHANGES_WAITING_MAX) return complete(TOO_MANY);
    const arrivalMs = this.#env.monotonicMs();
    this.#queue.push({
      change,
      complete,
      arrivalMs,
      outcome: new Outcome("write"),
      awaitedVersion: undefined,
      reply: undefined,
    });
    if (this.#queue.length === 1) this.#attempt();
  }

  /** Must be called when the local map has changed. */
  onMap(): void {
    const first = this.#queue[0];
    if (first?.awaitedVersion === undefined || usersVersion(this.#map.current) < first.awaitedVersion) return;
    if (first.reply !== undefined) this.#finish(first.reply);
    else this.#attempt();
  }

  tick(): void {
    const limit = this.#env.monotonicMs() - REQUEST_MS_MAX;
    const expired = this.#queue.filter(({ arrivalMs }) => arrivalMs <= limit);
    if (expired.length === 0) return;
    this.#queue = this.#queue.slice(expired.length);
    for (const { complete, reply, outcome } of expired) {
      // A change that is known to be committed has succeeded, even if the local map does not show it yet.
      complete(outcome.finalReply(reply ?? NOT_DONE, UNKNOWN));
    }
    this.#attempt();
  }

  #attempt(): void {
    const first = this.#queue[0];
    if (first === undefined) return;
    const { users } = this.#map.current;
    const list = first.change(users?.list ?? []);
    if ("kind" in list) return this.#finish(list);
    if (first.outcome.mayHaveTakenEffect) return this.#finish(areSame(list, users?.list ?? []) ? OK : UNKNOWN);
    const problem = usersProblem(list);
    if (problem !== undefined) return this.#finish(err(problem));
    first.outcome.onSent();
    first.awaitedVersion = undefined;
    this.#proposer.propose(encodeUsersChange({ expected: users?.version ?? 0, list }), {
      complete: (reply) => this.#onReply(first, reply),
      retried: () => first.outcome.onSent(),
    });
  }

  #onReply(pending: PendingChange, reply: Reply): void {
    // The change has already timed out.
    if (pending !== this.#queue[0]) return;
    pending.outcome.onReply(reply);
    if (reply.type === "integer") {
      pending.reply = OK;
      pending.awaitedVersion = Number(reply.value);
    } else if (reply.type === "error" && reply.kind === MAP_CONFLICT) {
      pending.awaitedVersion = Number(reply.text);
    } else {
      return this.#finish(reply);
    }
    this.#proposer.wantMap(pending.awaitedVersion);
    this.onMap();
  }

  #finish(reply: Reply): void {
    const done = this.#queue.shift();
    done?.complete(done.outcome.finalReply(reply, UNKNOWN));
    this.#attempt();
  }
}
