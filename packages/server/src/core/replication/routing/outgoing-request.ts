import { type FinalReply, Outcome, type OutcomeKind } from "../../execution/commands/index.ts";
import type { PendingRequest, Request } from "../replica/index.ts";

const NO_ATTEMPTS: readonly number[] = [];

/** A request that this node forwards, possibly several times. */
export class OutgoingRequest extends Outcome implements PendingRequest {
  /** The type makes the compiler reject a reply that has not been through `finalReply`. */
  readonly request: Omit<Request, "complete"> & { readonly complete: (reply: FinalReply) => void };
  readonly args: readonly Uint8Array[];
  readonly arrivedMs: number;
  /** Each sending of the request is an attempt. These are the ids of those that have no reply yet, oldest first. */
  attempts: readonly number[] = NO_ATTEMPTS;
  /** When the request was last sent. */
  sentMs = 0;

  constructor(kind: OutcomeKind, request: Request, args: readonly Uint8Array[], arrivedMs: number) {
    super(kind);
    this.request = request;
    this.args = args;
    this.arrivedMs = arrivedMs;
  }

  addAttempt(id: number, nowMs: number): void {
    this.attempts = this.attempts.length === 0 ? [id] : [...this.attempts, id];
    this.sentMs = nowMs;
    this.onSent();
  }
}
