import {
  FORWARDS_INFLIGHT_MAX,
  type GroupId,
  LEADERLESS_HOLD_MS,
  mark,
  type NodeId,
  PEER_QUEUE_BYTES_MAX,
  REQUEST_MS_MAX,
  SESSION_REPLIES_MAX,
  type Slot,
} from "../base/index.ts";
import { INDETERMINATE, type Reply } from "../command/index.ts";
import { type CommandOrigin, Opcode, SESSION_ERROR } from "../machine/index.ts";
import type { Answer } from "../messages/index.ts";
import type { Request, Rerouted } from "../replica/index.ts";
import { type Deliver, ForwardReads, type ForwardSite, type Requeue } from "./forward-reads.ts";
import { FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS } from "./limits.ts";

const NO_LEADER: Reply = { type: "error", kind: "CLUSTERDOWN", text: "The shard has no leader" };
const NOT_TAKEN: Reply = {
  type: "error",
  kind: "CLUSTERDOWN",
  text: "The shard's leader could not take the write in time: it had no effect",
};

/** Error replies after which a write is sent again in its session, which knows what became of it. */
const UNDECIDED: ReadonlySet<string | undefined> = new Set([
  SESSION_ERROR.unknown,
  SESSION_ERROR.gap,
  SESSION_ERROR.full,
  INDETERMINATE.kind,
]);

interface Write extends Rerouted {
  /** 0: not yet numbered. */
  sequence: number;
  /**
   * Ids of the attempts that have no answer, youngest last. A slow leader answers an early one: it is as good as any,
   * because the session makes them equal.
   */
  attempts: readonly number[];
  /** A leader had an attempt and does not know what became of it. */
  uncertain: boolean;
  /** When it was last sent. */
  sentMs: number;
  answered: boolean;
}

const mayTakeEffect = (write: Write): boolean => write.uncertain || write.attempts.length > 0;

/** One shard's writes: unanswered ones in order. */
interface Stream {
  readonly group: GroupId;
  session: number;
  /** Id of the request that opens the session, the same however often it is sent; 0: none. */
  openingId: number;
  /** It was sent to `target`. */
  opening: boolean;
  nextSequence: number;
  writes: Write[];
  /** How many of `writes`, from the front, were sent to `target`. */
  sent: number;
  target: NodeId | undefined;
  /** When something was last sent or answered, ... */
  activeMs: number;
  /** ... and when the youngest write that has its answer was sent. */
  answeredSentMs: number;
}

type Waiting =
  | { readonly kind: "write"; readonly stream: Stream; readonly write: Write }
  | { readonly kind: "open"; readonly stream: Stream };

/** Of arguments. A link drops what is beyond its queue; all of this fits, with its headers. */
const HELD_BYTES_MAX: number = PEER_QUEUE_BYTES_MAX / 2;
const NO_SLOT = 0 as Slot;

/**
 * Commands of this node's clients for shards that another node leads.
 *
 * Writes run in a session of this node with the shard (thesis 6.3): numbered, in order, each applied once however often
 * it is sent. So when the leader is lost with writes under way, all unanswered ones are simply sent again, in order, to
 * the next leader; the state machine answers those that had already taken effect from the session, and refuses those
 * that overtook a lost one (`gap`), so that order holds as well. Should this node itself become the leader, its own
 * replica takes them in the same way. Reads need none of this: `ForwardReads`.
 */
export class ForwardOut {
  readonly #site: ForwardSite;
  readonly #deliver: Deliver;
  readonly #streams: Map<GroupId, Stream> = new Map();
  #waiting: Map<number, Waiting> = new Map();
  readonly #reads: ForwardReads;
  #held = 0;
  #heldBytes = 0;
  /** Requests that were given here since the start of the process. */
  taken = 0;

  /** `requeue`: takes reads that have to be tried again, in their order. */
  constructor(site: ForwardSite, deliver: Deliver, requeue: Requeue) {
    this.#site = site;
    this.#deliver = deliver;
    this.#reads = new ForwardReads(site, deliver, requeue, (item, sign) => this.#hold(item, sign));
  }

  /** No more should be given here before something is answered. */
  get full(): boolean {
    return this.#held >= FORWARDS_INFLIGHT_MAX || this.#heldBytes >= HELD_BYTES_MAX;
  }

  /** Requests that have no answer yet. */
  get open(): number {
    return this.#held;
  }

