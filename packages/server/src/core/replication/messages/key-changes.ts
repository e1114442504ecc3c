/** The messages for keyspace notifications and for the invalidations of client-side caching. */

import {
  type ByteReader,
  ByteWriter,
  type DatabaseSet,
  latin1,
  latin1Bytes,
  SLOT_COUNT,
  type SlotRange,
} from "../../base/index.ts";
import type { KeyEvent } from "../../execution/commands/index.ts";
import { readKeyEvents, type WriterId, writeKeyEvents } from "../../execution/state-machine/index.ts";
import { MessageTag } from "./tags.ts";

export interface KeyEventBatch {
  /** K and E of `notify-keyspace-events`. */
  readonly onKeyspaceChannels: boolean;
  readonly onKeyeventChannels: boolean;
  readonly events: readonly KeyEvent[];
}

/**
 * A position in the stream of changed keys that a node sends. The node begins a new stream whenever the slots that it
 * leads, or its terms as their leader, change.
 */
export interface FeedPosition {
  readonly stream: number;
  /** The number of the stream's last `ChangeBatch`. */
  readonly sequence: number;
}

/** The answer to a poll. The sender also sends it unasked when it begins a new stream. */
export interface FeedStatus extends FeedPosition {
  /** The receiver's last poll, as a time on its own monotonic clock. */
  readonly polledMs: number;
  /** The slots whose changes the stream has. */
  readonly slots: readonly SlotRange[];
}

export interface ChangeBatch extends FeedPosition {
  /** Databases have been cleared or swapped. */
  readonly isAllChanged: boolean;
  /** The keys as Latin-1 text, each with its writer and the databases in which it has changed. 0.10.0 names none. */
  readonly keys: readonly (readonly [key: string, writer: WriterId, databases?: DatabaseSet])[];
}

export type KeyChangeMessage =
  | { readonly tag: typeof MessageTag.feedPoll; readonly polledMs: number }
  | { readonly tag: typeof MessageTag.feedStatus; readonly status: FeedStatus }
  | { readonly tag: typeof MessageTag.changes; readonly batch: ChangeBatch }
  | { readonly tag: typeof MessageTag.keyEvents; readonly events: KeyEventBatch };

export function encodeKeyChangeMessage(message: KeyChangeMessage): Uint8Array {
  const out = new ByteWriter();
  out.u8(message.tag);
  if (message.tag === MessageTag.feedPoll) out.u64(message.polledMs);
  else if (message.tag === MessageTag.feedStatus) writeStatus(out, message.status);
  else if (message.tag === MessageTag.changes) writeBatch(out, message.batch);
  else {
    const { onKeyspaceChannels, onKeyeventChannels, events } = message.events;
    out.u8((onKeyspaceChannels ? 1 : 0) | (onKeyeventChannels ? 2 : 0));
    writeKeyEvents(out, events);
  }
  return out.view();
}

/** The keys of events are views of the input. */
export function decodeKeyChangeMessage(tag: KeyChangeMessage["tag"], input: ByteReader): KeyChangeMessage {
  if (tag === MessageTag.feedPoll) return { tag, polledMs: input.u64() };
  if (tag === MessageTag.feedStatus) return { tag, status: readStatus(input) };
  if (tag === MessageTag.changes) return { tag, batch: readBatch(input) };
  const flags = input.u8();
  const channels = { onKeyspaceChannels: (flags & 1) !== 0, onKeyeventChannels: (flags & 2) !== 0 };
  return { tag, events: { ...channels, events: readKeyEvents(input) } };
}

function writeStatus(out: ByteWriter, { stream, sequence, polledMs, slots }: FeedStatus): void {
  out.u64(stream);
  out.u64(sequence);
  out.u64(polledMs);
  out.u32(slots.length);
  for (const { from, to } of slots) {
    out.u16(from);
    out.u16(to);
  }
}

function readStatus(input: ByteReader): FeedStatus {
  const [stream, sequence, polledMs] = [input.u64(), input.u64(), input.u64()];
  const slots: SlotRange[] = [];
  for (let left = input.u32(); left > 0; left -= 1) {
    const [from, to] = [input.u16(), input.u16()];
    if (from > to || to >= SLOT_COUNT) throw new RangeError(`a status with the slots from ${from} to ${to}`);
    slots.push({ from, to });
  }
  return { stream, sequence, polledMs, slots };
}

function writeBatch(out: ByteWriter, { stream, sequence, isAllChanged, keys }: ChangeBatch): void {
  out.u64(stream);
  out.u64(sequence);
  out.u8(isAllChanged ? 1 : 0);
  out.u32(keys.length);
  for (const [key, writer] of keys) {
    out.block(latin1Bytes(key));
    out.block(latin1Bytes(writer));
  }
  for (const [, , databases] of keys) if (databases !== undefined) out.u16(databases);
}

function readBatch(input: ByteReader): ChangeBatch {
  const [stream, sequence, isAllChanged] = [input.u64(), input.u64(), input.u8() !== 0];
  const keys: [string, WriterId, DatabaseSet?][] = [];
  for (let left = input.u32(); left > 0; left -= 1) keys.push([latin1(input.block()), latin1(input.block())]);
  if (input.remaining > 0) for (const change of keys) change[2] = input.u16();
  return { stream, sequence, isAllChanged, keys };
}

export const isKeyChangeTag = (tag: number): tag is KeyChangeMessage["tag"] =>
  tag === MessageTag.feedPoll ||
  tag === MessageTag.feedStatus ||
  tag === MessageTag.changes ||
  tag === MessageTag.keyEvents;
