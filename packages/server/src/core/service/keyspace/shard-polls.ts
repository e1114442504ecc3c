import { type Slot, withDatabaseNumber } from "../../base/index.ts";
import type { BlockingRequest, Reply } from "../../execution/commands/index.ts";
import { decodeKeyOffer, encodeKeyWait, KEY_WAIT } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { keysByShard, type ShardKeys } from "./keys-by-shard.ts";
import type { KeyspaceClient } from "./shards.ts";

/** The minimum interval between polls of a shard, if its leader answers immediately without a ready key. */
const RETRY_MS = 50;

interface Part extends ShardKeys {
  /** The id of the poll that is in flight. */
  pollId: number | undefined;
  retryAtMs: number;
}

/**
 * A leader's answer to a poll: a key has elements for this client. The leader offers those elements to no other client
 * until this client has taken or released them.
 */
export interface Offer {
  /** The position of the key in `BlockingRequest.keys`. */
  readonly at: number;
  readonly countMax: number;
  /** All keys that precede this one in the command are in the same shard, so its leader has already considered them. */
  readonly hasPriority: boolean;
  /** All streams of the command are in this shard, and its leader has found entries only in this one. */
  readonly isOnlyReadyStream: boolean;
  /** Lets the leader serve the next blocked client at once. */
  release(): void;
}

/** What the polls need of their blocked client. */
export interface Poller {
  readonly client: KeyspaceClient;
  readonly sinceMs: number;
  /** False while the client takes an offer, and once it is no longer blocked. */
  readonly wantsOffer: boolean;
  take(offer: Offer): void;
}

/** The long polls of one blocked client, one at the leader of each shard that has some of its keys. */
export class ShardPolls {
  readonly #node: NodeApi;
  readonly #nextPollId: () => number;
  readonly #poller: Poller;
  readonly #blocking: BlockingRequest;
  readonly #database: number;
  readonly #parts: readonly Part[];

  constructor(node: NodeApi, nextPollId: () => number, poller: Poller, blocking: BlockingRequest) {
    this.#node = node;
    this.#nextPollId = nextPollId;
    this.#poller = poller;
    this.#blocking = blocking;
    this.#database = poller.client.database ?? 0;
    this.#parts = Array.from(keysByShard(blocking.keys, node).values(), ({ slot, positions }) => ({
      slot,
      positions,
      pollId: undefined,
      retryAtMs: 0,
    }));
  }

  /** Polls every shard that has no poll in flight and whose backoff has ended. */
  renew(): void {
    for (const part of this.#parts) this.#poll(part);
  }

  /** The time at which `renew` has to be called. */
  get nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { pollId, retryAtMs } of this.#parts) if (pollId === undefined) nextMs = Math.min(nextMs, retryAtMs);
    return nextMs;
  }

  /**
   * Cancels the polls in flight. Otherwise a worker that pops from one busy queue would leave hundreds of polls at the
   * shards of its idle queues, and the leaders would offer the next element to each of those polls in turn.
   */
  cancel(): void {
    for (const part of this.#parts) {
      if (part.pollId !== undefined) this.#release(part, part.positions, part.pollId);
    }
  }

  #poll(part: Part): void {
    const askedMs = this.#node.nowMs;
    if (!this.#poller.wantsOffer || part.pollId !== undefined || askedMs < part.retryAtMs) return;
    const { timeoutMs } = this.#blocking;
    const waitedMs = askedMs - this.#poller.sinceMs;
    const leftMs = timeoutMs === 0 ? undefined : timeoutMs - waitedMs;
    // The client's next tick ends the wait.
    if (leftMs !== undefined && leftMs <= 0) return;
    const pollId = this.#nextPollId();
    part.pollId = pollId;
    const args = encodeKeyWait(this.#restrictedTo(part.positions), waitedMs, leftMs, pollId);
    this.#send(part.slot, args, (reply) => {
      part.pollId = undefined;
      const ready = decodeKeyOffer(reply);
      const at = ready && part.positions[ready.at];
      if (ready === undefined || at === undefined) {
        // Back off, because an error or a leader that steps down replies immediately.
        part.retryAtMs = askedMs + RETRY_MS;
        return this.#poll(part);
      }
      const release = (): void => this.#release(part, [at], pollId);
      if (!this.#poller.wantsOffer) return release();
      this.#poller.take({
        at,
        countMax: ready.countMax,
        hasPriority: at === ready.at,
        isOnlyReadyStream: this.#parts.length === 1 && ready.hasOtherStreams !== true,
        release,
      });
    });
  }

  #release({ slot }: Part, positions: readonly number[], pollId: number): void {
    const args = encodeKeyWait(this.#restrictedTo(positions), 0, 0, pollId);
    // If this is lost, the leader ends the poll or the offer after a while.
    this.#send(slot, args, () => undefined);
  }

  #send(at: Slot, args: readonly Uint8Array[], complete: (reply: Reply) => void): void {
    const slot = withDatabaseNumber(this.#database, at);
    this.#node.execute({ spec: KEY_WAIT, args, slot, redirect: false, allowStale: false, complete });
  }

  #restrictedTo(positions: readonly number[]): BlockingRequest {
    const { keys, keyConditions } = this.#blocking;
    const pick = (all: readonly Uint8Array[]): Uint8Array[] => positions.map((at) => all[at] as Uint8Array);
    return { ...this.#blocking, keys: pick(keys), ...(keyConditions && { keyConditions: pick(keyConditions) }) };
  }
}
