import type { GroupId } from "../../base/index.ts";
import { GROUP_SILENCE_MS_MAX, MISSING_MS_MAX } from "./receiver.ts";

const MIB = 1024 * 1024;
/** The memory for the recent messages of all groups of a node. It has room for the largest message. */
const RECENT_BYTES_MAX: number = 16 * MIB;
/** A running node has received a message or closed its subscribers by then. */
const RECENT_MS_MAX: number = GROUP_SILENCE_MS_MAX + MISSING_MS_MAX;
const OVERHEAD_BYTES = 320;

interface RecentMessage {
  readonly group: GroupId;
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly addedMs: number;
  next: RecentMessage | undefined;
}

/** The encoded messages that this node's replicas have applied last, oldest first. Any replica may be the next leader. */
export class RecentMessages {
  #first: RecentMessage | undefined;
  #last: RecentMessage | undefined;
  #bytes = 0;
  #nowMs = 0;

  add(group: GroupId, number: number, bytes: Uint8Array): void {
    const message = { group, number, bytes, addedMs: this.#nowMs, next: undefined };
    if (this.#last === undefined) this.#first = message;
    else this.#last.next = message;
    this.#last = message;
    this.#bytes += bytes.length + OVERHEAD_BYTES;
    while (this.#bytes > RECENT_BYTES_MAX) this.#dropFirst();
  }

  /** Returns the group's consecutive messages from `number` on, up to the one that reaches `bytesMax`. */
  from(group: GroupId, number: number, bytesMax: number): Uint8Array[] {
    const found: Uint8Array[] = [];
    let bytes = 0;
    for (let message = this.#first; message !== undefined && bytes < bytesMax; message = message.next) {
      if (message.group !== group || message.number !== number + found.length) continue;
      found.push(message.bytes);
      bytes += message.bytes.length;
    }
    return found;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    while (this.#first !== undefined && nowMs - this.#first.addedMs > RECENT_MS_MAX) this.#dropFirst();
  }

  #dropFirst(): void {
    const { bytes, next } = this.#first as RecentMessage;
    this.#bytes -= bytes.length + OVERHEAD_BYTES;
    this.#first = next;
    if (next === undefined) this.#last = undefined;
  }
}
