import type { GroupId } from "../base/index.ts";
import { coverageProbe } from "../base/index.ts";
import type { HardState, OutMessage, RaftCore, Ready } from "../raft/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Log } from "../storage/wal/index.ts";

interface PendingReady {
  readonly ready: Ready;
  durable: boolean;
}

/**
 * Writes the Readys of one Raft group to the write-ahead log. A `Ready` is raft-rs' batch of state to persist and
 * messages to send afterwards. The Raft core is notified, and those messages are sent, strictly in order.
 * `persisted(n)` confirms every Ready up to n, so a Ready that needs no write still waits for the earlier ones.
 */
export class PersistQueue {
  readonly #group: GroupId;
  readonly #raft: RaftCore;
  readonly #log: Log;
  readonly #replica: Replica;
  readonly #sendMessages: (group: GroupId, messages: readonly OutMessage[]) => void;
  readonly #pending: PendingReady[] = [];
  /** Readys that arrived while a snapshot is being installed. The log must be reset before they are written. */
  #deferredBySnapshot: Ready[] = [];
  #hardState: HardState;

  constructor(
    replica: Replica,
    raft: RaftCore,
    log: Log,
    hardState: HardState,
    sendMessages: (group: GroupId, messages: readonly OutMessage[]) => void,
  ) {
    this.#group = replica.group;
    this.#replica = replica;
    this.#raft = raft;
    this.#log = log;
    this.#hardState = hardState;
    this.#sendMessages = sendMessages;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  push(ready: Ready): void {
    if (this.#replica.transfers.installing) {
      coverageProbe("persist: waits for a snapshot");
      this.#deferredBySnapshot.push(ready);
    } else if (ready.snapshot !== undefined) this.#installSnapshot(ready, ready.snapshot);
    else this.#write(ready);
  }

  #write(ready: Ready): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    const item: PendingReady = { ready, durable: false };
    this.#pending.push(item);
    if (!ready.mustSync && ready.entries.length === 0) return this.#onDurable(item);
    // Always write the newest hard state, which includes commit indexes that did not need a write of their own.
    this.#log.append(this.#group, this.#hardState, ready.entries, () => this.#onDurable(item));
  }

  #installSnapshot(ready: Ready, snapshot: NonNullable<Ready["snapshot"]>): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    this.#replica.transfers.install(snapshot.index, () => {
      this.#log.reset(this.#group, snapshot.index, snapshot.term, this.#hardState, () => {});
      this.#write(ready);
      for (const held of this.#deferredBySnapshot.splice(0)) this.push(held);
      this.#log.startWrite();
    });
  }

  #onDurable(done: PendingReady): void {
    done.durable = true;
    while (this.#pending[0]?.durable === true) {
      const { ready } = this.#pending.shift() as PendingReady;
      if (this.#replica.stopped !== undefined) continue;
      this.#raft.persisted(this.#group, ready.number);
      if (ready.snapshot !== undefined) this.#raft.applied(this.#group, ready.snapshot.index);
      this.#sendMessages(this.#group, ready.messagesAfterPersist);
    }
  }
}
