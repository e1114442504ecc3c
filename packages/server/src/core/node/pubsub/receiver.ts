import { coverageProbe, type GroupId, NODES_MAX, type NodeId, TICK_MS } from "../../base/index.ts";
import type { SubscriberQuery } from "../../execution/commands/index.ts";
import type { ShardMessage } from "../../execution/scripting/index.ts";
import type { NodePublished, ShardPosition, ShardPublished } from "../../replication/messages/index.ts";
import type { Broadcast } from "../broadcast.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";
import type { EventSubscribers } from "./events/types.ts";

/** A message is given up when its source has delivered nothing for this long, although the message is known to exist. */
export const MISSING_MS_MAX = 3_000;
/** A group's leader reports twice a second. This limit outlasts an election, and the replacement of a silent link. */
export const GROUP_SILENCE_MS_MAX = 10_000;
/** The position of an ended process is kept, because a record of its last messages may still arrive. */
const PROCESSES_MAX: number = 2 * NODES_MAX;

/** What a node's subscriptions show to this folder. */
export interface LocalSubscribers {
  readonly isEmpty: boolean;
  /** Whether the node is behind with its deliveries, and a count of the messages that have added to that. */
  readonly backlog: { readonly isBehind: boolean; readonly lateMessages: number };
  countOf(query: SubscriberQuery): number;
  /** Keeps the subscriptions from changing while a script relies on their counts. */
  readonly hold: { begin(): void; end(): void };
  closeAll(why: string): void;
  readonly ofEvents: EventSubscribers;
}

interface Source {
  /** The number of the last message that was delivered or given up. */
  delivered: number;
  /** The highest number that is known to exist. */
  known: number;
  /** When the source last had nothing missing, or delivered a message. */
  progressMs: number;
  heardMs: number;
}

interface ReceiverDependencies {
  readonly broadcast: Pick<Broadcast, "receive">;
  subscribers(): LocalSubscribers;
  /** The id of this node's own process, if it has published. */
  ownProcess(): number | undefined;
  askForResend(from: NodeId, group: GroupId, number: number): void;
}

/** Delivers each source's messages in the order of their numbers, and closes the subscribers if one is lost. */
export class MessageReceiver {
  readonly #deps: ReceiverDependencies;
  readonly #processes = new Map<number, Source>();
  readonly #groups = new Map<GroupId, Source>();
  /** When the groups from which nothing has come yet were first expected to report. */
  readonly #expectedMs = new Map<GroupId, number>();
  /** This clock does not count a stall of this process, after which the missing messages wait in the sockets. */
  #nowMs = 0;
  #tickedMs: number | undefined;

  constructor(deps: ReceiverDependencies) {
    this.#deps = deps;
  }

  get awakeMs(): number {
    return this.#nowMs;
  }

  /** Returns the number of deliveries. A process resends nothing, so a gap is a loss at once. */
  onNodePublished({ process, number, published }: NodePublished): number {
    const source = this.#process(process);
    const before = published === undefined ? number : number - 1;
    if (before > source.delivered) {
      coverageProbe("pubsub: gap in a node's messages");
      this.#skipTo(source, before, "messages from another node were lost");
    }
    return published === undefined || number <= source.delivered ? 0 : this.#deliver(source, published);
  }

  onShardPublished(from: NodeId, { group, number, published }: ShardPublished): void {
    const source = this.#group(group, number - 1);
    // A request for the missing messages is in flight if the gap is not new.
    if (number > source.delivered + 1) this.onGap(from, group, source, number - 1, source.known === source.delivered);
    if (number === source.delivered + 1) this.#deliver(source, published);
    else this.#learn(source, number);
  }

  onShardPosition(from: NodeId, { group, number, isFinal }: ShardPosition): void {
    const source = this.#group(group, number);
    if (number <= source.delivered) return;
    if (!isFinal) return this.onGap(from, group, source, number, true);
    coverageProbe("pubsub: missing messages are no longer kept");
    this.#skipTo(source, number, "a shard's leader no longer has the messages that this node lacks");
  }

