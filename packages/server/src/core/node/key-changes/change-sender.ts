import {
  coverageProbe,
  type DatabaseSet,
  type GroupId,
  keyOfMapKey,
  mapKeyOf,
  type NodeId,
  type SlotRange,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  type ChangeObserver,
  NO_WRITER,
  type StateMachine,
  type WriterId,
} from "../../execution/state-machine/index.ts";
import { type KeyChangeMessage, MessageTag } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { FEED_SILENCE_MS } from "./change-receiver.ts";
import { ITEM_BYTES, QUEUED_BYTES_MAX, splitIntoMessages } from "./limits.ts";

/** A node that has not polled for this long gets no more changes. By then, that node has already timed the feed out. */
const SUBSCRIPTION_MS: number = 2 * FEED_SILENCE_MS;
/** The polls that arrive within this time share a ReadIndex round, so the cost does not grow with the subscribers. */
const ROUND_INTERVAL_MS = 200;
/** This many polls of a node are kept. An answer to an older one would come too late. */
const POLLS_MAX = 8;

export interface ChangeSenderDependencies {
  readonly env: Pick<Env, "monotonicMs" | "latin1" | "requestIteration">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly numbers: { next(): number };
  /** The nodes may include this one. */
  readonly send: (to: Iterable<NodeId>, message: KeyChangeMessage) => void;
}

/** A shard that this node leads, and whose changes it reports. If one of these fields changes, a new stream begins. */
interface Source {
  readonly stateMachine: StateMachine;
  readonly term: number;
  readonly owned: readonly SlotRange[];
  /** The slots that are locked for a handover. Their new owner may accept writes before this shard learns of it. */
  readonly leaving: SlotRange | undefined;
}

interface Poll {
  /** When the poll was sent, on its sender's clock. */
  readonly polledMs: number;
  /** When it arrived, on this node's clock. */
  readonly heardMs: number;
  /** The stream in which it was last answered. */
  answeredIn: number | undefined;
}

/**
 * Sends the keys that change in the shards that this node leads to the nodes that poll for them. The answer to a poll
 * vouches that all changes before the poll have been sent. It therefore waits, like a read, for a ReadIndex round.
 */
export class ChangeSender implements ChangeObserver {
  readonly #deps: ChangeSenderDependencies;
  /** The last polls of each node, oldest first. */
  readonly #subscribers: Map<NodeId, Poll[]> = new Map();
  #lastPollMs = Number.NEGATIVE_INFINITY;
  #lastSubscriptionMs = Number.NEGATIVE_INFINITY;
  #sources: readonly Source[] = [];
  #stream: number;
  #sequence = 0;
  /** The keys that have changed in this iteration, by `mapKeyOf`, with their writers and databases. */
  readonly #pending: Map<string, readonly [WriterId, DatabaseSet]> = new Map();
  #pendingBytes = 0;
  #isAllChanged = false;

  constructor(deps: ChangeSenderDependencies) {
    this.#deps = deps;
    this.#stream = deps.numbers.next();
  }

