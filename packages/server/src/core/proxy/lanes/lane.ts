import { coverageProbe } from "../../base/index.ts";
import type { ConnectionState } from "../../execution/commands/index.ts";
import { type Peer, Silence, type Site } from "../sites/index.ts";
import { HEDGE_AFTER_MS, PATIENCE_MS } from "../timing.ts";
import { type Frame, isError, Link, type LinkHandler } from "../wire/index.ts";

/** A node has this many commands of one connection in flight, so more would only queue. */
const LANE_COMMANDS_MAX = 1_024;
/** The size of a lane's requests in flight. */
export const LANE_BYTES_MAX: number = 1024 * 1024;
/** A lane is closed once the replies to one batch of reads are larger, because the rest would hold up all its clients. */
const HELD_BYTES_MAX = 2 * LANE_BYTES_MAX;
/** A stalled lane holds up nobody, and its late replies end doubts, so it is kept four times as long as a home. */
const REPRIEVES = 2;

export interface LaneWaiter {
  /** The request has all its replies, or has ended without them after a silence of `silentMs`. */
  onRequestEnd(request: LaneRequest, silentMs: number): void;
}

/** The commands of one client that were sent together. */
export interface LaneRequest {
  readonly lane: Lane;
  /** Some are missing if the lane has closed, and come later if it has stalled. The commands may then still run. */
  readonly replies: Frame[];
  /** It would run again if it were hedged, and may be expensive. */
  readonly isCostly: boolean;
  heldBytes: number;
  /** It is undefined once the request has ended. A waiter that gives up must clear it. */
  waiter: LaneWaiter | undefined;
}

interface QueuedRequest extends LaneRequest {
  readonly bytes: number;
  repliesLeft: number;
  next: QueuedRequest | undefined;
}

/** One shared connection. It passes the replies to its requests, in order. */
export class Lane implements LinkHandler {
  readonly leader: Peer;
  /** The reply to the handshake, once that has succeeded. */
  greeted: ConnectionState | undefined;
  /** It begins at the first tick at which a request is in flight, and ends with the next replies. */
  silence: Silence | undefined;
  /** Hedges are due, and the lane takes no request until it has answered all. */
  isStalled = false;
  /** The number of commands in flight. */
  load = 0;
  /** For how long the lane has had none. */
  idleMs = 0;
  readonly #site: Site;
  readonly #link: Link;
  readonly #defer: (work: () => void) => void;
  #first: QueuedRequest | undefined;
  #last: QueuedRequest | undefined;
  #tag: Uint8Array | undefined;
  /** The sizes of the requests in flight, and of the one that is being added. */
  #bytes = 0;
  #addedBytes = 0;
  #isWriteDue = false;

  constructor(site: Site, leader: Peer, defer: (work: () => void) => void) {
    this.#site = site;
    this.leader = leader;
    this.#defer = defer;
    this.#link = new Link(site.network, leader.address, this);
  }

  get isClosed(): boolean {
    return this.#link.isClosed;
  }

  /** The lane is open and answers. */
  get isUsable(): boolean {
    return this.greeted !== undefined && !this.isStalled && !this.isClosed;
  }

  hasRoomFor(commands: number, bytes: number): boolean {
    return this.load + commands <= LANE_COMMANDS_MAX && this.#bytes + bytes <= LANE_BYTES_MAX;
  }

  /** The memory of the request's reply that has not arrived completely. */
  bytesBufferedFor(request: LaneRequest): number {
    return request === this.#first ? this.#link.bufferedBytes : 0;
  }

  /** Starts a request with its client's SHERD.FOR. `send` and `end` must follow, without a yield. */
  begin(tag: Uint8Array): void {
    if (tag !== this.#tag) this.#link.add(tag);
    this.#tag = tag;
  }

  send(bytes: Uint8Array): void {
    this.#addedBytes += bytes.length;
    this.#link.add(bytes);
  }

  /** Ends a request of `count` commands. It is written together with those that the same event has caused. */
  end(count: number, waiter: LaneWaiter, isCostly = false): LaneRequest {
    const bytes = this.#addedBytes;
    const request = {
      lane: this,
      replies: [],
      isCostly,
      heldBytes: 0,
      waiter,
      bytes,
      repliesLeft: count,
      next: undefined,
    };
    if (this.#last === undefined) this.#first = request;
    else this.#last.next = request;
    this.#last = request;
    this.load += count;
    this.idleMs = 0;
    this.#bytes += bytes;
    this.#addedBytes = 0;
    if (!this.#isWriteDue) this.#defer(this.#write);
    this.#isWriteDue = true;
    return request;
  }

  readonly #write = (): void => {
    this.#isWriteDue = false;
    this.#link.flush();
  };

  tick(elapsedMs: number): void {
    if (this.#first === undefined) {
      this.idleMs += elapsedMs;
      return;
    }
    this.silence?.tick(elapsedMs, this.greeted);
    this.silence ??= new Silence(this.#site.peers, this.leader, false, REPRIEVES);
    // The memory of a reply that nobody waits for is charged to no client.
    const isWasteful = this.#first.waiter === undefined && this.#link.bufferedBytes > LANE_BYTES_MAX;
    if (isWasteful || this.#isDead(this.silence)) this.close();
    else if (this.isUsable && this.silence.ms >= HEDGE_AFTER_MS && this.silence.allowsHedge(false)) {
      coverageProbe("proxy: lane stalled");
      this.isStalled = true;
    }
  }

  #isDead(silence: Silence): boolean {
    if (this.greeted === undefined) return silence.ms >= PATIENCE_MS;
    return silence.isPastDeadline || (this.isStalled && this.leader.view === undefined && !silence.isNodeBusy);
  }

  close(): void {
    this.#link.close();
    this.#endRequests();
  }

  #endRequests(): void {
    for (let request = this.#first; request !== undefined; request = request.next)
      this.endRequest(request, this.silence?.ms ?? 0);
  }

  /** Ends the wait for a request. Missing replies may still come. */
  endRequest(request: LaneRequest, silentMs: number): void {
    const { waiter } = request;
    request.waiter = undefined;
    waiter?.onRequestEnd(request, silentMs);
  }

  // --- Events of the link

  onFrame(frame: Frame): void {
    const request = this.#first;
    if (request === undefined) return this.close();
    this.load -= 1;
    request.repliesLeft -= 1;
    request.replies.push(frame);
    request.heldBytes += frame.length;
    if (request.repliesLeft > 0) return request.heldBytes > HELD_BYTES_MAX ? this.close() : undefined;
    this.#bytes -= request.bytes;
    this.#first = request.next;
    request.next = undefined;
    if (this.#first === undefined) {
      this.#last = undefined;
      this.isStalled = false;
    }
    if (!isError(frame)) this.silence?.onResult();
    this.endRequest(request, 0);
  }

  onFramesEnd(): void {
    this.silence = undefined;
  }

  onClose(): void {
    this.#endRequests();
  }
}
