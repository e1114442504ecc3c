/** The messages with which nodes make sure that subscribers miss no keyspace event (docs/inside/notifications.md). */

import { type ByteReader, ByteWriter, type GroupId, groupId, latin1, latin1Bytes } from "../../base/index.ts";
import type { EventPosition, KeyEvent } from "../../execution/commands/index.ts";
import { readKeyEvents, writeKeyEvents } from "../../execution/state-machine/index.ts";
import { MessageTag } from "./tags.ts";

/** Consecutive events of one command. */
export interface EventRun {
  readonly at: EventPosition;
  readonly events: readonly KeyEvent[];
}

/** All events of a group from `from` up to, but excluding, `to`. Without runs, it only says how far the log has got. */
export interface EventRange {
  readonly group: GroupId;
  readonly from: EventPosition;
  readonly to: EventPosition;
  /** The sender recorded what lies before this position with another setting. */
  readonly settingSince: EventPosition;
  /** The sender cannot resend what the receiver has asked for, up to `from`. */
  readonly isFinal: boolean;
  readonly runs: readonly EventRun[];
}

export interface ShardEvents {
  readonly tag: typeof MessageTag.shardEvents;
  /** The sender's `notify-keyspace-events`, and the version of its cluster map. */
  readonly setting: string;
  readonly mapVersion: number;
  readonly ranges: readonly EventRange[];
}

/** Events that are in no log. Without events, it only says which number the last message had. */
export interface ReadEvents {
  readonly tag: typeof MessageTag.readEvents;
  readonly setting: string;
  /** The sender's process counts its messages with events from 1. */
  readonly number: number;
  readonly events: readonly KeyEvent[];
}

/** The newest `notify-keyspace-events` that the sender knows, and the version of a cluster map that has it. */
export interface SettingNotice {
  readonly tag: typeof MessageTag.eventSetting;
  readonly setting: string;
  readonly mapVersion: number;
}

export type KeyEventMessage =
  | SettingNotice
  | ShardEvents
  | ReadEvents
  /** Asks for the group's events from this position on. */
  | { readonly tag: typeof MessageTag.resendEvents; readonly group: GroupId; readonly from: EventPosition };

export const isKeyEventTag = (tag: number): tag is KeyEventMessage["tag"] =>
  tag >= MessageTag.shardEvents && tag <= MessageTag.eventSetting;

export function encodeKeyEventMessage(message: KeyEventMessage): Uint8Array {
  const out = new ByteWriter();
  out.u8(message.tag);
  if (message.tag === MessageTag.resendEvents) {
    out.u32(message.group);
    writePosition(out, message.from);
    return out.view();
  }
  out.u8(message.setting.length);
  out.bytes(latin1Bytes(message.setting));
  if (message.tag === MessageTag.readEvents) {
    out.u64(message.number);
    writeKeyEvents(out, message.events);
  } else if (message.tag === MessageTag.eventSetting) out.u64(message.mapVersion);
  else {
    out.u64(message.mapVersion);
    out.u32(message.ranges.length);
    for (const range of message.ranges) writeRange(out, range);
  }
  return out.view();
}

/** The keys of events are views of the input. */
export function decodeKeyEventMessage(tag: KeyEventMessage["tag"], input: ByteReader): KeyEventMessage {
  if (tag === MessageTag.resendEvents) return { tag, group: groupId(input.u32()), from: readPosition(input) };
  const setting = latin1(input.take(input.u8()));
  if (tag === MessageTag.readEvents) return { tag, setting, number: input.u64(), events: readKeyEvents(input) };
  const mapVersion = input.u64();
  if (tag === MessageTag.eventSetting) return { tag, setting, mapVersion };
  const ranges: EventRange[] = [];
  for (let left = input.u32(); left > 0; left -= 1) ranges.push(readRange(input));
  return { tag, setting, mapVersion, ranges };
}

function writePosition(out: ByteWriter, { index, offset }: EventPosition): void {
  out.u64(index);
  out.u64(offset);
}

const readPosition = (input: ByteReader): EventPosition => ({ index: input.u64(), offset: input.u64() });

function writeRange(out: ByteWriter, { group, from, to, settingSince, isFinal, runs }: EventRange): void {
  out.u32(group);
  for (const position of [from, to, settingSince]) writePosition(out, position);
  out.u8(isFinal ? 1 : 0);
  out.u32(runs.length);
  for (const { at, events } of runs) {
    writePosition(out, at);
    writeKeyEvents(out, events);
  }
}

function readRange(input: ByteReader): EventRange {
  const group = groupId(input.u32());
  const [from, to, settingSince] = [readPosition(input), readPosition(input), readPosition(input)];
  const isFinal = input.u8() === 1;
  const runs: EventRun[] = [];
  for (let left = input.u32(); left > 0; left -= 1)
    runs.push({ at: readPosition(input), events: readKeyEvents(input) });
  return { group, from, to, settingSince, isFinal, runs };
}
