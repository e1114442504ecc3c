import { coverageProbe, type GroupId, keyOfMapKey, mapKeyOf, type NodeId, type SlotRange } from "../../base/index.ts";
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

export interface ChangeSenderDependencies {
  readonly env: Pick<Env, "monotonicMs" | "latin1">;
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

/** Sends the keys that change in the shards that this node leads to the nodes that poll for them. */
export class ChangeSender implements ChangeObserver {
  readonly #deps: ChangeSenderDependencies;
  /** For each node, when it sent its last poll (on its own clock), and when the poll arrived (on this node's clock). */
  readonly #subscribers: Map<NodeId, { readonly polledMs: number; readonly heardMs: number }> = new Map();
  #sources: readonly Source[] = [];
  #stream: number;
  #sequence = 0;
  /** The keys that have changed in this iteration, by `mapKeyOf`, with their writers. */
  readonly #pending: Map<string, WriterId> = new Map();
  #pendingBytes = 0;
  #isAllChanged = false;

  constructor(deps: ChangeSenderDependencies) {
    this.#deps = deps;
    this.#stream = deps.numbers.next();
  }

  changed(key: Uint8Array, writer: WriterId): void {
    if (this.#pendingBytes > QUEUED_BYTES_MAX) return;
    const name = mapKeyOf(this.#deps.env.latin1(key));
    const earlier = this.#pending.get(name);
    if (earlier === undefined) this.#pendingBytes += ITEM_BYTES + key.length + writer.length;
    this.#pending.set(name, earlier === undefined || earlier === writer ? writer : NO_WRITER);
  }

  allChanged(): void {
    this.#isAllChanged = true;
  }

  onPoll(from: NodeId, polledMs: number): void {
    this.#subscribers.set(from, { polledMs, heardMs: this.#deps.env.monotonicMs() });
    this.#sendChanges();
    if (!this.#updateSources()) this.#sendStatus(from, polledMs);
  }

  endIteration(): void {
    if (this.#subscribers.size === 0) return;
    this.#sendChanges();
    this.#updateSources();
  }

  tick(nowMs: number): void {
    if (this.#subscribers.size === 0) return;
    for (const [node, { heardMs }] of this.#subscribers)
      if (nowMs - heardMs > SUBSCRIPTION_MS) this.#subscribers.delete(node);
    if (this.#subscribers.size === 0) this.#beginStream([]);
  }

  #sendChanges(): void {
    if (this.#pending.size === 0 && !this.#isAllChanged) return;
    // Telling the clients to drop their whole caches costs less than sending this many keys.
    const isTooMuch = this.#pendingBytes > QUEUED_BYTES_MAX;
    if (isTooMuch) coverageProbe("tracking: too many changes");
    const changes = isTooMuch
      ? []
      : Array.from(this.#pending, ([name, writer]) => [keyOfMapKey(name), writer] as const);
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

  /** Begins a new stream if the shards or slots that this node leads have changed. Returns true in that case. */
  #updateSources(): boolean {
    const sources: Source[] = [];
    for (const { leads, term, stateMachine } of this.#deps.replicas.values()) {
      const owned = leads ? stateMachine.slotSource?.ownership.report.owned : undefined;
      if (owned !== undefined && owned.length > 0)
        sources.push({ stateMachine, term, owned, leaving: stateMachine.lockingBatch?.range });
    }
    const known = this.#sources;
    if (sources.length === known.length && sources.every((source, at) => isSame(source, known[at] as Source)))
      return false;
    this.#beginStream(sources);
    return true;
  }

  #beginStream(sources: readonly Source[]): void {
    for (const { stateMachine } of this.#sources) stateMachine.observeChanges?.(undefined);
    for (const { stateMachine } of sources) stateMachine.observeChanges?.(this);
    this.#sources = sources;
    this.#stream = this.#deps.numbers.next();
    this.#sequence = 0;
    for (const [node, { polledMs }] of this.#subscribers) this.#sendStatus(node, polledMs);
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
