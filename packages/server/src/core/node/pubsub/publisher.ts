import { coverageProbe, type GroupId, type NodeId, slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { RECORD_PUBLISH, SHARD_MESSAGES_CODEC } from "../../execution/state-machine/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import { encodeNumbered, MessageTag, NO_CONFIRMATION, type Published } from "../../replication/messages/index.ts";
import { type Routing } from "../../replication/routing/index.ts";
import type { Broadcast } from "../broadcast.ts";
import type { RecoveryAgent } from "../lost-quorum/recovery-agent.ts";
import type { PeerClients } from "../peer-clients.ts";
import type { UniqueNumbers } from "../unique-numbers.ts";

/** A peer's reply to a numbered message: its number of deliveries, and the version of its cluster map. */
export type Confirmation = readonly [deliveries: number, mapVersion: number];

/** `isSafe` is false if a subscriber may miss a message and stay connected. */
export type PublishCompletion = (isSafe: boolean, deliveries: number) => void;

export interface PublisherDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "random32" | "requestIteration">;
  readonly map: CurrentMap;
  readonly numbers: Pick<UniqueNumbers, "next">;
  readonly broadcast: Pick<Broadcast, "send">;
  readonly peerClients: Pick<PeerClients, "awaitDeliveries">;
  readonly hints: Pick<LeaderHints, "reachableLeader">;
  readonly routing: Pick<Routing, "route">;
  readonly recovery: Pick<RecoveryAgent, "refusal">;
}

/**
 * Numbers the messages of this node's clients, and finds out when they are safe. A message is safe once all nodes have
 * confirmed it. If one has not, a *publish record* with the message's number goes into a shard's log. The record outlives
 * this node, and reaches every node as a message of that shard. A node that then lacks the message closes its subscribers.
 */
export class Publisher {
  /** A random id, because neither a node's id nor its boot counter tells its data directories apart. */
  process: number | undefined;
  readonly #deps: PublisherDependencies;
  #last = 0;
  /** The transactions of this iteration, which share one round trip. */
  #transactions: ((isSafe: boolean) => void)[] = [];
  /** The messages that wait for the next record, and the highest of their numbers. One record is in flight at a time. */
  #unrecorded: ((isSafe: boolean) => void)[] = [];
  #unrecordedNumber = 0;
  #isRecording = false;

  constructor(deps: PublisherDependencies) {
    this.#deps = deps;
  }

  /** Sends a message without waiting. It is safe after a later `confirm`. */
  publish(published: Published): void {
    this.#deps.broadcast.send(this.#encode(NO_CONFIRMATION, published));
  }

  /** Sends a message, and counts the deliveries that the peers confirm. `done` may be called at once. */
  publishAndConfirm(published: Published | undefined, done: PublishCompletion): void {
    const { self, map, numbers, broadcast, peerClients } = this.#deps;
    const id = numbers.next();
    broadcast.send(this.#encode(id, published));
    const [number, { version, nodes }] = [this.#last, map.current];
    const peers = nodes.size - (nodes.has(self) ? 1 : 0);
    const onAnswers = (answers: readonly unknown[]): void => {
      let [deliveries, confirmed] = [0, 0];
      for (const [count, mapVersion] of answers as readonly Confirmation[]) {
        deliveries += count;
        // A newer map may have a node that was not asked.
        if (mapVersion <= version) confirmed += 1;
      }
      if (confirmed === peers) done(true, deliveries);
      else this.record(number, (isSafe) => done(isSafe, deliveries));
    };
    if (!peerClients.awaitDeliveries(id, onAnswers)) onAnswers([]);
  }

  /** Calls `done`, in a later event, when the messages that have been sent so far are safe or cannot be made so. */
  confirm(done: (isSafe: boolean) => void): void {
    if (this.#transactions.push(done) === 1) this.#deps.env.requestIteration();
  }

  /** Calls `done` when the reachable peers have received all that was sent before. Returns false if there is none. */
  roundTrip(done: () => void): boolean {
    const id = this.#deps.numbers.next();
    this.#deps.broadcast.send(this.#encode(id, undefined));
    return this.#deps.peerClients.awaitDeliveries(id, done);
  }

  /** The message that tells a newly connected peer where this process' numbers stand, if it has published. */
  get position(): Uint8Array | undefined {
    return this.#last === 0 ? undefined : this.#encode(NO_CONFIRMATION, undefined);
  }

  get hasTransactions(): boolean {
    return this.#transactions.length > 0;
  }

  endIteration(): void {
    if (!this.hasTransactions) return;
    const waiting = this.#transactions;
    this.#transactions = [];
    this.publishAndConfirm(undefined, (isSafe) => {
      for (const done of waiting) done(isSafe);
    });
  }

  record(number: number, done: (isSafe: boolean) => void): void {
    this.#unrecorded.push(done);
    this.#unrecordedNumber = Math.max(this.#unrecordedNumber, number);
    if (!this.#isRecording) this.#logRecord();
  }

  #logRecord(): void {
    const { env, routing, recovery } = this.#deps;
    const waiting = this.#unrecorded;
    this.#unrecorded = [];
    this.#isRecording = true;
    const onLogged = (isSafe: boolean): void => {
      if (isSafe) coverageProbe("pubsub: publish recorded");
      else coverageProbe("pubsub: publish not recorded");
      for (const done of waiting) done(isSafe);
      this.#isRecording = false;
      if (this.#unrecorded.length > 0) this.#logRecord();
    };
    const shard = this.#shardForRecord();
    if (shard === undefined || recovery.refusal !== undefined) return onLogged(false);
    const record = { type: "record", process: this.process as number, number: this.#unrecordedNumber } as const;
    const args = [SHARD_MESSAGES_CODEC.encode([record])];
    const request = { spec: RECORD_PUBLISH, args, slot: slot(0), shard, redirect: false, allowStale: false };
    const complete = (reply: Reply): void => onLogged(reply.type !== "error");
    routing.route(shard, { ...request, complete }, args);
    env.requestIteration();
  }

  /** Any shard with slots will do. One without slots may be about to be removed. */
  #shardForRecord(): GroupId | undefined {
    const { map, hints } = this.#deps;
    const { shards } = map.current;
    return (shards.find(({ group }) => hints.reachableLeader(group) !== undefined) ?? shards[0])?.group;
  }

  #encode(id: number, message: Published | undefined): Uint8Array {
    const { env } = this.#deps;
    this.process ??= (env.random32() >>> 11) * 2 ** 32 + (env.random32() >>> 0);
    if (message !== undefined) this.#last += 1;
    const published = message && ({ type: "publish", ...message } as const);
    return encodeNumbered({ tag: MessageTag.nodePublished, process: this.process, number: this.#last, id, published });
  }
}
