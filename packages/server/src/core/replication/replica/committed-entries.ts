import { assert, coverageProbe, type Index, index } from "../../base/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { NodeServices, ReplicaView } from "./types.ts";
import { READ_BYTES_MAX, withoutUndoneChanges } from "./unapplied-entries.ts";

/** An entry counts as this much larger than its data, because small entries cost memory and time too. */
const ENTRY_OVERHEAD_BYTES = 128;

const bytesOf = ({ data }: Entry): number => data.length + ENTRY_OVERHEAD_BYTES;

type Node = Pick<NodeServices, "queuedEntryBytesMax"> & {
  readonly log: Pick<NodeServices["log"], "read">;
  readonly raft: Pick<NodeServices["raft"], "release">;
};

/**
 * The committed entries that a replica has yet to apply, in order. Only the first ones are in memory. The rest is the
 * *backlog*, which is read back from the WAL. A follower can therefore store and acknowledge entries however slowly it
 * applies them, so that a quorum never waits for its state machine.
 *
 * A leader starts no backlog and releases nothing. The Raft core counts its unapplied entries, and refuses proposals
 * when they take too much memory.
 */
export class CommittedEntries {
  /** The size of all entries, with their overhead. */
  bytes = 0;
  /** The size of the entries that have been removed by `shift`, with their overhead. */
  appliedBytes = 0;
  /** The number of entries that are only in the WAL. */
  backlogLength = 0;
  readonly #node: Node;
  readonly #replica: Pick<ReplicaView, "group" | "leads" | "keyspace" | "wake">;
  /** An applied entry is cleared at once, because the queue of a replica that is catching up never empties. */
  #entries: (Entry | undefined)[] = [];
  #nextAt = 0;
  #memoryBytes = 0;
  #backlogFrom: Index = index(0);
  /** Identifies the read of the WAL that is in flight. */
  #read: object | undefined;

  constructor(node: Node, replica: Pick<ReplicaView, "group" | "leads" | "keyspace" | "wake">) {
    this.#node = node;
    this.#replica = replica;
  }

  get length(): number {
    return this.#entries.length - this.#nextAt + this.backlogLength;
  }

  /** Undefined if there is no entry, or if it is still being read. The replica is woken when it has arrived. */
  get first(): Entry | undefined {
    return this.#entries[this.#nextAt];
  }

  /** The entries must be durable in the local WAL, and must follow the earlier ones without a gap. */
  push(entries: readonly Entry[]): void {
    const { group, leads } = this.#replica;
    const memoryBytesMax = leads ? Number.POSITIVE_INFINITY : this.#node.queuedEntryBytesMax;
    for (const entry of entries) {
      this.bytes += bytesOf(entry);
      if (this.backlogLength === 0 && this.#memoryBytes <= memoryBytesMax) this.#keep(entry);
      else {
        if (this.backlogLength === 0) this.#backlogFrom = entry.index;
        this.backlogLength += 1;
      }
    }
    if (this.backlogLength > 0 && !leads)
      this.#node.raft.release(group, index(this.#backlogFrom + this.backlogLength - 1));
  }

  /** Removes the first entry, which has been applied. */
  shift(): void {
    const entry = this.first;
    assert(entry !== undefined, "an applied entry is in memory");
    this.bytes -= bytesOf(entry);
    this.#memoryBytes -= bytesOf(entry);
    this.appliedBytes += bytesOf(entry);
    this.#entries[this.#nextAt] = undefined;
    this.#nextAt += 1;
    if (this.#nextAt === this.#entries.length) {
      this.#entries = [];
      this.#nextAt = 0;
    } else if (this.#nextAt >= 1024 && 2 * this.#nextAt >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#nextAt);
      this.#nextAt = 0;
    }
    if (this.backlogLength > 0) this.#readBacklog();
  }

  /** The entries that are in memory, in order. */
  *inMemory(): Generator<Entry> {
    for (let at = this.#nextAt; at < this.#entries.length; at += 1) yield this.#entries[at] as Entry;
  }

  /** Forgets all entries, because a snapshot includes them or the replica stops. */
  clear(): void {
    this.#entries = [];
    this.#nextAt = 0;
    this.bytes = 0;
    this.#memoryBytes = 0;
    this.backlogLength = 0;
    this.#read = undefined;
  }

  #keep(entry: Entry): void {
    this.#entries.push(entry);
    this.#memoryBytes += bytesOf(entry);
  }

  /** Refills the memory once it is half empty, so that the read overlaps with applying the other half. */
  #readBacklog(): void {
    const halfBytes = this.#node.queuedEntryBytesMax / 2;
    if (this.#read !== undefined || this.backlogLength === 0 || this.#memoryBytes > halfBytes) return;
    const read = {};
    this.#read = read;
    const from = this.#backlogFrom;
    const bytesMax = Math.min(halfBytes, READ_BYTES_MAX);
    // The WAL drops no unapplied entry. It returns none if it has moved them during the read, which is then repeated.
    this.#node.log.read(this.#replica.group, from, index(from + this.backlogLength), bytesMax, (entries) => {
      if (this.#read !== read) return;
      coverageProbe("replica: backlog read from the WAL");
      this.#read = undefined;
      for (const entry of withoutUndoneChanges(this.#replica.keyspace, entries)) this.#keep(entry);
      this.#backlogFrom = index(from + entries.length);
      this.backlogLength -= entries.length;
      this.#readBacklog();
      this.#replica.wake();
    });
  }
}