  changed(database: number, key: Uint8Array, writer: WriterId): void {
    if (this.#pendingBytes > QUEUED_BYTES_MAX) return;
    const name = mapKeyOf(this.#deps.env.latin1(key));
    const earlier = this.#pending.get(name);
    if (earlier === undefined) this.#pendingBytes += ITEM_BYTES + key.length + writer.length;
    const [earlierWriter = writer, databases = 0] = earlier ?? [];
    this.#pending.set(name, [earlierWriter === writer ? writer : NO_WRITER, databases | (1 << database)]);
  }

  allChanged(): void {
    this.#isAllChanged = true;
  }

  onPoll(from: NodeId, polledMs: number): void {
    const heardMs = this.#deps.env.monotonicMs();
    const earlier = this.#subscribers.get(from) ?? [];
    this.#subscribers.set(from, [...earlier, { polledMs, heardMs, answeredIn: undefined }].slice(-POLLS_MAX));
    this.#lastPollMs = heardMs;
    if (earlier.length === 0) this.#lastSubscriptionMs = heardMs;
    this.#deps.env.requestIteration();
  }

  endIteration(): void {
    if (this.#subscribers.size === 0) return;
    this.#sendChanges();
    const currentAsOfMs = this.#updateSources(this.#deps.env.monotonicMs());
    for (const [node, polls] of this.#subscribers) {
      const poll = polls.findLast(({ heardMs }) => heardMs <= currentAsOfMs);
      if (poll === undefined || poll.answeredIn === this.#stream) continue;
      poll.answeredIn = this.#stream;
      this.#sendStatus(node, poll.polledMs);
    }
  }

  tick(nowMs: number): void {
    if (this.#subscribers.size === 0) return;
    for (const [node, polls] of this.#subscribers)
      if (nowMs - (polls.at(-1) as Poll).heardMs > SUBSCRIPTION_MS) this.#subscribers.delete(node);
    if (this.#subscribers.size === 0) this.#beginStream([]);
  }

  #sendChanges(): void {
    if (this.#pending.size === 0 && !this.#isAllChanged) return;
    // Telling the clients to drop their whole caches costs less than sending this many keys.
    const isTooMuch = this.#pendingBytes > QUEUED_BYTES_MAX;
    if (isTooMuch) coverageProbe("tracking: too many changes");
    const changes = isTooMuch
      ? []
      : Array.from(this.#pending, ([name, [writer, databases]]) => [keyOfMapKey(name), writer, databases] as const);
    let isAllChanged = this.#isAllChanged || isTooMuch;
    this.#pending.clear();
    this.#pendingBytes = 0;
    this.#isAllChanged = false;
    for (const keys of splitIntoMessages(changes, ([key, writer]) => key.length + writer.length)) {
      this.#sequence += 1;
      const batch = { stream: this.#stream, sequence: this.#sequence, isAllChanged, keys };
      this.#deps.send(this.#subscribers.keys(), { tag: MessageTag.changes, batch });
      isAllChanged = false;
    }
  }

  /**
   * Begins a new stream if the shards or slots for which this node can vouch have changed. Returns the time as of which
   * all of them are current.
   */
  #updateSources(nowMs: number): number {
    const sources: Source[] = [];
    let currentAsOfMs = nowMs;
    for (const { leads, term, stateMachine, backgroundRounds: rounds } of this.#deps.replicas.values()) {
      const owned = leads ? stateMachine.slotSource?.ownership.report.owned : undefined;
      if (owned === undefined || owned.length === 0) continue;
      rounds.advance(nowMs);
      if (this.#needsRound(rounds.lastBegunMs, nowMs)) rounds.begin(nowMs);
      // A shard without a recent round is left out, so that it does not hold up the answers for the others.
      if (nowMs - rounds.currentAsOfMs > FEED_SILENCE_MS) continue;
      currentAsOfMs = Math.min(currentAsOfMs, rounds.currentAsOfMs);
      sources.push({ stateMachine, term, owned, leaving: stateMachine.lockingBatch?.range });
    }
    const known = this.#sources;
    if (sources.length !== known.length || !sources.every((source, at) => isSame(source, known[at] as Source)))
      this.#beginStream(sources);
    return currentAsOfMs;
  }

  /** A node's first poll gets its round at once, because a client's CLIENT TRACKING waits for the answer. */
  #needsRound(lastBegunMs: number, nowMs: number): boolean {
    return lastBegunMs < (nowMs - lastBegunMs < ROUND_INTERVAL_MS ? this.#lastSubscriptionMs : this.#lastPollMs);
  }

  #beginStream(sources: readonly Source[]): void {
    for (const { stateMachine } of this.#sources) stateMachine.observeChanges?.(undefined);
    for (const { stateMachine } of sources) stateMachine.observeChanges?.(this);
    this.#sources = sources;
    this.#stream = this.#deps.numbers.next();
    this.#sequence = 0;
  }

  #sendStatus(to: NodeId, polledMs: number): void {
    const slots = this.#sources.flatMap(({ owned, leaving }) => owned.flatMap((range) => without(range, leaving)));
    const status = { stream: this.#stream, sequence: this.#sequence, polledMs, slots };
    this.#deps.send([to], { tag: MessageTag.feedStatus, status });
  }
}

const isSame = (one: Source, other: Source): boolean =>
  one.stateMachine === other.stateMachine &&
  one.term === other.term &&
  one.leaving === other.leaving &&
  one.owned === other.owned;

function without({ from, to }: SlotRange, gap: SlotRange | undefined): SlotRange[] {
  if (gap === undefined) return [{ from, to }];
  const parts = [
    { from, to: Math.min(to, gap.from - 1) },
    { from: Math.max(from, gap.to + 1), to },
  ];
  return parts.filter((part) => part.from <= part.to);
}