  /** While writes of the group run in this node's session, none may take another way and overtake them. */
  busy(group: GroupId): boolean {
    return (this.#streams.get(group)?.writes.length ?? 0) > 0;
  }

  write(group: GroupId, request: Request, args: readonly Uint8Array[], bornMs: number): void {
    this.taken += 1;
    const stream = this.#stream(group);
    const write: Write = {
      request,
      args,
      bornMs,
      sequence: 0,
      attempts: [],
      uncertain: false,
      sentMs: 0,
      answered: false,
    };
    this.#hold(write, 1);
    stream.writes.push(write);
    this.#pump(stream);
  }

  read(group: GroupId, target: NodeId, request: Request, args: readonly Uint8Array[], bornMs: number): void {
    this.taken += 1;
    this.#reads.send(group, target, request, args, bornMs);
  }

  onAnswer(answer: Answer): void {
    if (this.#reads.onAnswer(answer)) return;
    const waiting = this.#waiting.get(answer.id);
    if (waiting?.kind === "open") return this.#onOpened(waiting.stream, answer);
    if (waiting === undefined) return;
    this.#waiting.delete(answer.id);
    this.#onWritten(waiting.stream, waiting.write, answer);
  }

  /** Once a pass. */
  returnGivenBack(): void {
    this.#reads.returnGivenBack();
  }

  /** The group's leader changed, or a link came or went. */
  retarget(group: GroupId): void {
    this.#reads.retarget(group);
    const stream = this.#streams.get(group);
    if (stream === undefined) return;
    if (stream.target !== this.#site.hints.reachableLeader(group)) this.#rewind(stream);
    this.#pump(stream);
  }

  /** The link to a node is gone: its answers may never come. */
  onLinkDown(node: NodeId): void {
    for (const stream of this.#streams.values()) if (stream.target === node) this.#rewind(stream);
    this.#reads.onLinkDown(node);
  }

  tick(): void {
    const now = this.#site.env.monotonicMs();
    for (const stream of this.#streams.values()) {
      this.#expire(stream, now);
      // Sent again, they do no harm.
      if (isLost(stream, now)) this.#rewind(stream);
      this.retarget(stream.group);
    }
    this.#reads.tick();
    // A table in which all comes and goes is made anew now and then (docs/inside/speed.md).
    this.#waiting = new Map(this.#waiting);
  }

  #hold(item: Rerouted, sign: 1 | -1): void {
    this.#held += sign;
    for (const arg of item.args) this.#heldBytes += sign * arg.length;
  }

  // --- streams of writes

  #stream(group: GroupId): Stream {
    let stream = this.#streams.get(group);
    if (stream === undefined) {
      stream = {
        group,
        session: 0,
        openingId: 0,
        opening: false,
        nextSequence: 1,
        writes: [],
        sent: 0,
        target: undefined,
        activeMs: 0,
        answeredSentMs: 0,
      };
      this.#streams.set(group, stream);
    }
    return stream;
  }

  /** Sends what may be sent: a session first, then writes in order within the session's window. */
  #pump(stream: Stream): void {
    if (stream.sent >= stream.writes.length || stream.opening) return;
    if (stream.target === undefined) stream.target = this.#site.hints.reachableLeader(stream.group);
    const target = stream.target;
    if (target === undefined) return;
    if (stream.session === 0) return this.#open(stream, target);
    const window = Math.min(stream.writes.length, SESSION_REPLIES_MAX / 2);
    const ackedBelow = this.#ackedBelow(stream);
    while (stream.sent < window) {
      const write = stream.writes[stream.sent] as Write;
      stream.sent += 1;
      if (!write.answered) this.#send(stream, write, target, ackedBelow);
    }
  }

  #send(stream: Stream, write: Write, target: NodeId, ackedBelow: number): void {
    if (write.sequence === 0) {
      write.sequence = stream.nextSequence;
      stream.nextSequence += 1;
    }
    const id = this.#site.numbers.next();
    write.attempts = write.attempts.length === 0 ? [id] : [...write.attempts, id];
    this.#waiting.set(id, { kind: "write", stream, write });
    write.sentMs = this.#site.env.monotonicMs();
    stream.activeMs = write.sentMs;
    const origin: CommandOrigin = { session: stream.session, sequence: write.sequence, ackedBelow };
    const { opcode } = write.request.spec;
    const { slot, traced } = write.request;
    this.#deliver(target, { id, group: stream.group, opcode, slot, origin, args: write.args, traced });
  }

