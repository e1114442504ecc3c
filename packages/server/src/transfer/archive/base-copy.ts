import { crc32 } from "node:zlib";
import {
  type BaseGroup,
  type BaseManifest,
  hasOutlivedSource,
  type Rounds,
  type SegmentHeader,
} from "../../core/archive/index.ts";
import type { GroupId } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { DEFLATES_IN_FLIGHT_MAX } from "../data/files/deflate.ts";
import { encodeFrame, SIGNATURE } from "./frames.ts";
import type { Tasks } from "./tasks.ts";
import { newBaseId, type Timeline } from "./timeline.ts";
import type { ArchivedCluster } from "./types.ts";

const BASE_AGE_MS_MAX: number = 24 * 60 * 60_000;
/** A log that has outgrown its base causes a new one only beyond both of these. */
const BASE_AGE_MS_MIN: number = 10 * 60_000;
const LOG_BYTES_MIN: number = 256 * 1024 * 1024;
/** A refusal may come at the end of a long upload, so the next attempt waits for this many intervals. */
const REFUSED_INTERVALS = 60;

export const bytesOfBase = ({ groups }: BaseManifest): number => groups.reduce((sum, { bytes }) => sum + bytes, 0);

/** A new base shortens the replay, and lets retention remove the log before it. */
export function isBaseDue(newest: BaseManifest, last: SegmentHeader, map: ClusterMap, keepMs: number): boolean {
  const [ageMs, logBytes] = [last.state.restorableToMs - newest.fromMs, last.logBytes - newest.logBytes];
  if (logBytes > 0 && ageMs >= Math.min(BASE_AGE_MS_MAX, keepMs / 2)) return true;
  if (ageMs < BASE_AGE_MS_MIN) return false;
  return logBytes >= Math.max(LOG_BYTES_MIN, bytesOfBase(newest)) || hasOutlivedSource(newest, map);
}

/** Copies a snapshot of each group, one at a time, while the log is followed. */
export class BaseCopy {
  readonly id: string;
  /** A base is abandoned if one of its groups is removed before it has been copied. */
  state: "copying" | "copied" | "abandoned" = "copying";
  /** The caller sets it after a round that has begun in the state "copied". */
  fromMs: number | undefined;
  readonly #timeline: Timeline;
  readonly #after: SegmentHeader;
  readonly #groups: BaseGroup[] = [];

  /** All entries that have been read must be in the segments up to `after`. */
  constructor(timeline: Timeline, after: SegmentHeader) {
    this.#timeline = timeline;
    this.#after = after;
    this.id = newBaseId(after.number + 1);
  }

  async run(cluster: ArchivedCluster, rounds: Rounds, tasks: Tasks, isEssential: boolean): Promise<void> {
    for (const group of rounds.groups) {
      const copy = async () => (rounds.groups.includes(group) ? this.#copy(cluster, group, tasks.signal) : undefined);
      const copied = await tasks.retry({ what: `copy shard ${group}`, isEssential }, copy, REFUSED_INTERVALS);
      if (copied === undefined) {
        this.state = "abandoned";
        return;
      }
      this.#groups.push(copied);
    }
    this.state = "copied";
  }

  /** Returns what the next segment must record, once the base is usable. */
  completedBy(restorableToMs: number): Omit<BaseManifest, "lastSegment" | "logBytes"> | undefined {
    const { id, fromMs } = this;
    if (fromMs === undefined || restorableToMs < fromMs) return undefined;
    return { id, fromMs, groups: this.#groups, firstSegment: this.#after.number + 1, previousId: this.#after.id };
  }

  async #copy(cluster: ArchivedCluster, group: GroupId, signal: AbortSignal): Promise<BaseGroup> {
    const rows = await cluster.openRows(group);
    let [bytes, checksum] = [0, 0];
    async function* content(): AsyncGenerator<Uint8Array> {
      yield SIGNATURE;
      const frames: Promise<Buffer>[] = [];
      for await (const chunk of rows.chunks(signal)) {
        signal.throwIfAborted();
        [bytes, checksum] = [bytes + chunk.length, crc32(chunk, checksum)];
        // The next chunks are read while this one is compressed. A failure surfaces when it is awaited.
        const frame = encodeFrame(chunk);
        frame.catch(() => undefined);
        if (frames.push(frame) === DEFLATES_IN_FLIGHT_MAX) yield await (frames.shift() as Promise<Buffer>);
      }
      for (const frame of frames) yield await frame;
    }
    try {
      await this.#timeline.objects.put(this.#timeline.rowsName(this.id, group), content());
    } finally {
      await rows.close();
    }
    return { group, index: rows.index, term: rows.term, bytes, checksum, origin: rows.origin };
  }
}