  /** `groups` are those whose logs can have messages. */
  tick(nowMs: number, groups: readonly GroupId[]): void {
    this.#nowMs += Math.min(nowMs - (this.#tickedMs ?? nowMs), QUIESCENT_TICK_INTERVAL * TICK_MS);
    this.#tickedMs = nowMs;
    for (const source of this.#processes.values()) this.#checkMissing(source);
    for (const [group, source] of this.#groups) {
      this.#checkMissing(source);
      // A shard is removed long after its last message.
      if (this.#nowMs - source.heardMs >= GROUP_SILENCE_MS_MAX && !groups.includes(group)) this.#groups.delete(group);
    }
    for (const group of this.#expectedMs.keys()) if (!groups.includes(group)) this.#expectedMs.delete(group);
    for (const group of groups) this.#checkSilence(group);
  }

  #checkMissing(source: Source): void {
    if (source.known === source.delivered || this.#nowMs - source.progressMs < MISSING_MS_MAX) return;
    coverageProbe("pubsub: missing messages do not arrive");
    this.#skipTo(source, source.known, "messages that other nodes have published have not arrived");
  }

  /** The subscribers are closed again after each further period, because new ones may miss messages too. */
  #checkSilence(group: GroupId): void {
    const source = this.#groups.get(group);
    const heardMs = source?.heardMs ?? this.#expectedMs.get(group);
    if (heardMs !== undefined && this.#nowMs - heardMs < GROUP_SILENCE_MS_MAX) return;
    if (source === undefined) this.#expectedMs.set(group, this.#nowMs);
    else source.heardMs = this.#nowMs;
    if (heardMs === undefined) return;
    coverageProbe("pubsub: a group's leader is silent");
    this.closeSubscribers("this node hears from no leader of a shard, whose scripts may have published");
  }

  closeSubscribers(why: string): void {
    this.#deps.subscribers().closeAll(why);
  }

  onGap(from: NodeId, group: GroupId, source: Source, number: number, mayAsk: boolean): void {
    if (this.#deps.subscribers().isEmpty) return this.#skipTo(source, number, "no subscriber needs them");
    this.#learn(source, number);
    if (mayAsk) this.#deps.askForResend(from, group, source.delivered + 1);
  }

  #deliver(source: Source, message: ShardMessage): number {
    this.#advance(source, source.delivered + 1);
    if (message.type === "publish") return this.#deps.broadcast.receive(message);
    if (message.process !== this.#deps.ownProcess()) this.#learn(this.#process(message.process), message.number);
    return 0;
  }

  #learn(source: Source, number: number): void {
    if (source.known === source.delivered) source.progressMs = this.#nowMs;
    source.known = Math.max(source.known, number);
  }

  #advance(source: Source, number: number): void {
    source.delivered = number;
    source.known = Math.max(source.known, number);
    source.progressMs = this.#nowMs;
  }

  #skipTo(source: Source, number: number, why: string): void {
    this.#advance(source, number);
    this.closeSubscribers(why);
  }

  #newSource(): Source {
    return { delivered: 0, known: 0, progressMs: this.#nowMs, heardMs: this.#nowMs };
  }

  /** Earlier messages are not fetched for a new source, because most are older than this node's subscribers. */
  #group(group: GroupId, numberBefore: number): Source {
    let source = this.#groups.get(group);
    if (source === undefined) {
      source = this.#newSource();
      this.#groups.set(group, source);
      if (numberBefore > 0)
        this.#skipTo(source, numberBefore, "the subscribers came before this node heard from a shard");
    }
    source.heardMs = this.#nowMs;
    return source;
  }

  #process(process: number): Source {
    let source = this.#processes.get(process);
    if (source === undefined) {
      if (this.#processes.size >= PROCESSES_MAX) this.#forgetOldestProcess();
      source = this.#newSource();
      this.#processes.set(process, source);
    }
    source.heardMs = this.#nowMs;
    return source;
  }

  #forgetOldestProcess(): void {
    const [process, source] = [...this.#processes].reduce((a, b) => (b[1].heardMs < a[1].heardMs ? b : a));
    this.#processes.delete(process);
    if (source.known > source.delivered) this.closeSubscribers("messages from another node were lost");
  }
}
