import { assert, coverageProbe, slot as toSlot } from "../../base/index.ts";
import { type EventKind, type NewEvent, recordEvent } from "../../env/index.ts";
import {
  type ErrorReply,
  INDETERMINATE,
  isUnloggedError,
  isWrite,
  Outcome,
  type Reply,
  withDatabaseChanges,
  withoutScriptCalls,
} from "../../execution/commands/index.ts";
import type { RequestResult } from "../../execution/cross-shard/index.ts";
import { DECIDE, DECISION_CODEC, type Decision, SHARD_MESSAGES_CODEC } from "../../execution/state-machine/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import { isRejection } from "./participants.ts";
import type { QueuedRequest } from "./request-queue.ts";
import type { CoordinatorDependencies } from "./types.ts";

const NO_SLOT = toSlot(0);

/** `change` has the form of `ScriptCalls.databaseChanges`. */
function startEventOf(change: string): NewEvent {
  const [database, kind, ...args] = change.split(" ") as [string, EventKind, ...string[]];
  const note = kind === "flushdb" ? `(database ${database}, in a script)` : "(in a script)";
  return { kind, text: [kind.toUpperCase(), ...args, note].join(" "), outcome: "started" };
}

/**
 * Proposes the commit record of a prepared batch to the coordinator's own Raft group, and replies to the batch's
 * requests once the record is applied. A proposed record can still be committed after this node has lost the
 * leadership, so this object may outlive its `BatchLoop`.
 */
export class CommitProposal {
  isCommitted = false;
  /**
   * Set if the record can never be applied. Every proposal of the record has the same bytes, so an earlier proposal
   * with an unknown outcome is rejected too.
   */
  rejection: ErrorReply | undefined;
  /** After the commit, it has the replies to the writes in clients' sessions, by their `duplicateKey`. */
  readonly sessionReplies: Map<string, { readonly reply: Reply; readonly hasPublished: boolean }> = new Map();
  readonly #deps: CoordinatorDependencies;
  readonly #replica: Replica;
  readonly #requests: readonly QueuedRequest[];
  /** The requests and the duplicates between them. They keep this order if they are rerouted. */
  readonly #waiting: readonly QueuedRequest[];
  readonly #results: readonly RequestResult[];
  readonly #args: readonly Uint8Array[];
  #isInFlight = false;
  readonly #outcome = new Outcome("write");
  #hasLostLeadership = false;

  constructor(
    deps: CoordinatorDependencies,
    replica: Replica,
    requests: readonly QueuedRequest[],
    results: readonly RequestResult[],
    decision: Omit<Decision, "replies">,
    waiting: readonly QueuedRequest[] = requests,
  ) {
    this.#waiting = waiting;
    this.#deps = deps;
    this.#replica = replica;
    this.#requests = requests;
    this.#results = results;
    const replies = requests.flatMap(({ nodeSessionHeader: sessionHeader, slot }, at) =>
      sessionHeader === undefined ? [] : [{ sessionHeader, slot, reply: (results[at] as RequestResult).reply }],
    );
    const record = DECISION_CODEC.encode({ ...decision, replies });
    const messages = results.flatMap(({ effects }) => effects.filter((effect) => effect.type === "publish"));
    // The record has the messages of the scripts, which every replica of the group can then send.
    this.#args = messages.length > 0 ? [record, SHARD_MESSAGES_CODEC.encode(messages)] : [record];
    // The client's node learns of these changes only from the reply, which may be lost.
    for (const { effects } of results)
      for (const effect of effects)
        if (effect.type === "databaseChange") recordEvent(deps.env, startEventOf(effect.change));
  }

  /** Proposes the record, unless a proposal is in flight. Call this on every tick until it is committed or rejected. */
  propose(): void {
    if (this.#isInFlight || this.isCommitted || this.rejection !== undefined) return;
    this.#isInFlight = true;
    this.#outcome.onSent();
    const args = this.#args;
    const complete = (reply?: Reply): void => this.#onOutcome(reply);
    const request = { spec: DECIDE, args, slot: NO_SLOT, redirect: false, allowStale: false, complete };
    this.#replica.requests.submitWrite({ ...request, isRetriedForever: true, returnToSender: complete }, args);
  }

  leadershipLost(): void {
    this.#hasLostLeadership = true;
    if (!this.#isInFlight && !this.isCommitted) this.#releaseRequests();
  }

  /** `reply` is undefined if the proposal was dropped, and so has certainly had no effect. */
  #onOutcome(reply: Reply | undefined): void {
    this.#isInFlight = false;
    if (reply !== undefined && reply.type !== "error") return this.#replyToClients();
    this.#outcome.onReply(reply);
    if (this.#hasLostLeadership) return this.#releaseRequests();
    if (reply === undefined || !isRejection(reply)) return;
    this.rejection = reply;
    this.#deps.env.requestIteration();
  }

  #replyToClients(): void {
    const scripts = this.#deps.scripts();
    this.isCommitted = true;
    for (const [at, { request, duplicateKey }] of this.#requests.entries()) {
      const { reply: result, effects } = this.#results[at] as RequestResult;
      // The commit record has stored the reply, even if it began as a refusal, such as that of a stopped shard.
      const reply = isUnloggedError(result) ? { ...result } : result;
      let changes: Set<string> | undefined;
      let hasPublished = false;
      for (const effect of effects) {
        if (effect.type === "databaseChange") changes = (changes ?? new Set<string>()).add(effect.change);
        else if (effect.type === "publish") hasPublished = true;
        else scripts.onEffect(effect);
      }
      // The client's node records the changes, because only it knows the user and the address.
      const forNode = changes === undefined ? reply : withDatabaseChanges(reply, [...changes]);
      this.#complete(request, forNode, hasPublished);
      if (duplicateKey !== undefined)
        this.sessionReplies.set(duplicateKey, { reply: withoutScriptCalls(reply), hasPublished });
    }
    if (this.#waiting.length > this.#requests.length) {
      const originals = new Set(this.#requests);
      this.replyToDuplicates(this.#waiting.filter((queued) => !originals.has(queued)));
    }
    this.#deps.env.requestIteration();
  }

  /** Each request's key must be in `sessionReplies`. */
  replyToDuplicates(duplicates: readonly QueuedRequest[]): void {
    for (const { request, duplicateKey } of duplicates) {
      const original = this.sessionReplies.get(duplicateKey as string);
      assert(original !== undefined, "a duplicate's original is in the committed batch");
      this.#complete(request, original.reply, original.hasPublished);
    }
  }

  #complete(request: Request, reply: Reply, hasPublished: boolean): void {
    const gate = this.#deps.replyGate?.();
    // Not all of these requests have pipeline ids, so the replies to each node keep their order.
    if (gate === undefined) request.complete(reply);
    else gate.complete(request, reply, hasPublished, request.sender ?? "this node");
  }

  /**
   * Reroutes the requests to the next coordinator. Writes that may have been committed fail as INDETERMINATE instead.
   */
  #releaseRequests(): void {
    coverageProbe("coordinator: leadership lost before the decision");
    const mayBeCommitted = ({ spec }: QueuedRequest): boolean => this.#outcome.mayHaveTakenEffect && isWrite(spec);
    for (const queued of this.#waiting) if (mayBeCommitted(queued)) queued.request.complete(INDETERMINATE);
    this.#deps.requests().reroute(
      this.#replica.group,
      this.#waiting.filter((queued) => !mayBeCommitted(queued)),
    );
  }
}
