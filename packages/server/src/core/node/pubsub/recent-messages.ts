import type { GroupId } from "../../base/index.ts";
import { MIB } from "../../base/index.ts";
import { GROUP_SILENCE_MS_MAX, MISSING_MS_MAX } from "./receiver.ts";

/** The memory for the recent messages of all groups of a node. It has room for the largest message. */
const RECENT_BYTES_MAX: number = 16 * MIB;
/** A running node has received a message or closed its subscribers by then. */
const RECENT_MS_MAX: number = GROUP_SILENCE_MS_MAX + MISSING_MS_MAX;
const OVERHEAD_BYTES = 320;
const EVICTED_BYTES = 64 * 1024;

interface RecentMessage<Label> {
  readonly label: Label;
  readonly bytes: Uint8Array;
  readonly addedMs: number;
  next: RecentMessage<Label> | undefined;
}

/** One group's messages, oldest first. It is never empty. */
interface Queue<Label> {
  first: RecentMessage<Label>;
  last: RecentMessage<Label>;
  bytes: number;
}

/**
 * The encoded messages that this node's replicas have applied last. Any replica may be the next leader. The group with
 * the most bytes loses its oldest first, so a busy group does not evict those that a quiet one needs after its election.
 * A label says where a message belongs in its group's sequence.
 */
export class RecentMessages<Label> {
  readonly #queues: Map<GroupId, Queue<Label>> = new Map();
  #bytes = 0;
  #nowMs = 0;

  add(group: GroupId, label: Label, bytes: Uint8Array): void {
    const message = { label, bytes, addedMs: this.#nowMs, next: undefined };
    const size = bytes.length + OVERHEAD_BYTES;
    const queue = this.#queues.get(group);
    if (queue === undefined) this.#queues.set(group, { first: message, last: message, bytes: size });
    else {
      queue.last.next = message;
      queue.last = message;
      queue.bytes += size;
    }
    this.#bytes += size;
    while (this.#bytes > RECENT_BYTES_MAX) this.#evictFromLargest();
  }

  /** Returns the group's messages that are wanted, up to the one that reaches `bytesMax`. */
  matching(
    group: GroupId,
    isWanted: (label: Label, found: number) => boolean,
    bytesMax: number,
  ): Pick<RecentMessage<Label>, "label" | "bytes">[] {
    const found: RecentMessage<Label>[] = [];
    let bytes = 0;
    for (
      let message = this.#queues.get(group)?.first;
      message !== undefined && bytes < bytesMax;
      message = message.next
    ) {
      if (!isWanted(message.label, found.length)) continue;
      found.push(message);
      bytes += message.bytes.length;
    }
    return found;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const [group, queue] of this.#queues)
      while (queue.bytes > 0 && nowMs - queue.first.addedMs > RECENT_MS_MAX) this.#dropFirst(group, queue);
  }

  /** It frees EVICTED_BYTES at a time if it can, so that the search for the largest queue is rare. */
  #evictFromLargest(): void {
    const [group, queue] = [...this.#queues].reduce((most, each) => (each[1].bytes > most[1].bytes ? each : most));
    const untilBytes = queue.bytes - EVICTED_BYTES;
    do this.#dropFirst(group, queue);
    while (queue.bytes > untilBytes && queue.first !== queue.last);
  }

  #dropFirst(group: GroupId, queue: Queue<Label>): void {
    const { bytes, next } = queue.first;
    this.#bytes -= bytes.length + OVERHEAD_BYTES;
    queue.bytes -= bytes.length + OVERHEAD_BYTES;
    if (next === undefined) this.#queues.delete(group);
    else queue.first = next;
  }
}
