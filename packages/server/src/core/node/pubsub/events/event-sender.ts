import { coverageProbe, type GroupId, type NodeId } from "../../../base/index.ts";
import {
  type EventPlace,
  type EventPosition,
  isBefore,
  type KeyEvent,
  nextEventPosition,
  positionAfter,
} from "../../../execution/commands/index.ts";
import {
  type EventRange,
  type EventRun,
  encodeKeyEventMessage,
  type ShardEvents,
} from "../../../replication/messages/index.ts";
import type { Replica } from "../../../replication/replica/index.ts";
import { RecentMessages } from "../recent-messages.ts";
import { isCurrentLeader } from "../shard-sender.ts";
import { EVENTS_MESSAGE_BYTES_TARGET, EVENTS_QUEUE_BYTES_MAX, eventBytesOf } from "./types.ts";

/** One resend fills at most half of the room that events have in a link's queue. The receiver then asks for the rest. */
const RESEND_BYTES_MAX: number = EVENTS_QUEUE_BYTES_MAX / 2;
const NEVER_CHANGED: EventPosition = { index: 0, offset: 0 };

interface EventSenderDependencies {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** Returns a message with these ranges, and with the node's present setting. */
  messageOf(ranges: readonly EventRange[]): ShardEvents;
  /** These two reach this node too. */
  send(to: NodeId, bytes: Uint8Array): void;
  sendToAll(message: ShardEvents, bytes: Uint8Array): void;
  queuedBytes(to: NodeId): number;
}

/** A range of one group that still grows. */
interface Draft extends EventRange {
  to: EventPosition;
  readonly runs: EventRun[];
  bytes: number;
  /** A follower only keeps its events. */
  isToBeSent: boolean;
}

/**
 * Keeps the recent events of all replicas of this node, because any of them may be the next leader. It sends those of the
 * leaders, says how far each of their groups has got, and resends on request.
 */
export class EventSender {
  readonly #deps: EventSenderDependencies;
  readonly #recent = new RecentMessages<Pick<EventRange, "from" | "to">>();
  /** The drafts of this iteration in order, and the last one of each group. */
  #drafts: Draft[] = [];
  readonly #lastDrafts = new Map<GroupId, Draft>();
  readonly #settingSince = new Map<GroupId, EventPosition>();

  constructor(deps: EventSenderDependencies) {
    this.#deps = deps;
  }

  get hasDrafts(): boolean {
    return this.#drafts.length > 0;
  }

  add(events: readonly KeyEvent[], { group, from, at, isProposer }: EventPlace): void {
    const replica = this.#deps.replicas.get(group);
    const isToBeSent = isProposer || (replica !== undefined && isCurrentLeader(replica));
    for (let first = 0; first < events.length; ) {
      const start = positionAfter(at, first);
      const draft = this.#draftFrom(group, first === 0 ? from : start);
      let end = first;
      for (; end < events.length && draft.bytes < EVENTS_MESSAGE_BYTES_TARGET; end += 1)
        draft.bytes += eventBytesOf(events[end] as KeyEvent);
      draft.runs.push({ at: start, events: end - first === events.length ? events : events.slice(first, end) });
      draft.to = positionAfter(at, end);
      draft.isToBeSent ||= isToBeSent;
      first = end;
    }
  }

  /** A replica that has installed a snapshot does not continue where its last draft ends. */
  #draftFrom(group: GroupId, from: EventPosition): Draft {
    const last = this.#lastDrafts.get(group);
    if (last !== undefined && last.bytes < EVENTS_MESSAGE_BYTES_TARGET && !isBefore(last.to, from)) return last;
    const draft = { ...this.#emptyRange(group, from, from), runs: [], bytes: 0, isToBeSent: false };
    this.#drafts.push(draft);
    this.#lastDrafts.set(group, draft);
    return draft;
  }

  /** All drafts are kept before any is sent, because this node's own receiver may ask for a resend at once. */
  sendDrafts(): void {
    if (!this.hasDrafts) return;
    const toBeSent: [ShardEvents, Uint8Array][] = [];
    for (const draft of this.#drafts) {
      const message = this.#deps.messageOf([draft]);
      // The encoder's buffer may be twice as large as the message, which the limit of the recent ones would not count.
      const bytes = encodeKeyEventMessage(message).slice();
      this.#recent.add(draft.group, { from: draft.from, to: draft.to }, bytes);
      if (draft.isToBeSent) toBeSent.push([message, bytes]);
    }
    this.#drafts = [];
    this.#lastDrafts.clear();
    for (const [message, bytes] of toBeSent) this.#deps.sendToAll(message, bytes);
  }

  /** Call this just before the node's setting changes. */
  endSetting(): void {
    this.sendDrafts();
    this.#settingSince.clear();
    for (const { group, stateMachine } of this.#deps.replicas.values())
      if (stateMachine.eventsEnd !== undefined) this.#settingSince.set(group, nextEventPosition(stateMachine.applied));
  }

  /** Reports how far each group that this node leads has got. */
  report(nodes: readonly NodeId[]): void {
    this.sendDrafts();
    const leaders = [...this.#deps.replicas.values()].filter(isCurrentLeader);
    const ranges = leaders.flatMap((replica) => this.#positionOf(replica) ?? []);
    if (ranges.length === 0) return;
    const bytes = encodeKeyEventMessage(this.#deps.messageOf(ranges));
    for (const node of nodes) this.#deps.send(node, bytes);
  }

  /** A request that cannot be served now is ignored. The receiver repeats it after the next report. */
  resend(to: NodeId, group: GroupId, from: EventPosition): void {
    this.sendDrafts();
    const replica = this.#deps.replicas.get(group);
    const position = replica && this.#positionOf(replica);
    if (position === undefined || this.#deps.queuedBytes(to) > RESEND_BYTES_MAX) return;
    const kept = this.#recent.matching(group, (range) => isBefore(from, range.to), RESEND_BYTES_MAX);
    const keptFrom = kept[0]?.label.from ?? position.from;
    if (isBefore(from, keptFrom))
      this.#sendRange(to, { ...this.#emptyRange(group, keptFrom, keptFrom), isFinal: true });
    else {
      coverageProbe("notifications: events resent");
      for (const { bytes } of kept) this.#deps.send(to, bytes);
    }
    this.#sendRange(to, position);
  }

  tick(nowMs: number): void {
    this.#recent.tick(nowMs);
  }

  #sendRange(to: NodeId, range: EventRange): void {
    this.#deps.send(to, encodeKeyEventMessage(this.#deps.messageOf([range])));
  }

  /** Returns the range from the replica's last event up to its applied position. */
  #positionOf({ group, stateMachine: { eventsEnd, applied } }: Replica): EventRange | undefined {
    return eventsEnd && this.#emptyRange(group, eventsEnd, nextEventPosition(applied));
  }

  #emptyRange(group: GroupId, from: EventPosition, to: EventPosition): EventRange {
    return { group, from, to, settingSince: this.#settingSince.get(group) ?? NEVER_CHANGED, isFinal: false, runs: [] };
  }
}
