import { coverageProbe, type GroupId, slot } from "../../base/index.ts";
import { type CommandSpec, errorReply, INDETERMINATE, type Reply } from "../../execution/commands/index.ts";
import { encodeSessionNumber, RELEASE_REPLY, TAKE_REPLY } from "../../execution/state-machine/index.ts";
import type { Request } from "../replica/index.ts";
import type { ReplyOffer, ReplyReceiver } from "./reply-receiver.ts";

/** How often a reply is requested from the shard again after its transfer has failed. */
const ATTEMPTS_MAX = 3;

const REPLY_LOST: Reply = errorReply(
  INDETERMINATE.kind,
  "the command took effect, but its large reply was lost on the way from the shard's leader",
);

/** A write in this node's session whose large reply the shard keeps. */
export interface KeptWrite {
  readonly group: GroupId;
  readonly session: number;
  readonly sequence: number;
  readonly request: Request;
}

/** The log operation TAKE_REPLY or RELEASE_REPLY. It is routed like a client's write. */
class ReplyOperation implements Request {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Request["slot"] = slot(0);
  readonly redirect = false;
  readonly allowStale = false;
  readonly complete: (reply: Reply) => void;
  /** The number of transfers of the reply that have failed. */
  readonly failures: number;

  constructor(spec: CommandSpec, write: KeptWrite, failures: number, complete: (reply: Reply) => void) {
    this.spec = spec;
    this.args = [encodeSessionNumber(write.session), encodeSessionNumber(write.sequence)];
    this.failures = failures;
    this.complete = complete;
  }
}

/**
 * Fetches the large replies of the writes that this node has forwarded in its sessions. Such a write counts as answered
 * in its session as soon as its reply is offered, so that later writes are not held up. The shard keeps the reply until
 * this node sends RELEASE_REPLY.
 *
 * If the transfer fails, this node sends TAKE_REPLY. That is itself a write whose reply is the lost reply, so it is
 * offered and fetched in the same way.
 */
export class WriteReplyFetcher {
  readonly #receiver: ReplyReceiver;
  readonly #route: (group: GroupId, request: Request) => void;
  /** These are routed in the next iteration, never while the caller is changing its session's state. */
  #operations: (readonly [GroupId, Request])[] = [];

  constructor(receiver: ReplyReceiver, route: (group: GroupId, request: Request) => void) {
    this.#receiver = receiver;
    this.#route = route;
  }

  /** Completes the write's request with the offered reply. */
  fetch(write: KeptWrite, offer: ReplyOffer): void {
    this.#receiver.fetch(offer, "write", (reply) => {
      if (reply === undefined) return this.#takeAgain(write);
      this.release(write);
      write.request.complete(reply);
    });
  }

  /** Lets the shard drop the reply. If this request fails, the shard drops the reply when it expires. */
  release(write: KeptWrite): void {
    this.#operations.push([write.group, new ReplyOperation(RELEASE_REPLY, write, 0, () => {})]);
  }

  /** The node calls this once per event-loop iteration. */
  routeOperations(): void {
    if (this.#operations.length === 0) return;
    const operations = this.#operations;
    this.#operations = [];
    for (const [group, request] of operations) this.#route(group, request);
  }

  #takeAgain(write: KeptWrite): void {
    const { group, request } = write;
    const failures = 1 + (request instanceof ReplyOperation ? request.failures : 0);
    if (failures > ATTEMPTS_MAX) {
      this.release(write);
      return request.complete(REPLY_LOST);
    }
    coverageProbe("forward: large reply fetched again");
    // An error must not tell the client that its write had no effect.
    const complete = (reply: Reply): void => request.complete(reply.type === "error" ? REPLY_LOST : reply);
    this.#operations.push([group, new ReplyOperation(TAKE_REPLY, write, failures, complete)]);
  }
}
