import { coverageProbe, hashSlotOf, type NodeId, SLOT_COUNT, type Slot, type SlotRange } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { WriterId } from "../../execution/state-machine/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import {
  type ChangeBatch,
  type FeedStatus,
  type KeyChangeMessage,
  MessageTag,
} from "../../replication/messages/index.ts";

const POLL_MS = 500;
/**
 * A node's changes count as lost if it has answered no poll that was sent within this time. The time counts from the
 * sending, so a link that delivers late is noticed like one that delivers nothing.
 */
export const FEED_SILENCE_MS = 2_000;

export interface ChangeListener {
  /** The keys are Latin-1 text. */
  changed(keys: ChangeBatch["keys"]): void;
  /** Databases have been cleared or swapped. */
  allChanged(): void;
  /** Any key may have changed without a report. This is also called whenever `covers` changes. */
  lost(): void;
}

/** The changes of all keys of the cluster, for as long as the listener wants them. */
export interface KeyChanges {
  listen(listener: ChangeListener): void;
  /** Call this on every tick while changes are wanted. They stop a few seconds after the last call. */
  renew(): void;
  /** Whether a leader of the slot reports its changes to this node. */
  covers(slot: Slot): boolean;
  readonly coversAll: boolean;
  /**
   * Returns an id that is unique in the cluster. A client with NOLOOP tags its writes with one, to skip their changes.
   */
  newWriter(): WriterId;
}

export interface ChangeReceiverDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  readonly numbers: { next(): number };
  readonly map: CurrentMap;
  readonly send: (to: Iterable<NodeId>, message: KeyChangeMessage) => void;
}

/** The state of the feed from one node, which may be this node itself. */
interface Feed {
  /** The sender begins a stream with a higher number whenever the slots that it leads change. */
  readonly stream: number;
  /** The number of the last message in the stream. */
  sequence: number;
  /** When this node sent the last poll that was answered. */
  polledMs: number;
  /** The slots whose changes the feed reports. The list is empty once the feed has ended or timed out. */
  slots: readonly SlotRange[];
}

/** Polls all nodes for the keys that change at their leaders, and notices when it may have missed some. */
export class ChangeReceiver implements KeyChanges {
  coversAll = false;
  readonly #deps: ChangeReceiverDependencies;
  readonly #feeds: Map<NodeId, Feed> = new Map();
  readonly #covered: Uint8Array = new Uint8Array(SLOT_COUNT);
  #listener: ChangeListener | undefined;
  #polledMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ChangeReceiverDependencies) {
    this.#deps = deps;
  }

  listen(listener: ChangeListener): void {
    this.#listener = listener;
  }

  covers(slot: Slot): boolean {
    return this.#covered[hashSlotOf(slot)] === 1;
  }

  newWriter(): WriterId {
    return `${this.#deps.self} ${this.#deps.numbers.next()}`;
  }

  renew(): void {
    const { env, map, send } = this.#deps;
    const nowMs = Math.floor(env.monotonicMs());
    if (nowMs - this.#polledMs < POLL_MS) return;
    this.#polledMs = nowMs;
    send(map.current.nodes.keys(), { tag: MessageTag.feedPoll, polledMs: nowMs });
  }

  onStatus(from: NodeId, { stream, sequence, polledMs, slots }: FeedStatus): void {
    const known = this.#feeds.get(from);
    // A poll time later than that of the last poll comes from an earlier process of this node.
    if (polledMs > this.#polledMs || this.#isOverdue(polledMs) || (known !== undefined && stream < known.stream))
      return;
    if (known?.stream === stream && known.slots.length === slots.length) {
      known.polledMs = Math.max(known.polledMs, polledMs);
      if (sequence > known.sequence) this.#onGap(known, sequence);
      return;
    }
    this.#feeds.set(from, { stream, sequence, polledMs, slots });
    if (slots.length + (known?.slots.length ?? 0) > 0) this.#changeCoverage();
  }

  onBatch(from: NodeId, { stream, sequence, isAllChanged, keys }: ChangeBatch): void {
    const known = this.#feeds.get(from);
    if (known !== undefined && stream > known.stream) this.#endFeed(known);
    else if (known?.stream === stream && sequence > known.sequence + 1) this.#onGap(known, sequence);
    else if (known?.stream === stream) known.sequence = Math.max(known.sequence, sequence);
    if (isAllChanged) this.#listener?.allChanged();
    if (keys.length > 0) this.#listener?.changed(keys);
  }

  onLinkDown(node: NodeId): void {
    const known = this.#feeds.get(node);
    if (known !== undefined) this.#endFeed(known);
    // The node's next process has another range of stream numbers.
    this.#feeds.delete(node);
  }

  tick(): void {
    for (const feed of this.#feeds.values()) if (this.#isOverdue(feed.polledMs)) this.#endFeed(feed);
  }

  #isOverdue(polledMs: number): boolean {
    return this.#deps.env.monotonicMs() - polledMs > FEED_SILENCE_MS;
  }

  #endFeed(feed: Feed): void {
    if (feed.slots.length === 0) return;
    coverageProbe("tracking: feed ended");
    feed.slots = [];
    this.#changeCoverage();
  }

  /** Handles a gap in the sequence numbers, which means that messages were lost. */
  #onGap(feed: Feed, sequence: number): void {
    coverageProbe("tracking: gap in a feed");
    feed.sequence = sequence;
    this.#listener?.lost();
  }

  #changeCoverage(): void {
    const covered = this.#covered.fill(0);
    for (const { slots } of this.#feeds.values()) for (const { from, to } of slots) covered.fill(1, from, to + 1);
    this.coversAll = !covered.includes(0);
    this.#listener?.lost();
  }
}
