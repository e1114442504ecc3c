import { coverageProbe, type GroupId, type NodeId } from "../../../base/index.ts";
import {
  type EventPosition,
  eventClassesOf,
  isBefore,
  type KeyEvent,
  nextEventPosition,
} from "../../../execution/commands/index.ts";
import { BOOTSTRAP } from "../../../raft/index.ts";
import type { CurrentMap } from "../../../replication/cluster/index.ts";
import type { EventRange, ShardEvents } from "../../../replication/messages/index.ts";
import { MISSING_MS_MAX } from "../receiver.ts";
import type { EventSubscribers } from "./types.ts";

/** A leader may record with the previous setting for this long after this node has learned of a change. */
const OLD_SETTING_MS_MAX = 3_000;

interface EventReceiverDependencies {
  readonly map: CurrentMap;
  setting(): string;
  subscribers(): EventSubscribers;
  /** Closes the subscribers of ordinary channels too. */
  closeAllSubscribers(why: string): void;
  publish(setting: string, events: readonly KeyEvent[]): void;
  askForResend(from: NodeId, group: GroupId, position: EventPosition): void;
}

interface Source {
  /** All events before this position have been delivered or given up. */
  delivered: EventPosition;
  /** The log is known to reach this position. */
  known: EventPosition;
  /** When the source last had nothing missing, or made progress. */
  progressMs: number;
  /** The sender had notifications on in the last message that was delivered, or in a later one. */
  isOn: boolean;
  /** The shard has no slots, and all that it had applied when it lost them has arrived. */
  isDrained: boolean;
}

/**
 * Delivers each shard's events in the order of its log, and closes their subscribers if one is lost. A silent leader is
 * noticed by `MessageReceiver`, whose reports follow those of the events on each link.
 */
export class EventReceiver {
  readonly #deps: EventReceiverDependencies;
  readonly #sources = new Map<GroupId, Source>();
  #nowMs = 0;
  #settingChangedMs: number = Number.NEGATIVE_INFINITY;

  constructor(deps: EventReceiverDependencies) {
    this.#deps = deps;
  }

  receive(from: NodeId, message: ShardEvents): void {
    const isOn = eventClassesOf(message.setting) !== "";
    for (const range of message.ranges) {
      const source = this.#sources.get(range.group) ?? this.#addSource(range, isOn);
      source.isOn ||= isOn;
      if (isBefore(source.delivered, range.from)) this.onGap(from, source, range);
      if (isBefore(source.delivered, range.from)) continue;
      source.isOn = isOn;
      this.#deliver(source, range, message);
    }
  }

  onGap(from: NodeId, source: Source, range: EventRange): void {
    if (range.isFinal) coverageProbe("notifications: missing events are no longer kept");
    if (range.isFinal || this.#deps.subscribers().isEmpty)
      return this.giveUp(source, range.from, "a shard's leader no longer has the events that this node lacks");
    const isNew = !isBefore(source.delivered, source.known);
    if (isNew) source.progressMs = this.#nowMs;
    if (isBefore(source.known, range.to)) source.known = range.to;
    // A request is in flight if the gap is not new. Each report repeats it, in case it was lost.
    if (isNew || range.runs.length === 0) this.#deps.askForResend(from, range.group, source.delivered);
  }

  #deliver(source: Source, range: EventRange, message: ShardEvents): void {
    const { delivered } = source;
    if (isBefore(delivered, range.to)) {
      if (this.#hasOldSetting(message, range, delivered))
        this.#deps.subscribers().closeAll("a shard's leader has not followed the change of notify-keyspace-events");
      this.#advance(source, range.to);
      for (const { at, events } of range.runs) {
        if (at.index < delivered.index) continue;
        const repeated = at.index === delivered.index ? delivered.offset - at.offset : 0;
        this.#deps.publish(message.setting, repeated > 0 ? events.slice(repeated) : events);
      }
    }
    source.isDrained ||= message.mapVersion >= this.#deps.map.current.version && this.#isSlotless(range.group);
  }

  /** A sender with a newer map may know a setting that this node does not know yet. */
  #hasOldSetting({ setting, mapVersion }: ShardEvents, { settingSince }: EventRange, from: EventPosition): boolean {
    const own = this.#deps.setting();
    if (setting === own && !isBefore(from, settingSince)) return false;
    const isDue = this.#nowMs - this.#settingChangedMs > OLD_SETTING_MS_MAX;
    return isDue && eventClassesOf(own) !== "" && mapVersion <= this.#deps.map.current.version;
  }

  onSettingChanged(): void {
    this.#settingChangedMs = this.#nowMs;
  }

  /** `nowMs` does not count a stall of this process. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const source of this.#sources.values()) {
      if (!isBefore(source.delivered, source.known) || nowMs - source.progressMs < MISSING_MS_MAX) continue;
      this.giveUp(source, source.known, "the keyspace events of a shard have not arrived");
    }
  }

  /** A shard is removed minutes after it has lost its slots. A node that was paused meanwhile cannot ask it any more. */
  onGroupsChanged(before: readonly GroupId[], groups: readonly GroupId[]): void {
    for (const group of before) {
      const source = this.#sources.get(group);
      if (source === undefined) continue;
      if (groups.includes(group)) source.isDrained &&= this.#isSlotless(group);
      else {
        this.#sources.delete(group);
        if (!source.isDrained) this.#deps.closeAllSubscribers("a shard was removed before its last messages arrived");
      }
    }
  }

  giveUp(source: Source, upTo: EventPosition, why: string): void {
    this.#advance(source, upTo);
    if (source.isOn || eventClassesOf(this.#deps.setting()) !== "") this.#deps.subscribers().closeAll(why);
  }

  #advance(source: Source, to: EventPosition): void {
    source.delivered = to;
    if (isBefore(source.known, to)) source.known = to;
    source.progressMs = this.#nowMs;
  }

  /** Earlier events are not fetched for a new source, because most are older than this node's subscribers. */
  #addSource({ group, from }: EventRange, isOn: boolean): Source {
    const first = nextEventPosition({ index: BOOTSTRAP.index, commandsApplied: 0 });
    const source = { delivered: first, known: first, progressMs: this.#nowMs, isOn, isDrained: false };
    this.#sources.set(group, source);
    if (isBefore(first, from)) this.giveUp(source, from, "the subscribers came before this node heard from a shard");
    return source;
  }

  #isSlotless(group: GroupId): boolean {
    return this.#deps.map.current.slotlessShards?.some((shard) => shard.group === group) === true;
  }
}