  #ackedBelow(stream: Stream): number {
    const first = stream.writes.find((write) => !write.answered && write.sequence !== 0);
    return first === undefined ? stream.nextSequence : first.sequence;
  }

  #open(stream: Stream, target: NodeId): void {
    if (stream.openingId === 0) stream.openingId = this.#site.numbers.next();
    const id = stream.openingId;
    stream.opening = true;
    this.#waiting.set(id, { kind: "open", stream });
    stream.activeMs = this.#site.env.monotonicMs();
    const opcode = Opcode.sessionOpen;
    this.#deliver(target, { id, group: stream.group, opcode, slot: NO_SLOT, origin: undefined, args: [] });
  }

  #onOpened(stream: Stream, answer: Answer): void {
    stream.opening = false;
    if (answer.reply?.type === "integer") {
      this.#waiting.delete(answer.id);
      stream.openingId = 0;
      stream.session = Number(answer.reply.value);
      stream.nextSequence = 1;
      this.#pump(stream);
    } else {
      // Perhaps of a former leader that woke up: the one that was asked since may still open it.
      stream.target = undefined;
    }
  }

  #onWritten(stream: Stream, write: Write, answer: Answer): void {
    stream.activeMs = this.#site.env.monotonicMs();
    const { reply } = answer;
    const error = reply?.type === "error" ? reply.kind : undefined;
    if (reply !== undefined && !UNDECIDED.has(error)) {
      stream.answeredSentMs = Math.max(stream.answeredSentMs, write.sentMs);
      this.#answer(stream, write, error === SESSION_ERROR.acknowledged ? INDETERMINATE : reply);
      return this.#pump(stream);
    }
    const youngest = write.attempts.at(-1) === answer.id;
    write.attempts = write.attempts.filter((id) => id !== answer.id);
    if (error === INDETERMINATE.kind) {
      mark("forward: outcome asked for again");
      write.uncertain = true;
    }
    // Of an earlier attempt it is not the last word: a later one is under way.
    if (!youngest) return;
    if (error !== SESSION_ERROR.unknown) return this.#rewind(stream);
    if (!mayTakeEffect(write)) this.#forgetFrom(stream, write);
    this.#abandon(stream);
  }

  #answer(stream: Stream, write: Write, reply: Reply): void {
    write.answered = true;
    this.#hold(write, -1);
    for (const id of write.attempts) this.#waiting.delete(id);
    while (stream.writes[0]?.answered === true) {
      stream.writes.shift();
      if (stream.sent > 0) stream.sent -= 1;
    }
    write.request.complete(reply);
  }

  /** Unanswered writes are sent again, from the first, to whoever leads then. */
  #rewind(stream: Stream): void {
    if (stream.sent > 0) mark("forward: unanswered writes sent again");
    stream.opening = false;
    stream.sent = 0;
    stream.target = undefined;
  }

  /** A session takes its writes in order: one that it is gone without having taken, and those behind it, never run in it. */
  #forgetFrom(stream: Stream, first: Write): void {
    for (const write of stream.writes.slice(stream.writes.indexOf(first))) {
      for (const id of write.attempts) this.#waiting.delete(id);
      write.attempts = [];
      write.uncertain = false;
    }
  }

  /** The session is lost. Writes that may have run in it have an unknown outcome; the others begin in a new one. */
  #abandon(stream: Stream): void {
    mark("forward: session abandoned");
    const uncertain = stream.writes.filter((write) => !write.answered && mayTakeEffect(write));
    stream.writes = stream.writes.filter((write) => !write.answered && !mayTakeEffect(write));
    for (const write of stream.writes) write.sequence = 0;
    stream.session = 0;
    this.#rewind(stream);
    for (const write of uncertain) this.#answer(stream, write, INDETERMINATE);
    this.#pump(stream);
  }

  /** The oldest write decides: those behind it can not be answered before it. */
  #expire(stream: Stream, now: number): void {
    const first = stream.writes.find((write) => !write.answered);
    if (first === undefined) return;
    if (mayTakeEffect(first)) {
      if (now - first.bornMs >= REQUEST_MS_MAX) this.#abandon(stream);
      return;
    }
    const leaderless = this.#site.hints.reachableLeader(stream.group) === undefined;
    const bornBefore = now - (leaderless ? LEADERLESS_HOLD_MS : REQUEST_MS_MAX);
    if (first.bornMs > bornBefore) return;
    mark("forward: write expired unsent");
    const expired = stream.writes.filter(
      (write) => !write.answered && !mayTakeEffect(write) && write.bornMs <= bornBefore,
    );
    for (const write of expired) {
      write.answered = true;
      this.#hold(write, -1);
    }
    // They leave the numbering, so the session can not go on.
    this.#abandon(stream);
    for (const write of expired) write.request.complete(leaderless ? NO_LEADER : NOT_TAKEN);
  }
}

/** Links lose messages: nothing is heard, or writes that were sent much later have their answers. */
function isLost({ sent, opening, writes, activeMs, answeredSentMs }: Stream, nowMs: number): boolean {
  const oldest = sent > 0 ? writes[0] : undefined;
  if (oldest === undefined && !opening) return false;
  if (nowMs - activeMs >= FORWARD_RETRY_MS) return true;
  return oldest !== undefined && answeredSentMs - oldest.sentMs >= FORWARD_OVERTAKEN_MS;
}
