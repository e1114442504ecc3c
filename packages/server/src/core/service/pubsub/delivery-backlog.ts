import { KIB, MIB } from "../../base/index.ts";
import { SlicedTasks, SOCKET_WORK_BYTES, type Task } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { MessageRun, merged } from "./message-run.ts";
import { type Audience, type Inbox, mayReceive, type Receiver } from "./subscriber.ts";

/** The limit of the backlog's memory, if half of the budget for output is as much. */
const DELIVERY_BACKLOG_BYTES_MAX: number = 256 * MIB;
/** The node is behind if the backlog takes this much memory, */
const BEHIND_BYTES: number = 4 * MIB;
/** or if this much is left to write to all sockets together, which takes some tenths of a second. */
export const BEHIND_OUTPUT_BYTES: number = 256 * MIB;
/** A batch takes no more messages at this size. */
const BATCH_BYTES: number = 256 * KIB;
/** A round takes no more batches at this size, so that a receiver has time to read before the next one. */
const ROUND_BYTES: number = 1 * MIB;
/** The memory of a run, and of each message in it, in addition to the encoded bytes. */
const RUN_BYTES = 768;
const MESSAGE_BYTES = 16;
/** A message bypasses the backlog if, at this cost per receiver, it costs no more than a read without admission. */
const RECEIVER_WORK_BYTES: number = 4 * KIB;
/** The cost of finding that a receiver has had its messages. */
const SKIP_WORK_BYTES = 64;

interface Batch {
  /** An audience has one run for the keyspace notifications of each database, and one for all other messages. */
  readonly runs: Map<Audience, Map<number | undefined, MessageRun>>;
  messages: number;
  /** The memory of the runs, and their size multiplied by their receivers. */
  bytes: number;
  outputBytes: number;
}

/**
 * The messages that this node has accepted for many receivers, and not yet given to all of them. Adding a message takes
 * the same time however many receivers it has. The messages are delivered in *rounds*, which run in time slices and write
 * once to each receiver's socket.
 *
 * The backlog is a sequence of numbered batches, and each receiver has a position in it. A receiver *catches up* before
 * it joins or leaves an audience. It therefore gets exactly the messages that were added while it was a member.
 */
export class DeliveryBacklog {
  /** The memory of the messages. */
  bytes = 0;
  /** The number of receivers that were closed because the backlog was full, since the start of the process. */
  closed = 0;
  /** The number of messages that have left the node behind, since the start of the process. */
  lateMessages = 0;
  readonly #node: Pick<NodeApi, "admission" | "warnRateLimited">;
  readonly #tasks: SlicedTasks;
  readonly #bytesMax: number;
  readonly #roundListeners: (() => void)[] = [];
  readonly #batches: Batch[] = [];
  /** The number of the oldest batch. */
  #first = 0;
  /** The newest batch, as long as it takes messages. No receiver has had any of them. */
  #open: Batch | undefined;
  #outputBytes = 0;

  constructor(node: Pick<NodeApi, "admission" | "warnRateLimited">, outputBytes: number, nowMs: () => number) {
    this.#node = node;
    this.#tasks = new SlicedTasks(node.admission, nowMs);
    this.#bytesMax = Math.min(DELIVERY_BACKLOG_BYTES_MAX, outputBytes / 2);
  }

  /** Whether publishers should wait. */
  get isBehind(): boolean {
    return this.bytes >= BEHIND_BYTES || this.#outputBytes >= BEHIND_OUTPUT_BYTES;
  }

  get isHalfFull(): boolean {
    return 2 * this.bytes >= this.#bytesMax;
  }

  onRoundEnd(listener: () => void): void {
    this.#roundListeners.push(listener);
  }

