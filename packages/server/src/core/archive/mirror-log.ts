import { type GroupId, LSN_END, type Lsn, lsnAt } from "../base/index.ts";
import type { Entry } from "../raft/index.ts";
import { cannotReplay } from "./replay-error.ts";
import type { RoundsState } from "./rounds.ts";
import type { LogRun } from "./types.ts";

/** The memory of an entry besides its bytes. */
const ENTRY_OVERHEAD_BYTES = 256;
/** A step applies at most this many entries. */
const STEP_ENTRIES_MAX = 256;

/** The entries of one group that a mirror has read and not yet applied. Each group reads the segments at its own pace. */
export class MirrorLog {
  readonly group: GroupId;
  nextSegment: number;
  bytes = 0;
  /** The shard has been removed, so no further segment has entries of it. */
  hasEnded = false;
  #entries: Entry[] = [];
  #timesMs: number[] = [];
  #first = 0;
  #lastIndex: number;
  /** No entry of a further segment has an earlier time. */
  #unreadFromMs = 0;

  constructor(group: GroupId, appliedIndex: number, nextSegment: number) {
    this.group = group;
    this.#lastIndex = appliedIndex;
    this.nextSegment = nextSegment;
  }

  get isEmpty(): boolean {
    return this.#first === this.#entries.length;
  }

  /** The time of the next entry, or a lower bound if that has not been read. */
  get nextMs(): number {
    return this.#timesMs[this.#first] ?? this.#unreadFromMs;
  }

  /** Returns the time of an entry that has been read and not dropped. */
  timeOf(index: number): number {
    return this.#timesMs[this.#entries.length - 1 - (this.#lastIndex - index)] as number;
  }

  /** Takes the group's part of `nextSegment`. It copies the entries, so that they do not keep the segment in memory. */
  add(runs: readonly LogRun[], { positions, lastGroup }: RoundsState): void {
    for (const { entries, timesMs } of runs.filter(({ group }) => group === this.group)) {
      for (const [at, entry] of entries.entries()) {
        if (entry.index <= this.#lastIndex) continue;
        if (entry.index !== this.#lastIndex + 1)
          throw cannotReplay(`the log of shard ${this.group} has a gap after entry ${this.#lastIndex}`);
        this.#lastIndex = entry.index;
        this.#entries.push({ ...entry, data: new Uint8Array(entry.data) });
        this.#timesMs.push(timesMs[at] as number);
        this.bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
      }
    }
    const position = positions.find(({ group }) => group === this.group);
    if (position !== undefined) this.confirm(Math.max(position.confirmedMs, position.timeMs - 1));
    this.hasEnded = position === undefined && this.group <= lastGroup;
    this.nextSegment += 1;
  }

  /** Notes that all entries up to this time have been read. */
  confirm(toMs: number): void {
    this.#unreadFromMs = Math.max(this.#unreadFromMs, toMs + 1);
  }

  /** Returns the next entries, and the LSN at which they pass one of the limits. The first entry always fits. */
  peek(toMs: number, bytesMax: number): { readonly entries: readonly Entry[]; readonly endLsn: Lsn } {
    const entries = this.#entries.slice(this.#first, this.#first + STEP_ENTRIES_MAX);
    let bytes = 0;
    const beyond = entries.find(({ data }, at) => {
      bytes += data.length;
      return at > 0 && (bytes > bytesMax || (this.#timesMs[this.#first + at] as number) > toMs);
    });
    return { entries, endLsn: beyond === undefined ? LSN_END : lsnAt(beyond.index) };
  }

  /** Removes the applied entries, and returns their size. */
  dropThrough(appliedIndex: number): number {
    let dropped = 0;
    for (; !this.isEmpty && (this.#entries[this.#first] as Entry).index <= appliedIndex; this.#first += 1) {
      const { length } = (this.#entries[this.#first] as Entry).data;
      dropped += length;
      this.bytes -= length + ENTRY_OVERHEAD_BYTES;
    }
    if (2 * this.#first >= this.#entries.length) {
      [this.#entries, this.#timesMs] = [this.#entries.slice(this.#first), this.#timesMs.slice(this.#first)];
      this.#first = 0;
    }
    return dropped;
  }
}
