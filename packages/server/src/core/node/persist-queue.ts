import type { GroupId } from "../base/index.ts";
import { coverageProbe } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { type HardState, type OutMessage, type RaftCore, type Ready, Role } from "../raft/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Log } from "../storage/wal/index.ts";

interface PendingReady {
  readonly ready: Ready;
  /** The value of `Replica.messagesReceived` when the Ready arrived. */
  readonly messagesReceived: number;
  durable: boolean;
}

/**
 * Persists the Raft state of one replica in the WAL.
 *
 * The Raft core (raft-rs) returns its output as a numbered `Ready`. A Ready can contain new entries, a new hard state
 * (term, vote and commit index) and a snapshot. It also has messages that must wait until all of that is durable, such
 * as a follower's acknowledgement. When a Ready is durable, this class tells the Raft core and sends those messages.
 *
 * Readys complete strictly in order, because `RaftCore.persisted(n)` confirms every Ready up to number n. A Ready that
 * needs no write therefore still waits for the earlier ones.
 */
export class PersistQueue {
  readonly #group: GroupId;
  readonly #env: Pick<Env, "requestIteration">;
  readonly #raft: RaftCore;
  readonly #log: Log;
  readonly #replica: Replica;
  readonly #sendMessages: (group: GroupId, messages: readonly OutMessage[]) => void;
  /** The Readys that have not been confirmed to the Raft core, oldest first. */
  readonly #pending: PendingReady[] = [];
  /**
   * The Readys that arrive while a snapshot is being installed. Their entries come after the snapshot, so they are
   * written only after the group's log has been reset to the snapshot's index.
   */
  #deferredBySnapshot: Ready[] = [];
  #hardState: HardState;

  constructor(
    replica: Replica,
    { env, raft, log }: { readonly env: Env; readonly raft: RaftCore; readonly log: Log },
    hardState: HardState,
    sendMessages: (group: GroupId, messages: readonly OutMessage[]) => void,
  ) {
    this.#group = replica.group;
    this.#replica = replica;
    this.#env = env;
    this.#raft = raft;
    this.#log = log;
    this.#hardState = hardState;
    this.#sendMessages = sendMessages;
  }

  /** The newest hard state. It may not be durable yet. */
  get hardState(): HardState {
    return this.#hardState;
  }

  push(ready: Ready): void {
    if (this.#replica.transfers.installing) {
      coverageProbe("replica: log write waits for a snapshot to be installed");
      this.#deferredBySnapshot.push(ready);
    } else if (ready.snapshot !== undefined) this.#installSnapshot(ready, ready.snapshot);
    else this.#write(ready);
  }

  #write(ready: Ready): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    const pending: PendingReady = { ready, messagesReceived: this.#replica.messagesReceived, durable: false };
    this.#pending.push(pending);
    // `mustSync` is false if at most the commit index has changed. That index can wait for the group's next write.
    if (!ready.mustSync && ready.entries.length === 0) return this.#onDurable(pending);
    this.#log.append(this.#group, this.#hardState, ready.entries, () => this.#onDurable(pending));
  }

  /** Replaces the replica's rows with those of the snapshot, and then resets its log to the snapshot's index. */
  #installSnapshot(ready: Ready, snapshot: NonNullable<Ready["snapshot"]>): void {
    if (ready.hardState !== undefined) this.#hardState = ready.hardState;
    this.#replica.transfers.install(snapshot.index, () => {
      // The reset's callback is empty, because `#write` below waits for a later WAL record, and so for the reset too.
      this.#log.reset(this.#group, snapshot.index, snapshot.term, this.#hardState, () => {});
      this.#write(ready);
      for (const deferred of this.#deferredBySnapshot.splice(0)) this.push(deferred);
      this.#log.startWrite();
    });
  }

  #onDurable(pending: PendingReady): void {
    pending.durable = true;
    while (this.#pending[0]?.durable === true) {
      const { ready, messagesReceived } = this.#pending.shift() as PendingReady;
      if (this.#replica.stopped !== undefined) continue;
      const canWait = !this.#mayAllowApplying(ready, messagesReceived);
      this.#raft.persisted(this.#group, ready.number, canWait);
      if (!canWait) this.#env.requestIteration();
      if (ready.snapshot !== undefined) this.#raft.applied(this.#group, ready.snapshot.index);
      this.#sendMessages(this.#group, ready.messagesAfterPersist);
    }
  }

  /**
   * Whether the Raft core may have entries to apply once it learns that the Ready is durable. If not, the report needs
   * no iteration of its own. The Raft core still gets it before any later input, so only the timing depends on this.
   */
  #mayAllowApplying(ready: Ready, messagesReceived: number): boolean {
    if (ready.snapshot !== undefined) return true;
    if (ready.entries.length === 0) return false;
    const replica = this.#replica;
    if (replica.awaitsCommittedEntries) return true;
    if (replica.role !== Role.leader) return false;
    // The leader's own write completes a quorum only if a follower has already replied, or if none is needed.
    return replica.messagesReceived !== messagesReceived || replica.stateMachine.applied.confState.voters.length <= 1;
  }
}
