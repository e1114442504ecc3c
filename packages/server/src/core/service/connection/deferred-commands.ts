import { coverageProbe, encodedBytesOf, MIB } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { Spelling } from "../statistics/index.ts";
import type { LocalCommands } from "./handlers/index.ts";
import { type LocalCall, recheckCall, runUnlessHeld } from "./local-call.ts";
import type { PendingPublishes } from "./pending-publishes.ts";
import { InFlightRequest, PendingLocalCommand, QueuedReply } from "./requests/index.ts";
import { type Client, PUBLISHES, type SharedState } from "./state/index.ts";

/** These commands change nothing in the connection, so later commands need not wait for them. */
const DEFERRABLE: ReadonlySet<string> = new Set(["ping", "echo", "time", ...PUBLISHES]);

/** The arguments of one connection's deferred commands may have this size. A further command holds the connection. */
export const DEFERRED_BYTES_MAX: number = 1 * MIB;

class DeferredCommand extends QueuedReply {
  readonly call: LocalCall;
  readonly user: User | undefined;
  readonly spelling: Spelling;

  constructor(call: LocalCall, { user, spelling }: Client) {
    super(undefined);
    this.call = call;
    this.user = user;
    this.spelling = spelling;
  }
}

/**
 * The PING, ECHO, TIME and PUBLISH commands of one connection that have arrived behind requests in flight. Each takes
 * its place in the reply queue, and runs when those requests have their replies. Later requests start meanwhile, except
 * for those that could publish first or subscribe, which `CommandIntake` holds.
 */
export class DeferredCommands {
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #localCommands: LocalCommands;
  readonly #publishes: PendingPublishes;
  /** Oldest first. */
  readonly #waiting: DeferredCommand[] = [];
  #bytes = 0;
  #publishCount = 0;
  /** The first item of the reply queue when the client disconnected. The queue itself has been cleared since. */
  #firstAtDisconnect: QueuedReply | undefined;

  constructor(
    client: Client & ScheduledWork,
    shared: SharedState,
    localCommands: LocalCommands,
    publishes: PendingPublishes,
  ) {
    this.#client = client;
    this.#shared = shared;
    this.#localCommands = localCommands;
    this.#publishes = publishes;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  get hasMessages(): boolean {
    return this.#publishCount > 0;
  }

  /** Returns false, and does nothing, if the command must hold the connection instead. */
  add(call: LocalCall): boolean {
    const client = this.#client;
    const { spec, args } = call;
    // A subscriber's messages have their places among its replies, and a proxy orders its clients' commands itself.
    if (!DEFERRABLE.has(spec.name) || client.subscriber !== undefined || client.proxyToken !== undefined) return false;
    const bytes = encodedBytesOf(args);
    if (this.#bytes + bytes > DEFERRED_BYTES_MAX || this.#shared.pause.holdsCommand(spec, args)) return false;
    coverageProbe("pipeline: local command deferred");
    const item = new DeferredCommand(call, client);
    client.replies.enqueue(item);
    this.#waiting.push(item);
    this.#bytes += bytes;
    if (PUBLISHES.has(spec.name)) this.#publishCount += 1;
    return true;
  }

  /** Call before the reply queue is cleared. The writes behind a message still execute, so it is still published. */
  close(): void {
    if (!this.isEmpty) this.#firstAtDisconnect = this.#client.replies.first;
  }

  /** Runs the commands whose earlier requests have their replies. */
  runDue(): void {
    const { replies } = this.#client;
    let from = this.#firstAtDisconnect ?? replies.first;
    for (let item = this.#waiting[0]; item !== undefined && this.#isDue(item, from); item = this.#waiting[0]) {
      const wasFirst = item === replies.first;
      if (!this.#tryToRun(item)) return;
      // An item is unlinked when its reply is encoded.
      from = wasFirst && item.reply !== undefined ? (this.#firstAtDisconnect ?? replies.first) : item;
    }
  }

  #isDue(item: DeferredCommand, from: QueuedReply | undefined): boolean {
    const { closed, replies } = this.#client;
    for (let earlier = from; earlier !== item; earlier = (earlier as QueuedReply).next) {
      // The reads of a client that has disconnected are not repeated.
      if (earlier instanceof InFlightRequest && earlier.reply === undefined && (earlier.isWrite || !closed))
        return false;
    }
    // A message that waits for the others in flight is tried again when one of them is confirmed.
    return closed || item === replies.first || this.#shared.node.pubsub.mayPipeline;
  }

  #tryToRun(item: DeferredCommand): boolean {
    const client = this.#client;
    const shared = this.#shared;
    const { spec, args } = item.call;
    const denied = recheckCall(client, shared, item.call, item.user);
    if (denied !== undefined) return this.#finish(item, shared.countRejected(spec, denied));
    const run = (): boolean => this.#finish(item, this.#localCommands.execute(spec, args, client, item.spelling));
    return runUnlessHeld(client, shared, item.call, run) ?? false;
  }

  #finish(item: DeferredCommand, result: Reply | PendingLocalCommand): true {
    const { closed, replies } = this.#client;
    this.#waiting.shift();
    this.#bytes -= encodedBytesOf(item.call.args);
    if (PUBLISHES.has(item.call.spec.name)) this.#publishCount -= 1;
    if (result instanceof PendingLocalCommand) this.#publishes.await(result, item);
    else if (!closed) {
      if (result.type === "error") this.#shared.statistics.recordError(result.kind);
      item.reply = result;
      replies.complete(item);
    }
    if (!closed) replies.endCommand();
    return true;
  }
}