  join(receiver: Receiver, audience: Audience): void {
    receiver.catchUp();
    receiver.inbox ??= { audiences: new Set(), next: this.#end - (this.#open === undefined ? 0 : 1) };
    if (this.#open?.runs.has(audience) === true) {
      this.#open = undefined;
      receiver.inbox.next = this.#end;
    }
    receiver.inbox.audiences.add(audience);
    audience.members.add(receiver);
  }

  leave(receiver: Receiver, audience: Audience): void {
    receiver.catchUp();
    receiver.inbox?.audiences.delete(audience);
    audience.members.delete(receiver);
  }

  /** Whether the caller may give a message to the members at once, because they are few and none is owed an earlier one. */
  mayBypass({ members }: Audience): boolean {
    if (members.size * RECEIVER_WORK_BYTES > this.#node.admission.limits.freeReadBytes) return false;
    if (this.#batches.length === 0) return true;
    for (const { inbox } of members) if (this.#skipToOwed(inbox as Inbox, this.#end).length > 0) return false;
    return true;
  }

  /** Copies the message. In RESP3, an array is sent as a push. See `mayReceive` for the database. */
  add(audience: Audience, message: Reply, database?: number): void {
    if (this.bytes >= this.#bytesMax) this.#closeLargestAudiences();
    if (audience.members.size === 0) return;
    const batch = this.#open ?? this.#openBatch();
    const runs = batch.runs.get(audience) ?? new Map<number | undefined, MessageRun>();
    let run = runs.get(database);
    const overheadBytes = MESSAGE_BYTES + (run === undefined ? RUN_BYTES : 0);
    if (run === undefined) {
      run = new MessageRun();
      batch.runs.set(audience, runs.set(database, run));
    }
    const length = run.add(message, batch.messages);
    batch.messages += 1;
    this.#count(batch, length + overheadBytes, length * audience.members.size);
    if (this.isBehind) this.lateMessages += 1;
    if (batch.bytes >= BATCH_BYTES) this.#open = undefined;
    if (this.#tasks.isEmpty) this.#tasks.add(this.#deliverAll());
  }

  /** Gives the receiver all messages that it is owed, and returns their size. The caller writes them to the socket. */
  catchUp(receiver: Receiver): number {
    return this.#batches.length === 0 ? 0 : this.deliver(receiver, this.#end);
  }

  /** Gives the receiver its messages in the batches before the number `until`, and returns their size. */
  deliver(receiver: Receiver, until: number): number {
    const inbox = receiver.inbox as Inbox;
    let bytes = 0;
    for (let owed = this.#skipToOwed(inbox, until); owed.length > 0; owed = this.#skipToOwed(inbox, until)) {
      const batch = this.#batches[inbox.next - this.#first] as Batch;
      if (batch === this.#open) this.#open = undefined;
      inbox.next += 1;
      const inOrder: MessageRun[] = [];
      for (const audience of owed) {
        for (const [database, run] of batch.runs.get(audience) ?? []) {
          if (!mayReceive(receiver, database)) continue;
          bytes += run.length;
          if (audience.overtakesReplies) receiver.append(run, true);
          else inOrder.push(run);
        }
      }
      if (inOrder.length > 0) receiver.append(merged(inOrder), false);
    }
    return bytes;
  }

  /** The number that the next batch will get. */
  get #end(): number {
    return this.#first + this.#batches.length;
  }

  /** Advances the inbox to the first batch before `until` that has messages for it, and returns their audiences. */
  #skipToOwed(inbox: Inbox, until: number): Audience[] {
    const owed: Audience[] = [];
    const { audiences } = inbox;
    for (inbox.next = Math.max(inbox.next, this.#first); inbox.next < until; inbox.next += 1) {
      const batch = this.#batches[inbox.next - this.#first] as Batch;
      const [fewer, more] = audiences.size <= batch.runs.size ? [audiences, batch.runs] : [batch.runs, audiences];
      for (const audience of fewer.keys()) if (more.has(audience)) owed.push(audience);
      if (owed.length > 0 || batch === this.#open) break;
    }
    return owed;
  }

  #openBatch(): Batch {
    this.#open = { runs: new Map(), messages: 0, bytes: 0, outputBytes: 0 };
    this.#batches.push(this.#open);
    return this.#open;
  }

  #count(batch: Batch, bytes: number, outputBytes: number): void {
    batch.bytes += bytes;
    batch.outputBytes += outputBytes;
    this.bytes += bytes;
    this.#outputBytes += outputBytes;
  }

  *#deliverAll(): Task {
    while (this.#batches.length > 0) {
      const round = this.#beginRound();
      const until = this.#first + round.length;
      for (const { members } of new Set(round.flatMap(({ runs }) => [...runs.keys()]))) {
        for (const receiver of members) {
          const bytes = (receiver.inbox as Inbox).next < until ? this.deliver(receiver, until) : 0;
          if (bytes > 0) receiver.writeOutput();
          yield bytes > 0 ? SOCKET_WORK_BYTES + bytes : SKIP_WORK_BYTES;
        }
      }
      for (const batch of this.#batches.splice(0, round.length)) this.#count(batch, -batch.bytes, -batch.outputBytes);
      this.#first = until;
      for (const listener of this.#roundListeners) listener();
    }
  }

  #beginRound(): Batch[] {
    const round: Batch[] = [];
    let bytes = 0;
    for (const batch of this.#batches) {
      if (bytes >= ROUND_BYTES) break;
      if (batch === this.#open) this.#open = undefined;
      round.push(batch);
      bytes += batch.bytes;
    }
    return round;
  }

  /**
   * Scripts, keyspace notifications and other nodes cannot be slowed without limit. If they fill the backlog, the node
   * gives up the messages that are the most work. It closes their receivers, which thus learn of the loss.
   */
  #closeLargestAudiences(): void {
    const work = new Map<Audience, number>();
    for (const { runs } of this.#batches) {
      for (const [audience, ofAudience] of runs)
        for (const { length } of ofAudience.values())
          work.set(audience, (work.get(audience) ?? 0) + length * audience.members.size);
    }
    const before = this.closed;
    // The messages of an audience without members go first, because that closes nobody.
    const order = (bytes: number): number => bytes || Number.MAX_SAFE_INTEGER;
    for (const [audience] of [...work].sort(([, one], [, other]) => order(other) - order(one))) {
      if (!this.isHalfFull) break;
      this.closed += audience.members.size;
      for (const receiver of audience.members) receiver.kill();
      for (const batch of this.#batches) this.#drop(batch, audience);
    }
    if (this.closed === before) return;
    const message = "subscribers were closed, because their messages arrive faster than this node can deliver them";
    this.#node.warnRateLimited("delivery backlog", message, { closed: this.closed - before, bytesMax: this.#bytesMax });
  }

  #drop(batch: Batch, audience: Audience): void {
    for (const run of batch.runs.get(audience)?.values() ?? [])
      this.#count(batch, -(RUN_BYTES + run.length + run.numbers.length * MESSAGE_BYTES), 0);
    batch.runs.delete(audience);
  }
}
