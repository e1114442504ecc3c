import type { GroupId } from "../base/index.ts";
import { mark } from "../base/index.ts";
import type { HardState, OutMessage, RaftCore, Ready } from "../raft/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Log } from "../storage/wal/index.ts";

interface Item {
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
  readonly #release: (group: GroupId, messages: readonly OutMessage[]) => void;
  readonly #items: Item[] = [];
  /** Readys that arrived while a snapshot is being installed. The log must be reset before they are written. */
  #held: Ready[] = [];
  #hardState: HardState;

  constructor(
    replica: Replica,
    raft: RaftCore,
    log: Log,
    hardState: HardState,
    release: (group: GroupId, messages: readonly OutMessage[]) => void,
  ) {
    this.#group = replica.group;
    this.#replica = replica;
    this.#raft = raft;
    this.#log = log;
    this.#hardState = hardState;
    this.#release = release;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  push(ready: Ready): void {
    if (this.#replica.transfers.installing) {
      mark("persist: waits for a snapshot");
      this.#held.push(ready);
    } else if (ready.snapshot !== undefined) this.#install(ready, ready.snapshot);
    else this.#write(ready);
  }

  #write(ready: Ready): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    const item: Item = { ready, durable: false };
    this.#items.push(item);
    if (!ready.mustSync && ready.entries.length === 0) return this.#done(item);
    // Always write the newest hard state, which includes commit indexes that did not need a write of their own.
    this.#log.append(this.#group, this.#hardState, ready.entries, () => this.#done(item));
  }

  #install(ready: Ready, snapshot: NonNullable<Ready["snapshot"]>): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    this.#replica.transfers.install(snapshot.index, () => {
      this.#log.reset(this.#group, snapshot.index, snapshot.term, this.#hardState, () => {});
      this.#write(ready);
      for (const held of this.#held.splice(0)) this.push(held);
      this.#log.flush();
    });
  }

  #done(done: Item): void {
    done.durable = true;
    while (this.#items[0]?.durable === true) {
      const { ready } = this.#items.shift() as Item;
      if (this.#replica.stopped !== undefined) continue;
      this.#raft.persisted(this.#group, ready.number);
      if (ready.snapshot !== undefined) this.#raft.applied(this.#group, ready.snapshot.index);
      this.#release(this.#group, ready.messagesAfterPersist);
    }
  }
}
