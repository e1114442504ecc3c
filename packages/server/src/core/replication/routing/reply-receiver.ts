import { coverageProbe, type NodeId, ShortInput } from "../../base/index.ts";
import type { ReplyMemory } from "../../execution/admission/index.ts";
import { REPLY_MEMORY_FULL, type Reply, replyTooLarge, withScriptCalls } from "../../execution/commands/index.ts";
import { ReplyAssembler } from "../../execution/state-machine/index.ts";
import { encodeReplyPull, type ForwardReply, PullKind, type ReplyPiece } from "../messages/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { REPLY_PULL_AGAIN_MS, REPLY_TRANSFER_SILENCE_MS } from "./limits.ts";

/** A large reply that another node holds for this one. */
export interface ReplyOffer extends Pick<ForwardReply, "id" | "scriptCalls"> {
  readonly from: NodeId;
  readonly bytes: number;
}

/**
 * The kind of request that a reply answers, which decides what happens when this node is short of memory:
 * - `read`: the reply waits for memory. The client gets an error if the reply is too large or the memory stays full.
 * - `write`: the reply waits for as long as it takes, because the write has taken effect.
 * - `internal`: the reply does not wait, because other requests depend on it. Its sender limits its size.
 */
export type ReplyOwner = "read" | "write" | "internal";

/** Called once, with the reply, or with undefined if the reply is lost. */
type Done = (reply: Reply | undefined) => void;

interface Transfer extends ReplyOffer {
  readonly owner: ReplyOwner;
  readonly done: Done;
  /** Undefined while the transfer waits for memory. */
  assembler: ReplyAssembler | undefined;
  /** The number of pieces received. */
  next: number;
  askedMs: number;
  /** When the transfer started or the last piece arrived. */
  progressMs: number;
}

/**
 * Fetches the large replies that other nodes have offered (see `ReplySender`), and hands each one over whole. Transfers
 * start in the order of their offers, while the node has memory for them.
 */
export class ReplyReceiver {
  readonly #dependencies: Pick<RoutingDependencies, "env" | "links" | "fullLinks">;
  readonly #memory: ReplyMemory;
  readonly #onMalformed: (from: NodeId, error: Error) => void;
  /** The transfers by the id of their attempt, which this node has chosen. */
  readonly #transfers: Map<number, Transfer> = new Map();

  constructor(
    dependencies: Pick<RoutingDependencies, "env" | "links" | "fullLinks">,
    memory: ReplyMemory,
    onMalformed: (from: NodeId, error: Error) => void,
  ) {
    this.#dependencies = dependencies;
    this.#memory = memory;
    this.#onMalformed = onMalformed;
  }

  fetch(offer: ReplyOffer, owner: ReplyOwner, done: Done): void {
    const { readBytesMax } = this.#memory.limits;
    if (owner === "read" && offer.bytes > readBytesMax) return done(replyTooLarge(readBytesMax));
    const nowMs = this.#dependencies.env.monotonicMs();
    const progress = { assembler: undefined, next: 0, askedMs: nowMs, progressMs: nowMs };
    const transfer = { ...offer, owner, done, ...progress };
    this.#transfers.set(offer.id, transfer);
    if (owner === "internal") this.#start(transfer);
    else this.startWaiting();
  }

  /** Tells the sender to drop an offered reply, unless it is being fetched. */
  declineUnlessFetched({ from, id }: ReplyOffer): void {
    if (this.#transfers.has(id)) return;
    this.#dependencies.links.send(from, encodeReplyPull({ id, kind: PullKind.end, next: 0 }));
  }

  /** Starts the transfers for which there is memory now. */
  startWaiting(): void {
    if (this.#transfers.size === 0) return;
    for (const transfer of this.#transfers.values()) {
      if (!this.#memory.mayReceive) return;
      if (transfer.assembler === undefined) this.#start(transfer);
    }
  }

  onPiece(from: NodeId, { id, number, bytes }: ReplyPiece): void {
    const transfer = this.#transfers.get(id);
    if (transfer?.from !== from) return;
    if (bytes.length === 0) return this.#end(transfer, undefined);
    const { assembler } = transfer;
    if (assembler === undefined || number !== transfer.next) return;
    try {
      assembler.add(bytes);
    } catch (error) {
      if (!(error instanceof ShortInput || error instanceof RangeError)) throw error;
      this.#onMalformed(from, error);
      return this.#end(transfer, undefined);
    }
    if (assembler.reply !== undefined) {
      coverageProbe("forward: large reply received");
      return this.#end(transfer, withScriptCalls(assembler.reply, transfer.scriptCalls));
    }
    transfer.next += 1;
    transfer.progressMs = this.#dependencies.env.monotonicMs();
    this.#pull(transfer, PullKind.more);
  }

  onLinkDown(node: NodeId): void {
    for (const transfer of this.#transfers.values()) if (transfer.from === node) this.#end(transfer, undefined);
  }

  tick(nowMs: number, pausedMs: number): void {
    const { fullLinks } = this.#dependencies;
    const silenceMsMax = REPLY_TRANSFER_SILENCE_MS + pausedMs;
    for (const transfer of this.#transfers.values()) {
      const isWaiting = transfer.assembler === undefined;
      if (isWaiting && this.#memory.isStuck && transfer.owner === "read") this.#end(transfer, REPLY_MEMORY_FULL);
      else if (!isWaiting && nowMs - transfer.progressMs >= silenceMsMax) this.#end(transfer, undefined);
      else if (nowMs - transfer.askedMs < REPLY_PULL_AGAIN_MS) continue;
      else if (isWaiting) this.#pull(transfer, PullKind.keep);
      else {
        const mayBeQueued = nowMs - fullLinks.queuedUntilMs(transfer.from) < REPLY_PULL_AGAIN_MS;
        this.#pull(transfer, mayBeQueued ? PullKind.more : PullKind.again);
      }
    }
  }

  #start(transfer: Transfer): void {
    this.#memory.take("client", transfer.bytes);
    transfer.assembler = new ReplyAssembler();
    transfer.progressMs = this.#dependencies.env.monotonicMs();
    this.#pull(transfer, PullKind.more);
  }

  #pull(transfer: Transfer, kind: PullKind): void {
    const { env, links } = this.#dependencies;
    transfer.askedMs = env.monotonicMs();
    links.send(transfer.from, encodeReplyPull({ id: transfer.id, kind, next: transfer.next }));
    env.requestIteration();
  }

  /** The memory is released only after `done`, in which the client's connection starts to account for the reply. */
  #end(transfer: Transfer, reply: Reply | undefined): void {
    if (reply === undefined) coverageProbe("forward: large reply lost");
    this.#transfers.delete(transfer.id);
    this.#pull(transfer, PullKind.end);
    transfer.done(reply);
    if (transfer.assembler !== undefined) this.#memory.release("client", transfer.bytes);
  }
}
